//! Prepares text for the terminal by removing control characters from untrusted text and fitting it to a width.

use std::time::Duration;

use pd_base::text::is_control;
use pd_base::time::Timestamp;
use ratatui::style::Style;
use ratatui::text::Span;
use strum::VariantArray;

/// Returns `text` on a single line, with control characters replaced by U+FFFD.
pub fn clean(text: &str) -> String {
    let sanitize = |c| match c {
        '\n' | '\r' | '\t' => ' ',
        c if is_control(c) => '\u{fffd}',
        c => c,
    };
    text.chars().map(sanitize).collect()
}

/// Like `clean`, but preserves line breaks.
pub(crate) fn clean_lines(text: &str) -> String {
    let text = text.replace("\r\n", "\n").replace('\r', "\n").replace('\t', "    ");
    text.trim_end().split('\n').map(clean).collect::<Vec<_>>().join("\n")
}

/// Returns the display width of `text` in columns.
pub fn width(text: &str) -> usize {
    if text.is_ascii() { text.len() } else { Span::raw(text).width() }
}

/// Returns the longest prefix of `text` that fits in `columns`, along with its width. Wide and combining characters
/// are never split.
fn fitting_prefix(text: &str, columns: usize) -> (&str, usize) {
    if text.is_ascii() {
        let end = text.len().min(columns);
        return (&text[..end], end);
    }
    let span = Span::raw(text);
    let mut end = 0;
    let mut taken = 0;
    for grapheme in span.styled_graphemes(Style::new()) {
        let grapheme_width = width_of(grapheme.symbol);
        if taken + grapheme_width > columns {
            break;
        }
        taken += grapheme_width;
        end += grapheme.symbol.len();
    }
    // The iterator skips invisible characters, so the byte count may be too small and end in the middle of a
    // character.
    while !text.is_char_boundary(end) {
        end -= 1;
    }
    (&text[..end], taken)
}

fn width_of(symbol: &str) -> usize {
    Span::raw(symbol).width()
}

/// Truncates `text` to at most `columns`, ending it with `…` if it was too long.
pub fn cut(text: &str, columns: usize) -> String {
    if width(text) <= columns {
        return text.to_owned();
    }
    if columns == 0 {
        return String::new();
    }
    let (kept, _) = fitting_prefix(text, columns - 1);
    format!("{}…", kept.trim_end())
}

/// Pads or truncates `text` to exactly `columns`, left-aligned.
pub fn fit(text: &str, columns: usize) -> String {
    let mut fitted = cut(text, columns);
    fitted.extend(std::iter::repeat_n(' ', columns.saturating_sub(width(&fitted))));
    fitted
}

/// Pads or truncates `text` to exactly `columns`, right-aligned.
pub(crate) fn fit_right(text: &str, columns: usize) -> String {
    let fitted = cut(text, columns);
    let gap = columns.saturating_sub(width(&fitted));
    " ".repeat(gap) + &fitted
}

/// Wraps `text` into lines of at most `columns`, breaking at spaces where possible.
pub fn wrap(text: &str, columns: usize) -> Vec<String> {
    let columns = columns.max(1);
    let mut lines = vec![String::new()];
    let mut taken = 0;
    for word in text.split(' ') {
        let mut rest = word;
        let gap = usize::from(taken > 0);
        if taken + gap + width(rest) > columns && taken > 0 {
            lines.push(String::new());
            taken = 0;
        }
        while width(rest) > columns {
            let (kept, _) = fitting_prefix(rest, columns);
            // A character that is wider than the whole line is still placed on a line, even though it overflows.
            let kept =
                if kept.is_empty() { &rest[..rest.chars().next().map_or(0, char::len_utf8)] } else { kept };
            if let Some(last) = lines.last_mut() {
                last.push_str(kept);
            }
            lines.push(String::new());
            rest = &rest[kept.len()..];
        }
        if let Some(last) = lines.last_mut() {
            if taken > 0 {
                last.push(' ');
                taken += 1;
            }
            last.push_str(rest);
            taken += width(rest);
        }
    }
    lines
}

/// Wraps multiline text. Continuation lines keep the indentation of the line they continue.
pub fn paragraphs(text: &str, columns: usize) -> Vec<String> {
    let mut lines = Vec::new();
    for line in text.split('\n') {
        let words = line.trim_start_matches(' ');
        let indent = " ".repeat((line.len() - words.len()).min(columns / 2));
        let wrapped = wrap(words, columns.saturating_sub(indent.len()));
        lines.extend(wrapped.into_iter().map(|wrapped_line| format!("{indent}{wrapped_line}")));
    }
    lines
}

/// Formats the time since `at` in a single unit: `45s`, `12m`, `3h`, `9d`.
pub(crate) fn age(now: Timestamp, at: Timestamp) -> String {
    span(now.since(at).as_secs())
}

/// Formats a duration in its largest whole unit.
pub fn span(seconds: u64) -> String {
    match seconds {
        0..60 => format!("{seconds}s"),
        60..3600 => format!("{}m", seconds / 60),
        3600..86_400 => format!("{}h", seconds / 3600),
        _ => format!("{}d", seconds / 86_400),
    }
}

/// Formats a duration in its largest unit, with tenths of a second if it is short: `0.3s`, `12s`, `5m`.
pub(crate) fn fine_span(seconds: f64) -> String {
    match seconds {
        short if short < 10.0 => format!("{short:.1}s"),
        // NaN and negative values count as 0.
        long if long < 1e12 => span(Duration::from_secs_f64(long.max(0.0)).as_secs()),
        _ => "forever".to_owned(),
    }
}

/// Formats a duration in days, hours and minutes: `8h`, `1d 12h`.
pub(crate) fn full_span(duration: Duration) -> String {
    let minutes = duration.as_secs() / 60;
    let parts = [(minutes / 1440, "d"), (minutes / 60 % 24, "h"), (minutes % 60, "m")];
    let formatted: Vec<_> =
        parts.iter().filter(|(n, _)| *n > 0).map(|(n, unit)| format!("{n}{unit}")).collect();
    if formatted.is_empty() { "0m".to_owned() } else { formatted.join(" ") }
}

/// Formats a duration like a stopwatch: `00:42`, `1:02:03`.
pub(crate) fn stopwatch(seconds: u64) -> String {
    let hours = seconds / 3600;
    let minutes = seconds / 60 % 60;
    let seconds = seconds % 60;
    if hours > 0 {
        format!("{hours}:{minutes:02}:{seconds:02}")
    } else {
        format!("{minutes:02}:{seconds:02}")
    }
}

/// Returns the names of all variants of `T`, separated by commas: `default, light`.
pub(crate) fn variants<T: VariantArray + Copy + Into<&'static str>>() -> String {
    T::VARIANTS.iter().map(|variant| (*variant).into()).collect::<Vec<&str>>().join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn control_characters_are_replaced_but_joiners_are_kept() {
        assert_eq!(
            clean("a\x1b[31mb\nc\u{202e}d\u{200b}e\x07"),
            "a\u{fffd}[31mb c\u{fffd}d\u{fffd}e\u{fffd}"
        );
        for text in ["می\u{200c}خواهم", "क्\u{200d}ष", "👩\u{200d}🚒"] {
            assert_eq!(clean(text), text, "joiners that are part of the text should be preserved");
        }
        assert_eq!(clean_lines("a\x07\r\n\tb\n\n"), "a\u{fffd}\n    b");
        assert_eq!(clean("plain ü 漢"), "plain ü 漢");
    }

    #[test]
    fn text_is_fitted_by_display_width_not_character_count() {
        for (text, columns, expected) in [
            ("plain", 7, "plain  "),
            ("plain", 4, "pla…"),
            ("漢字漢字", 6, "漢字… "),
            ("漢字", 4, "漢字"),
            ("e\u{301}e\u{301}e\u{301}", 3, "e\u{301}e\u{301}e\u{301}"),
            ("", 2, "  "),
            ("x", 0, ""),
        ] {
            assert_eq!(fit(text, columns), expected, "{text} in {columns}");
        }
        assert_eq!(fit_right("7", 3), "  7");
    }

    #[test]
    fn wrap_splits_a_word_only_if_it_is_too_long() {
        assert_eq!(wrap("one two three", 7), ["one two", "three"]);
        assert_eq!(wrap("abcdefgh ij", 3), ["abc", "def", "gh", "ij"]);
        assert_eq!(wrap("漢字漢", 4), ["漢字", "漢"]);
        assert_eq!(wrap("", 4), [""]);
        assert_eq!(
            paragraphs("Labels:\n - job = node\n\nend", 8),
            ["Labels:", " - job =", " node", "", "end"]
        );
    }

    #[test]
    fn durations_are_formatted_compactly() {
        assert_eq!((span(59), span(60), span(7199)), ("59s".into(), "1m".into(), "1h".into()));
        assert_eq!((fine_span(0.31), fine_span(90.0)), ("0.3s".into(), "1m".into()));
        let full = |hours: u64| full_span(Duration::from_secs(hours * 3600));
        assert_eq!((full(0), full(8), full(36)), ("0m".into(), "8h".into(), "1d 12h".into()));
        assert_eq!((stopwatch(42), stopwatch(3723)), ("00:42".into(), "1:02:03".into()));
    }
}
