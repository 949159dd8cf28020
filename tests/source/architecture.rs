//! Enforces rules that the Cargo manifests cannot express: module boundaries within crates, the purity of the
//! domain, and the maximum file length.
//!
//! The checks work on source text, so they cannot see through re-exports.

use std::collections::{BTreeMap, BTreeSet};

use regex::Regex;

use crate::{Source, is_test_file, sources};

/// Import boundaries that the manifests cannot express, as `(directory, prefix, allowed)`. Files in the directory
/// may use a path that starts with the prefix only if the rest of the path is in the allowed list.
const BOUNDARIES: &[(&str, &str, &[&str])] = &[
    // The domain may use only these modules of `base`. The other modules access the clock, the disk or randomness.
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
            "text",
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
    // The stages communicate only through journal entries, and the stage loop depends on neither stage.
    ("src/pipeline/stage/", "crate::", &["stage"]),
    (
        "src/pipeline/incidents/",
        "crate::",
        &["incidents", "fact_cache", "intake_journal", "keyring", "stage"],
    ),
    (
        "src/pipeline/notify/",
        "crate::",
        &["notify", "fact_cache", "intake_journal", "keyring", "overload", "stage"],
    ),
    ("src/pipeline/fact_cache.rs", "crate::", &["stage"]),
    // An intake must accept events regardless of what the stages are doing.
    (
        "src/pipeline/ingest/",
        "crate::",
        &["ingest", "buffer", "intake_journal", "overload", "stage::Wakeup", "stage::WakeReason"],
    ),
    ("src/pipeline/buffer/", "crate::", &["buffer", "intake_journal", "ordered_watch", "overload", "peers"]),
    ("src/pipeline/peers/", "crate::", &["intake_journal::Slot", "ordered_watch", "peers"]),
    // These crates must not refer to a specific database, so that the simulation can run all of their code.
    ("src/pipeline/", "pd_store::", &["archive", "journal"]),
    ("src/api/", "pd_store::", &["archive", "journal"]),
    ("src/app/", "pd_store::", &["archive"]),
    // Chat commands reach a platform only through the interfaces that all platforms share.
    ("src/chat/", "pd_channels::", &["chat", "replies"]),
];

/// The top-level modules of a crate, lowest layer first. Each module may import only from its own layer and lower
/// layers.
type Layers = &'static [&'static [&'static str]];

const LAYERED_CRATES: &[(&str, Layers)] = &[("src/domain/", DOMAIN_LAYERS), ("src/api/", API_LAYERS)];

const DOMAIN_LAYERS: Layers = &[
    // Foundations.
    &["id"],
    &["map_diff", "span"],
    &["format"],
    &["object"],
    // Entities.
    &["user"],
    &["access"],
    &["on_call"],
    &["event"],
    &["service"],
    // These two modules depend on each other: a timeline records notifications, and notifications refer to
    // incidents.
    &["incident", "notification"],
    &["system"],
    // The types that the journals store.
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
    // Shared infrastructure for the handlers.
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

/// Constructs that the domain crate must not use, each with the reason.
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

/// Maximum number of lines in a file. A longer file must be split by topic, or be listed in [`LONG_FILES`] with a
/// reason.
const LINES_MAX: usize = 500;

/// Files that may exceed the line limit. An entry that is no longer needed fails the test.
const LONG_FILES: &[(&str, &str)] = &[
    ("src/domain/command/operation.rs", "a table: every operation and what it carries"),
    ("src/domain/fact/mod.rs", "a table: every fact and what it carries"),
];

/// The number of storage format comparisons is limited, because each comparison multiplies the cases to test. Gate
/// new features with `Operation::min_format` instead.
#[test]
fn source_has_at_most_forty_storage_format_checks() {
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
fn imports_respect_module_boundaries() {
    assert_no_violations(sources("src").iter().flat_map(boundary_violations).collect());
}

#[test]
fn domain_crate_is_pure() {
    assert_no_violations(sources("src/domain").iter().flat_map(purity_violations).collect());
}

#[test]
fn platform_specific_code_is_in_one_module() {
    assert_no_violations(sources("src").iter().flat_map(platform_specific).collect());
}

#[test]
fn chat_layer_names_no_platform() {
    assert_no_violations(sources("src/chat").iter().flat_map(chat_platform_mentions).collect());
    for text in ["Channel::Slack", "fn slack_link() {}", "// As in Mattermost."] {
        assert_eq!(chat_platform_mentions(&source("src/chat/x.rs", text)).len(), 1, "{text}");
    }
}

#[test]
fn local_consistency_levels_are_not_used() {
    let all = ["src", "benches"].into_iter().flat_map(sources);
    // This file is exempt because it sends no statements. It names a local consistency level only to warn about the
    // level that Cassandra nodes use for their own permission checks.
    let all = all.filter(|source| source.path != "src/server/offline/check/cluster.rs");
    assert_no_violations(all.flat_map(|source| local_consistency_uses(&source)).collect());
}

#[test]
fn every_file_has_module_doc() {
    let all = ["src", "tests", "benches"].into_iter().flat_map(sources);
    assert_no_violations(all.filter_map(|source| missing_module_doc(&source)).collect());
}

#[test]
fn files_stay_within_line_limit() {
    assert_no_violations(length_violations(&sources("src"), LONG_FILES));
}

#[test]
fn each_check_detects_its_violation() {
    let violations = |path: &str, text: &str| {
        let source = source(path, text);
        [
            boundary_violations(&source),
            purity_violations(&source),
            missing_module_doc(&source).into_iter().collect(),
        ]
        .concat()
        .join("\n")
    };
    let assert_caught = |path: &str, text: &str, needle: &str| {
        let output = violations(path, text);
        assert!(output.contains(needle), "{text:?} in {path}: {output:?}");
    };
    let assert_allowed =
        |path: &str, text: &str| assert_eq!(violations(path, text), "", "{text:?} in {path}");
    assert_allowed(
        "src/pipeline/notify/mod.rs",
        "//! A stage; see `crate::purge`.\nuse crate::stage::{self, Loop};\n",
    );
    assert_caught(
        "src/pipeline/notify/mod.rs",
        "//! A stage.\nuse crate::incidents::State;\n",
        "`crate::incidents::State`",
    );
    assert_caught(
        "src/pipeline/incidents/mod.rs",
        "//! A stage.\nfn f() { crate::notify::plan() }\n",
        "`crate::notify::plan`",
    );
    assert_caught(
        "src/pipeline/ingest/mod.rs",
        "//! Doors.\nuse crate::stage::{Wakeup, Replica};\n",
        "`crate::stage::Replica`",
    );
    assert_caught(
        "src/domain/event/mod.rs",
        "//! Nouns.\nuse pd_base::{\n    clock::Clock,\n};\n",
        "`pd_base::clock::Clock`",
    );
    assert_allowed("src/domain/state/mod.rs", "//! State.\nuse crate::user::User;\n");
    assert_caught(
        "src/domain/user/team.rs",
        "//! Teams.\nuse crate::state::State;\n",
        "`crate::state::State`",
    );
    assert_caught("src/domain/state/mod.rs", "//! State.\nuse super::decide;\n", "`crate::decide`");
    assert_allowed("src/api/stream/hub.rs", "//! A handler.\nuse crate::rest::context::Api;\n");
    assert_caught(
        "src/api/rest/context.rs",
        "//! Context.\nuse crate::on_call::Cache;\n",
        "`crate::on_call::Cache`",
    );
    assert_caught("src/domain/event/mod.rs", "//! Nouns.\nuse pd_base::*;\n", "`pd_base::*`");
    for (word, _) in IMPURE {
        assert_caught("src/domain/decide/x.rs", &format!("//! Rules.\nfn f() {{ let _ = {word}; }}\n"), word);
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
    assert_allowed("src/domain/decide/x.rs", "//! Rules; no tokio.\n/// Never async here.\nfn f() {}\n");
    assert_caught("src/domain/decide/x.rs", "\nfn f() {}\n", "first line");
    let long = [source("src/a.rs", &"//\n".repeat(LINES_MAX + 1)), source("src/b.rs", "//!")];
    assert_eq!(length_violations(&long, &[("src/a.rs", "a table")]), Vec::<String>::new());
    assert!(length_violations(&long, &[])[0].contains("src/a.rs has 501 lines"));
    let unneeded = length_violations(&long, &[("src/a.rs", ""), ("src/b.rs", ""), ("src/c.rs", "")]);
    assert_eq!(unneeded.len(), 2, "{unneeded:?}");
}

fn assert_no_violations(violations: Vec<String>) {
    assert!(violations.is_empty(), "\n{}\n", violations.join("\n"));
}

fn source(path: &str, text: &str) -> Source {
    Source { path: path.to_owned(), text: text.to_owned() }
}

/// Returns a message for each import in `source` that violates [`BOUNDARIES`] or its crate's layering.
fn boundary_violations(source: &Source) -> Vec<String> {
    let code = code(&source.text);
    let mut violations = Vec::new();
    let boundaries = BOUNDARIES.iter().filter(|(folder, ..)| source.path.starts_with(folder));
    let boundaries = boundaries.map(|(_, prefix, allowed)| (*prefix, *allowed, code.as_str()));
    // Unit tests may use any layer.
    let product_code = code.split("\nmod tests {").next().unwrap();
    let layers = allowed_layers(&source.path);
    let product_code = with_absolute_paths(&source.path, product_code);
    let layers = layers.as_deref().map(|allowed| ("crate::", allowed, product_code.as_str()));
    for (prefix, allowed, code) in boundaries.chain(layers) {
        for path in paths_under(code, prefix) {
            let is_prefix = |allowed_path: &&str| {
                path.strip_prefix(allowed_path).is_some_and(|rest| rest.is_empty() || rest.starts_with("::"))
            };
            if !allowed.iter().any(is_prefix) {
                violations.push(format!("{} may not name `{prefix}{path}`", source.path));
            }
        }
    }
    violations
}

/// Returns the top-level modules that this file may import, or `None` if layering does not apply to it.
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

/// Rewrites `super::` imports in `code` as `crate::` imports if they reach outside the file's top-level module.
fn with_absolute_paths(path: &str, code: &str) -> String {
    // Compute the module depth. `src` and the crate's directory are not modules, and `mod.rs` adds no level.
    let depth = path.split('/').count() - 2 - usize::from(path.ends_with("/mod.rs"));
    format!("\n{code}").replace(&format!("\nuse {}", "super::".repeat(depth)), "\nuse crate::")
}

/// Returns the text with whole-line comments and test-only `use` lines removed.
fn code(text: &str) -> String {
    let lines = text.lines().filter(|line| !line.trim_start().starts_with("//"));
    let mut previous = "";
    let mut kept = Vec::new();
    for line in lines {
        if !(previous == "#[cfg(test)]" && line.starts_with("use ")) {
            kept.push(line);
        }
        previous = line;
    }
    kept.join("\n")
}

/// Returns every path that follows `root` in `code`, with braces expanded and any trailing `self` removed.
fn paths_under(code: &str, root: &str) -> BTreeSet<String> {
    let starts = code.match_indices(root).map(|(at, _)| at);
    let is_word_char = |c: char| c.is_alphanumeric() || c == '_';
    let whole = starts.filter(|at| !code[..*at].ends_with(is_word_char));
    whole.flat_map(|at| expand(&mut &code[at + root.len()..])).collect()
}

/// Consumes one path tree, such as `a::{b, c::d}`, from the start of `rest`, and returns its paths.
fn expand(rest: &mut &str) -> Vec<String> {
    *rest = rest.trim_start();
    if let Some(inside) = rest.strip_prefix('{') {
        *rest = inside;
        let mut found = Vec::new();
        while !rest.trim_start().starts_with('}') && !rest.is_empty() {
            found.extend(expand(rest));
            // Skip the rest of this branch, such as `as x` and the comma.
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

/// Returns a message for each [`IMPURE`] construct in `source`, if the file belongs to the domain crate.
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

/// Returns a message for each chat platform that `source` names, even in a comment.
fn chat_platform_mentions(source: &Source) -> Vec<String> {
    let text = source.text.to_lowercase();
    let found = ["slack", "mattermost"].into_iter().filter(|platform| text.contains(*platform));
    found.map(|platform| format!("{}: code for `{platform}` belongs in src/channels", source.path)).collect()
}

/// Whether the text contains `word` other than as the prefix of a longer word. For example, `.await` does not match
/// `.awaiting`.
fn has_word(text: &str, word: &str) -> bool {
    let is_letter = |c: char| c.is_alphanumeric() || c == '_';
    let continues = |at: usize| word.ends_with(is_letter) && text[at + word.len()..].starts_with(is_letter);
    text.match_indices(word).any(|(at, _)| !continues(at))
}

/// Cassandra consistency levels that need a response from only one datacenter or one node.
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

/// Returns a message for each file that is too long and not listed in `exceptions`, and for each unnecessary entry
/// in `exceptions`.
fn length_violations(sources: &[Source], exceptions: &[(&str, &str)]) -> Vec<String> {
    let lines: BTreeMap<&str, usize> =
        sources.iter().map(|source| (source.path.as_str(), source.text.lines().count())).collect();
    let is_too_long = |path: &str| lines.get(path).is_some_and(|count| *count > LINES_MAX);
    let missing = lines
        .iter()
        .filter(|(path, _)| is_too_long(path) && !exceptions.iter().any(|(name, _)| name == *path));
    let missing =
        missing.map(|(path, count)| format!("{path} has {count} lines, more than {LINES_MAX}: split it"));
    let unneeded = exceptions.iter().filter(|(path, _)| !is_too_long(path));
    missing
        .chain(unneeded.map(|(path, _)| format!("{path} needs no exception any more: remove it")))
        .collect()
}
