//! Reports begin with their result, and name what it rests on.

use crate::lab::Lab;

const WORLD: &str = "--peers 8 --seconds 2 --rate 100kbit --signer simulated";

#[test]
fn a_report_of_learning_has_seconds_and_only_the_warnings_of_its_runs() {
    let lab = Lab::new();
    let rows: String = (0..60)
        .map(|row| format!("{},7,{}\n", row * 7 % 23, row % 2))
        .collect();
    lab.write("t.csv", format!("x,constant,y\n{rows}"));
    let learn = "learn --data t.csv --label y --peers 6 --rows-per-s 10,0.2:1 --seconds 30";
    lab.run(&format!("{learn} --merge average --save rounds"));
    lab.run(&format!("{learn} --asynchronous --save own-pace"));
    lab.run("report rounds own-pace -o both.html");
    let page = lab.read("both.html");
    let place = |text: &str| {
        page.find(text)
            .unwrap_or_else(|| panic!("no {text} in {page}"))
    };
    assert!(
        place("--train-first") < place("`constant`")
            && place("`constant`") < place(">simulated seconds<")
    );
    assert!(place("error, synchronous") < place("error, asynchronous"));

    lab.run("learn --data synthetic:rows=100,features=2 --rounds 3 --save plain");
    lab.run("report plain -o plain.html");
    assert!(!lab.read("plain.html").contains("Warning"));
}

#[test]
fn a_grid_names_its_world_and_its_best_row() {
    let lab = Lab::new();
    let (table, _) = lab.run(&format!(
        "grid {WORLD} --vary uplink=50kbit~5Mbit --latency 30..40 --report grid.html"
    ));
    for text in [table, lab.read("grid.html")] {
        assert!(text.contains("The best row is uplink 5Mbit"), "{text}");
        assert!(
            text.contains("8 peers; 2 s")
                && text.contains("low 30 ms")
                && !text.contains("uplinks:"),
            "{text}"
        );
    }
}

#[test]
fn a_comparison_opens_with_its_result_and_conditions() {
    let lab = Lab::new();
    lab.run("compare --peers 4 --seconds 22 --protocols rotor --report it.html");
    let page = lab.read("it.html");
    let first = page.split("<h2>").nth(1).unwrap();
    for part in [
        "Result",
        "Segments within 1.5 s: Rotor",
        "uplinks: ",
        "latency: ",
        "churn: ",
    ] {
        assert!(first.contains(part), "no {part} in {first}");
    }
    assert!(page.contains("Bold is the best"));
}

#[test]
fn the_worst_period_includes_the_last_seconds() {
    let lab = Lab::new();
    lab.write("world.toml", "[[links.faults]]\nfault = { kind = 'partition', of = { count = 3 } }\nduring = { from_s = 11 }");
    lab.run("simulate world.toml --peers 8 --seconds 14 --rate 100kbit --signer simulated --json run.json");
    let [whole, worst] = ["on_time_ratio", "on_time_ratio_worst_period"]
        .map(|it| lab.json("run.json")[it].as_f64().unwrap());
    assert!(worst < whole && whole < 1.0, "{worst} of {whole}");
}

#[test]
fn a_run_in_which_nothing_is_scored_has_no_share_on_time() {
    let lab = Lab::new();
    let (table, _) = lab.run(&format!(
        "simulate {WORLD} --byzantine 1 --json run.json --report run.html"
    ));
    assert!(
        lab.json("run.json")["on_time_ratio"].is_null() && !table.contains("on time"),
        "{table}"
    );
    assert!(lab.read("run.html").contains("Nothing is scored"));
}

#[test]
fn peers_that_have_left_do_not_lower_the_mean_upload() {
    let lab = Lab::new();
    lab.write(
        "world.toml",
        "churn.sessions = { kind = 'mass_departure', share = 0.6, at_s = 1 }",
    );
    lab.run("simulate world.toml --peers 32 --seconds 20 --rate 200kbit --signer simulated --json run.json");
    let found = lab.json("run.json");
    for figure in ["/upload_ratio_mean", "/course/1/upload_ratio_mean"] {
        // Every byte that those who stay receive was sent by one of them.
        assert!(
            found.pointer(figure).unwrap().as_f64() > Some(1.0),
            "{figure}: {found}"
        );
    }
}
