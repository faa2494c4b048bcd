//! Finds out whether a column holds numbers, names, dates, or nothing to learn from.

use super::{
    DataError, Decimal, Table,
    number::{Mark, Number},
    shown, spelling,
    table::Cells,
};
use hamlet_tables::Separator;
use std::collections::{BTreeMap, BTreeSet};

/// A column that is learned from.
#[derive(Clone, Debug)]
pub(super) struct Column {
    pub name: String,
    pub values: Values,
}

/// The values of a column, one a row.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Values {
    /// Finite numbers; NaN where there is none.
    Numbers(Vec<f32>),
    /// Numbers of categories, whose names ascend; [`ABSENT`] where there is none.
    Categories {
        names: Vec<String>,
        values: Vec<u32>,
    },
}

/// The number of no category.
pub(super) const ABSENT: u32 = u32::MAX;

/// A column and what it is used for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Use {
    Feature,
    /// The column to learn: never left out.
    Label,
    /// Names of communities, however they look.
    Community,
}

/// The contents of a column.
#[derive(Debug)]
pub(super) enum Taken {
    /// Its values, and which spellings were taken for one.
    Values(Values, Vec<String>),
    /// Nothing to learn from, and why.
    Left(String),
}

/// More different texts than these are names of rows, not categories.
const MAX_CATEGORIES: usize = 1_000;
const MAX_COMMUNITIES: usize = 1 << 16;
/// Up to this number of different texts are categories even if they hardly repeat.
const FEW: usize = 20;

impl Values {
    /// Whether there is no value in a row.
    pub fn is_missing(&self, row: usize) -> bool {
        match self {
            Values::Numbers(values) => values[row].is_nan(),
            Values::Categories { values, .. } => values[row] == ABSENT,
        }
    }

    /// Whether each is the one before it and one more.
    pub fn count_up(&self) -> bool {
        match self {
            Values::Numbers(values) => {
                values.len() >= 10 && values.windows(2).all(|pair| pair[1] == pair[0] + 1.0)
            }
            Values::Categories { .. } => false,
        }
    }

    /// Whether they are whole numbers that all differ, as those of rows stay when these are filtered or shuffled.
    pub fn are_ids(&self) -> bool {
        let Values::Numbers(values) = self else {
            return false;
        };
        let mut seen = BTreeSet::new();
        let is_new = |value: &f32| value.fract() == 0.0 && seen.insert(value.to_bits());
        values.len() >= 10 && values.iter().all(is_new)
    }

    /// The values of these rows, and the categories that these rows have.
    pub fn of_rows(&self, rows: &[u32]) -> Values {
        match self {
            Values::Numbers(values) => {
                Values::Numbers(rows.iter().map(|row| values[*row as usize]).collect())
            }
            Values::Categories { names, values } => {
                let mut place = vec![ABSENT; names.len()];
                let of = |row: &u32| values[*row as usize];
                for category in rows.iter().map(of).filter(|category| *category != ABSENT) {
                    place[category as usize] = 0;
                }
                let used = place.iter_mut().filter(|place| **place == 0);
                (0..).zip(used).for_each(|(number, place)| *place = number);
                let kept = names.iter().zip(&place);
                let kept = kept.filter(|(_, place)| **place != ABSENT);
                Values::Categories {
                    names: kept.map(|(name, _)| name.clone()).collect(),
                    values: (rows.iter().map(of))
                        .map(|category| place.get(category as usize).copied().unwrap_or(ABSENT))
                        .collect(),
                }
            }
        }
    }
}

/// Statistics on the cells of a column.
#[derive(Default)]
struct Survey {
    numbers: usize,
    texts: usize,
    /// A row with a text.
    text: Option<usize>,
    /// Signs of percent and currencies, or none: how often, and the first row.
    units: BTreeMap<Option<char>, (usize, usize)>,
    /// The first rows that have a decimal point and a decimal comma for sure.
    marks: [Option<usize>; 2],
    /// A row that may have either.
    either: Option<usize>,
}

impl Survey {
    fn of(cells: &Cells) -> Survey {
        let mut survey = Survey::default();
        for (row, cell) in cells.present() {
            let Some(number) = Number::of(cell) else {
                survey.texts += 1;
                survey.text.get_or_insert(row);
                continue;
            };
            survey.numbers += 1;
            survey.units.entry(number.unit).or_insert((0, row)).0 += 1;
            match number.mark {
                Mark::None => {}
                Mark::Sure(decimal) => _ = survey.marks[decimal as usize].get_or_insert(row),
                Mark::Either => _ = survey.either.get_or_insert(row),
            }
        }
        survey
    }

    /// The only decimal mark that is sure.
    fn decimal(&self) -> Option<Decimal> {
        match self.marks {
            [Some(_), None] => Some(Decimal::Point),
            [None, Some(_)] => Some(Decimal::Comma),
            _ => None,
        }
    }
}

/// Reads these columns of a table, in the same order.
///
/// # Errors
/// A column whose numbers can be read in two ways, or that holds numbers but for a few cells: with line, cell and
/// remedy.
pub(super) fn take(table: &Table, uses: &[(usize, Use)]) -> Result<Vec<Taken>, DataError> {
    let as_written = table.as_written()?;
    let surveys: Vec<Option<Survey>> = (uses.iter())
        .map(|(column, of)| {
            let named = *of == Use::Community || as_written.contains(column);
            (!named).then(|| Survey::of(&table.columns[*column]))
        })
        .collect();
    // Where a column does not show its decimal mark, others do, or the separator: people who write decimal commas
    // do not separate cells by commas.
    let marks = surveys.iter().flatten().filter_map(Survey::decimal);
    let mut marks: Vec<Decimal> = marks.collect();
    if matches!(table.separator, Separator::Mark(',') | Separator::Blanks) {
        marks.push(Decimal::Point);
    }
    marks.dedup();
    let common = match marks[..] {
        [mark] => Some(mark),
        _ => None,
    };
    let taken = uses.iter().zip(surveys).map(|((column, of), survey)| {
        let reader = Reader {
            table,
            column: *column,
            cells: &table.columns[*column],
        };
        match survey {
            None if reader.cells.present().next().is_none() => Ok(Taken::Left("empty".into())),
            None => reader.named(*of, as_written.contains(column)),
            Some(survey) if survey.numbers > survey.texts => {
                let values = reader.numbers(&survey, common)?;
                Ok(match constant(&values).filter(|_| *of == Use::Feature) {
                    Some(value) => Taken::Left(format!("always {value}")),
                    None => Taken::Values(Values::Numbers(values), Vec::new()),
                })
            }
            Some(survey) if survey.texts == 0 => Ok(Taken::Left("empty".into())),
            Some(_) => reader.texts(*of),
        }
    });
    taken.collect()
}

/// The value that all rows have.
fn constant(values: &[f32]) -> Option<f32> {
    let mut present = values.iter().copied().filter(|value| !value.is_nan());
    let first = present.next()?;
    present.all(|value| value == first).then_some(first)
}

/// Reads one column.
struct Reader<'a> {
    table: &'a Table,
    column: usize,
    cells: &'a Cells,
}

impl Reader<'_> {
    fn wrong(&self, problem: String) -> DataError {
        DataError::new(&self.table.source, problem).in_column(&self.table.names[self.column])
    }

    fn wrong_cell(&self, row: usize, problem: &str) -> DataError {
        let cell = shown(self.cells.get(row));
        let wrong = self.wrong(format!("`{cell}` {problem}"));
        wrong.at_line(self.table.lines[row])
    }

    fn numbers(&self, survey: &Survey, common: Option<Decimal>) -> Result<Vec<f32>, DataError> {
        if let Some(row) = survey.text {
            let problem = "is not a number, but most cells are: correct it, or read the column as categories, \
                           --categorical";
            return Err(self.wrong_cell(row, problem));
        }
        if survey.units.len() > 1 {
            let rare = survey.units.values().min_by_key(|(count, _)| *count);
            let problem =
                "has another sign of percent or currency than most cells, or none: write all alike";
            return Err(self.wrong_cell(rare.map_or(0, |(_, row)| *row), problem));
        }
        let decimal = match (self.table.reading.decimal, survey.marks, survey.either) {
            (Some(decimal), ..) => decimal,
            (None, [Some(point), Some(comma)], _) => {
                let problem = "has another decimal mark than cells above: write all alike";
                return Err(self.wrong_cell(point.max(comma), problem));
            }
            (None, _, Some(row)) => survey.decimal().or(common).ok_or_else(|| {
                let problem = "may have a fraction or thousands: say which mark a fraction has, --decimal point or \
                               --decimal comma";
                self.wrong_cell(row, problem)
            })?,
            (None, ..) => survey.decimal().unwrap_or(Decimal::Point),
        };
        let mut values = vec![f32::NAN; self.cells.len()];
        for (row, cell) in self.cells.present() {
            let value = Number::of(cell).and_then(|number| number.value(decimal));
            values[row] = value.ok_or_else(|| {
                self.wrong_cell(
                    row,
                    "is too large, or has another decimal mark than its column",
                )
            })?;
        }
        Ok(values)
    }

    /// A column of names, whatever they look like.
    fn named(&self, of: Use, as_written: bool) -> Result<Taken, DataError> {
        let most = match of {
            Use::Community => MAX_COMMUNITIES,
            _ => MAX_CATEGORIES,
        };
        self.categories(most, as_written).ok_or_else(|| {
            let what = match of {
                Use::Community => "communities",
                Use::Label => "classes: is this the column to learn?",
                Use::Feature => "categories: leave the column out, --without",
            };
            self.wrong(format!("more than {most} {what}"))
        })
    }

    fn texts(&self, of: Use) -> Result<Taken, DataError> {
        if of != Use::Feature {
            return self.named(of, false);
        }
        if self.cells.present().all(|(_, cell)| is_date(cell)) {
            return Ok(Taken::Left("dates".into()));
        }
        let taken = self.categories(MAX_CATEGORIES, false);
        let rows = self.cells.present().count();
        Ok(match taken {
            Some(Taken::Values(Values::Categories { names, .. }, _)) if names.len() == 1 => {
                Taken::Left(format!("always {}", shown(&names[0])))
            }
            Some(Taken::Values(Values::Categories { names, .. }, _))
                if names.len() > FEW && 2 * names.len() > rows =>
            {
                Taken::Left("texts that hardly repeat".into())
            }
            Some(taken) => taken,
            None => Taken::Left(format!("more than {MAX_CATEGORIES} different texts")),
        })
    }

    /// Categories in the order of their names; nothing if there are more than `most`. Unless they are taken as they
    /// are written, spellings of one name are one, the most frequent.
    fn categories(&self, most: usize, as_written: bool) -> Option<Taken> {
        let mut numbers: BTreeMap<&str, u32> = BTreeMap::new();
        let mut spellings: Vec<(&str, usize)> = Vec::new();
        let mut values = vec![ABSENT; self.cells.len()];
        for (row, cell) in self.cells.present() {
            let number = *numbers.entry(cell).or_insert(spellings.len() as u32);
            if number as usize == spellings.len() {
                spellings.push((cell, 0));
            }
            if spellings.len() > most {
                return None;
            }
            spellings[number as usize].1 += 1;
            values[row] = number;
        }
        let mut alike: BTreeMap<String, Vec<u32>> = BTreeMap::new();
        for (number, (cell, _)) in (0..).zip(&spellings) {
            let key = if as_written {
                (*cell).to_owned()
            } else {
                spelling::key(cell)
            };
            alike.entry(key).or_default().push(number);
        }
        let mut told = Vec::new();
        let mut named: Vec<(&str, Vec<u32>)> = Vec::new();
        for (_, mut same) in alike {
            same.sort_by_key(|number| std::cmp::Reverse(spellings[*number as usize].1));
            let name = |number: &u32| spellings[*number as usize].0;
            if let [usual, others @ ..] = &same[..]
                && !others.is_empty()
            {
                let others: Vec<String> = others.iter().map(|other| shown(name(other))).collect();
                told.push(format!("{} as {}", others.join(", "), shown(name(usual))));
            }
            named.push((name(&same[0]), same));
        }
        named.sort_unstable();
        let mut place = vec![ABSENT; spellings.len()];
        for (to, (_, same)) in (0..).zip(&named) {
            same.iter().for_each(|number| place[*number as usize] = to);
        }
        for value in values.iter_mut().filter(|value| **value != ABSENT) {
            *value = place[*value as usize];
        }
        let names = named.into_iter().map(|(name, _)| name.to_owned()).collect();
        Some(Taken::Values(Values::Categories { names, values }, told))
    }
}

/// Whether a text is a day or a time of day, in any order of its parts.
fn is_date(cell: &str) -> bool {
    const MONTHS: [&str; 12] = [
        "jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec",
    ];
    let parts = cell.split(|c: char| !c.is_alphanumeric() || matches!(c, 'T' | 'Z'));
    let parts: Vec<&str> = parts.filter(|part| !part.is_empty()).collect();
    let is_number = |part: &&str| part.bytes().all(|c| c.is_ascii_digit());
    let is_month = |part: &&str| {
        let start = part.get(..3).unwrap_or_default().to_lowercase();
        MONTHS.contains(&&start[..])
    };
    let numbers = parts.iter().filter(|part| is_number(part)).count();
    let has_year = parts.iter().any(|part| is_number(part) && part.len() == 4);
    numbers >= 2
        && parts.iter().all(|part| is_number(part) || is_month(part))
        && (cell.contains(':') || (parts.len() >= 3 && (has_year || cell.contains(['/', '-']))))
}
