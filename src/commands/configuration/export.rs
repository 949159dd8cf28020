//! `pd export`: prints the configuration in the format that `pd apply` reads.

use pd_base::kind::Kind;
use pd_client::Client;
use pd_wire::configuration::{self, Configuration};
use pd_wire::endpoints;
use pd_wire::rest::envelope::One;
use toml_edit::visit_mut::VisitMut;
use toml_edit::{Array, DocumentMut, Formatted, InlineTable, Item, Table, Value};

use super::apply::files;
use crate::error::{CliError, Exit};
use crate::lookup;
use crate::output::{Format, escape_json, pretty};
use crate::session::Session;
use crate::team_scope::require_support;

const EXAMPLES: &str = "\
Examples:
  $ pd export > oncall.toml
  $ pd export --team payments > payments.toml
  $ pd export --only schedules,escalation_policies
  $ pd export -o json > oncall.json";

/// The keys of lists whose items are short enough to be written inline, one item per line.
const INLINE: [&str; 12] = [
    "depends_on",
    "conditions",
    "actions",
    "members",
    "contact_methods",
    "notification_rules",
    "restrictions",
    "targets",
    "integrations",
    "support_hours",
    "grouping",
    "weekly",
];

/// Export the configuration
///
/// Prints users, teams, schedules, policies, services, heartbeats, event rules and maintenance windows in the format
/// that `pd apply` reads, for use on this or another installation. Objects refer to each other by name. Applying the
/// export to the same installation changes nothing.
///
/// The export omits webhook secrets but includes routing keys, so an output file is made readable only by its owner.
#[derive(Debug, clap::Args)]
#[command(after_long_help = EXAMPLES)]
pub struct Args {
    #[arg(long, value_name = "KINDS", value_delimiter = ',')]
    #[arg(help = format!("Export only these object types: {}", known_kinds().join(", ")))]
    only: Vec<String>,
    /// Export only this team's objects, for `pd apply --team`
    #[arg(long, value_name = "TEAM")]
    team: Option<String>,
}

pub async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    if args.team.is_some() && !client.target().is_pagerduty() {
        require_support(&client, "limit this command to a team", "omit --team").await?;
    }
    let call = match &args.team {
        Some(name) => endpoints::EXPORT_TEAM.call_at(&lookup::id(&client, Kind::Team, name).await?),
        None => endpoints::EXPORT_CONFIGURATION.call(),
    };
    let One(all) = client.call(&call).await?.json::<One<Configuration>>()?;
    let configuration = only(all, &args.only)?;
    let value = serde_json::to_value(&configuration)?;
    session.out.restrict_file();
    if !session.out.is_unchanged() || session.out.format() == Format::Yaml {
        let now = session.now();
        session.out.object("configuration", &value, |_| String::new(), now)?;
        return Ok(Exit::Ok);
    }
    let text = match session.out.format() {
        Format::Json => pretty(&value),
        Format::Jsonl => escape_json(&value.to_string()),
        Format::Table | Format::Wide => toml_of(&configuration)?,
        Format::Yaml | Format::Csv | Format::Name => {
            return Err(CliError::usage(
                "the configuration can only be exported as TOML, YAML or JSON",
                "omit -o for TOML, or use -o yaml or -o json",
            )
            .into());
        }
    };
    session.out.raw(format!("{}\n", text.trim_end()).as_bytes())?;
    Ok(Exit::Ok)
}

pub async fn current(client: &Client) -> anyhow::Result<Configuration> {
    Ok(client.call(&endpoints::EXPORT_CONFIGURATION.call()).await?.json::<One<Configuration>>()?.0)
}

/// Returns the object kinds that configuration files support, named as they are in the files.
fn known_kinds() -> Vec<&'static str> {
    configuration::kinds().map(|(kind, _)| kind.names().plural).collect()
}

fn only(all: Configuration, kinds: &[String]) -> anyhow::Result<Configuration> {
    if kinds.is_empty() {
        return Ok(all);
    }
    let known = known_kinds();
    if let Some(other) = kinds.iter().find(|kind| !known.contains(&kind.trim())) {
        let hint = format!("valid types: {}", known.join(", "));
        return Err(CliError::usage(format!("unknown object type `{other}`"), hint).into());
    }
    let mut all = serde_json::to_value(all)?;
    if let Some(lists) = all.as_object_mut() {
        lists.retain(|name, _| kinds.iter().any(|kind| kind.trim() == name));
    }
    Ok(files::from_json(&all).map_err(CliError::failed)?)
}

/// Serializes the configuration as TOML that looks handwritten, with short items inline.
pub fn toml_of(configuration: &Configuration) -> anyhow::Result<String> {
    let mut document: DocumentMut = toml::to_string(configuration)?.parse()?;
    tidy(document.as_table_mut());
    ControlEscaper.visit_document_mut(&mut document);
    Ok(document.to_string())
}

/// Replaces control characters in strings with JSON escape sequences, which are also valid in TOML.
struct ControlEscaper;

impl VisitMut for ControlEscaper {
    fn visit_string_mut(&mut self, text: &mut Formatted<String>) {
        let quoted = serde_json::Value::from(text.value().as_str()).to_string();
        let escaped = escape_json(&quoted);
        if escaped != quoted
            && let Ok(Value::String(mut written)) = escaped.parse()
        {
            written.decor_mut().clone_from(text.decor());
            *text = written;
        }
    }
}

fn tidy(table: &mut Table) {
    let keys: Vec<String> = table.iter().map(|(key, _)| key.to_owned()).collect();
    for key in keys {
        let Some(item) = table.get_mut(&key) else { continue };
        let inline = INLINE.contains(&key.as_str()) || key == "set";
        let old = std::mem::take(item);
        *item = if inline { format_inline(old) } else { format_as_tables(old) };
        // Clear the formatting that the key had as a table header.
        if let Some(mut key) = table.key_mut(&key).filter(|_| inline) {
            key.leaf_decor_mut().clear();
        }
    }
}

/// Formats an item as tables with headers, and tidies their contents recursively.
fn format_as_tables(item: Item) -> Item {
    match item.into_array_of_tables() {
        Ok(mut tables) => {
            if tables.is_empty() {
                return Item::Value(Value::Array(Array::new()));
            }
            tables.iter_mut().for_each(tidy);
            Item::ArrayOfTables(tables)
        }
        Err(Item::Table(mut table)) => {
            tidy(&mut table);
            Item::Table(table)
        }
        Err(item) => item,
    }
}

/// Formats an item as an inline value, with one array element per line.
fn format_inline(item: Item) -> Item {
    let Ok(mut value) = item.into_value() else { return Item::None };
    if let Some(array) = value.as_array_mut().filter(|array| !array.is_empty()) {
        let is_multiline = array.len() > 1;
        for element in array.iter_mut() {
            if let Some(table) = element.as_inline_table_mut() {
                InlineTable::fmt(table);
            }
            element.decor_mut().set_prefix(if is_multiline { "\n    " } else { "" });
            element.decor_mut().set_suffix("");
        }
        array.set_trailing(if is_multiline { "\n" } else { "" });
        array.set_trailing_comma(is_multiline);
    }
    Item::Value(value)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;
    use pd_wire::configuration::Team;

    #[test]
    fn exported_control_characters_round_trip_as_escape_sequences() {
        let written = "a\u{202e}b\u{9b}\u{1b} 'c' \"d\"\\\nmی\u{200c}خ";
        let team = Team { name: written.to_owned(), ..Team::default() };
        let all = Configuration { teams: Some(vec![team]), ..Configuration::default() };
        let text = toml_of(&all).unwrap();
        assert!(!text.contains(['\u{202e}', '\u{9b}', '\u{1b}']), "{text:?}");
        assert!(text.contains('\u{200c}'), "{text:?}");
        assert_eq!(files::parse(&text, files::FileFormat::Toml).unwrap(), all);
    }
}
