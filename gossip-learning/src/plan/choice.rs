//! Values of options of the form `name:key=value,key=value`.

use super::PlanError;
use std::{fmt::Display, str::FromStr};

/// A name with its settings.
pub(super) struct Choice<'a> {
    option: &'static str,
    text: &'a str,
    /// The part before the colon.
    pub name: &'a str,
    settings: Vec<(&'a str, &'a str)>,
}

impl<'a> Choice<'a> {
    /// Reads the value `text` of option `option`. A setting without `=` has an empty name.
    pub fn of(option: &'static str, text: &'a str) -> Choice<'a> {
        let (name, rest) = text.split_once(':').unwrap_or((text, ""));
        let settings = rest.split(',').filter(|setting| !setting.is_empty());
        let settings = settings.map(|setting| setting.split_once('=').unwrap_or(("", setting)));
        Choice {
            option,
            text,
            name,
            settings: settings.collect(),
        }
    }

    /// Takes the setting `key`, or else the first one without a name.
    ///
    /// # Errors
    /// When it is there and does not read as what is wanted.
    pub fn take<T: FromStr>(&mut self, key: &str, otherwise: T) -> Result<T, PlanError> {
        let find = |name: &str| self.settings.iter().position(|setting| setting.0 == name);
        let Some(place) = find(key).or_else(|| find("")) else {
            return Ok(otherwise);
        };
        let (_, value) = self.settings.remove(place);
        let problem = |_| self.wrong(format!("invalid {key} `{value}`"));
        value.parse().map_err(problem)
    }

    /// Whether all settings have been taken.
    pub fn is_done(&self) -> bool {
        self.settings.is_empty()
    }

    /// Ends the reading.
    ///
    /// # Errors
    /// When a setting is left over.
    pub fn done(self) -> Result<(), PlanError> {
        let Some((key, value)) = self.settings.first() else {
            return Ok(());
        };
        Err(self.wrong(format!("`{}` has no `{key}={value}`", self.name)))
    }

    /// An error that names option and text.
    pub fn wrong(&self, problem: impl Display) -> PlanError {
        PlanError::of(self.option, self.text, problem)
    }
}

/// The value of an option that takes one of these words; the first one if it is not given.
pub fn word<T: Copy>(
    option: &'static str,
    text: Option<&str>,
    words: &[(&str, T)],
) -> Result<T, PlanError> {
    let text = text.unwrap_or(words[0].0);
    let found = words.iter().find(|(word, _)| *word == text);
    found.map(|(_, value)| *value).ok_or_else(|| {
        let words: Vec<&str> = words.iter().map(|(word, _)| *word).collect();
        let (last, others) = words.split_last().unwrap_or((&"", &[]));
        PlanError::of(
            option,
            text,
            format!("write {} or {last}", others.join(", ")),
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn settings_are_taken_by_name_or_in_order() {
        let mut choice = Choice::of("tokens", "generalised:10,thrift=3");
        assert_eq!(choice.name, "generalised");
        assert_eq!(choice.take("thrift", 1).unwrap(), 3);
        assert_eq!(choice.take("capacity", 1).unwrap(), 10);
        assert_eq!(choice.take("other", 7).unwrap(), 7);
        choice.done().unwrap();
    }

    #[test]
    fn what_nobody_takes_is_an_error() {
        assert!(Choice::of("model", "pegasos:lamda=1").done().is_err());
        let mut choice = Choice::of("model", "pegasos:lambda=x");
        assert!(choice.take("lambda", 1.0).is_err());
    }
}
