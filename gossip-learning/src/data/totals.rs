//! Rows that add up others, as spreadsheets have them below a table or below its groups.

use super::{Summary, Table, columns::Values, spelling};

/// A cell with one of these words announces a sum.
const WORDS: &str = "total totals totale subtotal sum summe gesamt ergebnis gesamtergebnis zwischensumme suma somme totaal";
/// By how much of itself a sum may be off, since cells are rounded.
const ROUNDING: f64 = 0.002;
/// The fewest rows above a sum that no word announces.
const UNANNOUNCED: usize = 8;

impl Table {
    /// The rows that hold the sums of all rows above them, or of those since the last such row. That takes a word such as `Total`
    /// and one of these `columns`; in the last row, two columns do without a word.
    pub(super) fn totals(&self, columns: &[&Values]) -> Vec<u32> {
        let numbers = columns.iter().filter_map(|values| match values {
            Values::Numbers(numbers) => Some((numbers, [Sum::default(); 2])),
            Values::Categories { .. } => None,
        });
        let (mut columns, mut totals) = (numbers.collect::<Vec<_>>(), Vec::new());
        for row in 0..self.rows() {
            let adding = columns
                .iter()
                .filter(|(numbers, sums)| sums.iter().any(|sum| sum.is(numbers[row].into())));
            let is_total = match adding.count() {
                0 => false,
                2.. if row + 1 == self.rows() && row >= UNANNOUNCED => true,
                _ => (self.columns.iter()).any(|cells| announces_a_sum(cells.get(row))),
            };
            for (numbers, [of_all, of_group]) in &mut columns {
                if is_total {
                    *of_group = Sum::default();
                } else if !numbers[row].is_nan() {
                    of_all.add(numbers[row].into());
                    of_group.add(numbers[row].into());
                }
            }
            totals.extend(is_total.then_some(row as u32));
        }
        totals
    }

    /// The table with empty cells in place of those that announce a sum.
    pub(super) fn unannounced(&self) -> Table {
        let rows: Vec<usize> = (0..self.rows()).collect();
        self.copy(&rows, |cell| if announces_a_sum(cell) { "" } else { cell })
    }

    /// The table without these rows, which ascend.
    pub(super) fn without(&self, totals: &[u32]) -> Table {
        let rows = (0..self.rows()).filter(|row| totals.binary_search(&(*row as u32)).is_err());
        self.copy(&rows.collect::<Vec<_>>(), |cell| cell)
    }

    pub(super) fn tell_totals(&self, totals: &[u32], summary: &mut Summary) {
        if let [first, others @ ..] = totals {
            let line = self.lines[*first as usize];
            summary.left_out(match others.len() {
                0 => format!("line {line}, which holds totals"),
                more => format!("line {line} and {more} more, which hold totals"),
            });
        }
    }
}

fn announces_a_sum(cell: &str) -> bool {
    let cell = spelling::key(cell);
    let mut words = cell.split(|letter: char| !letter.is_alphabetic());
    words.any(|word| WORDS.split(' ').any(|known| known == word))
}

#[derive(Clone, Copy, Default)]
struct Sum {
    value: f64,
    /// The largest term, without its sign.
    largest: f64,
}

impl Sum {
    fn add(&mut self, term: f64) {
        self.value += term;
        self.largest = self.largest.max(term.abs());
    }

    /// Whether `number` is this sum. One that exceeds none of its terms may be so by chance, as among zeros and ones.
    fn is(self, number: f64) -> bool {
        number.abs() > self.largest && (number - self.value).abs() <= ROUNDING * number.abs()
    }
}
