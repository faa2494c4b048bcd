//! The README's figures. Each repeats a row of the results, which `hamlet-lab figures` generates.

use crate::lab::Lab;

const README: &str = include_str!("../../../README.md");
const RESULTS: &str = include_str!("../../../docs/results.md");

/// For each row of the README, the options of that row, and how many of its figures it repeats.
const ROWS: [(&str, usize); 4] = [
    ("--seeds 1..3", 1),
    ("--peers 300 --seconds 60", 1),
    ("--tabs 200 --byzantine 0 --seeds 1..3", 1),
    ("--tabs 1000 --byzantine 0.3", 2),
];

/// Whether a line of the results is the row with these options.
fn has_options(line: &str, options: &str) -> bool {
    line.contains(&format!("| `{options}` |"))
}

#[test]
fn its_figures_are_those_of_the_results() {
    let (_, section) = README.split_once("\n## Figures\n").unwrap();
    let table = section.lines().skip_while(|it| !it.starts_with('|'));
    let rows: Vec<&str> = table.take_while(|it| it.starts_with('|')).skip(2).collect();
    assert_eq!(rows.len(), ROWS.len());
    for (row, (options, count)) in rows.into_iter().zip(ROWS) {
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
    // Other rows have options in backticks too; heads have none.
    let is_kept = |line: &&str| {
        !(line.starts_with('|') && line.contains('`'))
            || ROWS.iter().any(|(options, _)| has_options(line, options))
    };
    let has_row = |section: &&str| ROWS.iter().any(|it| has_options(section, it.0));
    let sections = RESULTS.split("\n## ").filter(has_row);
    let lines = Vec::from_iter(sections.flat_map(str::lines).filter(is_kept));
    let lab = Lab::new();
    lab.write("rows.md", lines.join("\n"));
    let (_, said) = lab.run("figures rows.md");
    let agree = format!("0 of {} differed", ROWS.len());
    assert_eq!(said.lines().last(), Some(&agree[..]), "{said}");
}
