//! HTML as text. The library knows only `<p>` and `<br>`, but monitoring writes tables, and its links matter.

use std::sync::LazyLock;

use mail_parser::decoders::html::html_to_text;
use regex::Regex;

static REWRITES: LazyLock<[(Regex, &str); 5]> = LazyLock::new(|| {
    [
        (r"<style.*?(</style>|$)|<script.*?(</script>|$)|<title.*?(</title>|$)", ""),
        (r#"<a\s[^<>]*href=["'](https?://[^"'<>]+)["'][^<>]*>([^<]*)</a>"#, "$2 ($1)"),
        // Replies end where a quotation begins.
        (r#"<blockquote[^<>]*>|<div[^<>]*(gmail_quote|divRplyFwdMsg|yahoo_quoted)[^<>]*>"#, "<br>&gt; "),
        (r"</?(div|tr|li|h[1-6]|table|hr|br|p|pre)([\s/][^<>]*)?>", "<br>"),
        (r"</t[dh]>", " "),
    ]
    .map(|(pattern, instead)| (Regex::new(&format!("(?is){pattern}")).expect("a valid pattern"), instead))
});

pub(super) fn to_text(html: &str) -> String {
    let html = REWRITES
        .iter()
        .fold(html.to_owned(), |html, (pattern, instead)| pattern.replace_all(&html, *instead).into_owned());
    html_to_text(&html).lines().map(str::trim).filter(|line| !line.is_empty()).collect::<Vec<_>>().join("\n")
}
