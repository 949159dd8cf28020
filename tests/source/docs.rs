//! Checks the manual's links and table of contents. Also checks that ARCHITECTURE.md lists every crate.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use regex::Regex;

use crate::repository;

fn root() -> PathBuf {
    repository().canonicalize().unwrap()
}

/// Returns the path and contents of every text file under a repository directory.
fn files_in(directory: &str) -> Vec<(PathBuf, String)> {
    let mut files = Vec::new();
    let mut directories = vec![root().join(directory)];
    while let Some(directory) = directories.pop() {
        for path in fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path()) {
            if path.is_dir() {
                directories.push(path);
            } else if let Ok(text) = fs::read_to_string(&path) {
                files.push((path, text));
            }
        }
    }
    files.sort();
    files
}

fn pages() -> Vec<(PathBuf, String)> {
    files_in("docs")
        .into_iter()
        .filter(|(path, _)| path.extension().is_some_and(|extension| extension == "md"))
        .collect()
}

fn without_code_blocks(page: &str) -> String {
    page.split("```").step_by(2).collect()
}

/// Returns the anchors that GitHub and mdBook derive from a page's headings.
fn anchors(page: &str) -> BTreeSet<String> {
    let slug = |heading: &str| {
        let title = heading.trim_start_matches('#').trim().to_lowercase().replace(' ', "-");
        title.chars().filter(|c| c.is_alphanumeric() || matches!(c, '-' | '_')).collect()
    };
    without_code_blocks(page).lines().filter(|line| line.starts_with('#')).map(slug).collect()
}

/// Resolves `link` relative to the directory `from` and returns the target's path. Fails if the file or heading
/// does not exist.
fn resolve(from: &Path, link: &str) -> Result<PathBuf, &'static str> {
    let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
    let target = from.join(file).canonicalize().map_err(|_| "no such file")?;
    if !anchor.is_empty() && !anchors(&fs::read_to_string(&target).unwrap_or_default()).contains(anchor) {
        return Err("no such heading");
    }
    Ok(target)
}

#[test]
fn links_resolve_on_github_and_in_mdbook() {
    let link = Regex::new(r"\]\(([^)\s:]+)\)").unwrap();
    let book = root().join("docs");
    let top_level = ["README.md", "CONTRIBUTING.md", "ARCHITECTURE.md", "CHANGELOG.md", "SECURITY.md"]
        .map(|name| (root().join(name), fs::read_to_string(root().join(name)).unwrap()));
    let mut broken = Vec::new();
    for (path, text) in pages().into_iter().chain(top_level) {
        for found in link.captures_iter(&without_code_blocks(&text)) {
            let own_name =
                if found[1].starts_with('#') { path.file_name().unwrap().to_str().unwrap() } else { "" };
            let problem = match resolve(path.parent().unwrap(), &format!("{own_name}{}", &found[1])) {
                Ok(target) if path.starts_with(&book) && !(target.starts_with(&book) && target.is_file()) => {
                    "not part of the book"
                }
                Ok(_) => continue,
                Err(problem) => problem,
            };
            broken.push(format!("{}: {}: {problem}", path.display(), &found[1]));
        }
    }
    assert!(broken.is_empty(), "{broken:#?}");
}

#[test]
fn doc_pages_referenced_by_source_and_packaging_exist() {
    let mention = Regex::new(r"\bdocs/[a-z0-9/_-]+\.(?:md|toml|yml|json)(?:#[a-z0-9-]+)?").unwrap();
    let mut count = 0;
    for (path, text) in ["src", "man", "packaging"].into_iter().flat_map(files_in) {
        for found in mention.find_iter(&text) {
            let resolved = resolve(&root(), found.as_str());
            assert!(resolved.is_ok(), "{}: {}: {resolved:?}", path.display(), found.as_str());
            count += 1;
        }
    }
    assert!(count > 5, "expected the pattern to match more than 5 paths, got {count}");
}

#[test]
fn table_of_contents_lists_every_page() {
    let book = root().join("docs");
    let contents = fs::read_to_string(book.join("SUMMARY.md")).unwrap();
    for (path, _) in pages() {
        let name = path.strip_prefix(&book).unwrap().display().to_string();
        assert!(
            name == "SUMMARY.md" || contents.contains(&format!("]({name})")),
            "{name} is missing from docs/SUMMARY.md"
        );
    }
}

#[test]
fn architecture_doc_is_short_and_lists_every_crate() {
    let text = fs::read_to_string(root().join("ARCHITECTURE.md")).unwrap();
    assert!(text.lines().count() < 150, "ARCHITECTURE.md has {} lines", text.lines().count());
    for entry in fs::read_dir(root().join("src")).unwrap() {
        let entry = entry.unwrap();
        let name = entry.file_name().into_string().unwrap();
        let slash = if entry.path().is_dir() { "/" } else { "" };
        assert!(
            text.contains(&format!("`src/{name}{slash}`")),
            "ARCHITECTURE.md does not mention src/{name}{slash}"
        );
    }
}
