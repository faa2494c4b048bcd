//! Labelled rows in contiguous memory, and which peer owns which of them.

use serde::{Deserialize, Serialize};

/// The kind of labels.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Task {
    /// Labels are −1 and +1; the error is the share of wrong signs.
    Binary,
    /// Labels are 0, 1, … `classes` − 1; the error is the share of wrong classes.
    MultiClass {
        /// The number of classes, at least three.
        classes: u32,
    },
    /// Labels are real; the error is the root of the mean squared difference.
    Regression,
}

impl Task {
    /// The error of a prediction: 0 or 1, or the squared difference.
    pub fn miss(self, predicted: f32, label: f32) -> f64 {
        match self {
            Task::Regression => f64::from(predicted - label).powi(2),
            _ => f64::from(u8::from(predicted != label)),
        }
    }
}

/// One row's features.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Row<'a> {
    /// Every feature, in order.
    Dense(&'a [f32]),
    /// A few columns over a shift that all rows share: ascending columns and their values, of equal length.
    Sparse {
        /// Columns, ascending, each below the matrix's number of features.
        columns: &'a [u32],
        /// The value of each of these columns beyond the shift.
        values: &'a [f32],
        /// The value of every column in every row; empty for zeros.
        shift: &'a [f32],
    },
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
enum Store {
    Dense(Vec<f32>),
    Sparse {
        ends: Vec<usize>,
        columns: Vec<u32>,
        values: Vec<f32>,
        shift: Vec<f32>,
    },
}

/// A matrix of rows, dense row-major or sparse (CSR), with a label for each.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Rows {
    features: usize,
    labels: Vec<f32>,
    store: Store,
}

impl Rows {
    /// An empty dense matrix of `features` columns.
    pub fn dense(features: usize) -> Rows {
        Rows {
            features,
            labels: Vec::new(),
            store: Store::Dense(Vec::new()),
        }
    }

    /// An empty sparse matrix of `features` columns.
    pub fn sparse(features: usize) -> Rows {
        Rows::shifted(features, Vec::new())
    }

    /// The same for rows that are sparse but for a `shift` that they share: so rows can be centred, and
    /// have an intercept, without being filled in.
    ///
    /// # Panics
    /// When the shift is neither empty nor one number a column.
    pub fn shifted(features: usize, shift: Vec<f32>) -> Rows {
        assert!(
            shift.is_empty() || shift.len() == features,
            "a shift has every feature"
        );
        let store = Store::Sparse {
            ends: Vec::new(),
            columns: Vec::new(),
            values: Vec::new(),
            shift,
        };
        Rows {
            features,
            labels: Vec::new(),
            store,
        }
    }

    /// Appends a row. A dense row is taken by a sparse matrix and the other way round. A shifted matrix adds its
    /// shift to sparse rows that have none.
    ///
    /// # Panics
    /// When the row does not fit the number of features, or has another shift than the matrix: parsers check before
    /// they push.
    pub fn push(&mut self, row: Row<'_>, label: f32) {
        match (&mut self.store, row) {
            (Store::Dense(matrix), Row::Dense(values)) => {
                assert_eq!(values.len(), self.features, "a dense row has every feature");
                matrix.extend_from_slice(values);
            }
            (
                Store::Dense(matrix),
                Row::Sparse {
                    columns,
                    values,
                    shift,
                },
            ) => {
                let start = matrix.len();
                matrix.extend_from_slice(shift);
                matrix.resize(start + self.features, 0.0);
                for (column, value) in columns.iter().zip(values) {
                    matrix[start + *column as usize] += *value;
                }
            }
            (
                Store::Sparse {
                    ends,
                    columns,
                    values,
                    shift,
                },
                Row::Sparse {
                    columns: c,
                    values: v,
                    shift: s,
                },
            ) => {
                assert!(s.is_empty() || s == &shift[..], "one shift for all rows");
                assert_eq!(c.len(), v.len(), "each column has a value");
                assert!(
                    c.iter().all(|c| (*c as usize) < self.features),
                    "columns in range"
                );
                columns.extend_from_slice(c);
                values.extend_from_slice(v);
                ends.push(columns.len());
            }
            (
                Store::Sparse {
                    ends,
                    columns,
                    values,
                    shift,
                },
                Row::Dense(row),
            ) => {
                assert_eq!(row.len(), self.features, "a dense row has every feature");
                for (column, value) in row.iter().enumerate() {
                    let beyond = value - shift.get(column).unwrap_or(&0.0);
                    if beyond != 0.0 {
                        columns.push(column as u32);
                        values.push(beyond);
                    }
                }
                ends.push(columns.len());
            }
        }
        self.labels.push(label);
    }

    /// The features of row `index`.
    ///
    /// # Panics
    /// When `index` is not below [`Rows::len`].
    #[inline]
    pub fn row(&self, index: usize) -> Row<'_> {
        match &self.store {
            Store::Dense(matrix) => {
                Row::Dense(&matrix[index * self.features..(index + 1) * self.features])
            }
            Store::Sparse {
                ends,
                columns,
                values,
                shift,
            } => {
                let start = if index == 0 { 0 } else { ends[index - 1] };
                let range = start..ends[index];
                Row::Sparse {
                    columns: &columns[range.clone()],
                    values: &values[range],
                    shift,
                }
            }
        }
    }

    /// The label of row `index`.
    #[inline]
    pub fn label(&self, index: usize) -> f32 {
        self.labels[index]
    }

    /// All labels, in the order of the rows.
    pub fn labels(&self) -> &[f32] {
        &self.labels
    }

    /// The number of rows.
    pub fn len(&self) -> usize {
        self.labels.len()
    }

    /// True when there is no row.
    pub fn is_empty(&self) -> bool {
        self.labels.is_empty()
    }

    /// The number of columns.
    pub fn features(&self) -> usize {
        self.features
    }

    /// True when the matrix is sparse.
    pub fn is_sparse(&self) -> bool {
        matches!(self.store, Store::Sparse { .. })
    }

    /// The values that all rows of a sparse matrix share; empty for zeros.
    pub fn shift(&self) -> &[f32] {
        match &self.store {
            Store::Dense(_) => &[],
            Store::Sparse { shift, .. } => shift,
        }
    }

    /// Bytes that the matrix and its labels take.
    pub fn bytes(&self) -> usize {
        let store = match &self.store {
            Store::Dense(matrix) => 4 * matrix.len(),
            Store::Sparse { ends, columns, .. } => 8 * ends.len() + 8 * columns.len(),
        };
        store + 4 * self.labels.len()
    }
}

/// Rows to learn from and rows to judge by, with the community of each.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Dataset {
    /// The kind of labels.
    pub task: Task,
    /// The name of each column, an intercept's among them.
    pub features: Vec<String>,
    /// Names of the classes in the order of their numbers; for a binary task −1's, then +1's;
    /// empty for regression.
    pub classes: Vec<String>,
    /// Names of the communities; one when the data has no communities.
    pub communities: Vec<String>,
    /// Rows that peers own.
    pub train: Rows,
    /// The community of each row of `train`.
    pub train_community: Vec<u32>,
    /// Rows that no peer owns.
    pub test: Rows,
    /// The community of each row of `test`.
    pub test_community: Vec<u32>,
}

impl Dataset {
    /// Rows that all belong to one community.
    pub(crate) fn of_everybody(task: Task, train: Rows, test: Rows) -> Dataset {
        Dataset {
            task,
            features: Vec::new(),
            classes: Vec::new(),
            communities: vec!["everybody".to_owned()],
            train_community: vec![0; train.len()],
            test_community: vec![0; test.len()],
            train,
            test,
        }
    }

    /// The error of predictions for these test rows: the share of wrong labels, or the root of the mean
    /// squared difference.
    pub fn error(
        &self,
        tests: impl ExactSizeIterator<Item = usize>,
        predict: impl Fn(Row<'_>) -> f32,
    ) -> f64 {
        let count = tests.len().max(1) as f64;
        let miss = |row| (self.task).miss(predict(self.test.row(row)), self.test.label(row));
        let mean = tests.map(miss).sum::<f64>() / count;
        match self.task {
            Task::Regression => mean.sqrt(),
            _ => mean,
        }
    }
}

/// Which peer owns which rows of [`Dataset::train`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Partition {
    /// Where the rows of each peer end in `rows`.
    ends: Vec<u32>,
    rows: Vec<u32>,
    /// The community of each peer.
    community: Vec<u32>,
}

impl Partition {
    /// A partition from each peer's rows and community.
    pub fn new(peers: impl IntoIterator<Item = (Vec<u32>, u32)>) -> Partition {
        let mut partition = Partition {
            ends: Vec::new(),
            rows: Vec::new(),
            community: Vec::new(),
        };
        for (rows, community) in peers {
            partition.rows.extend_from_slice(&rows);
            partition.ends.push(partition.rows.len() as u32);
            partition.community.push(community);
        }
        partition
    }

    /// The rows of `peer`.
    #[inline]
    pub fn rows(&self, peer: usize) -> &[u32] {
        let start = if peer == 0 { 0 } else { self.ends[peer - 1] };
        &self.rows[start as usize..self.ends[peer] as usize]
    }

    /// The community of `peer`.
    #[inline]
    pub fn community(&self, peer: usize) -> u32 {
        self.community[peer]
    }

    /// The number of peers.
    pub fn peers(&self) -> usize {
        self.ends.len()
    }

    /// The rows of all peers as those of a single one.
    pub fn pooled(&self) -> Partition {
        let hands = (0..self.peers()).map(|peer| self.rows(peer));
        let mut rows: Vec<u32> = hands.flatten().copied().collect();
        rows.sort_unstable();
        rows.dedup();
        Partition::new([(rows, 0)])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dense_and_sparse_rows_are_taken_by_either_store() {
        let dense = Row::Dense(&[0.0, 2.0, 0.0]);
        let sparse = Row::Sparse {
            columns: &[1],
            values: &[2.0],
            shift: &[],
        };
        let mut full = Rows::dense(3);
        full.push(dense, 1.0);
        full.push(sparse, -1.0);
        assert_eq!(full.row(0), dense);
        assert_eq!(full.row(1), dense);
        let mut thin = Rows::sparse(3);
        thin.push(dense, 1.0);
        thin.push(sparse, -1.0);
        assert_eq!(thin.row(0), sparse);
        assert_eq!(thin.row(1), sparse);
        assert_eq!(thin.label(1), -1.0);
    }

    #[test]
    fn a_shift_is_in_every_row_of_its_matrix() {
        let dense = Row::Dense(&[-1.0, 3.0]);
        let mut shifted = Rows::shifted(2, vec![-1.0, 1.0]);
        shifted.push(dense, 1.0);
        let sparse = Row::Sparse {
            columns: &[1],
            values: &[2.0],
            shift: &[-1.0, 1.0],
        };
        assert_eq!(shifted.row(0), sparse);
        let mut full = Rows::dense(2);
        full.push(sparse, 1.0);
        assert_eq!(full.row(0), dense);
    }

    #[test]
    fn a_partition_gives_each_peer_its_rows() {
        let partition = Partition::new([(vec![2, 0], 0), (vec![], 1), (vec![1], 1)]);
        assert_eq!(partition.rows(0), [2, 0]);
        assert!(partition.rows(1).is_empty());
        assert_eq!(partition.rows(2), [1]);
        assert_eq!(partition.community(2), 1);
    }
}
