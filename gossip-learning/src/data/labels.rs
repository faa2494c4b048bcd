//! Labels: what kind of task a column makes, and its values as the models take them.

use super::{DataError, Table, TaskKind, columns::Values, listed};
use crate::Task;

/// The labels of all rows of a source.
#[derive(Clone, Debug)]
pub(super) struct Labels {
    pub task: Task,
    /// The names of the classes.
    pub classes: Vec<String>,
    pub values: Vec<f32>,
    /// How to have them otherwise, where they could be either.
    pub hint: Option<&'static str>,
}

/// The most classes of one task.
const MAX_CLASSES: usize = 1000;
/// Whole numbers are classes if at most `FEW` differ, with `ROWS_EACH` rows for each on average.
const FEW: usize = 20;
const ROWS_EACH: usize = 5;

/// A column to learn, or its logarithm.
pub(super) struct LabelColumn {
    pub column: usize,
    pub logarithm: bool,
}

impl LabelColumn {
    /// The label that `text` names: a column, or `log10(COLUMN)`.
    pub fn of(table: &Table, text: &str) -> Result<LabelColumn, DataError> {
        if text.is_empty() {
            let columns = listed(table.column_names());
            let problem = format!("--label is missing: the columns are {columns}");
            return Err(DataError::new(&table.source, problem));
        }
        let is_column = table.column_names().any(|name| name == text);
        let other = ["log(", "ln(", "log2("]
            .iter()
            .find_map(|name| text.strip_prefix(name)?.strip_suffix(')'));
        if let Some(column) = other.filter(|_| !is_column) {
            let problem =
                format!("the logarithm of a label is that to base 10: write `log10({column})`");
            return Err(DataError::new(&table.source, problem));
        }
        let inner = text
            .strip_prefix("log10(")
            .and_then(|rest| rest.strip_suffix(')'));
        // A column may be called so.
        let inner = inner.filter(|_| !is_column);
        Ok(LabelColumn {
            column: table.find(inner.unwrap_or(text), "take as label")?,
            logarithm: inner.is_some(),
        })
    }

    /// The labels in these values of its column, those of `rows`.
    pub fn labels(&self, table: &Table, values: Values, rows: &[u32]) -> Result<Labels, DataError> {
        let wrong = |problem: String| {
            DataError::new(&table.source, problem).in_column(&table.names[self.column])
        };
        let wanted = table.reading.task;
        match values {
            Values::Numbers(values) if self.logarithm => {
                if let Some(place) = values.iter().position(|value| *value <= 0.0) {
                    let problem = format!("{} has no logarithm: drop the row", values[place]);
                    return Err(wrong(problem).at_line(table.lines[rows[place] as usize]));
                }
                Ok(regression(
                    values.iter().map(|value| value.log10()).collect(),
                ))
            }
            Values::Numbers(values) => numbers(values, wanted).map_err(wrong),
            Values::Categories { .. } if self.logarithm => {
                Err(wrong("holds names, which have no logarithm".into()))
            }
            Values::Categories { .. } if wanted == Some(TaskKind::Regression) => {
                Err(wrong("holds names, and a regression learns numbers".into()))
            }
            Values::Categories { names, values } => {
                classes(names, values.iter().map(|value| *value as f32).collect()).map_err(wrong)
            }
        }
    }
}

/// Labels that are numbers. If nothing is `wanted`, they are classes where they are whole and few.
pub(super) fn numbers(values: Vec<f32>, wanted: Option<TaskKind>) -> Result<Labels, String> {
    // Beyond f32's whole numbers no class is told from its neighbour.
    let is_whole = |value: &f32| value.fract() == 0.0 && value.abs() < 16_777_216.0;
    if wanted == Some(TaskKind::Regression) || (wanted.is_none() && !values.iter().all(is_whole)) {
        return Ok(regression(values));
    }
    // Zero has two signs, which are one class.
    let mut different: Vec<f32> = values.iter().map(|value| value + 0.0).collect();
    different.sort_unstable_by(f32::total_cmp);
    different.dedup();
    let count = different.len();
    let most = values.len() / ROWS_EACH;
    if wanted.is_none() && count > most.clamp(2, FEW) {
        let hint = "--task classes takes these numbers as classes";
        return Ok(Labels {
            hint: (count <= most.min(MAX_CLASSES)).then_some(hint),
            ..regression(values)
        });
    }
    let place = |value: &f32| different.partition_point(|known| known < value) as f32;
    let values = values.iter().map(place).collect();
    let hint = "--task regression takes these classes as numbers";
    Ok(Labels {
        hint: (wanted.is_none() && count > 2).then_some(hint),
        ..classes(different.iter().map(f32::to_string).collect(), values)?
    })
}

fn regression(values: Vec<f32>) -> Labels {
    Labels {
        task: Task::Regression,
        classes: Vec::new(),
        values,
        hint: None,
    }
}

/// Labels that are numbers of classes.
fn classes(names: Vec<String>, mut values: Vec<f32>) -> Result<Labels, String> {
    let task = match names.len() {
        0 | 1 => return Err("all rows have the same label: there is nothing to learn".into()),
        2 => {
            let sides = values.iter_mut();
            sides.for_each(|value| *value = 2.0 * *value - 1.0);
            Task::Binary
        }
        count if count > MAX_CLASSES => {
            return Err(format!(
                "{count} classes are too many: at most {MAX_CLASSES} are learned"
            ));
        }
        classes => Task::MultiClass {
            classes: classes as u32,
        },
    };
    Ok(Labels {
        task,
        classes: names,
        values,
        hint: None,
    })
}
