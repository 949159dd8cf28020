//! Reads and merges configuration files (TOML, JSON or YAML), and tracks which file each object came from.

use std::collections::{BTreeMap, BTreeSet};
use std::io::Read as _;
use std::path::{Path, PathBuf};

use pd_base::config::find_hidden_space;
use pd_base::encoding;
use pd_base::kind::Kind;
use pd_wire::configuration::{self, Configuration};
use serde_json::{Value, json};

use super::discovery;
use super::schema::SCHEMA_KEY;
use crate::error::CliError;

/// Maximum total size of the files.
pub(super) const BYTES_MAX: u64 = 12 << 20;

/// The merged configuration, and the file that each object came from.
#[derive(Debug, Default)]
pub struct Files {
    pub(crate) configuration: Configuration,
    /// The ID of the team that the files are limited to.
    pub(crate) team: Option<String>,
    /// Whether the user keeps these files and will apply them again, unlike a configuration that a command builds.
    pub(crate) is_source_of_truth: bool,
    /// The objects read so far, keyed by kind. Used only while the files are being read.
    lists: BTreeMap<String, Vec<Value>>,
    /// The file that defines each object, keyed by the object's name in error messages, such as `services["api"]`.
    origins: BTreeMap<String, String>,
    /// The YAML files in directories that were not recognized as configuration files.
    pub(crate) skipped: Vec<PathBuf>,
}

impl Files {
    /// Wraps a configuration that did not come from files.
    pub fn from_configuration(configuration: Configuration) -> Self {
        Self { configuration, ..Self::default() }
    }

    /// Reads the given files and directories. `-` reads standard input.
    pub(crate) fn read(paths: &[PathBuf]) -> anyhow::Result<Self> {
        let mut files = Self::default();
        let mut bytes_left = BYTES_MAX;
        let mut already_read = BTreeSet::new();
        for path in paths {
            if path.as_os_str() == "-" {
                let mut bytes = Vec::new();
                let stdin = std::io::stdin().lock();
                let read = stdin.take(bytes_left + 1).read_to_end(&mut bytes);
                let text = read.and_then(|_| encoding::decode_strict(bytes, None));
                let text = text.map_err(|error| unreadable(Path::new("standard input"), &error))?;
                if text.trim().is_empty() {
                    let hint = "check the command that writes to it; nothing was changed";
                    return Err(CliError::usage("standard input is empty", hint).into());
                }
                files.add("standard input", &text, guess_format(&text), &mut bytes_left)?;
                continue;
            }
            reject_spreadsheet(path)?;
            let found = discovery::find(path)?;
            if found.files.is_empty() {
                let message = format!("no configuration files found in {}", path.display());
                let hint = match found.skipped.first() {
                    Some(file) => format!("to apply a YAML file such as {}, name it with -f", file.display()),
                    None => {
                        "specify a file, or a directory that contains TOML, JSON or YAML files".to_owned()
                    }
                };
                return Err(CliError::usage(message, hint).into());
            }
            files.skipped.extend(found.skipped);
            for file in found.files {
                // A file can be named both directly and through its directory.
                if !already_read.insert(canonical(&file)) {
                    continue;
                }
                let size = std::fs::metadata(&file).map_err(|error| unreadable(&file, &error))?.len();
                if size > bytes_left {
                    return Err(size_limit_error().into());
                }
                let text = encoding::read_file(&file).map_err(|error| unreadable(&file, &error))?;
                let format = FileFormat::from_extension(&file).unwrap_or_else(|| guess_format(&text));
                files.add(&file.display().to_string(), &text, format, &mut bytes_left)?;
            }
        }
        files.skipped.retain(|file| !already_read.contains(&canonical(file)));
        // Reject empty input. A failed export leaves an empty file, and applying that file would misleadingly
        // report that there are no changes.
        if files.lists.is_empty() {
            let hint = "check the command that wrote the input; nothing was changed";
            return Err(CliError::usage("the input contains no configuration", hint).into());
        }
        files.configuration =
            from_json(&json!(std::mem::take(&mut files.lists))).map_err(CliError::failed)?;
        Ok(files)
    }

    fn add(
        &mut self,
        origin: &str,
        text: &str,
        format: FileFormat,
        bytes_left: &mut u64,
    ) -> anyhow::Result<()> {
        *bytes_left = bytes_left.checked_sub(text.len() as u64).ok_or_else(size_limit_error)?;
        let part = parse(text, format).map_err(|error| CliError::failed(format!("{origin}: {error}")))?;
        let part = serde_json::to_value(part)?;
        let named = names(&part);
        for name in &named {
            if let Some(other) = self.origins.get(name).filter(|other| *other != origin) {
                let message = format!("{origin}: {name}: already defined in {other}");
                return Err(CliError::failed(message).into());
            }
        }
        self.origins.extend(named.into_iter().map(|name| (name, origin.to_owned())));
        for (kind, objects) in part.as_object().into_iter().flatten() {
            let all = self.lists.entry(kind.clone()).or_default();
            all.extend(objects.as_array().into_iter().flatten().cloned());
        }
        Ok(())
    }

    /// Prefixes an error about an object with the name of the file that defines it.
    pub(crate) fn locate(&self, error: &str) -> String {
        let matches = self.origins.iter().filter(|(name, _)| error.starts_with(*name));
        // Use the longest match, because one name may be a prefix of another.
        match matches.max_by_key(|(name, _)| name.len()) {
            Some((_, origin)) => format!("{origin}: {error}"),
            None => error.to_owned(),
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum FileFormat {
    Toml,
    Json,
    Yaml,
}

impl FileFormat {
    /// Detects the format from the file extension, ignoring case.
    pub(super) fn from_extension(file: &Path) -> Option<Self> {
        match file.extension()?.to_str()?.to_ascii_lowercase().as_str() {
            "json" => Some(Self::Json),
            "toml" => Some(Self::Toml),
            "yaml" | "yml" => Some(Self::Yaml),
            _ => None,
        }
    }
}

/// Guesses the format from the content. Text that starts with a brace is JSON, and text with a colon after its
/// first key is YAML. Valid TOML never starts in either of these ways.
fn guess_format(text: &str) -> FileFormat {
    let mut lines = text.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with('#'));
    let first = lines.next().unwrap_or_default();
    let after_key = first.trim_start_matches(|c: char| c.is_ascii_alphanumeric() || c == '_');
    match first.chars().next() {
        Some('{') => FileFormat::Json,
        _ if first == "---" || (after_key.len() < first.len() && after_key.starts_with(':')) => {
            FileFormat::Yaml
        }
        _ => FileFormat::Toml,
    }
}

/// Rejects spreadsheets and calendars, with a hint to use `pd import` instead.
fn reject_spreadsheet(path: &Path) -> Result<(), CliError> {
    let extension = path.extension().unwrap_or_default().to_string_lossy().to_lowercase();
    let file = encoding::shell_quote(&path.display().to_string());
    let hint = match extension.as_str() {
        "ics" => format!("use `pd import rota {file}` for shifts, or `pd calendar` for time off"),
        "csv" | "tsv" | "xlsx" | "xls" | "ods" => {
            format!("use `pd import people {file}` or `pd import rota {file}`")
        }
        _ => return Ok(()),
    };
    Err(CliError::usage(format!("{file} is not a configuration file"), hint))
}

fn size_limit_error() -> CliError {
    CliError::usage("the total size of the files exceeds 12 MiB", "apply them separately")
}

pub(super) fn unreadable(path: &Path, error: &std::io::Error) -> anyhow::Error {
    let hint = match error.kind() {
        std::io::ErrorKind::InvalidData => "files must be encoded as UTF-8 or UTF-16",
        _ => "check the path and file permissions",
    };
    CliError::usage(format!("cannot read {}: {error}", path.display()), hint).into()
}

fn canonical(file: &Path) -> PathBuf {
    file.canonicalize().unwrap_or_else(|_| file.to_owned())
}

pub fn parse(text: &str, format: FileFormat) -> Result<Configuration, String> {
    parse_as(text, format).map_err(|error| match find_hidden_space(text) {
        Some(cause) => format!("{error}\n  {cause}"),
        None => error,
    })
}

fn parse_as(text: &str, format: FileFormat) -> Result<Configuration, String> {
    let mut value: Value = match format {
        FileFormat::Json => serde_json::from_str(text).map_err(|error| format!("invalid JSON: {error}"))?,
        FileFormat::Yaml => serde_saphyr::from_str(text).map_err(|error| {
            format!("invalid YAML: {}", error.to_string().lines().next().unwrap_or_default())
        })?,
        FileFormat::Toml => {
            let value: toml::Value =
                toml::from_str::<toml::Table>(text).map(toml::Value::Table).map_err(|error| {
                    let line = error.span().map(|span| text[..span.start].matches('\n').count() + 1);
                    let line = line.map(|line| format!(" (line {line})")).unwrap_or_default();
                    format!("invalid TOML: {}{line}", error.message().lines().next().unwrap_or_default())
                })?;
            toml_to_json(value)
        }
    };
    // Treat an empty YAML file as an empty configuration, like an empty TOML file.
    if value.is_null() && matches!(format, FileFormat::Yaml) {
        return Ok(Configuration::default());
    }
    if let Some(keys) = value.as_object_mut() {
        keys.remove(SCHEMA_KEY);
    }
    from_json(&value)
}

/// Deserializes the configuration from JSON. Every file format is converted to JSON first, because each additional
/// deserializer for this large type slows down the build.
pub(crate) fn from_json(value: &Value) -> Result<Configuration, String> {
    serde_path_to_error::deserialize(value).map_err(|error| {
        let path = object_path(value, &error.path().to_string());
        let error = error.into_inner().to_string();
        // YAML reads an unquoted phone number as a number.
        let is_number =
            ["invalid type: integer", "invalid type: floating"].iter().any(|start| error.starts_with(start));
        let hint =
            if is_number && error.ends_with("expected a string") { "; put the value in quotes" } else { "" };
        format!("{path}: {error}{hint}")
    })
}

/// Replaces the index in a path such as `services[3].urgency` with the object's name, if it has one.
fn object_path(value: &Value, path: &str) -> String {
    let named = path.split_once('[').and_then(|(kind, rest)| {
        let (index, rest) = rest.split_once(']')?;
        let item = &value[kind][index.parse::<usize>().ok()?];
        let name = item["name"].as_str().or(item["email"].as_str()).or(item["description"].as_str())?;
        Some(format!("{kind}[\"{name}\"]{rest}"))
    });
    named.unwrap_or_else(|| if path == "." { "the file".to_owned() } else { path.to_owned() })
}

/// Converts a TOML value to JSON. Datetimes become strings.
fn toml_to_json(value: toml::Value) -> Value {
    match value {
        toml::Value::String(text) => Value::String(text),
        toml::Value::Integer(number) => number.into(),
        toml::Value::Float(number) => number.into(),
        toml::Value::Boolean(flag) => flag.into(),
        toml::Value::Datetime(at) => Value::String(at.to_string()),
        toml::Value::Array(items) => items.into_iter().map(toml_to_json).collect(),
        toml::Value::Table(parts) => {
            parts.into_iter().map(|(name, value)| (name, toml_to_json(value))).collect()
        }
    }
}

/// Returns the names of a file's objects, as they appear in error messages.
fn names(part: &Value) -> Vec<String> {
    let named = |(kind, field): (Kind, Option<&str>)| {
        let kind = kind.names().plural;
        let Some(objects) = part[kind].as_array() else { return Vec::new() };
        let Some(field) = field else { return vec![kind.to_owned()] };
        let names = objects.iter().filter_map(|object| object[field].as_str());
        names.map(|name| format!("{kind}[\"{}\"]", name.trim())).collect()
    };
    configuration::kinds().flat_map(named).collect()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a test may fail")]

    use super::*;

    fn files(all: &[(&str, &str)]) -> anyhow::Result<Files> {
        let folder = tempfile::tempdir().unwrap();
        for (name, text) in all {
            let path = folder.path().join(name);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, text).unwrap();
        }
        Files::read(&[folder.path().to_owned()])
    }

    #[test]
    fn objects_from_nested_directories_are_traced_to_their_files() {
        let merged = files(&[
            ("b.toml", "[[services]]\nname = \"api\"\nescalation_policy = \"default\"\n"),
            ("deep/a.json", r#"{"users": [{"email": "ann@example.org", "name": "Ann"}]}"#),
            (".hidden.toml", "nonsense"),
            ("README.md", "nonsense"),
            ("c.yaml", "nonsense"),
        ])
        .unwrap();
        assert!(matches!(&merged.skipped[..], [only] if only.ends_with("c.yaml")));
        assert_eq!(merged.configuration.users.as_ref().unwrap()[0].name, "Ann");
        assert_eq!(merged.configuration.schedules, None);
        assert!(merged.locate("services[\"api\"].urgency: bad").contains("b.toml: services"));
        assert!(merged.locate("users[\"ann@example.org\"].role: bad").contains("a.json: users"));
        assert_eq!(merged.locate("elsewhere: bad"), "elsewhere: bad");
    }

    #[test]
    fn error_messages_include_file_object_and_field() {
        let check = |name: &str, text: &str, parts: &[&str]| {
            let error = files(&[(name, text)]).unwrap_err().to_string();
            for part in parts {
                assert!(error.contains(part), "{text}: {error}");
            }
        };
        check("a.toml", "[[services]]\nname = \n", &["a.toml: invalid TOML", "line 2"]);
        check("a.json", "{", &["a.json: invalid JSON"]);
        check(
            "a.toml",
            "[[service]]\n",
            &["a.toml: service: unknown field `service`, expected one of `users`"],
        );
        check(
            "a.toml",
            "[[services]]\nname = \"api\"\nescalation_policy = \"default\"\nurgncy = \"high\"\n",
            &["services[\"api\"].urgncy: unknown field `urgncy`"],
        );
        check(
            "a.toml",
            "[[schedules]]\nname = \"primary\"\n",
            &["schedules[\"primary\"]", "missing field `time_zone`"],
        );
        check("a.toml", "[[users]]\nemail = 5\nname = \"Ann\"\n", &["users[\"Ann\"].email: invalid type"]);
        check("a.md", "", &["no configuration files found"]);
    }

    #[test]
    fn json_toml_and_yaml_yield_the_same_configuration() {
        let json = r#"{"services": [{"name": "Kühlung", "escalation_policy": "default"}]}"#;
        let toml = "# all of it\n[[services]]\nname = \"Kühlung\"\nescalation_policy = \"default\"\n";
        let yaml = "# all of it\nservices:\n  - name: Kühlung\n    escalation_policy: default\n";
        for (text, format) in [(json, FileFormat::Json), (toml, FileFormat::Toml), (yaml, FileFormat::Yaml)] {
            assert_eq!(guess_format(text), format, "{text}");
            assert_eq!(parse(text, format), parse(json, FileFormat::Json), "{text}");
        }
        assert_eq!(FileFormat::from_extension(Path::new("a.b.YML")), Some(FileFormat::Yaml));
        assert!(
            files(&[("compose.yaml", "services: {}")]).is_err(),
            "a directory containing only other tools' files should be an error"
        );
    }

    #[test]
    fn object_defined_in_two_files_is_rejected() {
        let text = "[[services]]\nname = \"api\"\nescalation_policy = \"default\"\n";
        let error = files(&[("a.toml", text), ("b.toml", text)]).unwrap_err().to_string();
        assert!(
            error.contains("b.toml: services[\"api\"]: already defined in") && error.ends_with("a.toml"),
            "{error}"
        );
    }

    #[test]
    fn toml_datetimes_are_preserved_as_written() {
        let text = "[[schedules]]\nname = \"p\"\ntime_zone = \"UTC\"\n[[schedules.layers]]\nname = \"l\"\n\
                    users = []\nrotation_start = 2026-01-05T09:00:00\nturn = \"7d\"\nend = 2027-01-01T00:00:00Z\n";
        let read = parse(text, FileFormat::Toml).unwrap();
        let layer = &read.schedules.unwrap()[0].layers[0];
        assert_eq!(layer.rotation_start, "2026-01-05T09:00:00");
        assert_eq!(layer.end.as_deref(), Some("2027-01-01T00:00:00Z"));
    }
}
