//! Holds what the manifests cannot: the borders inside crates, that the rules are pure, and how long a file may be.
//!
//! It reads text, so it cannot see through a re-export.

use std::collections::{BTreeMap, BTreeSet};

use regex::Regex;

use crate::{Source, is_test_file, sources};

/// Borders that the manifests cannot draw: the files below a path may name, after a prefix, only these paths.
const BOUNDARIES: &[(&str, &str, &[&str])] = &[
    // The rest of `base` reads the clock, the disk or randomness.
    (
        "src/domain/",
        "pd_base::",
        &[
            "access",
            "encoding",
            "error_text",
            "fields",
            "integration",
            "kind",
            "mutants",
            "time",
            "triage",
            "zone",
        ],
    ),
    (
        "src/wire/",
        "pd_base::",
        &["access", "config::exact_duration", "fields", "integration", "kind", "time", "triage"],
    ),
    // The stages exchange nothing but journal entries, and their loop knows neither.
    ("src/pipeline/stage/", "crate::", &["stage"]),
    ("src/pipeline/incidents/", "crate::", &["incidents", "intake_journal", "keyring", "stage"]),
    ("src/pipeline/notify/", "crate::", &["notify", "intake_journal", "keyring", "overload", "stage"]),
    // A door accepts events whatever the stages do.
    (
        "src/pipeline/ingest/",
        "crate::",
        &["ingest", "buffer", "intake_journal", "overload", "stage::Wakeup", "stage::WakeReason"],
    ),
    ("src/pipeline/buffer/", "crate::", &["buffer", "intake_journal", "overload"]),
    // No database by name, so that the simulation can run all of it.
    ("src/pipeline/", "pd_store::", &["archive", "journal"]),
    ("src/api/", "pd_store::", &["archive", "journal"]),
    ("src/app/", "pd_store::", &["archive"]),
];

/// The top-level modules of a crate, lowest layer first. Each may import only from its own layer and those before it.
type Layers = &'static [&'static [&'static str]];

const LAYERED_CRATES: &[(&str, Layers)] = &[("src/domain/", DOMAIN_LAYERS), ("src/api/", API_LAYERS)];

const DOMAIN_LAYERS: Layers = &[
    // Foundations.
    &["id"],
    &["span"],
    &["format"],
    &["object"],
    // Entities.
    &["user"],
    &["access"],
    &["on_call"],
    &["event"],
    &["service"],
    // A timeline records notifications, and notifications are about incidents.
    &["incident", "notification"],
    &["system"],
    // What the journals store.
    &["command"],
    &["fact"],
    // The state.
    &["state"],
    &["query"],
    // The rules.
    &["evolve"],
    &["notify"],
    &["decide"],
    &["analysis"],
];

const API_LAYERS: Layers = &[
    // What handlers build on.
    &["token_uses"],
    &["inbound"],
    &["deps"],
    &["protocol"],
    &["html"],
    &["view"],
    &["rest"],
    &["routes"],
    // The handlers.
    &["compat"],
    &["incidents"],
    &["services"],
    &["catalog"],
    &["configuration"],
    &["calendars"],
    &["sign_in"],
    &["on_call"],
    &["replies"],
    &["server"],
    &["stream"],
];

/// What the rules must not use, and why.
const IMPURE: &[(&str, &str)] = &[
    ("async ", "rules are synchronous"),
    (".await", "rules are synchronous"),
    ("tokio", "rules are synchronous"),
    ("SystemTime", "`now` is an argument"),
    ("Instant", "`now` is an argument"),
    ("::now()", "`now` is an argument"),
    (".now()", "`now` is an argument"),
    ("std::fs", "rules do no I/O"),
    ("std::net", "rules do no I/O"),
    ("std::io", "rules do no I/O"),
    ("std::env", "rules read no environment"),
    ("std::thread", "rules are synchronous"),
];

/// The only product module that may contain [`PLATFORM_SPECIFIC`] code.
const PLATFORM_MODULE: &str = "src/base/platform.rs";

const PLATFORM_SPECIFIC: &[&str] = &[
    "target_os",
    "target_family",
    "target_vendor",
    "os::linux",
    "os::macos",
    "rustix::thread",
    "\"/proc",
    "\"/sys",
    "\"systemctl\"",
    "xdg-open",
];

/// A longer file must be split by topic, or be listed in [`LONG_FILES`] with a reason.
const LINES_MAX: usize = 500;

/// Files that may be longer. An entry that is no longer needed is an error, too.
const LONG_FILES: &[(&str, &str)] = &[
    ("src/domain/command/operation.rs", "a table: every operation and what it carries"),
    ("src/domain/decide/tests/system/properties.rs", "to be split"),
    ("src/sources/events_v2/normalize.rs", "to be split"),
    ("src/domain/fact/mod.rs", "a table: every fact and what it carries"),
];

/// Rules that compare formats multiply the cases to test. New features are gated by `Operation::min_format` instead.
#[test]
fn few_places_depend_on_the_storage_format() {
    let patterns = [
        r"[.*](newest_)?format(\(\)|\)|\.max\(1\))? [<>]",
        r" [<>]=? ((\w+\.)+format|(format::)?(NEWEST|PREVIOUS))\b",
        r"is_legacy\(|\.needs_migration\(|\.is_upgrade_pending\(|QueueRules::of\(|format::check\(",
    ];
    let check = Regex::new(&patterns.join("|")).unwrap();
    let mut places = Vec::new();
    for source in sources("src") {
        for line in source.text.lines().filter(|line| check.is_match(line)) {
            places.push(format!("{}: {}", source.path, line.trim()));
        }
    }
    assert!((1..=40).contains(&places.len()), "{places:#?}");
}

#[test]
fn imports_keep_to_the_borders() {
    assert_no_violations(sources("src").iter().flat_map(boundary_violations).collect());
}

#[test]
fn the_rules_are_pure() {
    assert_no_violations(sources("src/domain").iter().flat_map(purity_violations).collect());
}

#[test]
fn platform_specific_code_is_in_one_module() {
    assert_no_violations(sources("src").iter().flat_map(platform_specific).collect());
}

#[test]
fn no_datacenter_decides_alone() {
    let all = ["src", "benches"].into_iter().flat_map(sources);
    // This file sends no statements. It warns about the level that the nodes use for their own permission checks.
    let all = all.filter(|source| source.path != "src/server/offline/check/cluster.rs");
    assert_no_violations(all.flat_map(|source| local_consistency_uses(&source)).collect());
}

#[test]
fn every_file_says_what_it_is_for() {
    let all = ["src", "tests", "benches"].into_iter().flat_map(sources);
    assert_no_violations(all.filter_map(|source| missing_module_doc(&source)).collect());
}

#[test]
fn files_are_short() {
    assert_no_violations(length_violations(&sources("src"), LONG_FILES));
}

#[test]
fn each_rule_catches_its_breach() {
    let found = |path: &str, text: &str| {
        let source = source(path, text);
        [
            boundary_violations(&source),
            purity_violations(&source),
            missing_module_doc(&source).into_iter().collect(),
        ]
        .concat()
        .join("\n")
    };
    let caught = |path: &str, text: &str, needle: &str| {
        let said = found(path, text);
        assert!(said.contains(needle), "{text:?} in {path}: {said:?}");
    };
    let fine = |path: &str, text: &str| assert_eq!(found(path, text), "", "{text:?} in {path}");
    fine("src/pipeline/notify/mod.rs", "//! A stage; see `crate::purge`.\nuse crate::stage::{self, Loop};\n");
    caught(
        "src/pipeline/notify/mod.rs",
        "//! A stage.\nuse crate::incidents::State;\n",
        "`crate::incidents::State`",
    );
    caught(
        "src/pipeline/incidents/mod.rs",
        "//! A stage.\nfn f() { crate::notify::plan() }\n",
        "`crate::notify::plan`",
    );
    caught(
        "src/pipeline/ingest/mod.rs",
        "//! Doors.\nuse crate::stage::{Wakeup, Replica};\n",
        "`crate::stage::Replica`",
    );
    caught(
        "src/domain/event/mod.rs",
        "//! Nouns.\nuse pd_base::{\n    clock::Clock,\n};\n",
        "`pd_base::clock::Clock`",
    );
    fine("src/domain/state/mod.rs", "//! State.\nuse crate::user::User;\n");
    caught("src/domain/user/team.rs", "//! Teams.\nuse crate::state::State;\n", "`crate::state::State`");
    caught("src/domain/state/mod.rs", "//! State.\nuse super::decide;\n", "`crate::decide`");
    fine("src/api/stream/hub.rs", "//! A handler.\nuse crate::rest::context::Api;\n");
    caught(
        "src/api/rest/context.rs",
        "//! Context.\nuse crate::on_call::Cache;\n",
        "`crate::on_call::Cache`",
    );
    caught("src/domain/event/mod.rs", "//! Nouns.\nuse pd_base::*;\n", "`pd_base::*`");
    for (word, _) in IMPURE {
        caught("src/domain/decide/x.rs", &format!("//! Rules.\nfn f() {{ let _ = {word}; }}\n"), word);
    }
    for text in ["#[cfg(target_os = \"linux\")]", "read(\"/proc/self/stat\")"] {
        assert_eq!(platform_specific(&source("src/x.rs", text)).len(), 1, "{text}");
        assert_no_violations(platform_specific(&source(PLATFORM_MODULE, text)));
    }
    assert_no_violations(platform_specific(&source("src/x.rs", "get(\"/processes\")")));
    for word in LOCAL_CONSISTENCY_LEVELS {
        let source = source("src/x.rs", &format!("//! Asks.\nlet at = {word};\n"));
        assert_eq!(local_consistency_uses(&source).len(), 1, "{word}");
    }
    fine("src/domain/decide/x.rs", "//! Rules; no tokio.\n/// Never async here.\nfn f() {}\n");
    caught("src/domain/decide/x.rs", "\nfn f() {}\n", "first line");
    let long = [source("src/a.rs", &"//\n".repeat(LINES_MAX + 1)), source("src/b.rs", "//!")];
    assert_eq!(length_violations(&long, &[("src/a.rs", "a table")]), Vec::<String>::new());
    assert!(length_violations(&long, &[])[0].contains("src/a.rs has 501 lines"));
    let needless = length_violations(&long, &[("src/a.rs", ""), ("src/b.rs", ""), ("src/c.rs", "")]);
    assert_eq!(needless.len(), 2, "{needless:?}");
}

fn assert_no_violations(complaints: Vec<String>) {
    assert!(complaints.is_empty(), "\n{}\n", complaints.join("\n"));
}

fn source(path: &str, text: &str) -> Source {
    Source { path: path.to_owned(), text: text.to_owned() }
}

/// The imports in `source` that cross one of the [`BOUNDARIES`].
fn boundary_violations(source: &Source) -> Vec<String> {
    let code = code(&source.text);
    let mut complaints = Vec::new();
    let borders = BOUNDARIES.iter().filter(|(folder, ..)| source.path.starts_with(folder));
    let borders = borders.map(|(_, prefix, allowed)| (*prefix, *allowed, code.as_str()));
    // Unit tests may use any layer.
    let product_code = code.split("\nmod tests {").next().unwrap();
    let layers = allowed_layers(&source.path);
    let product_code = with_absolute_paths(&source.path, product_code);
    let layers = layers.as_deref().map(|allowed| ("crate::", allowed, product_code.as_str()));
    for (prefix, allowed, code) in borders.chain(layers) {
        for path in paths_under(code, prefix) {
            let begins = |with: &&str| {
                path.strip_prefix(with).is_some_and(|rest| rest.is_empty() || rest.starts_with("::"))
            };
            if !allowed.iter().any(begins) {
                complaints.push(format!("{} may not name `{prefix}{path}`", source.path));
            }
        }
    }
    complaints
}

/// The top-level modules that this file may import, if its crate has layers.
fn allowed_layers(path: &str) -> Option<Vec<&'static str>> {
    let (inner, layers) =
        LAYERED_CRATES.iter().find_map(|(folder, layers)| Some((path.strip_prefix(folder)?, layers)))?;
    let module = inner.split(['/', '.']).next()?;
    if module == "lib" || is_test_file(path) {
        return None;
    }
    let own_layer = layers.iter().position(|layer| layer.contains(&module));
    Some(layers[..=own_layer.unwrap_or_else(|| panic!("add `{module}` to its crate's layers"))].concat())
}

/// `code` with each `super::` path that leaves the file's top-level module written as a `crate::` path.
fn with_absolute_paths(path: &str, code: &str) -> String {
    // `src`, the crate and the file name are three segments, and `mod.rs` adds no module.
    let depth = path.split('/').count() - 2 - usize::from(path.ends_with("/mod.rs"));
    format!("\n{code}").replace(&format!("\nuse {}", "super::".repeat(depth)), "\nuse crate::")
}

/// The text without whole-line comments and without `use` lines that are only for tests.
fn code(text: &str) -> String {
    let lines = text.lines().filter(|line| !line.trim_start().starts_with("//"));
    let mut before = "";
    let mut kept = Vec::new();
    for line in lines {
        if !(before == "#[cfg(test)]" && line.starts_with("use ")) {
            kept.push(line);
        }
        before = line;
    }
    kept.join("\n")
}

/// Every path after `root` in `code`, with braces expanded and without a final `self`.
fn paths_under(code: &str, root: &str) -> BTreeSet<String> {
    let starts = code.match_indices(root).map(|(at, _)| at);
    let words = |c: char| c.is_alphanumeric() || c == '_';
    let whole = starts.filter(|at| !code[..*at].ends_with(words));
    whole.flat_map(|at| expand(&mut &code[at + root.len()..])).collect()
}

/// Removes one tree of paths, such as `a::{b, c::d}`, from the start of `rest`, and returns the paths.
fn expand(rest: &mut &str) -> Vec<String> {
    *rest = rest.trim_start();
    if let Some(inside) = rest.strip_prefix('{') {
        *rest = inside;
        let mut found = Vec::new();
        while !rest.trim_start().starts_with('}') && !rest.is_empty() {
            found.extend(expand(rest));
            // Anything else (`as x`, a comma) ends the branch.
            *rest = rest.trim_start_matches(|c| c != ',' && c != '}').trim_start_matches(',');
        }
        *rest = rest.trim_start().trim_start_matches('}');
        return found;
    }
    let end = rest.find(|c: char| !(c.is_alphanumeric() || c == '_' || c == '*')).unwrap_or(rest.len());
    let (name, after) = rest.split_at(end);
    *rest = after;
    match after.strip_prefix("::") {
        // `a::<T>` and `a::(` end the path.
        Some(deeper)
            if deeper.trim_start().starts_with(|c: char| c.is_alphanumeric() || "_*{".contains(c)) =>
        {
            *rest = deeper;
            let below = expand(rest).into_iter();
            below
                .map(|path| if path == "self" { name.to_owned() } else { format!("{name}::{path}") })
                .collect()
        }
        _ => vec![name.to_owned()],
    }
}

/// The [`IMPURE`] words in `source`, if it belongs to the domain.
fn purity_violations(source: &Source) -> Vec<String> {
    if !source.path.starts_with("src/domain/") {
        return Vec::new();
    }
    let code = code(&source.text);
    let found = IMPURE.iter().filter(|(word, _)| has_word(&code, word));
    found.map(|(word, why)| format!("{}: `{word}` in the domain: {why}", source.path)).collect()
}

fn platform_specific(source: &Source) -> Vec<String> {
    if source.path == PLATFORM_MODULE {
        return Vec::new();
    }
    let code = code(&source.text);
    let found = PLATFORM_SPECIFIC.iter().filter(|word| has_word(&code, word));
    found.map(|word| format!("{}: `{word}` belongs in {PLATFORM_MODULE}", source.path)).collect()
}

/// Whether the text has this word, and not only as the beginning of a longer one: `.await`, not `.awaiting`.
fn has_word(text: &str, word: &str) -> bool {
    let is_letter = |c: char| c.is_alphanumeric() || c == '_';
    let continues = |at: usize| word.ends_with(is_letter) && text[at + word.len()..].starts_with(is_letter);
    text.match_indices(word).any(|(at, _)| !continues(at))
}

/// Consistency levels that need only one datacenter or one node.
const LOCAL_CONSISTENCY_LEVELS: &[&str] =
    &["LocalQuorum", "LocalSerial", "LocalOne", "LOCAL_QUORUM", "LOCAL_SERIAL", "LOCAL_ONE"];

fn local_consistency_uses(source: &Source) -> Vec<String> {
    let code = code(&source.text);
    let found = LOCAL_CONSISTENCY_LEVELS.iter().filter(|word| code.contains(*word));
    found.map(|word| format!("{}: `{word}`: a datacenter alone decides nothing", source.path)).collect()
}

fn missing_module_doc(source: &Source) -> Option<String> {
    let first = source.text.lines().next().unwrap_or("");
    (!first.starts_with("//! "))
        .then(|| format!("{}: the first line does not say what the file is for", source.path))
}

/// Files that are too long without being in `excepted`, and entries of `excepted` that are not needed.
fn length_violations(sources: &[Source], excepted: &[(&str, &str)]) -> Vec<String> {
    let lines: BTreeMap<&str, usize> =
        sources.iter().map(|source| (source.path.as_str(), source.text.lines().count())).collect();
    let long = |path: &str| lines.get(path).is_some_and(|count| *count > LINES_MAX);
    let missing =
        lines.iter().filter(|(path, _)| long(path) && !excepted.iter().any(|(name, _)| name == *path));
    let missing =
        missing.map(|(path, count)| format!("{path} has {count} lines, more than {LINES_MAX}: split it"));
    let needless = excepted.iter().filter(|(path, _)| !long(path));
    missing
        .chain(needless.map(|(path, _)| format!("{path} needs no exception any more: remove it")))
        .collect()
}
