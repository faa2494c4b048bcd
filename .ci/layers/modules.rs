//! Which module a name comes from.

use proc_macro2::{TokenStream, TokenTree};
use std::{
    collections::{BTreeMap, BTreeSet},
    fs, mem,
    path::Path,
};
use syn::{
    Attribute, ImplItemFn, Item, ItemMod, ItemUse, UseTree, Visibility,
    visit::{self, Visit},
};
use walkdir::{DirEntry, WalkDir};

/// Modules by the path of their file without its ending, as in `overlay/src/push/duty`. The root of a library is
/// its `src`, and that of a program its `src/main.rs`.
#[derive(Default)]
pub struct Modules(BTreeMap<String, Module>);

/// For each two modules, the names that the first imports from the second.
pub type Imports<'a> = BTreeMap<(&'a str, &'a str), BTreeSet<&'a str>>;

#[derive(Default)]
struct Module {
    /// The root of its crate.
    root: String,
    items: BTreeSet<String>,
    /// Names that `use` brings in, and the paths that they stand for.
    aliases: BTreeMap<String, Vec<String>>,
    globs: Vec<Vec<String>>,
    /// Paths in the module's code, without those that it re-exports.
    paths: BTreeSet<Vec<String>>,
    /// The modules that it declares, until they are read.
    children: Vec<ItemMod>,
}

impl Modules {
    /// Reads every crate below `folder`.
    pub fn read(folder: &Path) -> Self {
        let is_ours = |entry: &DirEntry| {
            let name = entry.file_name().to_string_lossy();
            entry.depth() == 0 || !(name.starts_with('.') || name == "target")
        };
        let mut modules = Self::default();
        for entry in WalkDir::new(folder).into_iter().filter_entry(is_ours) {
            let file = entry.unwrap().into_path();
            if file.ends_with("src/lib.rs") || file.ends_with("src/main.rs") {
                let name = file.strip_prefix(folder).unwrap().to_str().unwrap();
                let root = name.trim_end_matches("/lib.rs");
                modules.add(root, root, file.parent().unwrap(), &items(&file));
            }
        }
        modules
    }

    /// Adds a module and all below it. The files of its children are in `folder`.
    fn add(&mut self, root: &str, name: &str, folder: &Path, content: &[Item]) {
        let mut module = Module {
            root: root.into(),
            ..Module::default()
        };
        content.iter().for_each(|item| module.visit_item(item));
        for child in module.children.drain(..) {
            let folder = folder.join(child.ident.to_string());
            let content = match (child.content, folder.with_extension("rs")) {
                (Some((_, content)), _) => content,
                (None, file) if file.exists() => items(&file),
                (None, _) => items(&folder.join("mod.rs")),
            };
            self.add(root, &format!("{name}/{}", child.ident), &folder, &content);
        }
        self.0.insert(name.into(), module);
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
            "crate" => here.root.clone(),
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
}

fn items(file: &Path) -> Vec<Item> {
    let name = file.display();
    let text = fs::read_to_string(file).unwrap_or_else(|error| panic!("{name}: {error}"));
    let parsed = syn::parse_file(&text).unwrap_or_else(|error| panic!("{name}: {error}"));
    parsed.items
}

fn is_for_tests(attributes: &[Attribute]) -> bool {
    let mut conditions = attributes.iter().filter(|it| it.path().is_ident("cfg"));
    conditions.any(|it| it.parse_args().is_ok_and(|it: syn::Ident| it == "test"))
}

impl Module {
    /// Notes what a `use` brings in. `path` stands before `tree`.
    fn bring_in(&mut self, mut path: Vec<String>, tree: &UseTree, is_import: bool) {
        let (name, alias) = match tree {
            UseTree::Path(step) => {
                path.push(step.ident.to_string());
                return self.bring_in(path, &step.tree, is_import);
            }
            UseTree::Group(group) => {
                let trees = group.items.iter();
                return trees.for_each(|tree| self.bring_in(path.clone(), tree, is_import));
            }
            UseTree::Glob(_) => {
                self.paths.extend(is_import.then(|| path.clone()));
                return self.globs.push(path);
            }
            UseTree::Name(it) => (&it.ident, None),
            UseTree::Rename(it) => (&it.ident, Some(it.rename.to_string())),
        };
        path.extend((name != "self").then(|| name.to_string()));
        self.paths.extend(is_import.then(|| path.clone()));
        let alias = alias.or(path.last().cloned());
        self.aliases.extend(alias.map(|alias| (alias, path)));
    }

    /// Notes a path of the code. A single word is local, or came by a `use`.
    fn mention(&mut self, path: Vec<String>) {
        self.paths.extend((path.len() > 1).then_some(path));
    }
}

impl Visit<'_> for Module {
    fn visit_item(&mut self, item: &Item) {
        let (attributes, name) = match item {
            Item::Const(it) => (&it.attrs, Some(&it.ident)),
            Item::Enum(it) => (&it.attrs, Some(&it.ident)),
            Item::Fn(it) => (&it.attrs, Some(&it.sig.ident)),
            Item::Impl(it) => (&it.attrs, None),
            Item::Macro(it) => (&it.attrs, it.ident.as_ref()),
            Item::Mod(it) => (&it.attrs, None),
            Item::Static(it) => (&it.attrs, Some(&it.ident)),
            Item::Struct(it) => (&it.attrs, Some(&it.ident)),
            Item::Trait(it) => (&it.attrs, Some(&it.ident)),
            Item::Type(it) => (&it.attrs, Some(&it.ident)),
            Item::Use(it) => (&it.attrs, None),
            _ => return,
        };
        if !is_for_tests(attributes) {
            self.items.extend(name.map(ToString::to_string));
            visit::visit_item(self, item);
        }
    }

    fn visit_impl_item_fn(&mut self, method: &ImplItemFn) {
        if !is_for_tests(&method.attrs) {
            visit::visit_impl_item_fn(self, method);
        }
    }

    fn visit_item_mod(&mut self, child: &ItemMod) {
        self.children.push(child.clone());
    }

    fn visit_item_use(&mut self, item: &ItemUse) {
        let is_import = matches!(item.vis, Visibility::Inherited);
        self.bring_in(Vec::new(), &item.tree, is_import);
    }

    fn visit_path(&mut self, path: &syn::Path) {
        let words = path.segments.iter().map(|it| it.ident.to_string());
        self.mention(words.collect());
        visit::visit_path(self, path);
    }

    /// The arguments of macros and attributes have no grammar: words that `::` joins are taken for a path, and
    /// the word after a keyword for an item.
    fn visit_token_stream(&mut self, tokens: &TokenStream) {
        let (mut path, mut colons) = (Vec::new(), 0);
        for token in tokens.clone() {
            match token {
                TokenTree::Punct(it) if it.as_char() == ':' => {
                    colons += 1;
                    continue;
                }
                TokenTree::Ident(word) if colons == 2 => path.push(word.to_string()),
                TokenTree::Ident(word) => {
                    if matches!(&path[..], [last] if ["const", "enum", "fn", "static", "struct"].contains(&last.as_str()))
                    {
                        self.items.insert(word.to_string());
                    }
                    self.mention(mem::replace(&mut path, vec![word.to_string()]));
                }
                TokenTree::Group(group) => self.visit_token_stream(&group.stream()),
                _ => self.mention(mem::take(&mut path)),
            }
            colons = 0;
        }
        self.mention(path);
    }
}
