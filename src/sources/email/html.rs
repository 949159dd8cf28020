//! Converts HTML to plain text. The email parsing library drops the targets of links, which matter in monitoring
//! emails, and does not mark quoted text.

use std::sync::LazyLock;

use mail_parser::decoders::html::html_to_text;
use regex::{Captures, Regex};

/// Applied in order. Where markup is broken, they show too much text rather than too little, because an email filter
/// may depend on it.
static REWRITES: LazyLock<[(Regex, &str); 13]> = LazyLock::new(|| {
    let hidden = |tag| format!(r"<{tag}.*?(?:</{tag}>|(</head>|<(?:body|p|div|table)[\s>])|$)");
    let [style, script, title] = ["style", "script", "title"].map(hidden);
    [
        (r"<!-->|<!--.*?-->", ""),
        (r"<!--|<(style|script|title)(\s[^<>]*)?/>", ""),
        // If one of these elements is not closed, it ends where the body's markup begins.
        (&*style, "$1"),
        (&*script, "$1"),
        (&*title, "$1"),
        (r"<!\[CDATA\[|\]\]>", ""),
        (r"&nbsp;?", "&nbsp;"),
        // Keep text that only looks like a tag, as in `free<threshold` and `<db-1>`.
        (r#"<([a-z][^<>="]*(?:<|$)|[a-z]\w*(?:[-.@]|://)[^\s<>]*>)"#, "&lt;$1"),
        (r#"<a\s[^<>]*href=["'](https?://[^"'<>]+)["'][^<>]*>([^<]*)</a>"#, "$2 ($1)"),
        // Mark the start of quoted text, because that is where a reply ends.
        (r#"<blockquote[^<>]*>|<div[^<>]*(gmail_quote|divRplyFwdMsg|yahoo_quoted)[^<>]*>"#, "<br>&gt; "),
        (r"</?(div|tr|li|h[1-6]|table|hr|br|p|pre)([\s/][^<>]*)?>", "<br>"),
        (r"</t[dh]>", " "),
        // Remove attributes, because one with an unclosed quote would hide the text that follows.
        (r"<([a-z][a-z0-9:]*)\s[^>]*>", "<$1>"),
    ]
    .map(|(pattern, replacement)| {
        (Regex::new(&format!("(?is){pattern}")).expect("a valid pattern"), replacement)
    })
});

static PREFORMATTED: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r"(?is)<pre(?:\s[^<>]*)?>(.*?)(?:</pre>|$)").expect("a valid pattern"));

/// Whether text that was sent as plain text contains HTML markup.
pub(super) fn has_markup(text: &str) -> bool {
    static COMMON_TAG: LazyLock<Regex> =
        LazyLock::new(|| Regex::new(r"(?i)<(html|body|table|div|p|br|b)[\s/>]").expect("a valid pattern"));
    COMMON_TAG.is_match(text)
}

pub(super) fn to_text(html: &str) -> String {
    let html = PREFORMATTED
        .replace_all(html, |pre: &Captures<'_>| format!("<pre>{}</pre>", keep_line_breaks(&pre[1])));
    let html = REWRITES.iter().fold(html.into_owned(), |html, (pattern, replacement)| {
        pattern.replace_all(&html, *replacement).into_owned()
    });
    html_to_text(&html).lines().map(str::trim).filter(|line| !line.is_empty()).collect::<Vec<_>>().join("\n")
}

/// Like [`to_text`], but leaves out hidden elements, such as an inbox preview.
pub(super) fn to_visible_text(html: &str) -> String {
    to_text(&without_hidden_elements(html))
}

/// Like [`to_visible_text`], but also keeps a table row on one line if its cells hold paragraphs.
pub(super) fn to_displayed_text(html: &str) -> String {
    static BLOCK_AT_CELL_EDGE: LazyLock<Regex> = LazyLock::new(|| {
        Regex::new(r"(?i)(<t[dh]\b[^<>]*>)(?:\s*<(?:p|div)\b[^<>]*>)+|(?:</(?:p|div)>\s*)+(</t[dh]>)")
            .expect("a valid pattern")
    });
    to_text(&BLOCK_AT_CELL_EDGE.replace_all(&without_hidden_elements(html), "$1$2"))
}

/// Removes the elements with `display: none`. One that is never closed stays, with everything after it.
fn without_hidden_elements(html: &str) -> String {
    static HIDDEN_TAG: LazyLock<Regex> = LazyLock::new(|| {
        Regex::new(r"(?i)<(div|span|p|table|tr|td)\s[^<>]*\bdisplay\s*:\s*none[^<>]*>")
            .expect("a valid pattern")
    });
    let mut visible = String::new();
    let mut rest = html;
    while let Some(tag) = HIDDEN_TAG.captures(rest)
        && let Some(after) = after_closing_tag(&tag[1], &rest[tag.get_match().end()..])
    {
        visible.push_str(&rest[..tag.get_match().start()]);
        rest = after;
    }
    visible + rest
}

/// Returns what follows the element `name`, whose content begins at the start of `html`.
fn after_closing_tag<'a>(name: &str, html: &'a str) -> Option<&'a str> {
    static TAG: LazyLock<Regex> =
        LazyLock::new(|| Regex::new(r"(?i)<(/?)([a-z]+)(?:\s[^<>]*)?>").expect("a valid pattern"));
    let mut depth = 1;
    for tag in TAG.captures_iter(html).filter(|tag| tag[2].eq_ignore_ascii_case(name)) {
        depth += if tag[1].is_empty() { 1 } else { -1 };
        if depth == 0 {
            return Some(&html[tag.get_match().end()..]);
        }
    }
    None
}

/// Turns line breaks into `<br>`, except for those inside a tag.
fn keep_line_breaks(html: &str) -> String {
    static TAG_OR_BREAK: LazyLock<Regex> =
        LazyLock::new(|| Regex::new(r"</?[A-Za-z][^<>]*>|\n").expect("a valid pattern"));
    TAG_OR_BREAK
        .replace_all(html, |found: &Captures<'_>| {
            if &found[0] == "\n" { "<br>" } else { &found[0] }.to_owned()
        })
        .into_owned()
}
