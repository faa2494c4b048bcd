//! The page that lists a scenario's fields, held against what scenarios really take: serde names all fields in its errors.

use super::Scenario;
use std::{collections::BTreeSet, fs, path::Path};

fn page() -> String {
    fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/scenarios.md")).unwrap()
}

/// The words in backticks.
fn quoted(text: &str) -> Vec<String> {
    text.split('`')
        .skip(1)
        .step_by(2)
        .map(str::to_owned)
        .collect()
}

/// Why a scenario cannot be read.
fn problem(text: &str) -> String {
    match toml::from_str::<Scenario>(text) {
        Ok(_) => String::new(),
        Err(problem) => problem.message().to_owned(),
    }
}

/// All fields and kinds below a place, each with the place that it belongs to. `with` writes a scenario with this value
/// there.
fn explore(place: &str, with: &dyn Fn(&str) -> String, found: &mut BTreeSet<(String, String)>) {
    let below = |name: &str| format!("{place}.{name}").trim_start_matches('.').to_owned();
    let message = problem(&with("{ '?' = 1 }"));
    let (wrong, expected) = message.split_once(", expected").unwrap_or((&message, ""));
    if wrong.starts_with("unknown field") {
        for name in quoted(expected) {
            found.insert((place.to_owned(), name.clone()));
            explore(
                &below(&name),
                &|value| with(&format!("{{ {name} = {value} }}")),
                found,
            );
        }
    } else if wrong.starts_with("missing field `kind`") {
        let kinds = problem(&with("{ kind = '?' }"));
        for kind in quoted(&kinds).into_iter().skip(1) {
            found.insert((place.to_owned(), kind.clone()));
            let message = problem(&with(&format!("{{ kind = '{kind}', '?' = 1 }}")));
            for name in quoted(&message).into_iter().skip(1) {
                found.insert((place.to_owned(), name.clone()));
                let with = |value: &str| with(&format!("{{ kind = '{kind}', {name} = {value} }}"));
                explore(&below(&name), &with, found);
            }
        }
    } else if wrong.starts_with("unknown variant") {
        for name in quoted(expected) {
            found.insert((place.to_owned(), name.clone()));
            let message = problem(&with(&format!("{{ {name} = {{}} }}")));
            // Fields that the table around it lacks are none of its own.
            let around = place
                .rsplit_once('.')
                .map_or("", |(around, _)| around)
                .to_owned();
            let own = quoted(&message)
                .into_iter()
                .filter(|_| message.starts_with("missing field"));
            let own = own.filter(|name| !found.contains(&(around.clone(), name.clone())));
            let own: Vec<_> = own.map(|name| (place.to_owned(), name)).collect();
            found.extend(own);
        }
    } else if expected.contains("sequence") {
        explore(place, &|value| with(&format!("[{value}]")), found);
    }
}

#[test]
fn the_page_lists_every_field() {
    let whole = |value: &str| {
        // The fields of the outermost table, without its braces.
        let inner = value.trim_start_matches('{').strip_suffix('}');
        inner.unwrap_or(value).trim().to_owned()
    };
    let mut found = BTreeSet::new();
    explore("", &whole, &mut found);
    for (place, name) in [
        ("links.loss", "share_in_bad"),
        ("machines.of", "clusters"),
        ("links.faults.during", "to_s"),
    ] {
        assert!(
            found.contains(&(place.to_owned(), name.to_owned())),
            "{place}.{name}: {found:?}"
        );
    }
    let page = page();
    let sections: Vec<&str> = page.split("\n#").collect();
    for (place, name) in found {
        // The place stands in the heading of its section, or above the table of one that several places share. A field
        // that takes one of a few words has none of its own.
        let about = |place: &str| {
            let heading = match place {
                "" => "# At the top".to_owned(),
                _ => format!("`{place}`"),
            };
            let above = |section: &&&str| {
                section
                    .split("\n|")
                    .next()
                    .is_some_and(|above| above.contains(&heading))
            };
            sections.iter().find(above)
        };
        let parent = place.rsplit_once('.').map_or("", |(parent, _)| parent);
        let section = about(&place).or_else(|| about(parent));
        let section =
            section.unwrap_or_else(|| panic!("docs/scenarios.md has no section for `{place}`"));
        let named =
            section.split(|letter: char| !letter.is_alphanumeric() && !"_-".contains(letter));
        assert!(
            named.into_iter().any(|word| word == name),
            "docs/scenarios.md lacks `{name}` of `{place}`"
        );
    }
}

#[test]
fn the_examples_on_the_page_are_scenarios() {
    let page = page();
    let examples: Vec<&str> = page.split("```toml\n").skip(1).collect();
    assert!(!examples.is_empty());
    for example in examples {
        let (text, _) = example.split_once("```").unwrap();
        let scenario: Scenario = toml::from_str(text).unwrap();
        assert_eq!(scenario.settings(1).check(), Ok(()), "{text}");
        let saved: Scenario = toml::from_str(&scenario.to_toml().unwrap()).unwrap();
        assert_eq!(saved.settings(1), scenario.settings(1), "{text}");
    }
}

#[test]
fn the_defaults_on_the_page_are_those_of_the_program() {
    let mut checked = 0;
    let mut place = String::new();
    for line in page().lines() {
        if let Some(heading) = line.strip_prefix('#') {
            place = quoted(heading)
                .first()
                .map_or(String::new(), |place| format!("{place}."));
        }
        let cells: Vec<&str> = line.split(" | ").collect();
        if let [field, _, default, _] = cells[..]
            && let ([field], [default]) = (&quoted(field)[..], &quoted(default)[..])
            && !["g", "n"].contains(&&default[..])
        {
            let scenario = toml::from_str::<Scenario>(&format!("{place}{field} = {default}"));
            assert_eq!(scenario.unwrap(), Scenario::default(), "{line}");
            checked += 1;
        }
    }
    assert!(checked > 20, "{checked}");
}
