//! Rows of another table for models that exist: encoded by an encoder that was fitted to other rows.

use super::{
    DataError, Encoder, Table,
    columns::{self, ABSENT, Taken, Use, Values},
    encoder::named,
    labels::LabelColumn,
    shown,
};
use crate::{Row, Rows, Task, text::count};

impl Encoder {
    /// The rows of `table` with their labels, in the terms of the rows that the encoder was fitted to; and notes for
    /// people about what was left out. `classes` are those of a task that tells classes apart.
    ///
    /// # Errors
    /// A column that is missing or holds something else than the encoder knows, a label that is no class of the task, or
    /// no complete row.
    pub fn rows(
        &self,
        table: &Table,
        task: Task,
        classes: &[String],
    ) -> Result<(Rows, Vec<String>), DataError> {
        let wish = LabelColumn::of(table, self.label())?;
        let is_number = |numbers: bool| if numbers { Use::Label } else { Use::Community };
        let mut uses = vec![(wish.column, is_number(task == Task::Regression))];
        for code in &self.columns {
            let place = table.find(&code.name, "learn from")?;
            uses.push((place, is_number(code.categories.is_none())));
        }
        let mut read = Vec::with_capacity(uses.len());
        for ((place, of), taken) in uses.iter().zip(columns::take(table, &uses)?) {
            let wrong = |problem: &str| table.wrong(problem).in_column(&table.names[*place]);
            read.push(match taken {
                Taken::Left(why) => return Err(wrong(&format!("is {why}"))),
                Taken::Values(Values::Categories { .. }, _) if *of == Use::Label => {
                    return Err(wrong("holds names, and the task has numbers there"));
                }
                Taken::Values(values, _) => values,
            });
        }
        let (labels, features) = (&read[0], &read[1..]);
        let mut rows = Rows::dense(self.names().len());
        let (mut gaps, mut unknown, mut row) = (0, 0, Vec::new());
        for at in 0..table.rows() {
            if read.iter().any(|values| values.is_missing(at)) {
                gaps += 1;
                continue;
            }
            let wrong = |problem: String| {
                let column = &table.names[uses[0].0];
                table
                    .wrong(problem)
                    .in_column(column)
                    .at_line(table.lines[at])
            };
            let label = match labels {
                Values::Numbers(values) if wish.logarithm && values[at] <= 0.0 => {
                    return Err(wrong(format!(
                        "{} has no logarithm: drop the row",
                        values[at]
                    )));
                }
                Values::Numbers(values) if wish.logarithm => values[at].log10(),
                Values::Numbers(values) => values[at],
                Values::Categories { names, values } => {
                    let name = &names[values[at] as usize];
                    let class = class(classes, name).ok_or_else(|| {
                        let known = super::listed(classes);
                        wrong(format!(
                            "invalid class `{}` for this task: {known}",
                            shown(name)
                        ))
                    })?;
                    match task {
                        Task::Binary => 2.0 * class as f32 - 1.0,
                        _ => class as f32,
                    }
                }
            };
            row.clear();
            for (code, values) in self.columns.iter().zip(features) {
                match (values, &code.categories) {
                    (Values::Categories { names, values }, Some(known)) => {
                        let place = named(known, &names[values[at] as usize]);
                        unknown += usize::from(place.is_none());
                        code.category(place.map_or(ABSENT, |place| place as u32), &mut row);
                    }
                    (Values::Numbers(values), _) => code.number(values[at], &mut row),
                    // Columns with categories were read as such.
                    (Values::Categories { .. }, None) => code.number(0.0, &mut row),
                }
            }
            row.extend(self.intercept.then_some(1.0));
            rows.push(Row::Dense(&row), label);
        }
        if rows.is_empty() {
            return Err(table.wrong("no row has all the values that the task asks for"));
        }
        let mut notes = vec![count(rows.len(), "row")];
        if gaps > 0 {
            notes.push(format!(
                "left out {} with missing values",
                count(gaps, "row")
            ));
        }
        if unknown > 0 {
            let cells = count(unknown, "cell");
            notes.push(format!(
                "{cells} with categories that the task does not know count as none of them"
            ));
        }
        Ok((rows, notes))
    }
}

/// The class of this name, or of this number.
fn class(classes: &[String], name: &str) -> Option<usize> {
    let number = |text: &str| text.trim().parse::<f64>().ok();
    named(classes, name).or_else(|| {
        let value = number(name)?;
        classes
            .iter()
            .position(|class| number(class) == Some(value))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::data::{Reading, Recipe, Source};

    fn table(text: &str) -> Table {
        match Reading::default().read("t.csv", text.as_bytes()) {
            Ok(Source::Table(table)) => table,
            other => panic!("{other:?}"),
        }
    }

    fn encoder(label: &str) -> (Encoder, Task, Vec<String>) {
        let rows: String = (0..40)
            .map(|i| {
                format!(
                    "{i},{},{},{}\n",
                    ["red", "blue"][i % 2],
                    10 * (i + 1),
                    ["no", "yes"][i / 20]
                )
            })
            .collect();
        let recipe = Recipe {
            label: label.to_owned(),
            by: None,
            drop: Vec::new(),
            scaled: true,
            intercept: true,
            test_share: 0.0,
            seed: 1,
        };
        let (data, encoder) = table(&format!("age,colour,pay,old\n{rows}"))
            .prepare(&recipe)
            .unwrap();
        (encoder, data.task, data.classes)
    }

    #[test]
    fn rows_of_another_table_mean_the_same_whatever_their_order_and_spelling() {
        let (encoder, task, classes) = encoder("log10(pay)");
        let mine = table("Old;colour;Pay;age\nno;RED;1000;7,5\nyes;green;10;8,5\nno;;3;1,5\n");
        let (rows, notes) = encoder.rows(&mine, task, &classes).unwrap();
        let question = [("age", "7.5"), ("colour", "red"), ("old", "no")];
        let question = question.map(|(name, cell)| (name.to_owned(), cell.to_owned()));
        let asked = encoder.encode(&question.into_iter().collect()).unwrap();
        assert_eq!(rows.row(0), Row::Dense(&asked.row));
        assert_eq!(rows.labels(), [3.0, 1.0]);
        assert_eq!(notes.len(), 3, "{notes:?}");
    }

    #[test]
    fn classes_are_found_by_name_and_what_does_not_fit_is_named() {
        let (encoder, task, classes) = encoder("old");
        let rows = |text: &str| encoder.rows(&table(text), task, &classes);
        let (read, _) = rows("age,colour,pay,old\n1,red,5,Yes\n2,red,6,no\n").unwrap();
        assert_eq!(read.labels(), [1.0, -1.0]);
        for (text, problem) in [
            ("age,colour,pay\n1,red,5\n2,red,6\n", "no column `old`"),
            (
                "age,colour,pay,old\n1,red,5,maybe\n",
                "invalid class `maybe`",
            ),
            (
                "age,colour,pay,old\nx,red,5,yes\ny,red,5,no\n",
                "`age`: holds names",
            ),
            ("colour,pay,old\nred,5,yes\n", "no column `age`"),
        ] {
            let found = rows(text).unwrap_err().to_string();
            assert!(found.contains(problem), "{found}");
        }
    }
}
