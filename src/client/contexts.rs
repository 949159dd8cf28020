//! The user's contexts, each of which describes a server. They are stored in a single TOML file that is readable
//! only by the user.
//!
//! ```toml
//! current = "default"
//!
//! [contexts.default]
//! url = ["https://pd-1.example.com", "https://pd-2.example.com"]
//! token_command = "pass show pd"
//! routing_key = "0123456789abcdef0123456789abcdef"
//! team = "payments"  # limits lists, reports and bulk actions
//! read_only = true   # disables actions in the terminal UI
//! accent = "red"     # background color of the context's name in the terminal UI
//! ```
//!
//! The `[tui]` section of the same file belongs to the terminal UI.

mod replaced;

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

/// A server and its credentials, as described in the contexts file.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Context {
    pub name: String,
    /// Equivalent endpoints of the server; never empty.
    pub urls: Vec<Url>,
    pub token: Option<TokenSource>,
    pub routing_key: Option<Secret>,
    /// The user's email address for PagerDuty's `From` header.
    pub from: Option<String>,
    /// Overrides the server kind that is inferred from the URL.
    pub server: Option<ServerKind>,
    /// Whether the terminal UI disables actions.
    pub read_only: bool,
    /// The background color of the context's name in the terminal UI.
    pub accent: Option<String>,
}

impl Context {
    /// Resolves the context to a target. This may read the token file or run the token command. The command may
    /// prompt the user.
    ///
    /// # Errors
    /// Returns [`Error::NoToken`] if the token cannot be obtained.
    pub fn resolve(&self) -> Result<Target, Error> {
        self.resolve_for(Prompting::Allowed)
    }

    /// Like [`Self::resolve`], but `prompting` controls whether the token command may prompt.
    pub fn resolve_for(&self, prompting: Prompting) -> Result<Target, Error> {
        let no_token = |reason| Error::NoToken { name: self.name.clone(), reason };
        Ok(Target {
            context: Some(self.name.clone()),
            urls: self.urls.clone(),
            token: self.token.as_ref().map(|source| source.read(prompting)).transpose().map_err(no_token)?,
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
    /// The default team of each context that has one. It is kept apart from the [`Context`], which is replaced
    /// whenever the user gets new credentials.
    teams: BTreeMap<String, String>,
    exposed: bool,
}

impl Contexts {
    /// Reads the file at `path`. A missing file is treated as empty.
    ///
    /// # Errors
    /// Returns an error if the file cannot be read or is invalid. The error lists every mistake in the file.
    pub fn load(path: &Path) -> Result<Self, Error> {
        let text = match encoding::read_file(path) {
            Ok(text) => text,
            Err(error) if error.kind() == io::ErrorKind::NotFound => String::new(),
            Err(reason) => return Err(config::Error::Unreadable { path: path.to_path_buf(), reason }.into()),
        };
        let is_shared = fs::metadata(path).is_ok_and(|meta| meta.permissions().mode() & 0o077 != 0);
        let file = path.display().to_string();
        let parsed = Reader::new(&file, &text).read(|top| parse_contexts(path, top))?;
        let has_tokens =
            parsed.contexts.values().any(|context| matches!(context.token, Some(TokenSource::Inline(_))));
        Ok(Self { exposed: is_shared && has_tokens, ..parsed })
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Whether the file contains a token and is readable by other users.
    pub fn is_exposed(&self) -> bool {
        self.exposed
    }

    /// Returns the name of the current context, which is used by default.
    pub fn current(&self) -> Option<&str> {
        // If there is only one context, it is the default.
        let only = || self.contexts.keys().next().filter(|_| self.contexts.len() == 1);
        self.current.as_ref().or_else(only).map(String::as_str)
    }

    /// Returns all contexts, sorted by name.
    pub fn all(&self) -> impl Iterator<Item = &Context> {
        self.contexts.values()
    }

    pub fn get(&self, name: &str) -> Result<&Context, Error> {
        self.contexts.get(name).ok_or_else(|| Error::Unknown {
            name: name.to_owned(),
            known: self.contexts.keys().cloned().collect(),
        })
    }

    /// Returns the name or ID of the context's default team.
    pub fn default_team(&self, name: &str) -> Option<&str> {
        self.teams.get(name).map(String::as_str)
    }

    /// Sets or clears the context's default team, and writes the file.
    ///
    /// # Errors
    /// Fails in the same way as [`Self::set_current`].
    pub fn set_default_team(&mut self, name: &str, team: Option<&str>) -> Result<(), Error> {
        self.get(name)?;
        self.edit(|document| document["contexts"][name]["team"] = team.map_or(Item::None, value))?;
        match team {
            Some(team) => self.teams.insert(name.to_owned(), team.to_owned()),
            None => self.teams.remove(name),
        };
        Ok(())
    }

    /// Adds `context` and writes the file. The first context that is added becomes the current context. Adding more
    /// contexts does not change the current one.
    ///
    /// # Errors
    /// Returns [`Error::Exists`] if the name is taken and `replace` is false, or [`Error::Unwritable`] if the file
    /// cannot be written.
    pub fn add(&mut self, context: Context, replace: bool) -> Result<(), Error> {
        if self.contexts.contains_key(&context.name) && !replace {
            return Err(Error::Exists(context.name));
        }
        // Another server has other teams.
        if self
            .contexts
            .get(&context.name)
            .is_some_and(|old| !old.urls.iter().any(|url| context.urls.contains(url)))
        {
            self.teams.remove(&context.name);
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
            if let Some(team) = self.default_team(&context.name) {
                contexts[context.name.as_str()]["team"] = value(team);
            }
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
    /// Returns [`Error::Unknown`] if there is no such context, or [`Error::Unwritable`] if the file cannot be
    /// written.
    pub fn set_current(&mut self, name: &str) -> Result<(), Error> {
        self.get(name)?;
        self.edit(|document| document["current"] = value(name))?;
        self.current = Some(name.to_owned());
        Ok(())
    }

    /// Removes a context and writes the file. If it was the current context, the `current` setting is cleared.
    ///
    /// # Errors
    /// Returns [`Error::Unknown`] if there is no such context, or [`Error::Unwritable`] if the file cannot be
    /// written.
    pub fn remove(&mut self, name: &str) -> Result<(), Error> {
        self.get(name)?;
        let is_current = self.current.as_deref() == Some(name);
        self.edit(|document| {
            if let Some(contexts) = document.get_mut("contexts").and_then(Item::as_table_like_mut) {
                contexts.remove(name);
            }
            if is_current {
                document.remove("current");
            }
        })?;
        self.contexts.remove(name);
        self.teams.remove(name);
        self.current = self.current.take().filter(|_| !is_current);
        Ok(())
    }

    /// Renames a context and writes the file.
    ///
    /// # Errors
    /// Returns [`Error::Unknown`] if there is no such context, [`Error::Exists`] if the new name is taken, or
    /// [`Error::Unwritable`] if the file cannot be written.
    pub fn rename(&mut self, name: &str, new_name: &str) -> Result<(), Error> {
        let context = Context { name: new_name.to_owned(), ..self.get(name)?.clone() };
        if self.contexts.contains_key(new_name) {
            return Err(Error::Exists(new_name.to_owned()));
        }
        let is_current = self.current.as_deref() == Some(name);
        self.edit(|document| {
            // Move the existing table, to preserve its comments.
            let contexts = document.get_mut("contexts").and_then(Item::as_table_like_mut);
            if let Some(contexts) = contexts
                && let Some(table) = contexts.remove(name)
            {
                contexts.insert(new_name, table);
            }
            if is_current {
                document["current"] = value(new_name);
            }
        })?;
        self.contexts.remove(name);
        self.contexts.insert(new_name.to_owned(), context);
        if let Some(team) = self.teams.remove(name) {
            self.teams.insert(new_name.to_owned(), team);
        }
        if is_current {
            self.current = Some(new_name.to_owned());
        }
        Ok(())
    }

    /// Applies `change` to the file's current contents, preserving comments and ordering.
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
        let temp_name = format!("{name}.{}.new", std::process::id());
        private_file::replace(&self.path, &temp_name, document.to_string().as_bytes()).map_err(unwritable)
    }
}

fn parse_contexts(path: &Path, top: &mut Section<'_, '_>) -> Contexts {
    let current = top.text("current", |text| Ok(text.to_owned()));
    top.ignore("tui");
    let mut contexts = BTreeMap::new();
    let mut teams = BTreeMap::new();
    // These include the invalid contexts, which have their own errors.
    let mut names = Vec::new();
    for (name, mut section) in top.named("contexts") {
        names.push(name.clone());
        if let Some(team) = section.text("team", |text| Ok(text.to_owned())) {
            teams.insert(name.clone(), team);
        }
        if let Some(context) = parse_context(&name, &mut section) {
            contexts.insert(name, context);
        }
    }
    if let Some(name) = current.as_ref().filter(|name| !names.contains(name)) {
        let known = names.join(", ");
        top.report_key("current", format!("context `{name}` not found"), format!("contexts: {known}"));
    }
    Contexts { path: path.to_path_buf(), current, contexts, teams, exposed: false }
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
    let name = name.to_owned();
    let urls = urls?;
    let token = sources.pop();
    Some(Context { name, urls, token, routing_key, from, server, read_only, accent })
}

/// The names of the colors that every terminal supports.
const COLORS: [&str; 7] = ["red", "green", "yellow", "blue", "magenta", "cyan", "white"];

fn parse_accent(text: &str) -> Result<String, String> {
    let digits = text.strip_prefix('#').unwrap_or_default();
    let is_hex = digits.len() == 6 && digits.chars().all(|c| c.is_ascii_hexdigit());
    if is_hex || COLORS.contains(&text) {
        Ok(text.to_owned())
    } else {
        Err(format!("expected {}, or a color such as \"#ff8800\"", COLORS.join(", ")))
    }
}

/// Parses the email address for the `From` header.
///
/// # Errors
/// Returns a message that says what is wrong and what was expected.
pub fn from(text: &str) -> Result<String, String> {
    address::email(text).map_err(|invalid| {
        format!("{}: expected a user's email address, such as \"ann@example.com\"", invalid.why)
    })
}

/// Parses the URL of a server.
///
/// # Errors
/// Returns a message that says what is wrong and what was expected.
pub fn url(text: &str) -> Result<Url, String> {
    let expected = || "expected a server URL, such as \"https://pd.example.com\"".to_owned();
    let url = address::url(text).map_err(|invalid| format!("{}: {}", invalid.why, expected()))?;
    let url = Url::parse(&url).map_err(|_| expected())?;
    let plain = url.query().is_none() && url.fragment().is_none() && url.username().is_empty();
    if plain { Ok(url) } else { Err(expected()) }
}

fn to_table(context: &Context) -> Table {
    let mut table = Table::new();
    let display = |url: &Url| url.as_str().trim_end_matches('/').to_owned();
    table["url"] = match context.urls.as_slice() {
        [one] => value(display(one)),
        several => value(several.iter().map(display).collect::<Array>()),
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
