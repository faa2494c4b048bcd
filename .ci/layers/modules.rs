//! Enough of Rust's grammar to see which module a name comes from.

use std::collections::{BTreeMap, BTreeSet};

/// Modules by the path of their file without its ending, as in `overlay/src/push/duty`.
#[derive(Default)]
pub struct Modules(BTreeMap<String, Module>);

/// For each two modules, the names that the first imports from the second.
pub type Imports<'a> = BTreeMap<(&'a str, &'a str), BTreeSet<&'a str>>;

#[derive(Default)]
struct Module {
    items: BTreeSet<String>,
    /// Names that `use` brings in, and the paths that they stand for.
    aliases: BTreeMap<String, Vec<String>>,
    globs: Vec<Vec<String>>,
    /// Paths in the module's code, without those that it re-exports.
    paths: BTreeSet<Vec<String>>,
}

impl Modules {
    /// Reads all crates whose sources are among `files`.
    pub fn read(files: &BTreeMap<String, String>) -> Self {
        let mut modules = Self::default();
        for (file, text) in files {
            if let Some(root) = file
                .strip_suffix("/lib.rs")
                .or(file.strip_suffix("/main.rs"))
                && root.ends_with("src")
            {
                modules.read_module(root, &tokens(text), files);
            }
        }
        modules
    }

    pub fn imports(&self) -> Imports<'_> {
        let mut imports = Imports::new();
        for (module, Module { paths, .. }) in &self.0 {
            for (owner, name) in paths.iter().filter_map(|path| self.find(module, path, 0)) {
                imports.entry((module, owner)).or_default().insert(name);
            }
        }
        imports
    }

    /// The module that defines what `path` stands for in `module`, and its name there. `None` for other crates.
    fn find<'a>(
        &'a self,
        module: &str,
        path: &'a [String],
        aliases: usize,
    ) -> Option<(&'a str, &'a str)> {
        let (module, here) = self.0.get_key_value(module)?;
        let Some((first, rest)) = path.split_first() else {
            return Some((module, "self"));
        };
        let next = match first.as_str() {
            "self" => module.clone(),
            "super" => module.rsplit_once('/')?.0.into(),
            "crate" => module[..module.find("src")? + 3].into(),
            _ => format!("{module}/{first}"),
        };
        if self.0.contains_key(&next) {
            return self.find(&next, rest, aliases);
        }
        if aliases > 8 {
            return None; // `use serde::serde` stands for itself.
        }
        if let Some(alias) = here.aliases.get(first) {
            let (module, name) = self.find(module, alias, aliases + 1)?;
            return if name == "self" {
                self.find(module, rest, aliases + 1)
            } else {
                Some((module, name))
            };
        }
        if here.items.contains(first) {
            return Some((module, first));
        }
        here.globs.iter().find_map(|glob| {
            let (module, _) = self.find(module, glob, aliases + 1)?;
            self.find(module, path, aliases + 1)
        })
    }

    fn read_module(&mut self, name: &str, tokens: &[&str], files: &BTreeMap<String, String>) {
        let mut module = Module::default();
        let mut at = 0;
        while at < tokens.len() {
            match tokens[at..] {
                ["#", "[", "cfg", "(", "test", ")", "]", ..] => at += 7 + item(&tokens[at + 7..]),
                // A module that is borrowed from another crate is checked there.
                ["#", "[", "path", ..] => at += item(&tokens[at..]),
                ["mod", child, ";", ..] => {
                    let child = format!("{name}/{child}");
                    let text = files
                        .get(&format!("{child}.rs"))
                        .or(files.get(&format!("{child}/mod.rs")));
                    let text = text.unwrap_or_else(|| panic!("{child} has no file"));
                    self.read_module(&child, &self::tokens(text), files);
                    at += 3;
                }
                ["mod", child, "{", ..] => {
                    let end = at + item(&tokens[at..]);
                    self.read_module(&format!("{name}/{child}"), &tokens[at + 3..end], files);
                    at = end;
                }
                ["use", next, ..] if next != "<" => {
                    let is_import = at == 0 || !["pub", ")"].contains(&tokens[at - 1]);
                    at += 1 + module.read_use(&tokens[at + 1..], &[], is_import);
                }
                [
                    "fn" | "struct" | "enum" | "trait" | "type" | "const" | "static" | "union",
                    item,
                    ..,
                ] => {
                    module.items.insert(item.into());
                    at += 2;
                }
                [first, "::", ..] if is_word(first) => {
                    let mut path = vec![first.to_string()];
                    at += 1;
                    while let ["::", next, ..] = tokens[at..]
                        && is_word(next)
                    {
                        path.push(next.into());
                        at += 2;
                    }
                    module.paths.insert(path);
                }
                _ => at += 1,
            }
        }
        self.0.insert(name.into(), module);
    }
}

impl Module {
    /// Reads one tree of a `use`, with `prefix` before it. Returns how many tokens it takes.
    fn read_use(&mut self, tokens: &[&str], prefix: &[String], is_import: bool) -> usize {
        let mut path = prefix.to_vec();
        for (at, token) in tokens.iter().enumerate() {
            match *token {
                "::" => {}
                "{" => {
                    let mut end = at;
                    while tokens[end] != "}" {
                        end += 1;
                        end += self.read_use(&tokens[end..], &path, is_import);
                    }
                    return end + 1;
                }
                "*" => {
                    self.globs.push(path.clone());
                    self.bring_in("*", path, is_import);
                    return at + 1;
                }
                "as" => {
                    self.bring_in(tokens[at + 1], path, is_import);
                    return at + 2;
                }
                "," | "}" | ";" => {
                    path.pop_if(|last| last == "self");
                    if let Some(last) = path.last().cloned() {
                        self.bring_in(&last, path, is_import);
                    }
                    return at;
                }
                word => path.push(word.into()),
            }
        }
        tokens.len()
    }

    fn bring_in(&mut self, alias: &str, path: Vec<String>, is_import: bool) {
        if is_import {
            self.paths.insert(path.clone());
        }
        self.aliases.insert(alias.into(), path);
    }
}

/// How many tokens the next item takes.
fn item(tokens: &[&str]) -> usize {
    let mut depth = 0;
    for (at, token) in tokens.iter().enumerate() {
        match *token {
            "(" | "[" | "{" => depth += 1,
            ")" | "]" | "}" => depth -= 1,
            _ => {}
        }
        if depth == 0 && ["}", ";"].contains(token) {
            return at + 1;
        }
    }
    tokens.len()
}

fn is_word(token: &str) -> bool {
    token.starts_with(is_of_word)
}

fn is_of_word(character: char) -> bool {
    character.is_alphanumeric() || character == '_'
}

/// Words, `::` and single characters, without comments and literals in quotes.
fn tokens(mut text: &str) -> Vec<&str> {
    let mut tokens = Vec::new();
    while let Some(first) = text.chars().next() {
        let length = if text.starts_with("//") {
            text.find('\n').unwrap_or(text.len())
        } else if text.starts_with("/*") {
            text.find("*/").map_or(text.len(), |end| end + 2)
        } else if let Some(length) = quoted(text) {
            length
        } else {
            let length = match first {
                _ if is_of_word(first) => text.find(|next| !is_of_word(next)).unwrap_or(text.len()),
                ':' if text.starts_with("::") => 2,
                _ => first.len_utf8(),
            };
            tokens.extend((!first.is_whitespace()).then_some(&text[..length]));
            length
        };
        text = &text[length..];
    }
    tokens
}

/// How long the literal in quotes is that `text` begins with.
fn quoted(text: &str) -> Option<usize> {
    let (prefix, rest) = text.split_at(text.find(|next| !is_of_word(next))?);
    if !["", "b", "c", "r", "br", "cr"].contains(&prefix) {
        return None;
    }
    let length = if prefix.ends_with('r') {
        let (hashes, body) = rest.split_once('"')?;
        if hashes.contains(|next| next != '#') {
            return None;
        }
        hashes.len() + 1 + body.find(&format!("\"{hashes}"))? + 1 + hashes.len()
    } else {
        let quote = rest
            .chars()
            .next()
            .filter(|first| ['"', '\''].contains(first))?;
        let mut is_escaped = false;
        let is_end = |next| {
            let is_end = next == quote && !is_escaped;
            is_escaped = next == '\\' && !is_escaped;
            is_end
        };
        1 + rest[1..].find(is_end)? + 1
    };
    // A lifetime has no second quote nearby.
    let is_lifetime = rest.starts_with('\'')
        && !rest.starts_with("'\\")
        && rest[1..length - 1].chars().count() != 1;
    (!is_lifetime).then_some(prefix.len() + length)
}
