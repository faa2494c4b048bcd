//! From the columns of a table to rows to learn from and rows to judge by.

use super::{
    DataError, Encoder, Missing, Prepared, Recipe, Split, Summary, Table,
    columns::{self, Column, Taken, Use, Values},
    labels::LabelColumn,
    shown, split,
};
use crate::{Dataset, Rows, text::count};

impl Table {
    /// Splits the rows, fits the encoder to the training rows and encodes both parts.
    ///
    /// # Errors
    /// When a column that the recipe names is missing or cannot be read, the label has one value only, or no rows or
    /// features are left to learn from.
    pub fn prepare(&self, recipe: &Recipe) -> Result<(Dataset, Encoder), DataError> {
        let (data, encoder, _) = self.made(recipe)?;
        Ok((data, encoder))
    }

    /// The same, and what was made of the table.
    pub(super) fn prepare_told(&self, recipe: &Recipe) -> Result<Prepared, DataError> {
        let (data, encoder, summary) = self.made(recipe)?;
        Ok(Prepared {
            data,
            encoder: Some(encoder),
            summary,
        })
    }

    fn made(&self, recipe: &Recipe) -> Result<(Dataset, Encoder, Summary), DataError> {
        recipe.check(&self.source)?;
        let mut summary = Summary::new(&self.source);
        self.tell(&mut summary);
        let wish = LabelColumn::of(self, &recipe.label)?;
        let by = recipe.by.as_deref();
        let by = by
            .map(|by| self.find(by, "take as community"))
            .transpose()?;
        let read = |table: &Table| {
            let mut summary = summary.clone();
            let columns = table.read(recipe, wish.column, by, &mut summary)?;
            Ok::<_, DataError>((columns, summary))
        };
        let whole = read(self);
        let totals_among = |(columns, _): &(Columns, Summary)| self.totals(&columns.learned());
        let totals = match &whole {
            Ok(found) => totals_among(found),
            // A word such as `Total` may stand in a column of numbers.
            Err(_) => read(&self.unannounced()).map_or(Vec::new(), |found| totals_among(&found)),
        };
        let rest = (!totals.is_empty()).then(|| self.without(&totals));
        let table = rest.as_ref().unwrap_or(self);
        let (columns, mut summary) = rest.as_ref().map_or(whole, read)?;
        self.tell_totals(&totals, &mut summary);
        let rows = table.complete(&columns, &mut summary)?;

        let label = columns.label.values.of_rows(&rows);
        let labels = wish.labels(table, label, &rows)?;
        summary.hint(labels.hint);
        let features: Vec<Column> = (columns.features.into_iter())
            .map(|Column { name, values }| Column {
                name,
                values: values.of_rows(&rows),
            })
            .collect();
        let mut parts = split(rows.len(), recipe.test_share, recipe.seed);
        if parts.train.is_empty() {
            let problem = format!("{} rows leave none to learn from", rows.len());
            return Err(self.wrong(problem));
        }
        let (communities, community) = match columns.by.map(|by| by.values.of_rows(&rows)) {
            Some(Values::Categories { names, values }) => {
                judged_where_learned(names, values, &mut parts, &mut summary)
            }
            _ => (vec!["everybody".to_owned()], vec![0; rows.len()]),
        };
        let (encoder, means) =
            Encoder::fit(&self.source, &features, &communities, &parts.train, recipe);
        let part = |rows: &[u32]| {
            let mut encoded = Rows::dense(encoder.names().len());
            let mut row = Vec::new();
            for index in rows {
                encoder.encode_row(&features, &means, *index as usize, &mut row);
                encoded.push(crate::Row::Dense(&row), labels.values[*index as usize]);
            }
            let of_rows: Vec<u32> = rows.iter().map(|row| community[*row as usize]).collect();
            (encoded, of_rows)
        };
        let (train, train_community) = part(&parts.train);
        let (test, test_community) = part(&parts.test);
        let dataset = Dataset {
            task: labels.task,
            features: encoder.names(),
            classes: labels.classes,
            communities,
            train,
            train_community,
            test,
            test_community,
        };
        let is_category = |column: &&Column| matches!(column.values, Values::Categories { .. });
        summary.data(
            &dataset,
            &recipe.label,
            features.iter().filter(is_category).count(),
        );
        Ok((dataset, encoder, summary))
    }

    /// Says what of the file is no table, and what was guessed.
    fn tell(&self, summary: &mut Summary) {
        if let Some(encoding) = self.guessed {
            summary.note(format!("read as {encoding}"));
        }
        if self.header.is_none() {
            summary.note("no line names the columns: they are called 1, 2, …".to_owned());
        }
        if let [first, others @ ..] = &self.asides[..] {
            summary.left_out(match others.len() {
                0 => format!("line {first}, which is not a row"),
                more => format!("line {first} and {more} more, which are not rows"),
            });
        }
    }

    /// Reads the columns that are not left out.
    fn read(
        &self,
        recipe: &Recipe,
        label: usize,
        by: Option<usize>,
        summary: &mut Summary,
    ) -> Result<Columns, DataError> {
        let mut dropped = Vec::new();
        for name in &recipe.drop {
            match &self.called(name)[..] {
                [] => _ = self.find(name, "leave out")?,
                all => dropped.extend_from_slice(all),
            }
        }
        let is_feature =
            |column: &usize| *column != label && Some(*column) != by && !dropped.contains(column);
        let features = (0..self.names.len()).filter(is_feature);
        let mut uses = vec![(label, Use::Label)];
        uses.extend(by.map(|by| (by, Use::Community)));
        uses.extend(features.map(|column| (column, Use::Feature)));
        let (mut of_labels, mut of_communities, mut of_features) = (None, None, Vec::new());
        for ((column, of), taken) in uses.iter().zip(columns::take(self, &uses)?) {
            let name = &self.names[*column];
            // Two columns of one name could not be told apart.
            self.find(name, "read")?;
            let values = match taken {
                Taken::Left(why) if *of == Use::Feature => {
                    summary.left_out(format!("`{}` ({why})", shown(name)));
                    continue;
                }
                Taken::Left(why) => return Err(self.wrong(format!("is {why}")).in_column(name)),
                Taken::Values(values, alike) => {
                    let alike = alike
                        .iter()
                        .map(|alike| format!("`{}`: {alike}", shown(name)));
                    alike.for_each(|alike| summary.note(alike));
                    values
                }
            };
            // R's data sets have such a column, with gaps where rows were taken out.
            let names_rows = ["rownames", "row.names"].contains(&name.as_str());
            let is_unnamed = self.unnamed.contains(column);
            let counts_up = values.count_up();
            if *of == Use::Feature && (names_rows || counts_up || is_unnamed && values.are_ids()) {
                // Rows are often sorted by their labels, and their numbers then reveal these.
                if is_unnamed && counts_up {
                    summary.left_out("a column without a name that numbers the rows".to_owned());
                    continue;
                }
                let name = shown(name);
                summary.note(format!(
                    "`{name}` numbers the rows: leave it out unless it says something, --without"
                ));
            }
            let column = Column {
                name: name.clone(),
                values,
            };
            match of {
                Use::Label => of_labels = Some(column),
                Use::Community => of_communities = Some(column),
                Use::Feature => of_features.push(column),
            }
        }
        match of_labels {
            Some(label) if !of_features.is_empty() => Ok(Columns {
                label,
                by: of_communities,
                features: of_features,
            }),
            _ => Err(self.wrong("no column is left as a feature")),
        }
    }

    /// The rows that have all values that they need.
    fn complete(&self, columns: &Columns, summary: &mut Summary) -> Result<Vec<u32>, DataError> {
        let missing = self.reading.missing;
        let features = columns.features.iter().filter(|_| missing != Missing::Mean);
        let needed = [&columns.label].into_iter().chain(&columns.by);
        let needed: Vec<&Column> = needed.chain(features).collect();
        let mut gaps = vec![0usize; needed.len()];
        let (mut rows, mut first) = (Vec::with_capacity(self.rows()), None);
        for (row, &line) in self.lines.iter().enumerate() {
            let mut complete = true;
            for (gaps, column) in gaps.iter_mut().zip(&needed) {
                let gap = column.values.is_missing(row);
                *gaps += usize::from(gap);
                complete &= !gap;
            }
            match complete {
                true => rows.push(row as u32),
                false => _ = first.get_or_insert(line),
            }
        }
        let Some(line) = first else {
            return Ok(rows);
        };
        let most = gaps.iter().zip(&needed).max_by_key(|(gaps, _)| **gaps);
        let most = most.map_or(String::new(), |(_, column)| shown(&column.name));
        if missing == Missing::Refuse {
            let problem = "a value is missing: fill it in, or --missing drop-rows or mean";
            return Err(self.wrong(problem).at_line(line));
        }
        if rows.is_empty() {
            let problem = format!(
                "every row lacks a value, most often that of `{most}`: leave that column out, --without, or \
                 --missing mean",
            );
            return Err(self.wrong(problem));
        }
        let dropped = count(self.rows() - rows.len(), "row");
        summary.left_out(format!(
            "{dropped} with missing values, the first at line {line}, most often in `{most}` (--missing)"
        ));
        Ok(rows)
    }
}

/// The columns of a table that something is made of.
struct Columns {
    label: Column,
    by: Option<Column>,
    features: Vec<Column>,
}

impl Columns {
    fn learned(&self) -> Vec<&Values> {
        let all = [&self.label].into_iter().chain(&self.features);
        all.map(|column| &column.values).collect()
    }
}

/// The names of the communities that have a row to learn from, and that of each row. Rows of others are taken from
/// those to judge by: no peer has a model for them.
fn judged_where_learned(
    names: Vec<String>,
    mut community: Vec<u32>,
    parts: &mut Split,
    summary: &mut Summary,
) -> (Vec<String>, Vec<u32>) {
    let mut place = vec![None; names.len()];
    for row in &parts.train {
        place[community[*row as usize] as usize] = Some(0);
    }
    let learned = (0..).zip(place.iter_mut().flatten());
    learned.for_each(|(number, place)| *place = number);
    let before = parts.test.len();
    let is_learned = |row: &u32| place[community[*row as usize] as usize].is_some();
    parts.test.retain(is_learned);
    if parts.test.len() < before {
        let unjudged = count(before - parts.test.len(), "row");
        summary.left_out(format!(
            "{unjudged} of communities without a row to learn from"
        ));
    }
    for community in &mut community {
        *community = place[*community as usize].unwrap_or(0);
    }
    let names = names.into_iter().zip(&place);
    let names = names.filter_map(|(name, place)| place.map(|_| name));
    (names.collect(), community)
}
