//! `hamlet-lab grid` and `compare` as a user runs them.

use crate::lab::Lab;
use serde_json::Value;

#[test]
fn a_released_grid_opens_and_goes_on_with_each_build_apart() {
    // By `hamlet-lab grid --peers 12 --seconds 0.5 --seeds 1..2 --vary byzantine=0.2 --keep kept.jsonl`; the second is of 50a57a4.
    opens_and_goes_on(include_str!("../saved/grid-6464ab9.jsonl"));
    opens_and_goes_on(include_str!("../saved/released-grid.jsonl"));
    opens_and_goes_on(include_str!("../saved/6d23ded/grid.jsonl"));
}

fn opens_and_goes_on(released: &str) {
    let lab = Lab::new();
    lab.write("kept.jsonl", released);
    let grid = "grid --peers 12 --seconds 0.5 --seeds 1..2 --json -";
    let (rows, warnings) = lab.run(&format!("{grid} --vary byzantine=0.2 --keep kept.jsonl"));
    assert!(warnings.contains("another build"), "{warnings}");
    assert_eq!(lab.read("kept.jsonl"), released, "kept worlds ran again");
    let rows: Value = serde_json::from_str(&rows).unwrap();
    let run: Value = serde_json::from_str(released.lines().next().unwrap()).unwrap();
    let runs = rows[0]["runs"].as_array().unwrap();
    assert!(runs.len() == 2 && runs.contains(&run["run"]));

    let (rows, _) = lab.run(&format!(
        "{grid} --vary byzantine=0.2~0.3 --keep kept.jsonl"
    ));
    assert_eq!(lab.read("kept.jsonl.1"), released);
    assert_eq!(lab.read("kept.jsonl").lines().count(), 4);
    let rows: Value = serde_json::from_str(&rows).unwrap();
    assert!(!rows[0]["runs"].as_array().unwrap().contains(&run["run"]));
    assert_eq!(rows[1]["varied"]["byzantine"], "0.3");
}

#[test]
fn a_comparison_writes_its_page_and_goes_on_from_what_it_kept() {
    let lab = Lab::new();
    lab.write("small.toml", "peers = 8\nseconds = 22\nrate = '50kbit'\n");
    let compare = "compare small.toml --byzantine 0.3 0 --protocols hamlet rotor --keep kept.jsonl";
    let (tables, _) = lab.run(&format!("{compare} --report page.html --plot plot.svg"));
    let results = lab.json("page.json");
    let [honest, attacked] = &results["worlds"].as_array().unwrap()[..] else {
        panic!("{results}");
    };
    assert_eq!(attacked["byzantine_share"], 0.3);
    for protocol in honest["protocols"].as_array().unwrap() {
        let delivery = protocol["best"]["runs"][0]["delivery"].as_array().unwrap();
        assert_eq!(delivery.last().unwrap()["on_time_ratio"], 1.0, "seed 1");
    }
    assert!(tables.contains("| Hamlet | 100.00 % |"), "{tables}");
    let page = lab.read("page.html");
    assert!(page.contains("small.toml, 30 % silent") && page.contains("By the share"));
    assert!(!page.contains("NaN") && lab.read("plot.svg").contains(">Rotor</text>"));
    let kept = lab.read("kept.jsonl");
    assert_eq!(lab.run(compare).0, tables);
    assert_eq!(lab.read("kept.jsonl"), kept);

    let of_another_build = kept.replace("\"build\":\"", "\"build\":\"0");
    lab.write("kept.jsonl", &of_another_build);
    assert_eq!(lab.run(compare).0, tables);
    lab.run("compare small.toml --byzantine 0.2 0 --protocols rotor --keep kept.jsonl");
    assert_eq!(lab.read("kept.jsonl.1"), of_another_build);
}

#[test]
fn a_comparison_takes_its_scenario_as_it_is() {
    let lab = Lab::new();
    let groups = "[{ share = 0.2, behavior = 'silent' }, { share = 0.2, behavior = 'polluter' }]";
    let scenario = format!("peers = 8\nseconds = 22\nseeds = '2..3'\nadversaries = {groups}\n");
    lab.write("mixed.toml", &scenario);
    let (tables, _) = lab.run("compare mixed.toml --protocols rotor");
    assert!(tables.contains("seeds 2..3"), "{tables}");
    assert_eq!(
        lab.run("compare mixed.toml --protocols rotor --byzantine 0.4")
            .0,
        tables
    );
    lab.refuses("compare mixed.toml --json mixed.toml => would replace | the scenario");
}

#[test]
fn the_page_and_the_json_of_a_comparison_keep_its_warnings() {
    let lab = Lab::new();
    for (options, warning) in [
        ("--preset covert-flash", "begin only in the last 20 s"),
        ("--preset next-show", "peers return at 75 s"),
        ("--attack overstate --byzantine 0", "--attack has no effect"),
    ] {
        let compare = "compare --peers 4 --seconds 35 --protocols rotor --report page.html";
        let (_, printed) = lab.run(&format!(
            "{compare} {options} --plot plot.png --json page.json"
        ));
        assert!(printed.contains("plot.png holds SVG"), "{printed}");
        for text in [printed, lab.read("page.html"), lab.read("page.json")] {
            assert!(text.contains(warning), "{options}: {text}");
        }
    }
}

#[test]
fn nobody_wins_where_nothing_is_scored() {
    let lab = Lab::new();
    let compare = "compare --peers 8 --seconds 22 --byzantine 1 --protocols hamlet rotor";
    let (tables, _) = lab.run(&format!("{compare} --report page.html"));
    assert!(tables.contains("nothing is scored"), "{tables}");
    assert!(!tables.contains("beats"), "{tables}");
    assert!(!lab.read("page.html").contains("NaN"));
}

#[test]
fn a_comparison_refuses_what_the_rivals_cannot_share() {
    Lab::new().refuses(
        "compare --seconds 15 => seconds | give 30 or more
        compare --preset streamer --seconds 30 => not scored | --seconds 40
        compare --attack lie => eclipse or none
        compare --behavior slander => slander | choose silent
        compare --behavior slient => slient | choose silent
        compare --preset streams --seconds 30 => streams | leave it out
        compare --also peace => no preset `peace` | crowd
        compare --protocols bittorrent => choose from hamlet
        compare --report nowhere/page.html => no folder nowhere
        compare --report page.json => compare.html
        compare --keep ./a.json --report a.html => would replace | --keep
        compare --report . => --report needs the name of a file
        compare --preset no-faults --seconds 30 --behavior polluter => --byzantine
        compare --published --peers 9 => --peers",
    );
}
