//! Links to the manual, and within it, lead somewhere.

use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
};

/// The pages that released programs and their API documentation name.
const RELEASED: [&str; 8] = [
    "docs/comparison.md",
    "docs/grafana.json",
    "docs/hacking.md",
    "docs/protocol.md",
    "docs/results.md",
    "docs/scenarios.md",
    "docs/streaming.md",
    "docs/topics.md",
];

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap()
}

/// The text files below a folder, without what tools have built or downloaded.
fn texts(folder: &Path) -> Vec<(PathBuf, String)> {
    let mut found = Vec::new();
    for entry in fs::read_dir(folder).unwrap() {
        let entry = entry.unwrap();
        let (path, name) = (entry.path(), entry.file_name());
        let name = name.to_string_lossy();
        let is_foreign = ["target", "node_modules", "corpus"].contains(&&*name)
            || (name.starts_with('.') && name != ".ci" && name != ".github")
            || path.join("CACHEDIR.TAG").exists()
            || path.join("pyvenv.cfg").exists();
        if is_foreign {
            continue;
        }
        if entry.file_type().unwrap().is_dir() {
            found.extend(texts(&path));
        } else if let Ok(text) = fs::read_to_string(&path) {
            found.push((path, text));
        }
    }
    found
}

fn is_markdown(path: &Path) -> bool {
    path.extension().is_some_and(|it| it == "md")
}

/// The lines outside fenced code.
fn prose(page: &str) -> impl Iterator<Item = &str> {
    page.split("\n```").step_by(2).flat_map(str::lines)
}

/// The anchors that GitHub gives to the headings.
fn anchors(page: &str) -> BTreeSet<String> {
    let mut found = BTreeSet::new();
    for line in prose(page).filter(|it| it.starts_with('#')) {
        let mut name = line.trim_start_matches('#').trim().to_lowercase();
        name.retain(|it| it.is_alphanumeric() || " -_".contains(it));
        let name = name.replace(' ', "-");
        let (mut anchor, mut repeats) = (name.clone(), 0);
        while !found.insert(anchor) {
            repeats += 1;
            anchor = format!("{name}-{repeats}");
        }
    }
    found
}

/// The relative targets of links and images.
fn links(page: &str) -> Vec<&str> {
    prose(page)
        .flat_map(|line| line.split('`').step_by(2))
        .flat_map(|text| text.split("](").skip(1))
        .filter_map(|rest| rest.split([')', ' ']).next())
        .filter(|target| !target.contains(':'))
        .collect()
}

/// The file that a link on a page leads to, if that exists and has the link's anchor.
fn follow(page: &Path, link: &str) -> Option<PathBuf> {
    let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
    let path = match file {
        "" => page.to_owned(),
        _ => page.parent()?.join(file),
    };
    let has_anchor =
        anchor.is_empty() || anchors(&fs::read_to_string(&path).ok()?).contains(anchor);
    path.canonicalize().ok().filter(|_| has_anchor)
}

#[test]
fn every_link_leads_somewhere() {
    let (mut count, mut broken) = (0, Vec::new());
    for (path, page) in texts(root()).iter().filter(|it| is_markdown(&it.0)) {
        for link in links(page) {
            count += 1;
            if follow(path, link).is_none() {
                broken.push(format!("{}: {link}", path.display()));
            }
        }
    }
    assert!(count > 200, "{count}");
    assert!(broken.is_empty(), "{broken:#?}");
}

#[test]
fn the_pages_that_sources_name_exist() {
    let (mut count, mut broken) = (0, Vec::new());
    let readme = root().join("README.md");
    for (path, text) in texts(root()).iter().filter(|it| !is_markdown(&it.0)) {
        for (at, _) in text.match_indices("docs/") {
            let mut words =
                text[at..].split(|it: char| !it.is_alphanumeric() && !"/.-_#".contains(it));
            let link = words.next().unwrap().trim_end_matches('.');
            if link.contains(".md") {
                count += 1;
                if follow(&readme, link).is_none() {
                    broken.push(format!("{}: {link}", path.display()));
                }
            }
        }
    }
    assert!(count > RELEASED.len(), "{count}");
    assert!(broken.is_empty(), "{broken:#?}");
}

#[test]
fn the_pages_that_releases_name_exist() {
    for page in RELEASED {
        assert!(root().join(page).is_file(), "{page}");
    }
}

#[test]
fn the_index_leads_to_every_page() {
    let docs = root().join("docs").canonicalize().unwrap();
    let mut pages = texts(&docs);
    pages.retain(|it| is_markdown(&it.0));
    let mut next = vec![docs.join("README.md")];
    while let Some(path) = next.pop() {
        if let Some(at) = pages.iter().position(|it| it.0 == path) {
            let (_, page) = pages.swap_remove(at);
            next.extend(links(&page).iter().filter_map(|it| follow(&path, it)));
        }
    }
    let unreached = Vec::from_iter(pages.into_iter().map(|it| it.0));
    assert!(unreached.is_empty(), "{unreached:#?}");
}
