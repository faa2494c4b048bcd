//! `learn`, `learn-overlay` and `simulate --learn` judge alike, meet the same attacks, and read the same traces.

use crate::lab::Lab;
use serde_json::Value;
use std::{collections::BTreeSet, fs};

const DATA: &str = "--data synthetic:rows=600,features=6,communities=1";
const ATTACKS: &str = "none label-flip sign-flip sign-flip:3 gaussian little-is-enough inner-product negated-mean dissensus \
    repulsion age-inflation stale-replay not-a-number huge-weights";

fn json(lab: &Lab, words: &str) -> (Value, String) {
    let (results, said) = lab.run(&format!("{words} --json -"));
    (serde_json::from_str(&results).unwrap(), said)
}

fn last(list: &Value) -> &Value {
    list.as_array().unwrap().last().unwrap()
}

fn number(value: &Value) -> f64 {
    value.as_f64().unwrap_or_else(|| panic!("{value}"))
}

/// A lab with a table whose label is the sign of `x`, among so many owners.
fn lab_with_rows(rows: usize, owners: usize) -> Lab {
    let lab = Lab::new();
    let row = |n: usize| {
        let (x, z) = ((n * 37 % 101) as f64 - 50.5, n * 11 % 17);
        format!("{x},{z},{},u{}\n", x > 0.0, n % owners)
    };
    let rows: String = (0..rows).map(row).collect();
    lab.write("rows.csv", format!("x,z,y,user\n{rows}"));
    lab
}

#[test]
fn each_attack_acts_in_every_engine() {
    let lab = lab_with_rows(400, 1);
    let learn = "--learn rows.csv --label y --model logistic --learn-attack";
    let world = "--peers 16 --seconds 4 --rate 50kbit --signer simulated --behavior honest";
    for (command, outcome) in [
        (
            format!("learn {DATA} --peers 30 --rounds 9 --attack"),
            "/curve",
        ),
        (
            format!("learn-overlay {DATA} --peers 30 --epochs 1 --attack"),
            "",
        ),
        (format!("simulate {world} {learn}"), "/trace_hash"),
    ] {
        let mut seen = BTreeSet::new();
        for attack in ATTACKS.split(' ') {
            let (results, _) = json(&lab, &format!("{command} {attack} --byzantine 0.3"));
            let outcome = results.pointer(outcome).unwrap().to_string();
            assert!(
                seen.insert(outcome),
                "{command} {attack}: as another attack"
            );
        }
    }
    let on = |threads| {
        let words =
            format!("simulate {world} {learn} gaussian --byzantine 0.3 --threads {threads}");
        json(&lab, &words).0["trace_hash"].take()
    };
    assert_eq!(on(1), on(2));
}

#[test]
fn every_engine_reads_one_trace_and_tells_online_peers_from_all() {
    let lab = lab_with_rows(400, 1);
    // Half of the peers never come.
    let outages: String = (0..8)
        .map(|user| format!("{},0,900\n", 10231 + 7 * user))
        .collect();
    lab.write("log.csv", format!("wer,von,bis\n{outages}"));
    let churn = "--peers 16 --churn trace:log.csv,peer=wer,offline_from=von,offline_to=bis";
    let sessions = "kind = 'trace', file = 'log.csv', columns = { peer = 'wer', offline_from = 'von', offline_to = 3 }";
    lab.write(
        "world.toml",
        format!("peers = 16\nseconds = 8\nrate = '50kbit'\nchurn.sessions = {{ {sessions} }}"),
    );

    let (learned, said) = json(
        &lab,
        &format!("learn {DATA} {churn} --rounds 30 --sample 4"),
    );
    let (all, coverage) = (
        &last(&learned["curve"])["error_mean"],
        last(&learned["coverage"]),
    );
    assert_eq!(
        [&coverage["judged_peers"], &coverage["online_peers"]],
        [16, 8]
    );
    assert_eq!(learned["coverage"][0]["judged_peers"], 4);
    let arena = (
        said,
        [all, &coverage["error_online_mean"], &coverage["worst_peer"]],
    );
    let (epochs, said) = json(&lab, &format!("learn-overlay {DATA} {churn} --epochs 3"));
    let overlay = (
        said,
        ["error_mean", "error_online_mean", "worst_peer"].map(|it| &last(&epochs)[it][1]),
    );
    let (world, said) = json(&lab, "simulate world.toml --learn rows.csv --label y");
    assert_eq!(world["departures"], 0);
    let streaming = (
        said,
        ["everybody_error_all", "everybody_error", "worst_peer"].map(|it| &world["learning"][it]),
    );
    for (said, [all, online, worst]) in [arena, overlay, streaming] {
        assert!(
            said.contains("`wer` is offline from `von`") && said.contains("numbered anew"),
            "{said}"
        );
        assert!(number(online) + 0.1 < number(all), "{online} {all}: {said}");
        assert!(number(worst) < 8.0, "{worst}: {said}");
    }
}

#[test]
fn peers_that_take_the_places_of_others_take_their_rows() {
    let lab = lab_with_rows(20, 1);
    let world = "--network init --peers 10 --seconds 15 --rate 50kbit --churn-per-minute 20";
    let (results, _) = json(
        &lab,
        &format!("simulate {world} --learn rows.csv --label y"),
    );
    assert!(number(&results["joins"]["newcomers"]) > 8.0, "{results}");
}

#[test]
fn streaming_peers_without_test_rows_are_left_out() {
    let lab = Lab::new();
    // No model can do better than an error of 1.
    let rows = (0..240).map(|n| format!("{},{},u{}\n", n % 7, [-1.01, 1.02][n / 60 % 2], n % 60));
    lab.write(
        "rows.csv",
        format!("x,y,user\n{}", rows.collect::<String>()),
    );
    let world = "--peers 60 --seconds 2 --rate 50kbit --signer simulated";
    let (results, said) = json(
        &lab,
        &format!("simulate {world} --learn rows.csv --label y --by user"),
    );
    assert!(said.contains("without test rows"), "{said}");
    assert!(number(&results["learning"]["like_me_error"]) > 0.9);
}

#[test]
fn a_run_with_the_margin_of_an_earlier_release_goes_on_with_it() {
    let lab = Lab::new();
    let saved = include_bytes!("../saved/with-supplement.models");
    let run = "learn --data synthetic:rows=20,features=2 --byzantine 0.2 --attack sign-flip --defence-models 4 --rounds 20";
    lab.write("out.json.state", saved);
    lab.run(&format!(
        "{run} --defence trimmed-mean --resume --json out.json"
    ));
    let curve = |defence| json(&lab, &format!("{run} --defence {defence}")).0["curve"].take();
    assert_eq!(lab.json("out.json")["curve"], curve("margin+trimmed-mean"));
    assert_ne!(lab.json("out.json")["curve"], curve("trimmed-mean"));
}

#[test]
fn a_family_with_communities_takes_peers_of_one() {
    let lab = Lab::new();
    lab.run(&format!(
        "learn {DATA} --rounds 1 --graph geometric:degree=10"
    ));
    lab.refuses(&format!(
        "learn {DATA} --graph geometric:between=0.1 => leave out `between`"
    ));
}

#[test]
fn a_ping_matrix_may_be_packed() {
    let lab = Lab::new();
    let pings = "from,to,rtt_ms\na,b,300\n";
    lab.write("pings", pings);
    let mut packed = flate2::write::GzEncoder::new(
        fs::File::create(lab.path("pings.gz")).unwrap(),
        Default::default(),
    );
    std::io::Write::write_all(&mut packed, pings.as_bytes()).unwrap();
    packed.finish().unwrap();
    let run = |file| {
        lab.write(
            "world.toml",
            format!("links.latency = {{ kind = 'geographic', matrix = '{file}' }}"),
        );
        json(&lab, "simulate world.toml --peers 8 --seconds 1").0["trace_hash"].take()
    };
    assert_eq!(run("pings.gz"), run("pings"));
}
