//! Learning algorithms on one clock, and defaults whose figures mean what they say.

use crate::lab::Lab;
use serde_json::Value;

const DATA: &str =
    "--data synthetic:rows=1000,features=8,communities=1 --model logistic --peers 30";

fn learn(lab: &Lab, options: &str) -> Value {
    lab.run(&format!("learn {options} --json run.json"));
    lab.json("run.json")
}

fn last(results: &Value, figure: &str) -> f64 {
    let curve = results["curve"].as_array().unwrap();
    curve[curve.len() - 1][figure].as_f64().unwrap()
}

#[test]
fn every_algorithm_ends_at_the_same_second_and_runs_again() {
    let lab = Lab::new();
    let variants = "--train-first, --asynchronous, --merge mu, --algorithm local --asynchronous, --algorithm central, --algorithm fedbuff, \
        --algorithm fedavg --deadline-s 1, --algorithm epidemic, --algorithm d-psgd --graph regular:degree=4";
    for variant in variants.split(", ") {
        let found = learn(
            &lab,
            &format!("{DATA} --rows-per-s 100,0.1:20 --seconds 20.5 {variant}"),
        );
        let seconds = found["simulated_seconds"].as_array().unwrap();
        assert_eq!(seconds[seconds.len() - 1], 20.5, "{variant}");
        assert!(
            found["finished"] == true && last(&found, "error_mean") < 0.25,
            "{variant}: {found}"
        );
        lab.run("learn run.json --json again.json");
        assert_eq!(lab.json("again.json")["curve"], found["curve"], "{variant}");
    }
}

#[test]
fn equal_peers_learn_the_same_in_rounds_and_at_their_own_pace() {
    let lab = Lab::new();
    let curve =
        |order| learn(&lab, &format!("{DATA} --rows-per-s 100 --rounds 8 {order}"))["curve"].take();
    assert_eq!(curve("--train-first"), curve("--asynchronous"));
}

#[test]
fn token_accounts_make_random_walks_ten_times_as_fast_with_no_more_messages() {
    let lab = Lab::new();
    let walks = "--data synthetic:rows=500,features=4 --model logistic --merge rw --delay 0.01 --rounds 100 --seed 7";
    let plain = learn(&lab, walks);
    let tokens = learn(&lab, &format!("{walks} --tokens randomised:20,10"));
    assert!(last(&tokens, "messages") <= last(&plain, "messages"));
    assert!(
        last(&tokens, "age_mean") > 10.0 * last(&plain, "age_mean"),
        "{tokens}"
    );
    assert_eq!(last(&tokens, "refused"), 0.0);
}

#[test]
fn the_jury_averages_skewed_rows_and_so_does_its_control() {
    let lab = Lab::new();
    let skewed = format!("{DATA} --deal dirichlet:0.3 --rounds 5");
    assert_eq!(
        learn(&lab, &format!("{skewed} --defence jury"))["merge"],
        "average"
    );
    let control = learn(&lab, &format!("{skewed} --merge average"));
    lab.run(&format!(
        "sweep {skewed} --vary defence=none~jury --json sweep.json"
    ));
    assert_eq!(
        lab.json("sweep.json")[0]["error_mean"],
        last(&control, "error_mean")
    );
}

#[test]
#[ignore = "is run by `.ci/long slow`"]
fn attackers_at_ten_times_the_pace_do_not_take_the_jury_over() {
    let lab = Lab::new();
    let world = "--data synthetic:rows=4000,features=16 --model logistic --peers 40 --deal dirichlet:0.1 --rows-per-s 100 \
        --seconds 20 --asynchronous --defence jury --byzantine 0.2";
    for (attack, margin) in [("negated-mean", 0.03), ("sign-flip", 0.08)] {
        let [plain, fast] = [1, 10].map(|pace| {
            let options = format!("{world} --attack {attack} --attack-pace {pace}");
            let run = |seed| learn(&lab, &format!("{options} --seed {seed}"));
            let errors = (41..44).map(|seed| last(&run(seed), "error_mean"));
            errors.sum::<f64>() / 3.0
        });
        assert!(fast < plain + margin, "{attack}: {fast} against {plain}");
    }
}

#[test]
fn nodes_keep_flipped_models_out_in_the_overlay() {
    let lab = Lab::new();
    let end = |attack: &str| {
        let world = "--data synthetic:rows=1500,features=8,communities=1 --peers 60 --epochs 4";
        lab.run(&format!("learn-overlay {world} {attack} --json run.json"));
        lab.json("run.json")[3].take()
    };
    let (honest, attacked) = (end(""), end("--byzantine 0.2 --attack sign-flip"));
    assert!(attacked["refused"].as_u64() > honest["refused"].as_u64());
    for kind in 0..2 {
        let error = |end: &Value| end["error_mean"][kind].as_f64().unwrap();
        assert!(
            error(&attacked) < error(&honest) + 0.03,
            "{attacked} {honest}"
        );
    }
}

#[test]
fn what_would_mislead_is_refused() {
    let (lab, learn) = (Lab::new(), format!("learn {DATA}"));
    lab.write(
        "days.csv",
        "peer,start,end\n0,45356.5,45356.6\n1,45356.5,45356.7\n",
    );
    lab.refuses(&format!(
        "{learn} --attack sign-flip => nobody attacks
        {learn} --attack sign-flip --byzantine 0.01 => is nobody
        {learn} --attack sign-flip --byzantine 0.2 --merge average --defence bulyan => cannot tolerate f = 1 among 6
        {learn} --attack sign-flip --byzantine 0.2 --attack-pace 10 => need --asynchronous
        {learn} --churn trace:days.csv => serial dates | from_days
        {learn} --algorithm fedavg --rows-per-s 10 --loss 0.1 => deadline
        {learn} --algorithm local --loss 0.1 => send nothing
        {learn} --algorithm fedsgd => write gossip
        {learn} --buffer-size 3 => --algorithm fedbuff
        {learn} --asynchronous --staleness linear => write normalised
        {learn} --seconds 5 => takes time
        {learn} --seconds 5 --rounds 5 --rows-per-s 10 => exclude each other"
    ));
}

#[test]
fn on_unequal_rows_neither_a_defence_nor_fedbuff_stops_asynchronous_peers() {
    let lab = Lab::new();
    let world = "--data synthetic:rows=4000,features=16 --model logistic --peers 40 --deal dirichlet:0.1 --rows-per-s 100 --seconds 20";
    for seed in [31, 32] {
        let error = |more| {
            last(
                &learn(&lab, &format!("{world} --seed {seed} {more}")),
                "error_mean",
            )
        };
        let plain = error("--asynchronous");
        for more in ["--asynchronous --defence mean", "--algorithm fedbuff"] {
            assert!(
                error(more) < plain + 0.03,
                "seed {seed}, {more}: {} against {plain}",
                error(more)
            );
        }
    }
}
