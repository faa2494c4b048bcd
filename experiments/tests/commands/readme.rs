//! The README's figures. Each repeats a row of the manual, which `hamlet-lab figures` generates.

use crate::lab::Lab;

const README: &str = include_str!("../../../README.md");
const RESULTS: &str = include_str!("../../../docs/results.md");
const UPLINKS: &str = include_str!("../../../docs/stream/bit-rate.md");

/// The options of each row of the README, by which the manual's row is found.
const ROWS: [&str; 6] = [
    "--uplink 20Mbit --tabs 10 --crowd 1 --seeds 1..3",
    "--tabs 10 --byzantine 0 --seeds 1..3",
    "--seeds 1..3",
    "--peers 300 --seconds 60",
    "--tabs 200 --byzantine 0 --seeds 1..3",
    "--tabs 1000 --byzantine 0.3",
];

/// Whether a line is the row with these options.
fn has_options(line: &str, options: &str) -> bool {
    line.contains(&format!("| `{options}` |"))
}

#[test]
fn its_figures_are_those_of_the_results() {
    let (_, section) = README.split_once("\n## Figures\n").unwrap();
    let table = section.lines().skip_while(|it| !it.starts_with('|'));
    let rows: Vec<&str> = table.take_while(|it| it.starts_with('|')).skip(2).collect();
    assert_eq!(rows.len(), ROWS.len());
    for (row, options) in rows.iter().zip(ROWS) {
        let source = UPLINKS
            .lines()
            .chain(RESULTS.lines())
            .find(|it| has_options(it, options));
        let cells = Vec::from_iter(source.unwrap().split(" | "));
        // The rows of tabs begin with the rate that was played.
        let expected = match options.contains("--tabs") {
            true => format!("played at {} | {} within 3 s |", cells[2], cells[3]),
            false => format!("| {} within 1.5 s |", cells[2]),
        };
        assert!(row.ends_with(&expected), "{row}: {expected}");
    }
}

#[test]
#[ignore = "takes an hour"]
fn their_commands_print_them() {
    let has_row = |text: &&str| ROWS.iter().any(|it| has_options(text, it));
    // Other rows have options in backticks too; heads have none.
    let is_kept = |line: &&str| !(line.starts_with('|') && line.contains('`')) || has_row(line);
    let sections = RESULTS.split("\n## ").chain(UPLINKS.split("\n## "));
    let sections = sections.filter(has_row);
    let lines = Vec::from_iter(sections.flat_map(str::lines).filter(is_kept));
    let lab = Lab::new();
    lab.write("rows.md", lines.join("\n"));
    let (_, said) = lab.run("figures rows.md");
    let agree = format!("0 of {} differed", ROWS.len());
    assert_eq!(said.lines().last(), Some(&agree[..]), "{said}");
}
