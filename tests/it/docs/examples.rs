//! Checks that the commands in the documentation run or parse, and that its example configurations are valid.

use std::fs;
use std::path::Path;

use pd_server::config::Config;

use pd_kit::rig::Rig;

/// The server address that appears in the documentation. Tests replace it with the address of the test server.
const ADDRESS: &str = "127.0.0.1:7433";

/// A fenced code block. `kind` is the info string that follows the opening fence.
struct Block {
    kind: String,
    text: String,
}

fn read(name: &str) -> String {
    fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join(name)).unwrap()
}

fn blocks(text: &str) -> Vec<Block> {
    let mut found = Vec::new();
    let mut open: Option<Block> = None;
    for line in text.lines() {
        match (line.strip_prefix("```"), open.take()) {
            (Some(kind), None) => open = Some(Block { kind: kind.to_owned(), text: String::new() }),
            (Some(_), Some(block)) => found.push(block),
            (None, Some(mut block)) => {
                block.text += &format!("{line}\n");
                open = Some(block);
            }
            (None, None) => {}
        }
    }
    assert!(open.is_none(), "a code block is not closed");
    found
}

/// The README and the guide pages that build on it. The tests run the commands on these pages in this order.
const GUIDE: [&str; 18] = [
    "README.md",
    "docs/tutorials/getting-started.md",
    "docs/guides/events.md",
    "docs/guides/schedules.md",
    "docs/reference/configuration.md",
    "docs/operations/monitoring.md",
    "docs/operations/backups.md",
    "docs/operations/https.md",
    "docs/guides/notifications.md",
    "docs/guides/integrations/index.md",
    "docs/guides/integrations/email.md",
    "docs/guides/integrations/opsgenie.md",
    "docs/guides/integrations/webhooks.md",
    "docs/guides/migration.md",
    "docs/guides/reports.md",
    "docs/guides/team.md",
    "docs/guides/sign-in.md",
    "docs/guides/web-app.md",
];

fn guide_blocks(kind: &str) -> Vec<String> {
    blocks_of_pages(&GUIDE, kind)
}

fn page_blocks(page: &str, kind: &str) -> Vec<String> {
    blocks_of_pages(&[page], kind)
}

fn blocks_of_pages(pages: &[&str], kind: &str) -> Vec<String> {
    let all = pages.iter().flat_map(|page| blocks(&read(page)));
    let found: Vec<String> = all.filter(|block| block.kind == kind).map(|block| block.text).collect();
    assert!(!found.is_empty(), "{pages:?} have no block marked `{kind}`");
    found
}

/// Runs the commands in order in a single shell, against a freshly installed server.
#[test]
fn readme_and_guide_commands_succeed() {
    let rig = Rig::start();
    let script = guide_blocks("sh tested").concat().replace(ADDRESS, &rig.context().address);
    let output = rig.shell(&script);
    let printed =
        format!("{}{}", String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
    assert!(output.status.success(), "{script}\n{printed}\n{}", rig.output());
    for word in ["disk full on db-1", "old logs removed"] {
        assert!(printed.contains(word), "no {word:?} in what the commands print:\n{printed}");
    }
}

#[test]
fn change_stream_matches_its_documentation() {
    let rig = Rig::start();
    let script = page_blocks("docs/reference/change-stream.md", "sh tested")
        .concat()
        .replace(ADDRESS, &rig.context().address);
    let output = rig.shell(&script);
    let printed = String::from_utf8_lossy(&output.stdout).into_owned();
    assert!(
        output.status.success(),
        "{script}\n{}\n{}",
        String::from_utf8_lossy(&output.stderr),
        rig.output()
    );
    for line in ["event: hello\ndata: {\"version\":", "event: services\n", "event: synced\ndata: {}\nid: 0-"]
    {
        assert!(printed.contains(line), "no {line:?} in:\n{printed}");
    }
}

/// Some examples cannot be run, because they would install software, start a server or read files that do not
/// exist. This test only checks that their `pd` command lines parse.
#[test]
fn untested_readme_and_guide_commands_have_valid_syntax() {
    let rig = Rig::prepare("");
    for block in guide_blocks("sh") {
        let stubs = "cargo() { :; }\n./backup.sh() { :; }\npd() { command pd \"$@\" --help >/dev/null; }\n";
        let output = rig.shell(&format!("{stubs}{block}"));
        assert!(output.status.success(), "{block}\n{}", String::from_utf8_lossy(&output.stderr));
    }
    let wrong = rig.shell("command pd list --no-such-option --help");
    assert_eq!(wrong.status.code(), Some(2), "an unknown option should be an error even with --help");
}

/// Only checks that the examples parse. Other tests cover the effect of these commands on a cluster.
#[test]
fn shared_store_documentation_examples_are_valid() {
    let rig = Rig::prepare("");
    let stubs = "nodetool() { :; }\nsystemctl() { :; }\ninstall() { :; }\npd() { command pd \"$@\" --help >/dev/null; }\n";
    for block in blocks_of_pages(
        &[
            "docs/operations/cassandra.md",
            "docs/operations/postgres.md",
            "docs/operations/high-availability.md",
        ],
        "sh",
    ) {
        let output = rig.shell(&format!("{stubs}{block}"));
        assert!(output.status.success(), "{block}\n{}", String::from_utf8_lossy(&output.stderr));
    }
    for block in blocks_of_pages(&["docs/operations/cassandra.md", "docs/operations/postgres.md"], "toml") {
        Config::parse("pd.toml", &block).unwrap();
    }
}

#[test]
fn configuration_files_in_the_guides_can_be_applied() {
    let rig = Rig::start();
    for block in blocks_of_pages(
        &["docs/guides/notifications.md", "docs/guides/integrations/webhooks.md"],
        "toml config",
    ) {
        fs::write(rig.home().join("page.toml"), block).unwrap();
        rig.ok(&["apply", "-f", rig.home().join("page.toml").to_str().unwrap()]);
    }
}

/// Applies the guide's configuration files unchanged, and runs its commands.
#[test]
fn config_as_code_guide_examples_are_valid() {
    let rig = Rig::start();
    for block in page_blocks("docs/guides/config-as-code.md", "toml config") {
        fs::write(rig.home().join("page.toml"), block).unwrap();
        let first = rig.shell("pd apply -f page.toml && pd apply -f page.toml --error-unchanged");
        let printed = String::from_utf8_lossy(&first.stderr);
        assert_eq!(first.status.code(), Some(3), "the second apply should change nothing: {printed}");
    }
    let output = rig.shell(&page_blocks("docs/guides/config-as-code.md", "sh tested").concat());
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    for block in page_blocks("docs/guides/config-as-code.md", "sh") {
        let output = rig.shell(&format!("pd() {{ command pd \"$@\" --help >/dev/null; }}\n{block}"));
        assert!(output.status.success(), "{block}\n{}", String::from_utf8_lossy(&output.stderr));
    }
}

/// The guide's example file must be valid for both the API client and the TUI, because both read it.
#[test]
fn tui_guide_examples_are_valid() {
    for block in page_blocks("docs/guides/tui.md", "toml client") {
        let rig = Rig::prepare("");
        let path = rig.home().join("client.toml");
        fs::write(&path, block).unwrap();
        let contexts = pd_client::contexts::Contexts::load(&path).unwrap();
        assert!(contexts.get("prod").unwrap().read_only);
        assert!(pd_tui::config::File::load(&path).unwrap().theme.is_some());
    }
    let rig = Rig::prepare("");
    for block in page_blocks("docs/guides/tui.md", "sh") {
        let output = rig.shell(&format!("pd() {{ command pd \"$@\" --help >/dev/null; }}\n{block}"));
        assert!(output.status.success(), "{block}\n{}", String::from_utf8_lossy(&output.stderr));
    }
}

/// Code blocks inside lists are indented, so the test removes that indentation first. Blocks marked `toml part`
/// continue an earlier block and are not checked.
#[test]
fn channel_guide_examples_are_valid() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("docs/guides/channels");
    let mut files: Vec<_> = fs::read_dir(folder).unwrap().map(|file| file.unwrap().path()).collect();
    files.sort();
    let page: String = files.iter().map(|file| fs::read_to_string(file).unwrap()).collect();
    assert!(page.contains("```toml\n"));
    let page: String =
        page.lines().map(|line| format!("{}\n", line.strip_prefix("   ").unwrap_or(line))).collect();
    for block in blocks(&page) {
        match block.kind.as_str() {
            "toml" => _ = Config::parse("channels.md", &block.text).unwrap(),
            "sh" => {
                let rig = Rig::prepare("");
                let help = "pd() { command pd \"$@\" --help >/dev/null; }\n";
                let output = rig.shell(&format!("{help}{}", block.text));
                assert!(
                    output.status.success(),
                    "{}\n{}",
                    block.text,
                    String::from_utf8_lossy(&output.stderr)
                );
            }
            _ => {}
        }
    }
}

#[test]
fn readme_and_guide_configurations_are_valid() {
    for block in guide_blocks("toml") {
        Config::parse("pd.toml", &block).unwrap();
    }
}

/// Each example file must be a valid configuration by itself.
#[test]
fn gateway_examples_are_valid() {
    let rig = Rig::prepare("");
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("docs/gateways");
    let files: Vec<_> = fs::read_dir(folder).unwrap().map(|file| file.unwrap().path()).collect();
    assert!(files.len() >= 10, "{files:?}");
    let secret_path = regex::Regex::new(r#""/etc/pd/[^"]*""#).unwrap();
    for file in files {
        let secret = format!("\"{}\"", rig.secret_file("secret", "https://example.com/0123456789abcdef"));
        let text = fs::read_to_string(&file).unwrap();
        let text = secret_path.replace_all(&text, secret.as_str());
        fs::write(rig.home().join("gateway.toml"), &*text).unwrap();
        let output = rig.pd(&["config", "check", "--config", "gateway.toml"]);
        let printed = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success(), "{}: {printed}", file.display());
    }
}
