//! Checks the manual's links, table of contents and generated reference pages. Set `PD_UPDATE_REFERENCE=1` to
//! regenerate the reference pages.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::fs;
use std::path::{Path, PathBuf};

use pd_kit::generated::check_generated;
use pd_kit::office::LIMIT;
use pd_kit::production::write_certificate;
use pd_kit::rig::Rig;
use pd_kit::rig::system::SECOND_LOOPBACK;
use regex::Regex;

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).canonicalize().unwrap()
}

/// Returns the path and contents of every text file under a repository directory.
pub(crate) fn files_in(directory: &str) -> Vec<(PathBuf, String)> {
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

/// Returns the file that `link` names, relative to the directory `from`.
fn resolve(from: &Path, link: &str) -> Result<PathBuf, &'static str> {
    let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
    let target = from.join(file).canonicalize().map_err(|_| "no such file")?;
    if !anchor.is_empty() && !anchors(&fs::read_to_string(&target).unwrap_or_default()).contains(anchor) {
        return Err("no such heading");
    }
    Ok(target)
}

#[test]
fn links_between_pages_work_on_github_and_in_the_book() {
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
fn pages_named_by_the_binary_and_the_packages_exist() {
    let mention = Regex::new(r"\bdocs/[a-z0-9/_-]+\.(?:md|toml|yml|json)(?:#[a-z0-9-]+)?").unwrap();
    let mut count = 0;
    for (path, text) in ["src", "man", "packaging"].into_iter().flat_map(files_in) {
        for found in mention.find_iter(&text) {
            let resolved = resolve(&root(), found.as_str());
            assert!(resolved.is_ok(), "{}: {}: {resolved:?}", path.display(), found.as_str());
            count += 1;
        }
    }
    assert!(count > 5, "the pattern finds only {count} paths");
}

#[test]
fn the_table_of_contents_lists_every_page() {
    let book = root().join("docs");
    let contents = fs::read_to_string(book.join("SUMMARY.md")).unwrap();
    for (path, _) in pages() {
        let name = path.strip_prefix(&book).unwrap().display().to_string();
        assert!(
            name == "SUMMARY.md" || contents.contains(&format!("]({name})")),
            "docs/SUMMARY.md lacks {name}"
        );
    }
}

#[test]
fn the_cli_reference_is_current() {
    let rig = Rig::prepare("");
    let mut text = String::new();
    for (topic, title) in [
        ("commands", "Commands"),
        ("options", "Global options"),
        ("environment", "Environment variables"),
        ("exit-codes", "Exit codes"),
        ("formatting", "Output formats"),
        ("names", "Names and IDs"),
        ("times", "Times and durations"),
    ] {
        writeln!(text, "\n## {title}\n\n```text\n{}\n```", rig.ok(&["help", topic]).trim_end()).unwrap();
    }
    check_generated("docs/reference/cli.md", &text);
}

#[test]
fn the_metrics_reference_is_current() {
    // Some metrics exist only with a certificate, backups or a reference clock, or after the first page.
    let mut rig = Rig::prepare("");
    let clock = Rig::start_alone("");
    write_certificate(&rig, 4000);
    rig.configure(&format!(
        "[tls]\ncert = 'cert.pem'\nkey = 'key.pem'\nlisten = '{SECOND_LOOPBACK}:0'\n[watch]\nclock_url = '{}'\n\
         [backup]\ndir = '{}/backups'",
        clock.url(),
        rig.home().display()
    ));
    rig.up();
    let mut exposition = String::new();
    rig.wait_until("every metric has a sample", LIMIT, || {
        rig.trigger("disk");
        exposition = String::from_utf8(rig.get("/metrics").body).unwrap();
        [
            "append_seconds",
            "backup_disk",
            "backup_last",
            "certificate",
            "clock_error",
            "disk_free",
            "messages",
        ]
        .iter()
        .all(|name| exposition.contains(&format!("\npd_{name}")))
    });
    let described = |prefix| -> BTreeMap<&str, &str> {
        exposition.lines().filter_map(|line| line.strip_prefix(prefix)?.split_once(' ')).collect()
    };
    let types = described("# TYPE ");
    let mut table = "\n| Metric | Type | Labels | Description |\n|---|---|---|---|\n".to_owned();
    for (name, help) in described("# HELP ") {
        let sample = Regex::new(&format!(r"(?m)^{name}(?:_total)?\{{(.*)\}}")).unwrap();
        let pairs = sample.captures(&exposition).map_or("", |found| found.get(1).unwrap().as_str());
        let labels: Vec<_> =
            pairs.split(',').filter_map(|pair| Some(format!("`{}`", pair.split_once('=')?.0))).collect();
        writeln!(table, "| `{name}` | {} | {} | {help} |", types[name], labels.join(", ")).unwrap();
    }
    check_generated("docs/reference/metrics.md", &table);
}
