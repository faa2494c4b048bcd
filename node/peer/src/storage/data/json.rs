//! Files of JSON that a node can do without.

use hamlet_base::{
    diagnosis::{Diagnosis, Reason},
    error::{Failure, Kind, kind_of},
    os::disk,
    text::read_text,
};
use serde::{Serialize, de::DeserializeOwned};
use std::{fs, io, path::Path};

/// The checked content of a file, or the default if it is missing.
pub fn read<T: Default + DeserializeOwned>(
    path: &Path,
    check: impl FnOnce(T) -> Result<T, String>,
) -> Result<T, Diagnosis> {
    let read = match read_text(path).and_then(|text| Ok(serde_json::from_str(&text)?)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(T::default()),
        read => read.map_err(|error| error.to_string()).and_then(check),
    };
    read.map_err(|error| {
        // The next change replaces the file.
        let _ = fs::copy(path, path.with_added_extension("damaged"));
        damaged(path, &error)
    })
}

/// Says that a channel does without a file.
pub fn damaged(path: &Path, why: &str) -> Diagnosis {
    let name = path.file_name().unwrap_or_default().display();
    let says = format!("the channel runs without {}: {why}", path.display());
    Diagnosis::new(
        Reason::DamagedFile,
        says,
        format!("correct or delete {name}, and start again"),
    )
}

pub fn write(path: &Path, value: &impl Serialize) -> Result<(), Failure> {
    let text = serde_json::to_vec_pretty(value).map_err(io::Error::from);
    text.and_then(|it| disk::replace(path, &it))
        .map_err(|error| {
            Failure::new(
                kind_of(&error, Kind::Failed),
                format!("{}: {error}", path.display()),
            )
        })
}
