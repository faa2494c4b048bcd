//! Scenarios as users write, save and print them, run by `hamlet-lab simulate`.

use crate::lab::Lab;
use serde_json::Value;

/// The trace hash of a world.
fn trace(lab: &Lab, world: &str) -> Value {
    let (results, _) = lab.run(&format!("simulate {world} --json -"));
    let results: Value = serde_json::from_str(&results).unwrap();
    results["trace_hash"].clone()
}

#[test]
fn a_scenario_takes_what_the_command_line_takes() {
    let lab = Lab::new();
    let small = "peers = 12\nseconds = 1\n";
    // Lines of a scenario, and the same as options.
    let same = "
[links]\nloss = 0.1 => --loss 0.1
loss = '0.1' => --loss 0.1
[links]\nloss = { kind = 'random', share = '0.1' } => --loss 0.1
byzantine = 0.3 => --byzantine 0.3
byzantine = '0.3'\nbehavior = 'late:200' => --byzantine 0.3 --behavior late:200
[links]\nlatency = '5..9'\nupload = '2Mbit'\nsource_upload_bits_per_s = 2000000 => --latency 5..9 --uplink 2Mbit
latency = 7\nchurn-per-minute = 2\nseeds = 3 => --latency 7 --churn-per-minute 2 --seed 3
g = 6\nrate = 500000\nsource = 'equivocating' => --g 6 --rate 500kbit --source equivocating
";
    let mut scenario = String::new();
    for line in same.lines().skip(1) {
        let Some((last, options)) = line.split_once(" => ") else {
            scenario += &format!("{line}\n");
            continue;
        };
        lab.write("world.toml", format!("{small}{scenario}{last}\n"));
        let expected = trace(&lab, &format!("--peers 12 --seconds 1 {options}"));
        assert_eq!(trace(&lab, "world.toml"), expected, "{scenario}{last}");
        scenario.clear();
    }
    // The command line wins, over both ways of writing it.
    let both = format!("{small}behavior = 'late:200'\n[links]\nloss = 0.1\n");
    lab.write("world.toml", both);
    let expected = "--peers 12 --seconds 1 --byzantine 0.3 --behavior late:200";
    let found = trace(&lab, "world.toml --byzantine 0.3 --loss 0");
    assert_eq!(found, trace(&lab, expected));
}

#[test]
fn a_scenario_may_be_saved_by_any_editor() {
    let lab = Lab::new();
    let text = "\u{feff}# Zürich\r\npeers = 12\r\nseconds = 1\r\n[churn.sessions]\r\nkind = 'trace'\r\nfile = 'sessions.csv'\r\n";
    let sessions = "\u{feff}peer,from_s,to_s\r\n3,0.2,0.6\r\n";
    lab.write("sessions.csv", sessions);
    lab.write("8.toml", text);
    let wide: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
    lab.write("16.toml", wide);
    let expected = trace(&lab, "8.toml");
    assert_eq!(trace(&lab, "16.toml"), expected);
    let without = trace(&lab, "--peers 12 --seconds 1");
    assert_ne!(without, expected, "somebody left");
}

#[test]
fn a_printed_preset_is_a_scenario() {
    let lab = Lab::new();
    let (text, _) = lab.run("simulate --preset silent --print");
    let streams = "# Streams, each of a source of its own [default: 1]\n# streams = 1\n";
    assert!(text.contains(streams), "{text}");
    let changed = text.replace("# streams = 1\n", "streams = 2\n");
    lab.write("mine.toml", changed);
    let small = "--peers 12 --seconds 1 --seeds 1..1";
    let mine = trace(&lab, &format!("mine.toml {small}"));
    let options = format!("--preset silent --streams 2 {small}");
    assert_eq!(mine, trace(&lab, &options));
    lab.refuses("simulate --preset silent --print --peers 12 => change the text");
}

#[test]
fn a_stalled_cluster_and_the_worst_period_show_in_every_output() {
    let lab = Lab::new();
    // Three of seven members leave for good, and the source is cut off in the second period.
    let world = "network = 'init'\nrules = 1\npeers = 7\nseconds = 20\nrate = '50kbit'\nseeds = '1..2'
        [[churn.phases]]\nof = 'honest'\nsessions = { kind = 'mass_departure', share = 0.5, at_s = 9.5 }
        [[links.faults]]\nfault = { kind = 'partition', of = 'source' }\nduring = { from_s = 10 }";
    lab.write("world.toml", world);
    let (table, _) = lab.run("simulate world.toml --json results.json");
    let line = |start: &str| {
        table
            .lines()
            .find(|line| line.starts_with(start))
            .expect(&table)
    };
    assert!(line("stalled clusters").contains("0.500"), "{table}");
    assert!(line("  in the worst 10 s").contains("0.00000"), "{table}");
    assert!(
        line("10 ").ends_with("worst") && !line("0 ").ends_with("worst"),
        "{table}"
    );
    let results = lab.json("results.json");
    assert_eq!(results["n"], 40);
    assert_eq!(results["course"][1]["stalled_cluster_share"], 1.0);
    let worst = |figure: &str| results["worst"][figure]["value"].as_f64().expect(figure);
    assert_eq!(worst("over_bound_cluster_share"), 0.5);
    assert_eq!(worst("stalled_cluster_share"), 0.5);
    assert_eq!(worst("deciding_place_ratio"), 7.0 / 11.0);
    assert_eq!(worst("on_time_ratio_worst_period"), 0.0);
    assert!(worst("on_time_ratio_from_3s") < 1.0);
    let (grid, _) = lab.run("grid world.toml --seed 1 --vary network=init");
    assert!(
        grid.contains("| 0.00000 | 0.500 | 0.500 | 0.63636 |"),
        "{grid}"
    );
    lab.refuses("simulate world.toml --membership fixed => membership | init");
}

#[test]
fn peers_learn_while_they_stream() {
    let lab = Lab::new();
    let data = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../gossip-learning/data/salaries.csv.gz"
    );
    let learn = format!("--learn {data} --label log10(Salary) --by Country");
    let (results, _) = lab.run(&format!(
        "simulate --peers 48 --seconds 40 --byzantine 0.1 {learn} --json -"
    ));
    let results: Value = serde_json::from_str(&results).unwrap();
    let error = |name: &str| results["learning"][name].as_f64().unwrap();
    let (everybody, like_me) = (error("everybody_error"), error("like_me_error"));
    assert!(everybody < error("one_place_error") + 0.06, "{everybody}");
    assert!(like_me < 0.8 * everybody, "{like_me} {everybody}");
    assert_eq!(results["on_time_ratio"], 1.0);
    assert!(results["learning_ratio"].as_f64().unwrap() < 0.05);
    lab.refuses(&format!(
        "simulate --peers 9 --learn nothing.csv --label x => --learn | nothing.csv
simulate --peers 9 --learn {data} --label Age => no column `Age`
simulate --label Age => --learn"
    ));
}
