//! Warnings and notes on standard error.

use std::{
    collections::BTreeSet,
    sync::{Mutex, PoisonError},
};

static PRINTED: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());

/// The warnings so far.
pub(crate) fn printed() -> Vec<String> {
    let printed = PRINTED.lock().unwrap_or_else(PoisonError::into_inner);
    printed.iter().cloned().collect()
}

/// Prints what is good to know and no fault, but only once for all worlds of a command.
pub fn note(text: impl ToString) {
    static NOTED: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());
    let text = text.to_string();
    let mut noted = NOTED.lock().unwrap_or_else(PoisonError::into_inner);
    if noted.insert(text.clone()) {
        eprintln!("note: {text}");
    }
}

/// Prints a warning, but only once for all worlds of a command.
pub fn warn(text: impl ToString) {
    let text = text.to_string();
    let mut printed = PRINTED.lock().unwrap_or_else(PoisonError::into_inner);
    if printed.insert(text.clone()) {
        eprintln!("warning: {text}");
    }
}
