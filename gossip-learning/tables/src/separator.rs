//! What stands between cells.

/// How many lines are looked at.
const SAMPLE: usize = 1_000;

/// What stands between the cells of a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Separator {
    /// One ASCII character.
    Mark(char),
    /// Any number of spaces and tabs.
    Blanks,
    /// Any number of this mark and of white space, no-break spaces included.
    Mixed(char),
}

impl Separator {
    pub(crate) fn has(self, character: char) -> bool {
        match self {
            Separator::Mark(mark) => character == mark,
            Separator::Blanks => matches!(character, ' ' | '\t'),
            Separator::Mixed(mark) => character == mark || character.is_whitespace(),
        }
    }
}

/// The first of these `marks` that separates cells in the most lines, and its share of the lines that have several cells.
/// The lines may differ in their number of cells.
pub fn commonest_mark<'a>(
    lines: impl Iterator<Item = &'a str>,
    marks: &[char],
) -> Option<(char, f64)> {
    let (mut several, mut counts) = (0, vec![0; marks.len()]);
    for line in lines
        .map(str::trim)
        .filter(|it| !it.is_empty())
        .take(SAMPLE)
    {
        let unquoted = line.split('"').step_by(2).collect::<Vec<_>>().join("_");
        let mut is_split = line.contains(' ');
        for (mark, count) in marks.iter().zip(&mut counts) {
            if separates(*mark, &unquoted) {
                (is_split, *count) = (true, *count + 1);
            }
        }
        several += u32::from(is_split);
    }
    let found = marks.iter().zip(counts).filter(|(_, count)| *count > 0);
    let (mark, count) = found.rev().max_by_key(|(_, count)| *count)?;
    Some((*mark, f64::from(count) / f64::from(several)))
}

/// Whether a line has this mark, and not only as the decimal comma of `1 2 0,5` or the padding of `1,⇥2`.
fn separates(mark: char, line: &str) -> bool {
    let is_decimal =
        |word: &str| !word.starts_with(',') && !word.ends_with(',') && number(word).is_some();
    let mut words = line
        .split([' ', '\t', ';', '|'])
        .filter(|it| !it.is_empty());
    line.contains(mark)
        && match mark {
            ',' => {
                words.clone().count() == 1 || words.any(|it| it.contains(',') && !is_decimal(it))
            }
            '\t' => !line.contains(",\t"),
            _ => true,
        }
}

/// A number, with a decimal point or a decimal comma.
pub fn number(cell: &str) -> Option<f64> {
    let point = cell.contains(',').then(|| cell.replace(',', "."));
    point.as_deref().unwrap_or(cell).parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mark_counts_where_it_separates_cells() {
        for (text, expected) in [
            ("a,b\n\nc\nb,c,d", Some((',', 1.0))),
            ("a b\nb,c", Some((',', 0.5))),
            ("0, 1, 2\n0 ,1 ,2", Some((',', 1.0))),
            ("0,2024-03-01 12:00,2024-03-01 13:00", Some((',', 1.0))),
            ("0,\t1,\t2", Some((',', 1.0))),
            ("Doe, A;Roe, B", Some((';', 1.0))),
            ("10,5\n20,5|30,5\n1,5|2,5|3,5", Some(('|', 2.0 / 3.0))),
            ("1 2 0,5\n\"a,b\" \"c;d\"", None),
        ] {
            let found = commonest_mark(text.lines(), &['\t', ';', ',', '|']);
            assert_eq!(found, expected, "{text}");
        }
    }
}
