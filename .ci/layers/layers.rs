//! Modules stand in layers: those beside each other never import each other in a circle, so that each can be read
//! knowing only those below it.
//!
//! An import is a `use`, or a path in the code. It leads to the module that defines the name, whatever re-exports lie
//! between. Re-exports themselves and tests don't count. What a module's children and the module itself take from
//! each other doesn't either: they are one thing to all others.

mod modules;

use modules::{Imports, Modules};
use std::{collections::BTreeSet, fs, path::Path};

#[test]
fn modules_stand_in_layers() {
    let modules = Modules::read(&Path::new(env!("CARGO_MANIFEST_DIR")).join("../.."));
    let imports = modules.imports();
    assert!(imports.len() > 1000, "the sources were not found");
    let found = circles(&imports);
    assert!(
        found.is_empty(),
        "modules import each other in a circle; move what ties them below both:\n{found}"
    );
}

#[test]
fn a_circle_is_found_whatever_closes_it() {
    let has_circle = |lower: &str| {
        let files = [
            ("lib.rs", "mod upper; pub mod lower; pub use upper::*;"),
            ("main.rs", "fn main() {}"),
            (
                "upper.rs",
                "use crate::lower::{self, Lower}; pub struct Upper(Lower); m! { struct Made; }",
            ),
            ("lower/mod.rs", lower),
        ];
        let folder = tempfile::tempdir().unwrap();
        let sources = folder.path().join("outer/inner/src");
        fs::create_dir_all(sources.join("lower")).unwrap();
        for (file, text) in files {
            fs::write(sources.join(file), text).unwrap();
        }
        !circles(&Modules::read(folder.path()).imports()).is_empty()
    };
    for lower in [
        "use crate::Upper;",
        "use super::{Upper as Other};",
        "fn f<'a>(c: char, upper: &'a crate::upper::Upper) { c == '\\'' || c == 'a' }",
        "mod inner { use super::super::upper::*; }",
        "fn f() { assert!(g(m![field: crate::Upper::new()])) }",
        "#[arg(default_value_t = crate::Upper::FIRST)] struct Lower;",
        "use crate::Made;",
    ] {
        assert!(has_circle(lower), "{lower}");
    }
    for lower in [
        "pub use crate::upper::Upper;",
        "#[cfg(test)] mod tests { use crate::Upper; }",
        "impl Lower { #[cfg(test)] fn f(upper: crate::Upper) {} }",
        "/* crate::Upper */ const A: &str = r#\"\" crate::Upper\"#; // crate::Upper",
    ] {
        assert!(!has_circle(lower), "{lower}");
    }
}

/// The folder that two modules have in common, and where each of them is in it. `None` if one is inside the other.
fn siblings<'a>(one: &'a str, other: &'a str) -> Option<(&'a str, &'a str, &'a str)> {
    let common = one
        .split('/')
        .zip(other.split('/'))
        .take_while(|(one, other)| one == other);
    let length = common.map(|(part, _)| part.len() + 1).sum::<usize>();
    let first = |module: &'a str| module.get(length..)?.split('/').next();
    Some((&one[..length.checked_sub(1)?], first(one)?, first(other)?))
}

/// The imports that are part of a circle, one a line.
fn circles(imports: &Imports) -> String {
    let edges = imports.keys().filter_map(|(from, to)| siblings(from, to));
    let edges: BTreeSet<_> = edges.collect();
    let leads_back = |(folder, from, to)| {
        let (mut reached, mut open) = (BTreeSet::new(), vec![to]);
        while let Some(module) = open.pop() {
            let next = edges.iter().filter(|it| (it.0, it.1) == (folder, module));
            open.extend(next.map(|it| it.2).filter(|it| reached.insert(*it)));
        }
        reached.contains(from)
    };
    (imports.iter())
        .filter(|((from, to), _)| siblings(from, to).is_some_and(leads_back))
        .map(|((from, to), names)| format!("  {from} -> {to}: {names:?}\n"))
        .collect()
}
