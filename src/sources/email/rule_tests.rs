//! Tests of parsers on wrapped text, and of the warnings about settings.
#![allow(clippy::unwrap_used, reason = "tests")]

use pd_domain::event::EventAction::{Resolve, Trigger};

use super::Email;
use crate::Translator;
use crate::tests::translator;

const HOST: &str = r"type = 'regex', regex = 'Host (\S+)'";

fn parser(action: &str, pattern: &str, extractor: &str) -> String {
    let predicate = format!("{{type = 'regex', part = 'body', matcher = '{pattern}'}}");
    let key = format!("{{{extractor}, part = 'body', value_name = 'incident_key'}}");
    format!("{{action = '{action}', match_predicate = {predicate}, value_extractors = [{key}]}}")
}

fn parsers(list: &[(&str, &str)]) -> String {
    let list: Vec<_> = list.iter().map(|(action, pattern)| parser(action, pattern, HOST)).collect();
    format!("email_parsers = [{}]", list.join(", "))
}

fn flowed(text: &str) -> String {
    format!("Content-Type: text/plain; format=flowed\n\n{text}")
}

fn multipart(subtype: &str, first: &str, second: &str) -> String {
    let boundary = format!("--{subtype}");
    let head = format!("Content-Type: multipart/{subtype}; boundary={subtype}");
    format!("{head}\n\n{boundary}\n{first}\n{boundary}\n{second}\n{boundary}--\n")
}

fn with_html(part: &str, html: &str) -> String {
    multipart("alternative", part, &format!("Content-Type: text/html\n\n<p>{html}</p>"))
}

fn with_attached(part: &str, attached: &str) -> String {
    multipart("mixed", part, &format!("Content-Type: message/rfc822\n\nSubject: original\n{attached}"))
}

fn alert(content: &str) -> Email {
    Email::parse(format!("Subject: alert\n{content}").as_bytes(), None)
}

#[test]
fn line_wrap_does_not_change_which_parser_applies() {
    let rules = translator(&parsers(&[("resolve", "^OK|is back up"), ("trigger", "Host")])).unwrap();
    for (body, action) in [("Host db1 is still not \nOK", Trigger), ("Host db1 is \nback up", Resolve)] {
        for content in [
            flowed(body),
            with_html(&flowed(body), &body.replace('\n', "")),
            flowed(&format!("<p>Report</p>\n{body}")),
            with_attached("Content-Type: text/plain\n\nForwarded", &flowed(body)),
        ] {
            let (event, _) = rules.email(&alert(&content)).unwrap();
            assert_eq!((event.action, &*event.key), (action, "db1"), "{content}");
        }
    }
}

#[test]
fn line_wrap_does_not_resolve_what_only_the_html_version_reports() {
    let parsers = parsers(&[("resolve", "^OK"), ("trigger", "CRITICAL")]);
    let rules = translator(&format!("email_parsing_fallback = 'discard'\n{parsers}")).unwrap();
    let content = with_html(&flowed("Host db1 is still not \nOK"), "Host db1 is CRITICAL");
    assert_eq!(rules.email(&alert(&content)).unwrap().0.action, Trigger);
}

#[test]
fn attached_text_appears_once_in_a_flowed_body() {
    let content = with_attached(&flowed("See \nbelow"), &flowed("db1 is \ndown"));
    let (event, _) = translator("").unwrap().email(&alert(&content)).unwrap();
    assert_eq!(event.details["body"], "See below\n\noriginal\n\ndb1 is down");
}

fn html(markup: &str) -> String {
    format!("Content-Type: text/html\n\n{markup}")
}

#[test]
fn resolve_that_a_reader_would_not_see_gives_way_to_a_visible_trigger() {
    let plain = |text: &str| format!("Content-Type: text/plain\n\n{text}");
    let hidden = r#"<div style="color: red; DISPLAY: none"><div>Host db0</div>State: OK</div>"#;
    let (problem, recovery) = ("Host db1 State: CRITICAL", "Host db1 State: OK");
    for (trigger, content, action) in [
        ("CRITICAL", html(&format!("{hidden}<p>{problem}")), Trigger),
        ("CRITICAL", with_html(&plain("See HTML"), &format!("{hidden}{problem}")), Trigger),
        ("CRITICAL", with_attached(&plain(problem), &plain("Host db0 State: OK")), Trigger),
        ("CRITICAL", with_attached(&with_html(&plain("See HTML"), problem), &plain(recovery)), Trigger),
        ("CRITICAL", with_attached(&plain(recovery), &plain(problem)), Resolve),
        ("CRITICAL", with_html(&plain(recovery), "Host db1 is no longer CRITICAL"), Resolve),
        ("CRITICAL", html(&format!("<p>{recovery}, was CRITICAL</p>{hidden}")), Resolve),
        ("CRITICAL", with_attached(&plain("Forwarded"), &plain(recovery)), Resolve),
        ("", with_attached(&plain("Forwarded"), &plain(recovery)), Resolve),
    ] {
        let settings = parsers(&[("resolve", "State: OK"), ("trigger", trigger)]);
        let rules = translator(&format!("email_parsing_fallback = 'discard'\n{settings}")).unwrap();
        let (event, _) = rules.email(&alert(&content)).unwrap();
        assert_eq!((event.action, &*event.key), (action, "db1"), "{content}");
    }
}

#[test]
fn table_row_matches_as_one_line_even_if_its_cells_hold_paragraphs() {
    let content =
        html("<table><tr><td><p class=a>Host</p></td>\n<td> <div>db1</div> </td><td><p>down</p></td>");
    for pattern in ["Host db1 down", "^down$"] {
        let settings = format!("email_parsing_fallback = 'discard'\n{}", parsers(&[("trigger", pattern)]));
        assert!(translator(&settings).unwrap().email(&alert(&content)).is_ok(), "{pattern}");
    }
}

#[test]
fn flowed_lines_join_only_at_the_same_quote_depth() {
    for (text, body) in [
        ("> disk on \n> db1\n> down", "> disk on db1\n> down"),
        ("> disk on \ndb1", "> disk on \ndb1"),
        ("mail \n From ups\n  indented", "mail From ups\n  indented"),
        ("down\n-- \nups", "down\n-- \nups"),
    ] {
        assert_eq!(alert(&flowed(text)).body(), body);
    }
}

#[test]
fn value_that_ends_with_its_line_is_found_on_the_last_line() {
    let to_line_end = r#"type = 'between', starts_after = 'Host', ends_before = "\n""#;
    let rules = translator(&format!("email_parsers = [{}]", parser("trigger", "Host", to_line_end))).unwrap();
    for body in ["Host db1\nis down\n", "Down:\nHost db1\n"] {
        let email = Email::parse(format!("Subject: alert\n\n{body}").as_bytes(), None);
        assert_eq!(rules.email(&email).unwrap().0.key, "db1", "{body}");
    }
}

#[test]
fn settings_with_a_likely_mistake_get_a_warning() {
    let excludes = |pattern| format!("{{subject_mode = 'no-match', subject_regex = '{pattern}'}}");
    let filters = |list: &[String]| format!("email_filters = [{}]", list.join(", "));
    let discard = "email_parsing_fallback = 'discard'";
    let usual = parsers(&[("resolve", "OK"), ("trigger", "")]);
    for (settings, expected) in [
        (String::new(), None),
        (filters(&[excludes("weekly|")]), Some("the filters discard every email")),
        (filters(&[excludes("")]), Some("the filters discard every email")),
        (filters(&[excludes("^$")]), None),
        (filters(&[excludes(""), excludes("weekly")]), None),
        (format!("{discard}\n{usual}"), None),
        (format!("email_incident_creation = 'on_new_email'\n{usual}"), Some("the parsers are not used")),
        (parsers(&[("resolve", "OK|"), ("trigger", "down")]), Some("a resolve parser matches every email")),
        (parsers(&[("trigger", "down"), ("resolve", "")]), None),
        (parsers(&[("resolve", "OK")]), None),
        (format!("{discard}\n{}", parsers(&[("resolve", "OK")])), Some("no email can open an incident")),
    ] {
        let warning = Translator::warning_for(&toml::from_str(&settings).unwrap());
        assert_eq!(warning.and_then(|warning| warning.split([':', ',']).next()), expected, "{settings}");
    }
}
