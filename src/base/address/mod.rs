//! Validation of email addresses, phone numbers, URLs and time zones, shared by all crates.
//!
//! Obvious mistakes are corrected, so that an accepted address also works when a page is sent. Anything else is
//! rejected immediately, with the cause and a suggested fix. All functions are pure.

mod dialing;
mod email;
mod phone;
mod web;
mod zone;

pub use email::{email, mailbox};
pub use phone::{PhoneNumber, phone};
pub use web::{parsed_url, url};
pub use zone::{regional_time_zone, time_zone};

/// Maximum number of characters of invalid input to quote in an error.
const SHOWN_CHARS_MAX: usize = 100;

/// Explains why an address is invalid.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("`{text}` is not {kind}: {why}; {hint}")]
pub struct AddressError {
    text: String,
    kind: &'static str,
    /// A description of the problem, such as `it has no @`. It does not quote the input.
    pub why: String,
    /// How to fix the problem, such as `use the form ann@example.com`.
    pub hint: String,
}

impl AddressError {
    /// Creates an error. `kind` must include its article, as in `a valid URL`.
    pub fn new(text: &str, kind: &'static str, why: &str, hint: impl Into<String>) -> Self {
        let text = crate::error_text::hide_passwords_in_value(text);
        let mut shown: String = text.trim().chars().take(SHOWN_CHARS_MAX).collect();
        if shown.len() < text.trim().len() {
            shown.push('…');
        }
        Self { text: shown, kind, why: why.to_owned(), hint: hint.into() }
    }
}

impl From<AddressError> for String {
    fn from(error: AddressError) -> Self {
        error.to_string()
    }
}

/// The maximum size of an address of any kind. The limit is needed because every page copies its recipient's
/// addresses into the journal.
pub const BYTES_MAX: usize = 4_096;

/// # Errors
/// Returns an error if the address is too long to store.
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

/// Cleans up a device name. Only the vendor of the device's app can validate it further.
///
/// # Errors
/// Returns an error if the name is empty.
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

/// Whether a character is invisible and meaningless in an address. Text copied from a web page or a chat often
/// contains these.
fn is_invisible(c: char) -> bool {
    matches!(
        c,
        '\u{ad}' | '\u{61c}' | '\u{180e}' | '\u{200b}' | '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}'
            | '\u{2060}'..='\u{206f}' | '\u{feff}'
    )
}

/// Whether to trim a character from the start or end of the input. Joiners are removed only at the ends, because
/// inside a word they are part of the spelling.
fn is_trimmed(c: char) -> bool {
    c.is_whitespace() || c.is_control() || is_invisible(c) || matches!(c, '\u{200c}' | '\u{200d}')
}

/// Removes invisible characters, surrounding whitespace, and any quotes, brackets or Markdown link that wrap the
/// text.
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
        // Chat apps write links as `[ann@example.com](mailto:ann@example.com)`.
        let linked = rest
            .strip_prefix('[')
            .and_then(|link| link.strip_suffix(')'))
            .and_then(|link| link.split_once("]("));
        let unwrapped = PAIRS.iter().find_map(|(open, close)| {
            let inner = rest.strip_prefix(*open)?.strip_suffix(*close)?;
            (!inner.contains([*open, *close])).then_some(inner)
        });
        let Some(inner) = linked.map(|(_, target)| target).or(unwrapped) else { break };
        rest = inner.trim_matches(is_trimmed);
    }
    rest.to_owned()
}

/// Replaces full-width characters, which East Asian input methods produce, with their ASCII equivalents.
fn to_half_width(text: &str) -> String {
    let narrow = |c: char| match c {
        '\u{ff01}'..='\u{ff5e}' => char::from_u32(u32::from(c) - 0xfee0).unwrap_or(c),
        '\u{3000}' => ' ',
        '\u{3002}' | '\u{ff61}' => '.',
        c => c,
    };
    text.chars().map(narrow).collect()
}

/// Returns the text after `scheme:` if `text` starts with one of `schemes`, ignoring case.
fn without_scheme<'t>(text: &'t str, schemes: &[&str]) -> Option<&'t str> {
    let (scheme, rest) = text.split_once(':')?;
    let known = schemes.iter().any(|known| scheme.trim().eq_ignore_ascii_case(known));
    known.then(|| rest.trim_start_matches('/').trim())
}
