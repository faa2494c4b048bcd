//! `hamlet-lab learn` as a user runs it: what it says about bad input, and what a killed run loses.

use crate::lab::Lab;
use serde_json::Value;
use std::{fs, io::Write, thread, time::Duration};

/// The outcome of a run that has to succeed, and its messages.
fn learned(lab: &Lab, options: &str) -> (Value, String) {
    let (_, said) = lab.run(&format!("learn {options} --json out.json"));
    (lab.json("out.json"), said)
}

/// The error in the end.
fn error(outcome: &Value) -> f64 {
    let last = outcome["curve"].as_array().unwrap().last().unwrap();
    last["error_mean"].as_f64().unwrap()
}

fn baseline(outcome: &Value, name: &str) -> f64 {
    outcome["baselines"][name].as_f64().unwrap()
}

fn lines(lab: &Lab, name: &str) -> Vec<Value> {
    lab.json(name).as_array().unwrap().clone()
}

#[test]
fn a_killed_run_goes_on_where_it_was_saved() {
    let lab = Lab::new();
    let run = "--data synthetic:rows=20000,features=64 --sample 10";
    let words = format!("learn {run} --json out.json --rounds 1000000");
    let mut child = crate::lab::spawn(lab.command(&words));
    let state = lab.path("out.json.state");
    while !state.exists() {
        assert!(child.try_wait().unwrap().is_none(), "it ended early");
        thread::sleep(Duration::from_millis(20));
    }
    // SIGKILL on Unix: nothing is tidied up.
    child.kill().unwrap();
    child.wait().unwrap();
    assert!(!lab.path("out.json").exists());

    let outcome = |options: &str| {
        let (outcome, _) = learned(&lab, &format!("{run} {options}"));
        assert!(!state.exists(), "a finished run leaves nothing behind");
        outcome
    };
    // The saved state tells its round; then the same goes two rounds on.
    let copy = lab.path("copy");
    fs::copy(&state, &copy).unwrap();
    let saved = outcome("--resume --rounds 1")["rounds"].as_u64().unwrap();
    assert!(saved > 1, "saved at round {saved}");
    fs::copy(&copy, &state).unwrap();
    let rounds = saved + 2;
    let resumed = outcome(&format!("--resume --rounds {rounds}"));
    let whole = outcome(&format!("--rounds {rounds}"));
    assert_eq!(resumed["rounds"], rounds);
    assert_eq!(resumed["curve"], whole["curve"]);
}

#[test]
fn a_killed_sweep_keeps_what_it_finished() {
    let lab = Lab::new();
    let sweep = "sweep --data synthetic:rows=3000,features=16 --sample 10 --vary rounds=3~4~400 --vary merge=mu~rw --json";
    let state = lab.path("out.json.state");
    let mut child = crate::lab::spawn(lab.command(&format!("{sweep} out.json")));
    let finished = || {
        let files = fs::read_dir(&state).into_iter().flatten().flatten();
        let names = files.filter_map(|file| file.file_name().into_string().ok());
        names.filter(|name| name.ends_with(".toml")).count()
    };
    // Runs end in any order; the first is the one that is looked at below.
    let first = state.join("0-1.toml");
    while !first.exists() || finished() < 2 {
        assert!(child.try_wait().unwrap().is_none(), "it ended early");
        thread::sleep(Duration::from_millis(5));
    }
    child.kill().unwrap();
    child.wait().unwrap();
    assert!(!lab.path("out.json").exists());

    // Finished runs are taken from where they were kept: a change there shows.
    let text = fs::read_to_string(&first).unwrap();
    fs::write(&first, text.replace("error_mean = 0.", "error_mean = 7.")).unwrap();
    lab.run(&format!("{sweep} out.json --resume"));
    assert!(!state.exists(), "a finished sweep leaves nothing behind");
    lab.run(&format!("{sweep} whole.json"));
    let (resumed, whole) = (lines(&lab, "out.json"), lines(&lab, "whole.json"));
    assert!(resumed[0]["error_mean"].as_f64() > Some(7.0));
    assert_eq!((resumed.len(), &resumed[1..]), (6, &whole[1..]));
}

#[cfg(unix)]
#[test]
fn ctrl_c_ends_a_sweep_with_the_table_so_far() {
    let lab = Lab::new();
    let data = "--data synthetic:rows=3000,features=16";
    let sweep = format!("sweep {data} --vary rounds=2~3~1000000~2000000 --json out.json");
    let child = crate::lab::spawn(lab.command(&sweep));
    let third = lab.path("out.json.state").join("2-1.state");
    while !third.exists() {
        thread::sleep(Duration::from_millis(5));
    }
    let said = String::from_utf8(crate::lab::interrupt(child).stderr).unwrap();
    for part in ["2 of 4 runs", "--resume continues"] {
        assert!(said.contains(part), "{said}");
    }
    assert_eq!(lines(&lab, "out.json").len(), 2);
    // Both runs under way are kept as well.
    assert!(third.exists() && third.with_file_name("3-1.state").exists());
}

#[test]
fn scaling_that_peers_agree_on_serves_as_well_as_that_of_the_description() {
    let lab = Lab::new();
    // One column is a thousand times as wide as the other that matters as much, and far from zero.
    let row = |n: u32| {
        let (a, b) = (n * 37 % 101, n * 53 % 97);
        let label = if a + b > 98 { "yes" } else { "no" };
        format!("{},{}.5,{label}\n", 50_000 + 1000 * a, b)
    };
    let rows: String = (0..500).map(row).collect();
    lab.write("wide.csv", format!("a,b,type\n{rows}"));
    let [described, agreed, raw] = ["description", "gossip", "none"].map(|scaling| {
        let run = "--data wide.csv --label type --rounds 60 --scaling";
        error(&learned(&lab, &format!("{run} {scaling}")).0)
    });
    assert!((described - agreed).abs() < 0.02, "{described} {agreed}");
    assert!(described < 0.1 && raw > 0.2, "{described} {raw}");
}

#[test]
fn json_has_the_standard_output_to_itself() {
    let (json, _) = Lab::new().run("learn --data synthetic:rows=60,features=2 --rounds 2 --json -");
    let outcome: Value = serde_json::from_str(&json).unwrap();
    assert_eq!(outcome["rounds"], 2);
}

/// Normal numbers from a formula: the same in every test.
fn normal(number: u32) -> f64 {
    let mut state = u64::from(number).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    let uniform = (0..12).map(|_| {
        state ^= state >> 27;
        state = state.wrapping_mul(0x94d0_49bb_1331_11eb) ^ (state >> 31);
        (state >> 11) as f64 / (1u64 << 53) as f64
    });
    uniform.sum::<f64>() - 6.0
}

#[test]
fn a_rare_class_is_learned() {
    let lab = Lab::new();
    let row = |n: u32| {
        let ill = n % 10 == 3;
        let far = if ill { 3.0 } else { 0.0 };
        (normal(2 * n) + far, normal(2 * n + 1), ill)
    };
    let rows = || (0..600).map(row);
    let table: String = rows()
        .map(|(x, z, ill)| format!("{x:.2},{z:.2},{}\n", if ill { "yes" } else { "no" }))
        .collect();
    lab.write("ill.csv", format!("x,z,ill\n{table}"));
    let sparse: String = rows()
        .map(|(x, z, ill)| format!("{} 0:{x:.2} 1:{z:.2}\n", if ill { 1 } else { -1 }))
        .collect();
    // Its name says nothing.
    lab.write("ill", sparse);
    for data in ["ill.csv --label ill", "ill"] {
        let run = format!("--data {data} --rounds 300");
        let (outcome, said) = learned(&lab, &run);
        let (own, central) = (error(&outcome), baseline(&outcome, "central"));
        assert!(own < 0.07 && central < 0.07, "{data}: {own}, {central}");
        let rows = "540 rows to learn from and 60 to judge by; 2 features";
        assert!(said.contains(rows), "{said}");
        let before = error(&learned(&lab, &format!("{run} --intercept false")).0);
        assert!(before > 0.15, "{data}: {before}");
    }
}

#[test]
fn a_regression_comes_as_near_as_its_noise() {
    let lab = Lab::new();
    let write = |name: &str, row: &dyn Fn(u32) -> String| {
        let rows: String = (0..100).map(row).collect();
        lab.write(name, format!("a,b,y\n{rows}"));
    };
    write("linear.csv", &|n| {
        let (a, b) = (normal(2 * n), normal(2 * n + 1));
        let y = 3.0 * a - 2.0 * b + 0.05 * normal(1000 + n);
        format!("{a:.3},{b:.3},{y:.3}\n")
    });
    let (outcome, _) = learned(&lab, "--data linear.csv --label y --rounds 1500");
    let (own, central) = (error(&outcome), baseline(&outcome, "central"));
    assert!(own < 0.08 && central < 0.08, "{own}, {central}");

    // Far from zero, and written with thousands.
    let money = |n: u32| {
        let (a, b) = (1000 + 97 * n * n % 9000, n % 30);
        let y = 100_000.0 + f64::from(a) / 10.0 + 10.0 * f64::from(b) + 5.0 * normal(n);
        (a, b, y)
    };
    write("plain.csv", &|n| {
        let (a, b, y) = money(n);
        format!("{a},{b},{y:.1}\n")
    });
    write("grouped.csv", &|n| {
        let (a, b, y) = money(n);
        format!("\"{},{:03}\",{b},{y:.1}\n", a / 1000, a % 1000)
    });
    let (plain, _) = learned(&lab, "--data plain.csv --label y --rounds 50");
    let (grouped, _) = learned(&lab, "--data grouped.csv --label y --rounds 50");
    assert_eq!(plain["curve"], grouped["curve"]);
    let ridge = baseline(&plain, "ridge");
    assert!((3.0..12.0).contains(&ridge), "{ridge}");
}

#[test]
fn packed_files_are_read_whatever_their_names() {
    let lab = Lab::new();
    let row = |n| format!("{} 1:{:.2}\n", n % 2, normal(n));
    let rows: String = (0..60).map(row).collect();
    lab.write("plain", &rows);
    let mut gzip = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::default());
    gzip.write_all(rows.as_bytes()).unwrap();
    lab.write("a.txt", gzip.finish().unwrap());
    let mut bzip2 = bzip2::write::BzEncoder::new(Vec::new(), bzip2::Compression::default());
    bzip2.write_all(rows.as_bytes()).unwrap();
    lab.write("b", bzip2.finish().unwrap());
    let [plain, gzip, bzip2] = ["plain", "a.txt", "b"]
        .map(|name| learned(&lab, &format!("--data {name} --rounds 3")).0["curve"].clone());
    assert_eq!((&gzip, &bzip2), (&plain, &plain));
}

#[test]
fn without_rows_to_judge_by_errors_are_dashes() {
    let lab = Lab::new();
    let row = |n| format!("{:.2},{:.2}\n", normal(n), normal(n + 30));
    let rows: String = (0..30).map(row).collect();
    lab.write("few.csv", format!("x,y\n{rows}"));
    let run = "--data few.csv --label y --test-share 0 --rounds 3 --report run.html";
    let (told, _) = lab.run(&format!("learn {run}"));
    let mut last = told.lines().map(str::split_whitespace);
    let last = last.find(|line| line.clone().next() == Some("3"));
    let cells: Vec<&str> = last.unwrap().take(5).collect();
    assert_eq!(cells, ["3", "–", "–", "–", "–"], "{told}");
    assert!(!lab.read("run.html").contains("NaN"));
    assert!(learned(&lab, run).0["curve"][0]["error_mean"].is_null());
}

#[test]
fn a_scenario_says_what_the_command_line_says() {
    let lab = Lab::new();
    let scenario = "data = 'synthetic:rows=60,features=2'\ndelay = 1\nrounds = '4'\nseed = 3\n";
    lab.write("delay.toml", scenario);
    let (scenario, _) = learned(&lab, "delay.toml");
    let line = "--data synthetic:rows=60,features=2 --delay 1 --rounds 4 --seed 3";
    let (line, _) = learned(&lab, line);
    assert_eq!((&scenario["seed"], &line["seed"]), (&3.into(), &3.into()));
    assert_eq!(scenario["curve"], line["curve"]);
}

#[test]
fn a_sweep_names_its_options_and_its_errors() {
    let lab = Lab::new();
    let data = "--data synthetic:rows=60,features=2";
    let (told, _) = lab.run(&format!(
        "sweep {data} --rounds 2 --vary merge=rw --json out.json"
    ));
    assert!(told.starts_with("Errors: share of wrong labels."), "{told}");
    let line = &lines(&lab, "out.json")[0];
    assert_eq!(line["options"]["merge"], "rw");
    assert_eq!(line["error_unit"], "share of wrong labels");
}

#[test]
fn runs_over_different_data_have_charts_of_their_own() {
    let lab = Lab::new();
    let other = "rows=90,features=2,task=regression";
    for (name, data) in [("a", "rows=80,features=2"), ("b", other)] {
        let run = format!("--data synthetic:{data} --rounds 3 --seeds 1..2 --save {name}");
        learned(&lab, &run);
    }
    lab.run("report a b -o both.html");
    let html = lab.read("both.html");
    for unit in ["share of wrong labels", "root mean squared error"] {
        let charts = html.matches(&format!(">{unit}</text>")).count();
        assert_eq!(charts, 1, "{unit}");
    }
}

#[test]
fn the_salaries_answer_the_question_of_the_help() {
    let lab = Lab::new();
    let (help, _) = lab.run("predict --help");
    let mut lines = help.lines().map(str::trim);
    let question = lines.find(|line| line.starts_with("hamlet-lab predict "));
    let salaries = include_bytes!("../../../gossip-learning/data/salaries.csv.gz");
    lab.write("salaries.csv.gz", salaries);
    let run = "--data salaries.csv.gz --label log10(Salary) --by Country --rounds 3 --save models";
    learned(&lab, run);
    assert!(
        lab.run(&question.unwrap()["hamlet-lab ".len()..])
            .0
            .contains("Germany")
    );
}

/// Writes what the first release learned from for 20 rounds, and its models; its classes had no intercept.
fn first_release(lab: &Lab, models: &str) {
    let row = |n: u32| {
        let x = n * 7 % 10;
        let (city, ill) = (
            ["Bern", "Lund"][n as usize % 2],
            ["no", "yes"][usize::from(x > 4)],
        );
        format!("{x},{city},{ill}\n")
    };
    let rows: String = (0..20).map(row).collect();
    lab.write("people.csv", format!("x,city,ill\n{rows}"));
    lab.write(models, include_bytes!("../saved/released.models"));
}

#[test]
fn runs_of_the_first_release_go_on_as_they_began() {
    let lab = Lab::new();
    first_release(&lab, "out.json.state");
    let run = "--data people.csv --label ill --rounds 30";
    let (resumed, _) = learned(&lab, &format!("{run} --resume"));
    let (whole, _) = learned(&lab, &format!("{run} --intercept false"));
    assert_eq!(resumed["curve"], whole["curve"]);
    // A regression took other steps.
    let numbers = include_bytes!("../saved/released-numbers.models");
    lab.write("out.json.state", numbers);
    let numbers = "--data people.csv --label x --rounds 30";
    let (resumed, _) = learned(&lab, &format!("{numbers} --resume"));
    let steps = "--model linear:rate=0.02,least=0";
    let (whole, _) = learned(&lab, &format!("{numbers} {steps}"));
    assert_eq!(resumed["curve"], whole["curve"]);
    first_release(&lab, "out.json.state");
    lab.refuses(&format!(
        "learn {run} --cache 3 --resume --json out.json => other options"
    ));
}

#[test]
fn sweeps_of_the_first_release_are_run_again() {
    let lab = Lab::new();
    fs::create_dir(lab.path("out.json.state")).unwrap();
    first_release(&lab, "out.json.state/0-1.state");
    let line = "scenario = '''\ndata = \"people.csv\"\nlabel = \"ill\"\nrounds = 30\n'''\n[line]\nvalues = ['30']\n\
                error_mean = 7.0\nerror_worst_community = 7.0\nerror_lowest = 7.0\nglobal_error_mean = 7.0\n\
                local_settled_round = 7.0\nglobal_settled_round = 7.0\n";
    lab.write("out.json.state/1-1.toml", line);
    let sweep = "sweep --data people.csv --label ill --vary rounds=20~30 --json";
    let (_, said) = lab.run(&format!("{sweep} out.json --resume"));
    let kept = "2 of the runs were kept by an earlier version";
    assert!(said.contains(kept), "{said}");
    lab.run(&format!("{sweep} whole.json"));
    assert_eq!(lines(&lab, "out.json"), lines(&lab, "whole.json"));
}

#[test]
fn models_of_the_first_release_still_open() {
    let lab = Lab::new();
    first_release(&lab, "old");
    for (question, answer) in [("x=9", "yes"), ("x=0", "no")] {
        let (told, _) = lab.run(&format!("predict old {question}"));
        let answer = format!("everybody            {answer} (");
        assert!(told.contains(&answer), "{told}");
    }
    lab.run("report old -o old.html");
}

#[test]
fn bad_input_ends_with_place_and_remedy() {
    let lab = Lab::new();
    let row = |n: u32| format!("{n},{},1,{}\n", n % 7, ["no", "yes"][n as usize % 2]);
    let rows: String = (0..40).map(row).collect();
    let good = format!("a,b,c,type\n{rows}");
    lab.write("good.csv", good.replacen("0,0,1,no", "0,0,2,no", 1));
    lab.write("text.csv", good.replacen("5,5,1,", "5,five,1,", 1));
    lab.write("book.csv", "PK\u{3}\u{4}");
    let typo = "data = \"good.csv\"\nlabel = \"type\"\nroundz = 5\n";
    lab.write("typo.toml", typo);
    lab.write("index.svm", "1 1:1 0:2\n");
    lab.run("learn --data good.csv --label type --rounds 3 --save models");
    lab.refuses(
        "
learn --data none.csv --label type => none.csv | cannot read
learn --data good.csv => --label is missing | a, b, c, type
learn --data good.csv --label typ => good.csv | no column `typ` | a, b, c, type
learn --data book.csv --label type => book.csv | save the table
learn --data good.csv --label type --missing guess => --missing guess | drop-rows, mean or refuse
learn --data text.csv --label type => text.csv, line 7, column `b` | `five` is not a number
learn --data good.csv --label type --peers 99 => 99 peers | 36
learn --data index.svm => index.svm, line 1 | ascend
learn typo.toml => typo.toml | line 3 | roundz | rounds
learn --data good.csv --label type --by b --deal community --peers 3 => 3 peers are fewer than the 7 communities
learn --data good.csv --label type --attack sign-flipp => sign-flipp | sign-flip
learn --data good.csv --label type --sampler triangles => name a graph
learn --data good.csv --label type --scaling rumour => --scaling rumour | description, gossip or none
learn --data good.csv --label type --noise 2 => --noise | --attack reconstruct
learn --data good.csv --label type --byzantine 0.2 --attack sign-flip --defence krm => --defence krm | krum | jury
predict models a=1 d=2 => no column `d` | a, b, c
predict models a=many => column `a` | `many` is not a number
predict good.csv => good.csv holds no models",
    );
}

/// A table whose label is whether its only feature exceeds `threshold`.
fn threshold_table(threshold: u32) -> String {
    let rows = (0..200).map(|n| format!("{n}.5,{}\n", if n > threshold { "yes" } else { "no" }));
    format!("a,type\n{}", rows.collect::<String>())
}

#[test]
fn kept_runs_follow_the_content_of_their_files() {
    let lab = Lab::new();
    // Not the description of synthetic rows, though it begins like one.
    let data = "--data synthetic_1.csv --label type";
    lab.write("synthetic_1.csv", threshold_table(100));
    lab.run(&format!("learn {data} --rounds 2 --save one.json.state"));
    // A sweep that cannot write its table keeps its runs.
    fs::create_dir(lab.path("out.json")).unwrap();
    let sweep = format!("sweep {data} --vary rounds=2~3 --json");
    assert!(!lab.output(&format!("{sweep} out.json")).status.success());
    fs::remove_dir(lab.path("out.json")).unwrap();

    lab.write("synthetic_1.csv", threshold_table(30));
    let (_, said) = lab.run(&format!("{sweep} out.json --resume"));
    assert!(said.contains("2 of the runs were kept before"), "{said}");
    lab.run(&format!("{sweep} new.json"));
    assert_eq!(lab.json("out.json"), lab.json("new.json"));
    lab.refuses(&format!(
        "learn {data} --json one.json --resume => other rows | leave out --resume
         report one.json.state => other data"
    ));
}

#[test]
fn a_run_reports_what_happened_beside_what_was_asked() {
    let lab = Lab::new();
    let run = "--data synthetic:rows=400,features=4 --peers 50 --churn 0.2 --loss 0.3 --byzantine 0.1 --attack not-a-number";
    let (outcome, said) = learned(&lab, &format!("{run} --rounds 40 --report run.html"));
    assert!(!said.contains("warning"), "{said}");
    let found = &outcome["conditions"];
    for (name, asked) in [("offline", 0.2), ("message_loss", 0.3), ("byzantine", 0.1)] {
        let off = |key: &str| (found[name][key].as_f64().unwrap() - asked).abs();
        assert!(off("asked") < 1e-9 && off("happened") < 0.03, "{found}");
    }
    assert!(found["departures"].as_u64() > Some(100), "{found}");
    assert!(
        found["refused"].as_u64() > Some(50) && found["refused_honest"] == 0,
        "{found}"
    );
    assert!(
        lab.read("run.html")
            .contains("Byzantine peers: 5, or 10.0 %")
    );
    lab.run(&format!("learn {run} --rounds 15 --save out.json.state"));
    let (resumed, _) = learned(&lab, &format!("{run} --rounds 40 --resume"));
    assert_eq!(resumed["conditions"], *found);
}

#[test]
fn an_option_without_effect_gets_a_warning() {
    let lab = Lab::new();
    let cases = "--label type => --label has no effect
        --defence-models 4 => --defence-models has no effect
        --defence median --weight age => --weight has no effect
        --merge average --partner own => --partner has no effect
        --graph regular:degree=4 --sampler uniform => --graph has no effect
        --merge average --delay 0.5 => delay: it has no effect
        --byzantine 0.03 --attack gaussian => byzantine: 5.0 % of the peers
        --churn 0.2:mu=9 => churn: no peer left
        --defence median --defence-models 1 => was the plain mean
        --delay 50 => no model arrived
        --merge average:3 --sampler matching => sends only 1
        --defence jury --defence-models 16 --loss 0.7 => merges nothing until
        --defence jury => merges nothing until";
    for (options, warning) in cases.lines().filter_map(|case| case.split_once(" => ")) {
        let run = "--data synthetic:rows=100,features=2 --peers 20 --rounds 10";
        let (outcome, said) = learned(&lab, &format!("{run} {options}"));
        assert!(said.contains(warning), "{options}: {said}");
        assert!(outcome["warnings"].to_string().contains(warning));
    }
}

#[test]
fn asynchronous_peers_do_not_wait_for_stragglers() {
    let lab = Lab::new();
    // 40 peers have 45 rows each, so a step takes 1 s, or 100 s.
    let world = "--data synthetic:rows=2000,features=8,communities=1 --peers 40 --seed 1 --rows-per-s 45,0.1:0.45";
    let seconds = |outcome: &Value| outcome["simulated_seconds"][19].as_f64().unwrap();
    let (rounds, _) = learned(&lab, &format!("{world} --rounds 20 --merge average"));
    let (own_pace, _) = learned(
        &lab,
        &format!("{world} --rounds 20 --asynchronous --csv curve.csv --save models"),
    );
    assert_eq!([&rounds, &own_pace].map(seconds), [2000.0, 20.0]);
    assert!(
        error(&own_pace) < error(&rounds) + 0.02,
        "seed 1: {} and {}",
        error(&own_pace),
        error(&rounds)
    );
    let curve = lab.read("curve.csv");
    assert!(curve.lines().next().unwrap().ends_with(",seconds") && curve.ends_with(",20\n"));
    lab.run("learn out.json --json again.json");
    for field in ["curve", "simulated_seconds"] {
        assert_eq!(lab.json("again.json")[field], own_pace[field]);
    }
    lab.run("report models");
    lab.write("log.csv", "peer,from_s,to_s\n1,0,5");
    lab.refuses(&format!(
        "learn {world} --asynchronous --merge mu => merge by average
         learn {world} --delay 1 => waits for its messages
         learn {world} --bits-per-s 1Mbit,0.001:1kbit => --bits-per-s 1Mbit,0.001:1kbit | at least one peer
         learn {world} --churn trace:log.csv,round_s=2 => leave round_s out
         sweep out.json --vary loss=0 => only `hamlet-lab learn`"
    ));
}
