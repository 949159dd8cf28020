//! Tests reading and editing the contexts file.

#![allow(clippy::unwrap_used, reason = "tests")]
use super::*;

fn context(name: &str, url: &str) -> Context {
    Context {
        name: name.to_owned(),
        urls: vec![url.parse().unwrap()],
        token: Some(TokenSource::Inline(Secret::new("abcdefghij0123456789"))),
        routing_key: Some(Secret::new("0123456789abcdef0123456789abcdef")),
        from: Some("ann@example.org".to_owned()),
        server: Some(ServerKind::PagerDuty),
        read_only: true,
        accent: Some("red".to_owned()),
    }
}

#[test]
fn added_contexts_are_saved_without_losing_comments() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("pd/config.toml");
    let mut contexts = Contexts::load(&path).unwrap();
    assert_eq!(contexts.current(), None);
    contexts.add(context("default", "http://127.0.0.1:7433"), false).unwrap();
    fs::write(&path, format!("# mine\n{}", fs::read_to_string(&path).unwrap())).unwrap();
    contexts.add(context("prod", "https://pd.example.com"), false).unwrap();
    contexts.set_current("prod").unwrap();

    let reloaded = Contexts::load(&path).unwrap();
    assert_eq!(reloaded, contexts);
    assert_eq!(reloaded.current(), Some("prod"));
    assert!(fs::read_to_string(&path).unwrap().starts_with("# mine\n"));
    assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o600);
    assert!(!reloaded.is_exposed());
    assert!(matches!(contexts.add(context("prod", "http://other"), false), Err(Error::Exists(_))));
    contexts.add(context("prod", "http://other"), true).unwrap();
    assert_eq!(Contexts::load(&path).unwrap().get("prod").unwrap().urls[0].as_str(), "http://other/");
    assert!(matches!(contexts.set_current("nowhere"), Err(Error::Unknown { .. })));
}

#[test]
fn renaming_or_removing_a_context_preserves_rest_of_file() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("config.toml");
    let text = "# mine\ncurrent = \"a\"\n\n[contexts.a]\n# the old one\nurl = \"http://a\"\n\n[contexts.b]\nurl = \"http://b\"\n";
    fs::write(&path, text).unwrap();
    let mut contexts = Contexts::load(&path).unwrap();
    assert!(matches!(contexts.rename("a", "b"), Err(Error::Exists(_))));
    assert!(matches!(contexts.rename("c", "d"), Err(Error::Unknown { .. })));
    contexts.rename("a", "c").unwrap();
    assert_eq!(Contexts::load(&path).unwrap(), contexts);
    assert_eq!(contexts.current(), Some("c"));
    let kept = fs::read_to_string(&path).unwrap();
    assert!(kept.starts_with("# mine\n") && kept.contains("# the old one"), "{kept}");
    contexts.remove("c").unwrap();
    assert_eq!(Contexts::load(&path).unwrap(), contexts);
    assert_eq!(contexts.current(), Some("b"), "the only remaining context should become the current one");
    assert!(matches!(contexts.remove("c"), Err(Error::Unknown { .. })));
}

#[test]
fn world_readable_config_file_containing_a_token_is_flagged() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("config.toml");
    Contexts::load(&path).unwrap().add(context("a", "http://a"), false).unwrap();
    fs::set_permissions(&path, fs::Permissions::from_mode(0o644)).unwrap();
    assert!(Contexts::load(&path).unwrap().is_exposed());
}

#[test]
fn tokens_are_read_from_files_and_commands() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("token");
    fs::write(&file, "from-file\n").unwrap();
    for (source, expected) in [
        (TokenSource::File(file), Some("from-file")),
        (TokenSource::Command("echo from-command".to_owned()), Some("from-command")),
        (TokenSource::Command("exit 3".to_owned()), None),
        (TokenSource::Command("true".to_owned()), None),
        (TokenSource::File("/nowhere".into()), None),
    ] {
        let target = Context { token: Some(source.clone()), ..context("a", "http://a") }.resolve();
        let token = target.ok().and_then(|target| target.token);
        assert_eq!(token.as_ref().map(Secret::reveal), expected, "{source:?}");
    }
}

#[test]
fn error_for_invalid_config_file_includes_location_and_hint() {
    for (text, expected) in [
        ("current = \"a\"", "f:1:1: context `a` not found\n  contexts: "),
        (
            "current = \"a\"\n[contexts.a]\ntoken = \"t\"",
            "f:3:1: [contexts.a] has no `url`\n  expected `url = \"http://HOST:PORT\"`",
        ),
        (
            "[contexts.a]\nurl = \"ftp://x\"",
            "f:2:7: invalid value for `url`: \"ftp://x\"\n  the scheme must be http or https, not ftp: expected a server URL, \
             such as \"https://pd.example.com\"",
        ),
        (
            "[contexts.a]\nurl = \"http://x\"\naccent = \"pink\"",
            "f:3:10: invalid value for `accent`: \"pink\"\n  expected red, green, yellow, blue, magenta, cyan, white, or a \
             color such as \"#ff8800\"",
        ),
        (
            "[contexts.a]\nurl = \"http://x\"\nread_only = \"yes\"",
            "f:3:13: invalid value for `read_only`: \"yes\"\n  expected true or false, without quotes",
        ),
        (
            "[contexts.a]\nurl = \"http://x\"\ntokn = \"t\"",
            "f:3:1: unknown key `tokn` in [contexts.a]\n  did you mean `token`?",
        ),
        (
            "[contexts.a]\nurl = \"http://x\"\ntoken = \"t\"\ntoken_file = \"t\"",
            "f:3:1: only one of `token`, `token_file` and `token_command` can be set\n  keep only one of them",
        ),
    ] {
        let error =
            Reader::new("f", text).read(|top| parse_contexts(Path::new("f"), top)).unwrap_err().to_string();
        assert_eq!(error, expected, "{text}");
    }
}
