//! What decides how a stream fares in a world, in words.

use toml::{Table, Value};

/// The most entries of a list that are named.
const LISTED: usize = 4;

/// The uplinks, the latency, the loss and the churn of a [recorded](super::Scenario::record) scenario, a phrase each.
pub fn conditions(record: &str) -> Vec<String> {
    let scenario: Table = record.parse().unwrap_or_default();
    let find = |table: &str, field: &str| scenario.get(table)?.get(field);
    let phases =
        find("churn", "phases").filter(|it| it.as_array().is_some_and(|it| !it.is_empty()));
    let source = find("links", "source_upload_bits_per_s");
    let named = [
        ("uplinks", "", find("links", "upload")),
        ("source's uplink", "bits_per_s", source),
        ("latency", "", find("links", "latency")),
        ("loss", "", find("links", "loss")),
        ("churn", "", phases.or(find("churn", "sessions"))),
    ];
    let phrase = |(name, unit, value)| Some(format!("{name}: {}", words(unit, value?)));
    named.into_iter().filter_map(phrase).collect()
}

/// A value with the name of its field, which ends with its unit.
fn words(field: &str, value: &Value) -> String {
    let number = value.as_float().or(value.as_integer().map(|it| it as f64));
    let (name, text) = match (value, number) {
        (Value::Table(table), _) => {
            let kind = table.get("kind").map(|kind| words("", kind));
            let others = table.iter().filter(|(field, _)| *field != "kind");
            let others: Vec<String> = others.map(|(field, it)| words(field, it)).collect();
            return match (kind, others.join(", ")) {
                (Some(kind), others) if others.is_empty() => kind,
                (Some(kind), others) => format!("{kind} ({others})"),
                (None, others) => others,
            };
        }
        (Value::Array(all), _) if all.len() > LISTED => return format!("{} {field}", all.len()),
        (Value::Array(all), _) => {
            let each: Vec<String> = all.iter().map(|it| words("", it)).collect();
            return each.join(" / ");
        }
        (Value::String(text), _) if field.is_empty() => ("", text.replace('_', " ")),
        (Value::String(text), _) => (field, text.clone()),
        (_, Some(number)) => match (field.strip_suffix("bits_per_s"), field.rsplit_once('_')) {
            (Some(name), _) => (name, format!("{} Mbit/s", number / 1e6)),
            (_, Some((name, unit @ ("ms" | "s")))) => (name, format!("{number} {unit}")),
            _ if field == "ms" => ("", format!("{number} ms")),
            _ => (field, number.to_string()),
        },
        _ => (field, value.to_string()),
    };
    let name = name.replace('_', " ");
    format!("{} {text}", name.trim()).trim().to_owned()
}

#[test]
fn conditions_have_their_units() {
    let record = "[links]\nsource_upload_bits_per_s = 9000000\nupload = { kind = 'constant', bits_per_s = 2500000 }\n\
        latency = { kind = 'uniform', low_ms = 20.0 }\n[churn]\nsessions = { kind = 'mass_departure', at_s = 1.0 }";
    let expected = "uplinks: constant (2.5 Mbit/s); source's uplink: 9 Mbit/s; latency: uniform (low 20 ms); \
        churn: mass departure (at 1 s)";
    assert_eq!(conditions(record).join("; "), expected);
}
