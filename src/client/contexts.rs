//! The user's contexts, which describe servers: one TOML file, readable by its owner only.
//!
//! ```toml
//! current = "default"
//!
//! [contexts.default]
//! url = ["https://pd-1.example.com", "https://pd-2.example.com"]
//! token_command = "pass show pd"
//! routing_key = "0123456789abcdef0123456789abcdef"
//! read_only = true   # the terminal changes nothing there
//! accent = "red"     # the terminal shows its name on this colour
//! ```
//!
//! `[tui]` in the same file belongs to the terminal UI.

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use toml_edit::{Array, DocumentMut, Item, Table, value};
use url::Url;

use super::private_file;
use super::target::{Secret, ServerKind, Target};
pub use super::token::{Prompting, TokenSource};
use pd_base::config::{self, Reader, Section};
use pd_base::{address, encoding};

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Invalid(#[from] config::Error),
    #[error("cannot write {}: {reason}", path.display())]
    Unwritable { path: PathBuf, reason: io::Error },
    #[error("context `{name}` not found")]
    Unknown {
        name: String,
        /// The names of all contexts.
        known: Vec<String>,
    },
    #[error("context `{0}` already exists")]
    Exists(String),
    #[error("cannot get the token for context `{name}`: {reason}")]
    NoToken { name: String, reason: String },
}

/// A server, as described in the file.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Context {
    pub name: String,
    /// Equivalent endpoints of the server; never empty.
    pub urls: Vec<Url>,
    pub token: Option<TokenSource>,
    pub routing_key: Option<Secret>,
    /// The user's e-mail address for PagerDuty's `From` header.
    pub from: Option<String>,
    /// Overrides the guess from the URL.
    pub server: Option<ServerKind>,
    /// Whether the terminal UI disables actions.
    pub read_only: bool,
    /// The colour of the context's name in the terminal UI.
    pub accent: Option<String>,
}

impl Context {
    /// Reads the token's file or runs its command, which may prompt the user.
    ///
    /// # Errors
    /// [`Error::NoToken`].
    pub fn resolve(&self) -> Result<Target, Error> {
        self.resolve_for(Prompting::Allowed)
    }

    /// As [`Self::resolve`], but `waits` says whether the token's command may prompt.
    pub fn resolve_for(&self, waits: Prompting) -> Result<Target, Error> {
        let no_token = |reason| Error::NoToken { name: self.name.clone(), reason };
        Ok(Target {
            context: Some(self.name.clone()),
            urls: self.urls.clone(),
            token: self.token.as_ref().map(|source| source.read(waits)).transpose().map_err(no_token)?,
            routing_key: self.routing_key.clone(),
            from: self.from.clone(),
            server: self.server,
        })
    }
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Contexts {
    path: PathBuf,
    current: Option<String>,
    contexts: BTreeMap<String, Context>,
    exposed: bool,
}

impl Contexts {
    /// Reads the file at `path`; a missing file has no contexts.
    ///
    /// # Errors
    /// The file cannot be read, or all mistakes in it.
    pub fn load(path: &Path) -> Result<Self, Error> {
        let text = match encoding::read_file(path) {
            Ok(text) => text,
            Err(error) if error.kind() == io::ErrorKind::NotFound => String::new(),
            Err(reason) => return Err(config::Error::Unreadable { path: path.to_path_buf(), reason }.into()),
        };
        let exposed = fs::metadata(path).is_ok_and(|meta| meta.permissions().mode() & 0o077 != 0);
        let file = path.display().to_string();
        let (current, contexts) = Reader::new(&file, &text).read(parse_contexts)?;
        let exposed =
            exposed && contexts.values().any(|context| matches!(context.token, Some(TokenSource::Inline(_))));
        Ok(Self { path: path.to_path_buf(), current, contexts, exposed })
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Whether other users can read a token in the file.
    pub fn is_exposed(&self) -> bool {
        self.exposed
    }

    /// The name of the default context.
    pub fn current(&self) -> Option<&str> {
        // A single context is the default.
        let only = || self.contexts.keys().next().filter(|_| self.contexts.len() == 1);
        self.current.as_ref().or_else(only).map(String::as_str)
    }

    /// Sorted by name.
    pub fn all(&self) -> impl Iterator<Item = &Context> {
        self.contexts.values()
    }

    pub fn get(&self, name: &str) -> Result<&Context, Error> {
        self.contexts.get(name).ok_or_else(|| Error::Unknown {
            name: name.to_owned(),
            known: self.contexts.keys().cloned().collect(),
        })
    }

    /// Adds `context` and writes the file. The first context becomes the current one, and a single one stays it.
    ///
    /// # Errors
    /// [`Error::Exists`] unless `replace`; [`Error::Unwritable`].
    pub fn add(&mut self, context: Context, replace: bool) -> Result<(), Error> {
        if self.contexts.contains_key(&context.name) && !replace {
            return Err(Error::Exists(context.name));
        }
        let first = self.contexts.is_empty().then_some(context.name.as_str());
        let current = first.or(self.current()).map(str::to_owned);
        self.edit(|document| {
            let contexts = document.entry("contexts").or_insert_with(|| {
                let mut table = Table::new();
                table.set_implicit(true);
                Item::Table(table)
            });
            contexts[context.name.as_str()] = Item::Table(to_table(&context));
            if let Some(current) = current.as_ref().filter(|current| Some(*current) != self.current.as_ref())
            {
                document["current"] = value(current);
            }
        })?;
        self.current = current;
        self.contexts.insert(context.name.clone(), context);
        Ok(())
    }

    /// Sets the current context and writes the file.
    ///
    /// # Errors
    /// [`Error::Unknown`], [`Error::Unwritable`].
    pub fn set_current(&mut self, name: &str) -> Result<(), Error> {
        self.get(name)?;
        self.edit(|document| document["current"] = value(name))?;
        self.current = Some(name.to_owned());
        Ok(())
    }

    /// Removes a context and writes the file. If it was the current one, no context is current then.
    ///
    /// # Errors
    /// [`Error::Unknown`], [`Error::Unwritable`].
    pub fn remove(&mut self, name: &str) -> Result<(), Error> {
        self.get(name)?;
        let current = self.current.as_deref() == Some(name);
        self.edit(|document| {
            if let Some(contexts) = document.get_mut("contexts").and_then(Item::as_table_like_mut) {
                contexts.remove(name);
            }
            if current {
                document.remove("current");
            }
        })?;
        self.contexts.remove(name);
        self.current = self.current.take().filter(|_| !current);
        Ok(())
    }

    /// Renames a context and writes the file.
    ///
    /// # Errors
    /// [`Error::Unknown`], [`Error::Exists`], [`Error::Unwritable`].
    pub fn rename(&mut self, name: &str, new: &str) -> Result<(), Error> {
        let context = Context { name: new.to_owned(), ..self.get(name)?.clone() };
        if self.contexts.contains_key(new) {
            return Err(Error::Exists(new.to_owned()));
        }
        let current = self.current.as_deref() == Some(name);
        self.edit(|document| {
            // Move the table as it is, to keep its comments.
            let contexts = document.get_mut("contexts").and_then(Item::as_table_like_mut);
            if let Some(contexts) = contexts
                && let Some(table) = contexts.remove(name)
            {
                contexts.insert(new, table);
            }
            if current {
                document["current"] = value(new);
            }
        })?;
        self.contexts.remove(name);
        self.contexts.insert(new.to_owned(), context);
        if current {
            self.current = Some(new.to_owned());
        }
        Ok(())
    }

    /// Edits the file as it is on disk, to keep comments and order.
    fn edit(&self, change: impl FnOnce(&mut DocumentMut)) -> Result<(), Error> {
        let unwritable = |reason| Error::Unwritable { path: self.path.clone(), reason };
        let text = match encoding::read_file(&self.path) {
            Ok(text) => text,
            Err(error) if error.kind() == io::ErrorKind::NotFound => String::new(),
            Err(error) => return Err(unwritable(error)),
        };
        let mut document: DocumentMut = text.parse().map_err(|error| unwritable(io::Error::other(error)))?;
        change(&mut document);
        let name = self.path.file_name().unwrap_or_default().to_string_lossy();
        let new = format!("{name}.{}.new", std::process::id());
        private_file::replace(&self.path, &new, document.to_string().as_bytes()).map_err(unwritable)
    }
}

fn parse_contexts(top: &mut Section<'_, '_>) -> (Option<String>, BTreeMap<String, Context>) {
    let current = top.text("current", |text| Ok(text.to_owned()));
    top.ignore("tui");
    let mut contexts = BTreeMap::new();
    for (name, mut section) in top.named("contexts") {
        if let Some(context) = parse_context(&name, &mut section) {
            contexts.insert(name, context);
        }
    }
    if let Some(name) = current.as_ref().filter(|name| !contexts.contains_key(*name)) {
        let known = contexts.keys().map(String::as_str).collect::<Vec<_>>().join(", ");
        top.report_key("current", format!("context `{name}` not found"), format!("contexts: {known}"));
    }
    (current, contexts)
}

fn parse_context(name: &str, section: &mut Section<'_, '_>) -> Option<Context> {
    let urls = section.texts("url", url).filter(|urls| !urls.is_empty());
    let inline = section.text("token", |text| Ok(TokenSource::Inline(Secret::new(text))));
    let file = section.text("token_file", |text| Ok(TokenSource::File(PathBuf::from(text))));
    let command = section.text("token_command", |text| Ok(TokenSource::Command(text.to_owned())));
    let routing_key = section.text("routing_key", |text| Ok(Secret::new(text)));
    let from = section.text("from", |text| Ok(from(text).unwrap_or_else(|_| text.to_owned())));
    let server = section.text("server", ServerKind::parse);
    let read_only = section.boolean("read_only").unwrap_or(false);
    let accent = section.text("accent", parse_accent);
    section.finish();
    if !section.has("url") {
        section.report_key(
            "url",
            format!("[contexts.{name}] has no `url`"),
            "expected `url = \"http://HOST:PORT\"`",
        );
    }
    let mut sources: Vec<_> = [inline, file, command].into_iter().flatten().collect();
    if sources.len() > 1 {
        let message = "only one of `token`, `token_file` and `token_command` can be set";
        section.report_key("token", message, "keep only one of them");
    }
    let (name, urls, token) = (name.to_owned(), urls?, sources.pop());
    Some(Context { name, urls, token, routing_key, from, server, read_only, accent })
}

/// The names of colours that every terminal has.
const COLORS: [&str; 7] = ["red", "green", "yellow", "blue", "magenta", "cyan", "white"];

fn parse_accent(text: &str) -> Result<String, String> {
    let digits = text.strip_prefix('#').unwrap_or_default();
    let exact = digits.len() == 6 && digits.chars().all(|c| c.is_ascii_hexdigit());
    if exact || COLORS.contains(&text) {
        Ok(text.to_owned())
    } else {
        Err(format!("expected {}, or a color such as \"#ff8800\"", COLORS.join(", ")))
    }
}

/// Parses the e-mail address for `From`.
///
/// # Errors
/// What is wrong, and what is expected.
pub fn from(text: &str) -> Result<String, String> {
    address::email(text).map_err(|invalid| {
        format!("{}: expected a user's email address, such as \"ann@example.com\"", invalid.why)
    })
}

/// Parses the URL of a server.
///
/// # Errors
/// What is wrong, and what is expected.
pub fn url(text: &str) -> Result<Url, String> {
    let expected = || "expected a server URL, such as \"https://pd.example.com\"".to_owned();
    let url = address::url(text).map_err(|invalid| format!("{}: {}", invalid.why, expected()))?;
    let url = Url::parse(&url).map_err(|_| expected())?;
    let plain = url.query().is_none() && url.fragment().is_none() && url.username().is_empty();
    if plain { Ok(url) } else { Err(expected()) }
}

fn to_table(context: &Context) -> Table {
    let mut table = Table::new();
    let shown = |url: &Url| url.as_str().trim_end_matches('/').to_owned();
    table["url"] = match context.urls.as_slice() {
        [one] => value(shown(one)),
        several => value(several.iter().map(shown).collect::<Array>()),
    };
    match &context.token {
        Some(TokenSource::Inline(secret)) => table["token"] = value(secret.reveal()),
        Some(TokenSource::File(path)) => table["token_file"] = value(path.display().to_string()),
        Some(TokenSource::Command(command)) => table["token_command"] = value(command.as_str()),
        None => {}
    }
    if let Some(key) = &context.routing_key {
        table["routing_key"] = value(key.reveal());
    }
    if let Some(from) = &context.from {
        table["from"] = value(from.as_str());
    }
    if let Some(server) = context.server {
        table["server"] = value(<&str>::from(server));
    }
    if context.read_only {
        table["read_only"] = value(true);
    }
    if let Some(accent) = &context.accent {
        table["accent"] = value(accent.as_str());
    }
    table
}

#[cfg(test)]
mod tests;
