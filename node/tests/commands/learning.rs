//! Nodes that learn together as processes: salaries of two countries, some Byzantine peers, one node killed.

use crate::support::town::{Process, Town, run, wait};
use hamlet_gossip_learning::{
    Rows,
    data::{Reading, Source},
    model::Model,
    peer::Learned,
};
use hamlet_live_learning::task::Task;
use hamlet_peer::storage::data::genesis;
use hamlet_runtime::learning::{read_task, store::Store};
use serde_json::Value;
use std::{collections::BTreeMap, fs, io::Read, path::Path, thread::sleep, time::Duration};

/// The countries of the peers. The salaries of a peer whose country has an `!` are upside down.
const SIX: [&str; 6] = [
    "India",
    "India",
    "United States",
    "United States",
    "United States",
    "United States!",
];
const BYZANTINE: usize = 5;
const QUICK: [&str; 2] = ["--round", "0.25"];
const TWELVE: [&str; 12] = [
    "Canada",
    "Germany",
    "India",
    "United Kingdom",
    "United Kingdom",
    "United States",
    "United States",
    "United States",
    "United States",
    "United States",
    "United States!",
    "United States!",
];

/// The salaries that come with the source, as lines of these countries.
fn salaries(of: &str) -> Vec<String> {
    let path =
        Path::new(env!("CARGO_MANIFEST_DIR")).join("../gossip-learning/data/salaries.csv.gz");
    let mut text = String::new();
    let mut file = flate2::read::GzDecoder::new(fs::File::open(path).unwrap());
    file.read_to_string(&mut text).unwrap();
    let mine = |line: &&str| line.starts_with("Country,") || line.starts_with(of);
    text.lines().filter(mine).map(str::to_owned).collect()
}

/// A salary on a scale that is turned round.
fn lied(line: &str) -> String {
    let mut cells: Vec<String> = line.split(',').map(str::to_owned).collect();
    if let Ok(salary) = cells[1].parse::<f64>() {
        cells[1] = (1e9 / salary).to_string();
    }
    cells.join(",")
}

struct Learners {
    town: Town,
    /// The country of each peer.
    countries: Vec<&'static str>,
    nodes: Vec<Process>,
    task: Task,
    /// Rows that nobody learns from, by country.
    tests: BTreeMap<&'static str, Rows>,
}

impl Learners {
    /// Nodes in these countries in a network with these options, and a task that nobody has joined yet. `round` may set
    /// the length of its rounds.
    fn begin(countries: &[&'static str], words: &[&str], round: &[&str]) -> Learners {
        let peers = countries.len();
        let town = Town::found(peers, words);
        let nodes: Vec<Process> = (0..peers).map(|peer| town.node(peer)).collect();
        let honest: Vec<&str> = countries
            .iter()
            .map(|name| name.trim_end_matches('!'))
            .collect();
        let lines: BTreeMap<&str, Vec<String>> =
            honest.iter().map(|name| (*name, salaries(name))).collect();
        let header = lines[honest[0]][0].clone();
        let rows = lines.values().flat_map(|lines| lines[1..].iter().cloned());
        let survey: Vec<String> = [header.clone()].into_iter().chain(rows).collect();
        fs::write(town.path("survey.csv"), survey.join("\n")).unwrap();
        let mut new = town.on(0, &["learn", "new", "--label", "log10(Salary)"]);
        new.args(["--without", "Country"]).args(round);
        new.arg("--like").arg(town.path("survey.csv"));
        new.arg("--output").arg(town.path("salaries.task"));
        let (code, told, error) = run(new);
        assert_eq!(code, 0, "{error}");
        assert!(told.contains("YearsCodedJob"), "{told}");
        let network = genesis::read(&town.path("town/genesis.toml")).unwrap().id();
        let text = fs::read(town.path("salaries.task")).unwrap();
        let task = read_task(&text, network).unwrap();
        // Every tenth row is for judging.
        let part = |lines: &[String], keep: &dyn Fn(usize) -> bool| -> Vec<String> {
            let rows = lines[1..]
                .iter()
                .enumerate()
                .filter(|(place, _)| keep(*place));
            let rows = rows.map(|(_, line)| line.clone());
            [header.clone()].into_iter().chain(rows).collect()
        };
        let tests = lines.iter().map(|(name, lines)| {
            let text = part(lines, &|row| row % 10 == 0).join("\n");
            let Ok(Source::Table(table)) = Reading::default().read("tests", text.as_bytes()) else {
                panic!("a table was written");
            };
            let terms = &task.terms;
            let rows = terms.encoder.rows(&table, terms.labels, &terms.classes);
            (*name, rows.unwrap().0)
        });
        let tests = tests.collect();
        for peer in 0..peers {
            let name = honest[peer];
            let among = honest.iter().filter(|one| **one == name).count();
            let place = honest[..peer].iter().filter(|one| **one == name).count();
            let mut own = part(&lines[name], &|row| row % 10 != 0 && row % among == place);
            if countries[peer].ends_with('!') {
                own = own.iter().map(|line| lied(line)).collect();
            }
            fs::write(town.path(&format!("{peer}.csv")), own.join("\n")).unwrap();
        }
        Learners {
            countries: honest,
            town,
            nodes,
            task,
            tests,
        }
    }

    fn join(&self, peer: usize) -> (i32, String, String) {
        let mut join = self.town.on(peer, &["learn", "join"]);
        join.arg(self.town.path("salaries.task")).arg("--data");
        join.arg(self.town.path(&format!("{peer}.csv")));
        run(join)
    }

    fn shown(&self, peer: usize) -> Option<Value> {
        let mut tasks = self.town.ask(peer, &["learn", "show"])?;
        Some(tasks.get_mut(0)?.take())
    }

    /// The models that a peer keeps on disk.
    fn models(&self, peer: usize) -> Option<Learned> {
        Store::of(&self.town.peer(peer), self.task.name).models()
    }

    /// The root mean squared error of a model for the rows of some countries.
    fn error(&self, weights: &[f32], countries: &[&str]) -> f64 {
        let learner = &self.task.terms.learner;
        let (mut sum, mut count) = (0.0, 0);
        for rows in countries.iter().map(|name| &self.tests[name]) {
            for row in 0..rows.len() {
                let off = learner.predict(weights, rows.row(row)) - rows.label(row);
                sum += f64::from(off).powi(2);
                count += 1;
            }
        }
        (sum / f64::from(count)).sqrt()
    }

    /// Lets all peers take part, and waits until they know each other.
    fn join_all(&self) {
        let peers = self.countries.len();
        (0..peers).for_each(|peer| self.town.wait_for_links(peer, 0));
        for peer in 0..peers {
            let (code, told, error) = self.join(peer);
            assert_eq!(code, 0, "{error}");
            assert!(told.contains("linked peers can see that"), "{told}");
        }
        let partners = |task: Value| task["partners"].as_array().map_or(0, Vec::len);
        wait("all to find each other", || {
            let all = (0..peers).all(|peer| self.shown(peer).map_or(0, partners) > 2);
            all.then_some(())
        });
    }
}

#[test]
fn nodes_learn_of_people_like_them_and_of_everybody_whoever_lies_or_crashes() {
    let mut learners = Learners::begin(&SIX, &[], &QUICK);
    learners.join_all();
    // A crash loses seconds at most, and the node goes on by itself.
    let age = |task: &Value| task["now"]["global_age"].as_u64().unwrap_or(0);
    wait("models on disk", || {
        learners.models(1).filter(|kept| kept.global.1 > 200)
    });
    let before = learners
        .models(1)
        .map_or(0, |kept| u64::from(kept.global.1));
    learners.nodes.remove(1).kill();
    learners.nodes.insert(1, learners.town.node(1));
    let after = wait("the restarted node", || learners.shown(1));
    assert!(age(&after) >= before, "{after}");
    // India earns a tenth of the United States: one model for both is wrong for either.
    wait("good models", || {
        let good = (0..BYZANTINE).all(|peer| {
            let country = &learners.countries[peer..=peer];
            learners.models(peer).is_some_and(|kept| {
                let own = learners.error(&kept.local.0, country);
                own < 0.4 && own < learners.error(&kept.global.0, country)
            })
        });
        good.then_some(())
    });
    let answer = |peer: usize| {
        let task = learners.town.path("salaries.task");
        let task = task.to_str().unwrap();
        let words = ["learn", "ask", task, "YearsCodedJob=10"];
        let said = learners.town.ask(peer, &words).unwrap();
        said["like_me"].as_str().unwrap().parse::<f64>().unwrap()
    };
    assert!(2.0 * answer(0) < answer(3), "{} {}", answer(0), answer(3));
    // The Byzantine peer's models are refused by their receivers.
    let adversary = learners.town.key(BYZANTINE);
    wait("a refusal", || {
        let heard = learners.shown(3)?;
        let mut partners = heard["partners"].as_array()?.iter();
        let heard = partners.find(|one| one["peer"] == adversary[..])?;
        (heard["refused"].as_u64()? > 0).then_some(())
    });
}

#[test]
fn what_does_not_fit_a_task_is_an_error_that_says_why() {
    let learners = Learners::begin(&SIX, &[], &QUICK);
    let town = &learners.town;
    wait("the node", || town.status(0));
    let refuses = |data: &str, problem: &str| {
        fs::write(town.path("0.csv"), data).unwrap();
        let (code, _, error) = learners.join(0);
        assert_eq!(code, 5, "{error}");
        assert!(error.contains(problem), "{error}");
    };
    refuses("Salary,Age\n100,3\n200,4\n", "no column");
    refuses("", "0.csv");
    let task = fs::read_to_string(town.path("salaries.task")).unwrap();
    // Line ends and blanks may change on the way, and nothing else.
    fs::write(town.path("salaries.task"), task.replace('\n', "\r\n")).unwrap();
    fs::write(town.path("0.csv"), salaries("India").join("\n")).unwrap();
    assert_eq!(learners.join(0).0, 0);
    fs::write(
        town.path("salaries.task"),
        task.replace("step_rows = 10", "step_rows = 1"),
    )
    .unwrap();
    let (code, _, error) = learners.join(0);
    assert!(code == 5 && error.contains("it was changed"), "{error}");
    let (code, _, error) = run(town.on(0, &["learn", "leave", "0000"]));
    assert!(code == 5 && error.contains("no one task"), "{error}");
    let name = learners.task.name.to_string();
    assert_eq!(run(town.on(0, &["learn", "leave", &name[..8]])).0, 0);
    assert_eq!(
        town.ask(0, &["learn", "show"]).unwrap(),
        Value::Array(Vec::new())
    );
}

/// Prints how good models get where clusters change, a fifth of the peers are Byzantine, one crashes, and a stream plays
/// beside it.
#[test]
#[ignore = "measures for three minutes"]
fn twelve_nodes() {
    let words = [
        "--admit",
        "open",
        "--lease-minutes",
        "1",
        "--cluster-max",
        "6",
        "--epoch-ms",
        "1000",
        "--rate",
        "1Mbit",
    ];
    let mut learners = Learners::begin(&TWELVE, &words, &[]);
    learners.join_all();
    let clip = learners
        .town
        .start("publish", learners.town.on(0, &["publish", "--clip"]));
    sleep(Duration::from_secs(60));
    learners.nodes.remove(2).kill();
    learners.nodes.insert(2, learners.town.node(2));
    sleep(Duration::from_secs(120));
    let all: Vec<&str> = learners.tests.keys().copied().collect();
    let mut everybody = Vec::new();
    for peer in 0..10 {
        let (kept, country) = (
            learners.models(peer).unwrap(),
            &learners.countries[peer..=peer],
        );
        everybody.push(learners.error(&kept.global.0, &all));
        println!(
            "{:<15} people like me {:.3}, everybody {:.3}",
            country[0],
            learners.error(&kept.local.0, country),
            learners.error(&kept.global.0, country)
        );
    }
    println!(
        "everybody, all countries: {:.3}",
        everybody.iter().sum::<f64>() / 10.0
    );
    for peer in [1, 5] {
        let (_, metrics) = learners.town.read(peer, "/metrics").unwrap();
        let sent = metrics
            .lines()
            .filter(|line| line.starts_with("hamlet_sent_bytes_total"));
        let bytes = |line: &str| {
            line.rsplit(' ')
                .next()
                .and_then(|bytes| bytes.parse::<f64>().ok())
        };
        let all: f64 = sent.clone().filter_map(bytes).sum();
        let models: f64 = sent
            .filter(|line| line.contains("learning"))
            .filter_map(bytes)
            .sum();
        let status = learners.town.status(peer).unwrap();
        println!(
            "peer {peer}: models {:.1} % of what it sent, {} segments late",
            100.0 * models / all,
            status["streams"][0]["late"]
        );
    }
    drop(clip);
}
