//! The README's figures. Each repeats a row of the manual, which `hamlet-lab figures` generates.

use crate::lab::Lab;

const README: &str = include_str!("../../../README.md");
const RESULTS: &str = include_str!("../../../docs/results.md");
const UPLINKS: &str = include_str!("../../../docs/stream/bit-rate.md");

/// The options of the README's first row, which is from the table of uplinks.
const FIRST_ROW: &str = "--uplink 20Mbit --tabs 10 --crowd 1 --seeds 1..3";
/// For each further row, the options of its row in the results, and how many of its figures it repeats.
const ROWS: [(&str, usize); 5] = [
    ("--tabs 10 --byzantine 0 --seeds 1..3", 1),
    ("--seeds 1..3", 1),
    ("--peers 300 --seconds 60", 1),
    ("--tabs 200 --byzantine 0 --seeds 1..3", 1),
    ("--tabs 1000 --byzantine 0.3", 2),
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
    assert_eq!(rows.len(), 1 + ROWS.len());
    let source = UPLINKS.lines().find(|it| has_options(it, FIRST_ROW));
    let cells = Vec::from_iter(source.unwrap().split(" | "));
    let expected = format!("lowered to {} | {} within 3 s |", cells[2], cells[3]);
    assert!(rows[0].ends_with(&expected), "{}: {expected}", rows[0]);
    for (row, (options, count)) in rows[1..].iter().zip(ROWS) {
        let source = RESULTS.lines().find(|it| has_options(it, options));
        let figures = source.unwrap().split(" | ").skip(2);
        let expected = figures
            .zip(["1.5 s", "3 s"])
            .map(|(share, time)| format!("{share} within {time}"));
        let expected = Vec::from_iter(expected.take(count)).join(", ");
        assert!(
            row.ends_with(&format!("| {expected} |")),
            "{row}: {expected}"
        );
    }
}

#[test]
#[ignore = "takes an hour"]
fn their_commands_print_them() {
    let has_row =
        |text: &&str| has_options(text, FIRST_ROW) || ROWS.iter().any(|it| has_options(text, it.0));
    // Other rows have options in backticks too; heads have none.
    let is_kept = |line: &&str| !(line.starts_with('|') && line.contains('`')) || has_row(line);
    let sections = RESULTS.split("\n## ").chain(UPLINKS.split("\n## "));
    let sections = sections.filter(has_row);
    let lines = Vec::from_iter(sections.flat_map(str::lines).filter(is_kept));
    let lab = Lab::new();
    lab.write("rows.md", lines.join("\n"));
    let (_, said) = lab.run("figures rows.md");
    let agree = format!("0 of {} differed", 1 + ROWS.len());
    assert_eq!(said.lines().last(), Some(&agree[..]), "{said}");
}
