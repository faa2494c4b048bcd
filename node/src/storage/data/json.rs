//! Files of JSON that a node can do without.

use crate::{
    error::{Failure, Kind, kind_of},
    os::disk,
    text::read_text,
};
use serde::{Serialize, de::DeserializeOwned};
use std::{io, path::Path};

/// The content of a file, or the default if it is missing. `loss` says what deleting a damaged one does.
pub(crate) fn read<T: Default + DeserializeOwned>(path: &Path, loss: &str) -> Result<T, Failure> {
    match read_text(path).and_then(|text| Ok(serde_json::from_str(&text)?)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(T::default()),
        read => read.map_err(|error| {
            Failure::new(
                Kind::Configuration,
                format!(
                    "{}: {error}; correct the file, or delete it to {loss}",
                    path.display()
                ),
            )
        }),
    }
}

pub(crate) fn write(path: &Path, value: &impl Serialize) -> Result<(), Failure> {
    let text = serde_json::to_vec_pretty(value).map_err(io::Error::from);
    text.and_then(|it| disk::replace(path, &it))
        .map_err(|error| {
            Failure::new(
                kind_of(&error, Kind::Failed),
                format!("{}: {error}", path.display()),
            )
        })
}
