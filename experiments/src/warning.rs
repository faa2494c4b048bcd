//! Warnings on standard error.

use std::{
    collections::BTreeSet,
    sync::{Mutex, PoisonError},
};

/// Prints a warning, but only once for all worlds of a command.
pub fn warn(text: impl ToString) {
    static PRINTED: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());
    let text = text.to_string();
    let mut printed = PRINTED.lock().unwrap_or_else(PoisonError::into_inner);
    if printed.insert(text.clone()) {
        eprintln!("warning: {text}");
    }
}
