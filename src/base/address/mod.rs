//! Checks e-mail addresses, telephone numbers, URLs and time zones, in one place for the whole program.
//!
//! Obvious mistakes are corrected, so that what is accepted also works when a page is sent. Everything else is refused
//! at once, with the cause and what to do. Pure.

mod dialing;
mod email;
mod phone;
mod web;
mod zone;

pub use email::{email, mailbox};
pub use phone::{PhoneNumber, phone};
pub use web::{parsed_url, url};
pub use zone::{regional_time_zone, time_zone};

/// How much of an invalid text is quoted in the error.
const SHOWN_CHARS_MAX: usize = 100;

/// Why a text is invalid.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("`{text}` is not {kind}: {why}; {hint}")]
pub struct AddressError {
    text: String,
    kind: &'static str,
    /// What is wrong, without quoting the text: `it has no @`.
    pub why: String,
    /// What to do: `use the form ann@example.com`.
    pub hint: String,
}

impl AddressError {
    /// `kind` comes with its article.
    pub fn new(text: &str, kind: &'static str, why: &str, cure: impl Into<String>) -> Self {
        let text = crate::error_text::hide_passwords_in_value(text);
        let mut shown: String = text.trim().chars().take(SHOWN_CHARS_MAX).collect();
        if shown.len() < text.trim().len() {
            shown.push('…');
        }
        Self { text: shown, kind, why: why.to_owned(), hint: cure.into() }
    }
}

impl From<AddressError> for String {
    fn from(error: AddressError) -> Self {
        error.to_string()
    }
}

/// The maximum size of an address of any kind. Every page copies its recipient's addresses into the journal.
pub const BYTES_MAX: usize = 4_096;

/// # Errors
/// The address is too long to be stored.
pub fn check_length(text: &str) -> Result<(), AddressError> {
    if text.len() > BYTES_MAX {
        let why = format!("it is {} bytes long", text.len());
        return Err(AddressError::new(
            text,
            "a valid address",
            &why,
            format!("the limit is {BYTES_MAX} bytes"),
        ));
    }
    Ok(())
}

/// The name of a device, which only the maker of its app can check.
///
/// # Errors
/// It is empty.
pub fn device(text: &str) -> Result<String, AddressError> {
    let name = strip(text);
    if name.is_empty() {
        return Err(AddressError::new(
            text,
            "a valid device name",
            "it is empty",
            "use the name shown in the app",
        ));
    }
    Ok(name)
}

/// Whether a character is invisible and has no meaning in an address: copying from a page or a chat leaves such behind.
fn is_invisible(c: char) -> bool {
    matches!(
        c,
        '\u{ad}' | '\u{61c}' | '\u{180e}' | '\u{200b}' | '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}'
            | '\u{2060}'..='\u{206f}' | '\u{feff}'
    )
}

/// Whether to strip a character at the ends. Joiners are stripped only there: within a word they belong to its
/// spelling.
fn is_trimmed(c: char) -> bool {
    c.is_whitespace() || c.is_control() || is_invisible(c) || matches!(c, '\u{200c}' | '\u{200d}')
}

/// Strips invisible characters, and at the ends spaces of any kind, and the quotes, brackets or link around the text.
fn strip(text: &str) -> String {
    const PAIRS: [(char, char); 9] = [
        ('<', '>'),
        ('"', '"'),
        ('\'', '\''),
        ('`', '`'),
        ('(', ')'),
        ('[', ']'),
        ('“', '”'),
        ('‘', '’'),
        ('«', '»'),
    ];
    let visible: String = text.chars().filter(|c| !is_invisible(*c)).collect();
    let mut rest = visible.trim_matches(is_trimmed);
    loop {
        // `[ann@example.com](mailto:ann@example.com)`, as chats write links.
        let linked =
            rest.strip_prefix('[').and_then(|it| it.strip_suffix(')')).and_then(|it| it.split_once("]("));
        let around = PAIRS.iter().find_map(|(open, close)| {
            let inner = rest.strip_prefix(*open)?.strip_suffix(*close)?;
            (!inner.contains([*open, *close])).then_some(inner)
        });
        let Some(inner) = linked.map(|(_, target)| target).or(around) else { break };
        rest = inner.trim_matches(is_trimmed);
    }
    rest.to_owned()
}

/// Replaces full-width characters, as Asian keyboards type them, by the usual ones.
fn to_half_width(text: &str) -> String {
    let usual = |c: char| match c {
        '\u{ff01}'..='\u{ff5e}' => char::from_u32(u32::from(c) - 0xfee0).unwrap_or(c),
        '\u{3000}' => ' ',
        '\u{3002}' | '\u{ff61}' => '.',
        c => c,
    };
    text.chars().map(usual).collect()
}

/// What follows `scheme:`, in any letter case, if the text begins with one of the schemes.
fn without_scheme<'t>(text: &'t str, schemes: &[&str]) -> Option<&'t str> {
    let (scheme, rest) = text.split_once(':')?;
    let known = schemes.iter().any(|known| scheme.trim().eq_ignore_ascii_case(known));
    known.then(|| rest.trim_start_matches('/').trim())
}
