//! Tests based on the kinds of email that real devices and people send.
#![allow(clippy::unwrap_used, reason = "tests")]

use proptest::prelude::*;
use proptest::sample::select;

use super::*;
use crate::tests::{file, translator};

fn collect(raw: &[u8], chunk_size: usize) -> Vec<u8> {
    let mut kept = Collector::default();
    raw.chunks(chunk_size).for_each(|chunk| kept.push(chunk));
    kept.finish()
}

fn read(raw: impl AsRef<[u8]>) -> Email {
    Email::parse(&collect(raw.as_ref(), 4096), None)
}

#[test]
fn charsets_and_transfer_encodings_are_decoded() {
    let all: [&[u8]; 7] = [
        b"Subject: =?iso-8859-1?Q?St=F6rung?=\r\nContent-Type: text/plain; charset=iso-8859-1\r\nContent-Transfer-Encoding: Quoted-Printable\r\n\r\nK=FChlung f=\r\n=E4llt aus",
        b"Subject: =?utf-8?B?U3TDtnJ1bmc=?=\nContent-Transfer-Encoding: base64\n\nS8O8aGx1bmcgZsOk\nbGx0IGF1cw==\n",
        b"Subject: St\xf6rung\nContent-Type: text/plain; charset=utf-8\n\nK\xfchlung f\xe4llt aus",
        "Subject: Störung\nContent-Type: text/plain; charset=iso-8859-1\n\nKühlung fällt aus".as_bytes(),
        "From ups Mon Jan  5 07:00:00 2026\nSubject: Störung\nContent-Type: text/plain; charset=nonsense\n\nKühlung fällt aus".as_bytes(),
        "Subject: Störung\nContent-Type: text/html\n\n<style type=x>p{}</style><table><tr><td>K&uuml;hlung</td><td>fällt aus".as_bytes(),
        "Subject: Störung\nContent-Type: multipart/mixed; boundary=b\n\n--b\nContent-Type: text/plain\n\nKühlung fällt aus".as_bytes(),
    ];
    for raw in all {
        let email = read(raw);
        assert_eq!(
            (&*email.subject, &*email.text),
            ("Störung", "Kühlung fällt aus"),
            "{}",
            raw.escape_ascii()
        );
    }
    assert_eq!(read("Content-Type: text/plain; charset=ISO-2022-JP\n\n\x1b$B>c32\x1b(B").text, "障害");
    assert_eq!(read("Subject: =?CP932?B?j+GKUQ==?=\n\ntext").subject, "障害");
    assert_eq!(read("UPS: on battery").text, "UPS: on battery");
    assert_eq!(read("Subject: only this").subject, "only this");
    assert_eq!(
        html::to_text("<div>a</div><a href=\"https://x/?a&amp;b\">graph</a>"),
        "a\ngraph (https://x/?a&b)"
    );
}

#[test]
fn encoded_word_in_a_subject_is_set_off_by_one_space() {
    for (raw, subject) in [
        ("=?utf-8?q?PROBLEM?=db1", "PROBLEM db1"),
        ("[x]=?UTF-8?Q?PROBLEM?=:db1", "[x] PROBLEM :db1"),
        ("a  b   =?utf-8?q?c?=\n\td", "a  b c d"),
        ("=?utf-8?q?St=C3?=\n =?utf-8?q?=B6r?==?utf-8?b?dW5n?=", "Störung"),
        ("is x=?y?=z", "is x=?y?=z"),
    ] {
        assert_eq!(read(format!("Subject: {raw}\nTo: a@b\n\ntext")).subject, subject, "{raw}");
    }
}

#[test]
fn text_after_large_attachments_is_kept() {
    let part = |n| format!("--b\nContent-Type: application/zip; name={n}.zip\n\n{}", "QUFB\n".repeat(60_000));
    let parts: String = (0..8).map(part).collect();
    let email = read(format!(
        "Content-Type: multipart/mixed; boundary=b\n\n{parts}--b\nContent-Type: text/plain\n\nhelp\n--b--\n"
    ));
    assert_eq!(
        (&*email.text, email.attachments.len(), &*email.attachments[7]),
        ("help", 8, "7.zip (application/zip)")
    );
}

#[test]
fn deep_nesting_does_not_overflow_the_stack() {
    for level in [
        "Content-Type: message/rfc822\n\n",
        "Content-Type :message/rfc822\n\n",
        "Content-Type :multipart/digest; boundary=b\n\n--b\n\n",
    ] {
        let head = "Subject: deep\nContent-Transfer-Encoding: quoted-printable\n";
        assert_eq!(read(format!("{head}{}", level.repeat(50_000))).subject, "deep");
    }
}

#[test]
fn irregular_line_endings_and_folding_lose_no_text() {
    for (raw, subject, text) in [
        ("From: a@b\rSubject: disk full\r\r91 %\rused\r", "disk full", "91 %\nused"),
        ("From: a@b\r\r\nSubject: disk full\r\r\n\r\r\n91 %\r\r\nused", "disk full", "91 %\nused"),
        ("Received: by a\r\nSubject: disk full\r\r91 %\r\n", "disk full", "91 %"),
        ("Subject: disk\r\n \r\n full\r\n\r\n91 %", "disk full", "91 %"),
        ("To: a@b\n\t\nSubject: disk full\n\n91 %", "disk full", "91 %"),
        ("Subject: disk\nfull\nTo: a@b\n\n91 %", "disk full", "91 %"),
        ("Subject: disk full\n \nHost: db-1\n\n91 %", "disk full", "Host: db-1\n\n91 %"),
        ("Subject: disk full\n91 % used\nDate: today\n", "disk full", "91 % used\nDate: today"),
        ("Date: 5 Jan 2026 03:00:00 UT\r\nSubject: disk full\r\n\r\n91 %", "disk full", "91 %"),
        ("Date: 5 Jan 2026 03:00:00 Z\r\nSubject: disk full\r\n\r\n91 %", "disk full", "91 %"),
        ("Subject: disk full\nsince 03:00\n\n91 %", "disk full", "since 03:00\n\n91 %"),
        ("Subject: disk full\nContent-Transfer-Encoding: base64\n\nYQ1i", "disk full", "a\nb"),
        ("Subject: disk full\nContent-Transfer-Encoding: base64\n\n91 % used", "disk full", "91 % used"),
        ("Subject: disk full\nContent-Transfer-Encoding: base64\n\nOTEgJQ==\n-- \nlist", "disk full", "91 %"),
    ] {
        let email = read(raw);
        assert_eq!((&*email.subject, &*email.text), (subject, text), "{raw:?}");
    }
}

#[test]
fn attached_email_is_included_in_alerts_but_not_replies() {
    let outer = |subject: &str, part: &str| {
        let text = "--b\nContent-Type: text/plain\n\nsee this\n";
        format!(
            "Subject: {subject}\nContent-Type: multipart/mixed; boundary=b\n\n{text}--b\nContent-Type: message/rfc822\n{part}\n--b--\n"
        )
    };
    let encoded = "Content-Transfer-Encoding: base64\n\nU3ViamVjdDogZGlzawoKOTEgJQ==";
    let html = "\nSubject: disk\nContent-Type: multipart/alternative; boundary=c\n\n--c\nContent-Type: text/html\n\n<p>91 %\n--c--";
    for (raw, title, body) in [
        (outer("Fwd", "\nSubject: disk\n\n91 %"), "Fwd", "see this\n\ndisk\n\n91 %"),
        (outer("", encoded), "disk", "see this\n\ndisk\n\n91 %"),
        (outer("", html), "disk", "see this\n\ndisk\n\n91 %"),
        ("Content-Type: message/rfc822\n\nSubject: disk\n\n91 %".to_owned(), "disk", "disk\n\n91 %"),
    ] {
        let email = read(&raw);
        let (event, _) = translator("email_filters = [{body_regex = '91'}]").unwrap().email(&email).unwrap();
        assert_eq!((&*event.summary, event.details["body"].as_str().unwrap()), (title, body), "{raw}");
        assert!(!email.text.contains("91"), "{raw}");
    }
}

#[test]
fn exchange_auto_replies_are_distinguished_from_forwarded_alerts() {
    let head = "From: Ann <ann@x>\nIn-Reply-To: <1@y>\nX-MS-Exchange-Inbox-Rules-Loop: ann@x\n\
                auto-submitted: auto-generated\nx-ms-exchange-generated-message-source: Mailbox Rules Agent";
    let suppress = "X-Auto-Response-Suppress: All\n";
    for (extra, subject, text, author) in [
        (
            suppress,
            "Automatic reply: disk",
            "Back on Monday.\nEmail: bob@x<mailto:bob@x>",
            Author::AutomaticReply,
        ),
        (suppress, "Automatische Antwort: disk", "Ab Montag wieder da.", Author::AutomaticReply),
        ("", "FW: disk", "disk is full", Author::Program),
        (suppress, "WG: disk", "________________________________\nVon: ups@y\n\nfull", Author::Program),
        (suppress, "TR: disk", "De : UPS <ups@y>\n\nfull", Author::Program),
    ] {
        let raw = format!("{head}\n{extra}Subject: {subject}\n\n{text}");
        assert_eq!(Email::parse(raw.as_bytes(), Some("ann@x")).author, author, "{subject}");
    }
}

#[test]
fn author_is_classified_by_headers_and_envelope() {
    use Author::{AutomaticReply, Bounce, Person, Program};
    let rule = "X-MS-Exchange-Inbox-Rules-Loop: ann@x";
    for (sender, head, author) in [
        ("ups@x", "Subject: Out of office hours: server room door opened", Person),
        ("ups@x", "Subject: Automatic reply: failed", Person),
        ("ups@x", "Auto-Submitted: auto-generated\nPrecedence: bulk", Program),
        ("ann@x", "X-Auto-Response-Suppress: All", Program),
        ("", "From: ups@x", Program),
        ("", "From: <>", Program),
        ("postmaster@x", "From: postmaster@x", Person),
        ("ann@x", &format!("From: ann@x\n{rule}"), Person),
        ("", &format!("From: ups@x\n{rule}"), Program),
        ("", &format!("From: Ann <Ann@x>\n{rule}"), AutomaticReply),
        ("ann@x", "auto-submitted: Auto-Replied", AutomaticReply),
        ("ann@x", "X-Autoreply: yes", AutomaticReply),
        ("ann@x", "X-Apple-Action: VACATION", AutomaticReply),
        ("ann@x", "Return-Path: <>\nIn-Reply-To: <1@x>", AutomaticReply),
        ("", "From: Administrator <Postmaster@x>", Bounce),
        ("MAILER-DAEMON", "From: postmaster@x", Bounce),
        ("", "From: no-reply@x\nContent-Type: message/rfc822", Bounce),
        ("ann@x", "From: MAILER-DAEMON@example.org", Bounce),
        ("ann@x", "Content-Type: multipart/report; report-type=delivery-status", Bounce),
    ] {
        let email = Email::parse(format!("To: a@b\n{head}\n\ntext").as_bytes(), Some(sender));
        assert_eq!(email.author, author, "<{sender}> {head}");
        for (accepts, accepted) in
            [("", Person), ("'bounces'", Bounce), ("'automatic_replies'", AutomaticReply)]
        {
            let opens = translator(&format!("email_accepts = [{accepts}]")).unwrap().email(&email).is_ok();
            assert_eq!(opens, [Person, Program, accepted].contains(&author), "{accepts}: {head}");
        }
    }
}

#[test]
fn email_loops_are_detected() {
    for (head, loops) in [
        ("Message-ID: <pd-1@other.example>", false),
        ("Message-ID: <pd-1@own.example>", true),
        ("References: <a@b> <pd-incident-Q1@own.example>", true),
        ("Content-Type: message/rfc822\n\nMessage-ID: <pd-1@own.example>", true),
        ("From: MAILER-DAEMON\n\nMessage-ID: <pd-1@own.example>", true),
        ("From: logs@x\n\nnot delivered: <pd-1@own.example>", false),
        ("Received: by a\n".repeat(51).trim(), true),
    ] {
        let email = read(format!("To: a@b\n{head}\n\ntext"));
        assert_eq!(email.in_loop(Some("own.example")).is_some(), loops, "{head}");
    }
}

#[test]
fn different_emails_sharing_a_message_id_are_not_duplicates() {
    let identity = |from: &str, time: &str| {
        read(format!("Message-ID: <1@ups>\nFrom: {from}\nDate: 5 Jan 2026 {time}\n\non battery")).identity()
    };
    assert_eq!(identity("a@x", "03:00"), identity("a@x", "03:00"));
    assert_ne!(identity("a@x", "03:00"), identity("a@x", "04:00"));
    assert_ne!(identity("a@x", "03:00"), identity("b@x", "03:00"));
    assert_eq!(read("Subject: on battery").identity(), None);

    let with_html = |html: &str| {
        let parts = format!("--b\n\nsee HTML\n--b\nContent-Type: text/html\n\n{html}\n--b--\n");
        read(format!("Message-ID: <1@ups>\nContent-Type: multipart/alternative; boundary=b\n\n{parts}"))
    };
    assert_ne!(with_html("<p>on battery").identity(), with_html("<p>overheated").identity());
}

#[test]
fn resolve_without_a_date_is_identified_by_the_first_mail_server() {
    let now = Timestamp::parse("2026-01-05T03:10:00Z").unwrap();
    let identity = |last_id: &str, first_id: &str| {
        let hops = format!("Received: by mx id {last_id}\nReceived: by relay id {first_id}");
        read(format!("{hops}\nMessage-ID: <1@ups>\n\nback on mains"))
            .alert_identity(EventAction::Resolve, now)
    };
    assert_eq!(identity("M1", "R1"), identity("M2", "R1"), "the relay delivered it twice");
    assert_ne!(identity("M1", "R1"), identity("M2", "R2"), "the device recovered twice");
}

#[test]
fn dedup_key_does_not_end_at_a_line_wrap_or_inside_a_tag() {
    let flowed = "Content-Type: text/plain; format=flowed\n";
    for (pattern, head, body, key) in [
        ("Check: (.*)", flowed, "Check: disk on \ndb1\nTime: 03:00", "disk on db1"),
        ("Check: (.*)", "", "Check: disk \nTime: 03:00", "disk"),
        (r"Host: (\S+)", "", "<p>Host: <span class=host>db1</span></p>", "db1"),
        (r"Host: (\S+)", "", "<p>Host: <b>db1</b>\n</p>", "<b>db1</b>"),
        (r"Check: (\S+)", "", "Check: free<5%", "free<5%"),
    ] {
        let extractor =
            format!("{{type = 'regex', part = 'body', regex = '{pattern}', value_name = 'incident_key'}}");
        let parser = format!(
            "action = 'trigger', match_predicate = {{type = 'all'}}, value_extractors = [{extractor}]"
        );
        let rules = translator(&format!("email_parsers = [{{{parser}}}]")).unwrap();
        let (event, _) = rules.email(&read(format!("Subject: alert\n{head}\n{body}"))).unwrap();
        assert_eq!(event.key, key, "{body}");
    }
}

#[test]
fn alert_is_dropped_as_a_duplicate_only_with_a_message_id_and_a_current_date() {
    let now = Timestamp::parse("2026-01-05T03:10:00Z").unwrap();
    for (head, is_dropped, joins_open_alert) in [
        ("Message-ID: <1@ups>\nDate: Mon, 5 Jan 2026 03:00:00 +0000 (UTC)", true, true),
        ("Message-ID: <1@ups>\nDate: 5 Jan 2026 12:00 GMT", true, true),
        ("Message-ID: <1@ups>\nDate: Sat, 1 Jan 2000 00:00:00 +0000", false, true),
        ("Message-ID: <1@ups>", false, true),
        ("Date: Mon, 5 Jan 2026 03:00:00 +0000", false, false),
    ] {
        let email = read(format!("{head}\n\non battery"));
        assert_eq!(email.alert_identity(EventAction::Trigger, now).is_some(), is_dropped, "{head}");
        assert_eq!(email.alert_identity(EventAction::Resolve, now).is_some(), email.id.is_some(), "{head}");
        assert_eq!(email.fallback_dedup_key().is_some(), joins_open_alert, "{head}");
    }
}

#[test]
fn email_is_discarded_only_if_it_does_not_match_as_displayed_either() {
    let alternatives = |plain: &str, html_type: &str, html: &str| {
        let parts = format!(
            "--b\nContent-Type: text/plain\n\n{plain}\n--b\nContent-Type: {html_type}\n\n{html}\n--b--"
        );
        format!("Content-Type: multipart/alternative; boundary=b\n\n{parts}\n")
    };
    let flowed = |delsp, text| format!("Content-Type: text/plain; format=flowed; delsp={delsp}\n\n{text}");
    let html = "<p>db1 is <b>CRITICAL</b></p>";
    let long_xhtml = format!("{}{html}", "<span></span>\n".repeat(1_000));
    let wanted = "{body_regex = 'is CRITICAL'}";
    let unwanted = "{body_mode = 'no-match', body_regex = 'drill: yes'}";
    for (filter, raw, body) in [
        (wanted, alternatives("See HTML", "text/html", html), Some("db1 is CRITICAL\n\nSee HTML")),
        (wanted, alternatives("See", "application/xhtml+xml", &long_xhtml), Some("db1 is CRITICAL\n\nSee")),
        (wanted, format!("Content-Type: application/xhtml+xml\n\n{html}"), Some("db1 is CRITICAL")),
        (wanted, format!("\n{html}"), Some(&*format!("db1 is CRITICAL\n\n{html}"))),
        (wanted, alternatives("It is CRITICAL", "text/html", html), Some("It is CRITICAL")),
        (wanted, alternatives("See HTML", "text/html", "<p>db1 is fine"), None),
        (wanted, flowed("no", "is \nCRITICAL"), Some("is CRITICAL")),
        (wanted, flowed("yes", "is CRIT \nICAL"), Some("is CRITICAL")),
        ("{body_regex = '^low'}", flowed("no", "ups \nlow"), Some("ups low\n\nups \nlow")),
        ("{from_email_regex = '^ups@büro'}", "From: UPS@xn--bro-hoa.example\n\nlow".to_owned(), Some("low")),
        (unwanted, alternatives("drill: yes", "text/html", "<td>drill</td><td>yes</td>"), None),
        (unwanted, alternatives("real", "text/html", "<p>drill: yes</p>"), Some("real")),
    ] {
        let rules = translator(&format!("email_filters = [{filter}]")).unwrap();
        let event = rules.email(&read(format!("Subject: db1\n{raw}"))).ok();
        assert_eq!(event.as_ref().map(|(event, _)| event.details["body"].as_str().unwrap()), body, "{raw}");
    }
}

#[test]
fn plain_text_stub_does_not_resolve_what_its_html_version_reports() {
    let parser = |action, predicate: &str| {
        let key = "{type = 'entire', part = 'subject', value_name = 'incident_key'}";
        format!("{{action = '{action}', match_predicate = {predicate}, value_extractors = [{key}]}}")
    };
    let failed = "{type = 'contains', part = 'body', matcher = 'FAILED'}";
    let resolve = parser("resolve", &format!("{{type = 'not', children = [{failed}]}}"));
    let rules = translator(&format!("email_parsers = [{resolve}, {}]", parser("trigger", failed))).unwrap();
    for (html, action) in [("<p>FAILED", EventAction::Trigger), ("<p>done", EventAction::Resolve)] {
        let parts = format!("--b\n\nsee HTML\n--b\nContent-Type: text/html\n\n{html}\n--b--\n");
        let email =
            read(format!("Subject: backup\nContent-Type: multipart/alternative; boundary=b\n\n{parts}"));
        assert_eq!(rules.email(&email).unwrap().0.action, action, "{html}");
    }
}

#[test]
fn unclosed_quote_in_an_html_attribute_hides_no_text() {
    for html in [
        r#"<p><a href="http://mon/db1>db1</a> is CRITICAL</p>"#,
        "<a href=http://mon/?q='db1>db1</a> is CRITICAL",
        r#"<a href="http://mon/db1”>db1</a> is <b class="red">CRITICAL</b>"#,
        "<FONT\nface='Arial>db1 is</FONT> CRITICAL",
        "<!-- <a href=old -->db1 is CRITICAL",
    ] {
        assert_eq!(html::to_text(html), "db1 is CRITICAL", "{html}");
    }
}

#[test]
fn broken_html_hides_no_text() {
    for (html, text) in [
        ("<head><title/></head><body>CRITICAL", "CRITICAL"),
        (r#"<script src="x.js"/><style type="text/css" />CRITICAL"#, "CRITICAL"),
        ("<head><style>p{}</head><body>CRITICAL", "CRITICAL"),
        ("<title>db1<p>CRITICAL</p>", "CRITICAL"),
        ("<style><!-- p{} --></style><!-->CRITICAL<!-- hidden -->", "CRITICAL"),
        ("<!-- header -><p>CRITICAL</p>", "header ->\nCRITICAL"),
        ("<p>see <http://mon/db1> <![CDATA[now]]></p>", "see <http://mon/db1> now"),
        ("<pre class=log>a\n<b\nclass=x>b</b>\n</pre>c\nd", "a\nb\nc d"),
        ("<p>free<threshold CRITICAL</p>", "free<threshold CRITICAL"),
        ("<p>on <db-1>, mail <ops@example.org><o:p></o:p></p>", "on <db-1>, mail <ops@example.org>"),
    ] {
        assert_eq!(html::to_text(html), text, "{html}");
    }
}

#[test]
fn body_filter_matches_the_text_as_it_is_seen() {
    for body in ["Status:&nbsp;<b>CRITICAL</b>", "Status:&nbspCRITICAL", "Status: CRIT&shy;IC&#8203;AL"] {
        let email = read(format!("Subject: db1\nContent-Type: text/html\n\n{body}"));
        // The second pattern was copied from such an email.
        for pattern in ["Status: CRITICAL", "Status:\u{a0}CRITICAL"] {
            let filtered = translator(&format!("email_filters = [{{body_regex = '{pattern}'}}]")).unwrap();
            assert!(filtered.email(&email).is_ok(), "{pattern:?} in {body}");
        }
    }
}

#[test]
fn html_blockquote_is_excluded_from_reply() {
    let text = html::to_text("<div>snooze 2h</div><blockquote type=cite><p>resolve</p>");
    assert_eq!(pd_domain::notification::reply::strip_quotation(&text), "snooze 2h");
}

#[test]
fn filters_and_parsers_determine_the_event() {
    let example = file("docs/senders/mail-rules.toml").unwrap();
    let strict = format!("email_parsing_fallback = 'discard'\n{example}");
    let filters = |mode| {
        format!(
            "email_filter_mode = '{mode}'\nemail_filters = [{{body_regex = '^two'}}, {{from_email_regex = 'nas'}}]"
        )
    };
    for (settings, subject, expected) in [
        (&*example, "PROBLEM: disk on db-1", Some("Trigger disk on db-1 db-1")),
        (&example, "OK: disk on db-1", Some("Resolve disk on db-1")),
        (&example, "Fwd: PROBLEM: disk on db-1", Some("Trigger disk on db-1 db-1")),
        (&example, "OK:", None),
        (&example, "[EXTERNAL] OK: disk on db-1", Some("Resolve disk on db-1")),
        (&example, "Weekly Report for db-1", None),
        (&example, "PROBLEM: weekly report job", Some("Trigger weekly report job")),
        (&example, "other", Some("Trigger")),
        (&strict, "other", None),
        ("email_incident_creation = 'on_new_email_subject'", "disk", Some("Trigger disk")),
        (&filters("or-rules-email"), "disk", Some("Trigger")),
        (&filters("and-rules-email"), "disk", None),
    ] {
        let event = translator(settings)
            .unwrap()
            .email(&read(format!("From: ups@x\nSubject: {subject}\n\none\ntwo")));
        let actual = event.ok().map(|(event, _)| {
            format!(
                "{:?} {} {}",
                event.action,
                event.key,
                event.details.get("host").and_then(|host| host.as_str()).unwrap_or_default()
            )
        });
        assert_eq!(actual.as_deref().map(str::trim), expected, "{subject}: {settings}");
    }
    assert!(
        translator(&example.replace(r"^(\[\w+\] )?OK:", "("))
            .unwrap_err()
            .starts_with("email_parsers[0]: `(` is not a valid")
    );
    assert!(translator(&example.replace("incident_key", "key")).unwrap_err().contains("exactly one"));
}

const PIECES: [&str; 24] = [
    "\r",
    " ",
    "\n",
    "\r\n",
    "\n\n",
    "--b\n",
    "--b--\n",
    "Subject: ",
    "From: ",
    "Received: ",
    "=?utf-8?B?",
    "?=",
    "=F",
    "<a href='http://x'>",
    "&#",
    "ack\n",
    "3:00 a@b:\n",
    "Content-Type: multipart/mixed; boundary=b\n",
    "Content-Type: multipart/alternative; boundary=b\n",
    "Content-Type: message/rfc822\n",
    "Content-Type: text/html; charset=utf-7\n",
    "Content-Type: image/png; name*0*=",
    "Content-Transfer-Encoding: base64\n",
    "Content-Transfer-Encoding: quoted-printable\n",
];

proptest! {
    #[test]
    fn fuzz_collected_email_does_not_depend_on_chunk_size(
        pieces in prop::collection::vec(prop_oneof![
            5 => select(PIECES.to_vec()).prop_map(|fragment| fragment.as_bytes().to_vec()),
            1 => prop::collection::vec(any::<u8>(), 0..6),
        ], 0..40),
        piece in 1usize..50,
    ) {
        let raw = pieces.concat();
        let kept = collect(&raw, piece);
        prop_assert_eq!(&kept, &collect(&raw, 4096));
        prop_assert!(!kept.contains(&b'\r') && (raw.contains(&b'\r') || kept == raw));
        let email = read(&raw);
        prop_assert!(!email.subject.contains(['\r', '\n']) && pd_domain::notification::reply::strip_quotation(&email.text).len() <= email.text.len() + 3);
    }
}
