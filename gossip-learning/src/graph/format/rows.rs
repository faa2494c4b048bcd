//! Rows as edge lists, adjacency lists, matrices, Pajek and METIS have them.

use super::wrong;
use crate::graph::GraphError;
use hamlet_tables::{Row, Separator, commonest_mark, lines, number};

/// Of marks that are in equally many rows the first counts: `Smith, Ann;Jones, Bob`.
pub(super) const MARKS: [char; 4] = ['\t', ';', ',', '|'];
/// White space of any kind.
pub(super) const BLANKS: Separator = Separator::Mixed(' ');

/// The separator of most of the first rows.
pub(super) fn separator(text: &str) -> Separator {
    let lines = || lines(text).map(|line| content(line, BLANKS));
    match commonest_mark(lines(), &MARKS) {
        None => BLANKS,
        Some((_, ..=0.5)) => {
            commonest_mark(lines(), &MARKS[1..]).map_or(BLANKS, |(mark, _)| Separator::Mixed(mark))
        }
        Some((mark, _)) if lines().any(|line| has_two_names(line, mark)) => Separator::Mixed(mark),
        Some((mark, _)) => Separator::Mark(mark),
    }
}

/// Whether two numbers stand before the first mark, as in `3 4` and `3 4;0.5`. In `0171 5;0171 6` they are one name.
fn has_two_names(line: &str, mark: char) -> bool {
    let has_blanks = |field: &str| field.trim().contains(char::is_whitespace);
    let mut fields = line.split(mark);
    fields.next().is_some_and(has_blanks)
        && !fields.any(has_blanks)
        && line
            .split([' ', '\t', mark])
            .all(|word| word.is_empty() || number(word).is_some())
}

/// The part of a line that holds cells.
fn content(line: &str, separator: Separator) -> &str {
    // Backticks stand around text that was copied from a chat or a README, and `sep=;` tells Excel the separator.
    let start = line.trim_start();
    if start.starts_with(['#', '%'])
        || start.starts_with("```")
        || (line.len() == 5 && line.starts_with("sep="))
    {
        return "";
    }
    // networkx puts the data of an edge into braces.
    let mut braces = line
        .match_indices(['"', '{'])
        .filter(|_| separator == BLANKS);
    let mut is_quoted = false;
    let data = braces.find(|(at, sign)| {
        is_quoted ^= *sign == "\"";
        *sign == "{"
            && !is_quoted
            && line[..*at]
                .chars()
                .next_back()
                .is_none_or(char::is_whitespace)
    });
    data.map_or(line, |(at, _)| &line[..at])
}

/// All rows of a text, also comments and empty ones.
pub(super) fn rows(
    text: &str,
    separator: Separator,
) -> impl Iterator<Item = Result<Row<'_>, GraphError>> {
    hamlet_tables::rows(text, separator, move |line| content(line, separator)).map(
        |row| match row {
            Err(open) => Err(wrong(open.line, open.to_string())),
            Ok(row) if row.has_text_after_quote => Err(wrong(
                row.line,
                "text after a closing quote: write quotes inside a name twice",
            )),
            Ok(row) => Ok(row),
        },
    )
}

/// Shows all rows that have cells, until `look` has seen enough; whether it saw all.
pub(super) fn each(
    text: &str,
    separator: Separator,
    mut look: impl FnMut(&Row) -> bool,
) -> Result<bool, GraphError> {
    for row in rows(text, separator) {
        let row = row?;
        if !row.cells.is_empty() && !look(&row) {
            return Ok(false);
        }
    }
    Ok(true)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Result<Vec<(u64, String)>, GraphError> {
        let mut all = Vec::new();
        each(text, separator(text), |row| {
            all.push((row.line, row.cells.join("|")));
            true
        })?;
        Ok(all)
    }

    #[test]
    fn every_usual_separator_is_found() {
        let expected = vec![(1, "New York|Bern".into()), (2, "Bern|Łódź".into())];
        for text in [
            "New York,Bern\nBern,Łódź\n",
            "New York; Bern\r\nBern; Łódź",
            "New York\tBern\rBern\tŁódź\r",
            "\"New York\" Bern\nBern \"Łódź\"",
            "\"New York\",\"Bern\",\n\"Bern\",\"Łódź\",\n,,\n",
            "\"New York\" Bern {'km': 6273, 'by': \"air\"}\nBern Łódź {'km': 1007, 'by': 'rail'}",
        ] {
            assert_eq!(read(text), Ok(expected.clone()), "{text}");
        }
        assert_eq!(separator("1 2 0,5\n2 3 1,5"), BLANKS);
        assert_eq!(separator("a;b;0,5\nb;c;1,5"), Separator::Mark(';'));
        assert_eq!(separator("Doe, A;Roe, B"), Separator::Mark(';'));
        assert_eq!(separator("a b\nb,c"), Separator::Mixed(','));
        assert_eq!(separator("1,2\n2,3\n3 4"), Separator::Mixed(','));
        assert_eq!(separator("1 2\t0.5\n"), Separator::Mixed('\t'));
        assert_eq!(separator("07 5;07 6\n07 5;07 7"), Separator::Mark(';'));
    }

    #[test]
    fn cells_may_be_empty_or_quoted_over_lines() {
        let text = "sep=,\n# a \"comment\n,A,\"say \"\"hi\"\"\nthere\"\nB,,1\n";
        let expected = vec![(3, "|A|say \"hi\"\nthere".into()), (5, "B||1".into())];
        assert_eq!(read(text), Ok(expected));
        let problem = |text| read(text).unwrap_err().to_string();
        let open = problem("a,b\nb,\"c\n");
        assert!(open.starts_with("line 2: a quotation mark"), "{open}");
        assert!(problem("\"a\" b,c").contains("text after"));
    }
}
