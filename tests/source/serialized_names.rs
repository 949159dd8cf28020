//! Compares every serialized name with `serialized_names.txt`. Set `PD_UPDATE_NAMES=1` to regenerate that file.
//!
//! Serde and strum derive stored and transmitted names from Rust names, so a rename can change the storage format, the API
//! or the configuration without a compiler error. The golden files catch this only for the fields that they contain.
//!
//! The snapshot has one line for each type. It omits the type's own name and location, so that types can be renamed and
//! moved freely.

use std::collections::BTreeMap;
use std::fs;

use heck::{ToKebabCase as _, ToSnakeCase as _};
use serde_derive_internals::ast::{Container, Data, Field};
use serde_derive_internals::attr::TagType;
use serde_derive_internals::{Ctxt, Derive};
use syn::punctuated::Punctuated;
use syn::visit::{self, Visit};
use syn::{Attribute, DeriveInput, Expr, ExprLit, ItemEnum, ItemMod, ItemStruct, Lit, Meta, Token};

use crate::{is_test_file, repository, sources};

const SNAPSHOT: &str = "tests/source/serialized_names.txt";

const SERDE_DERIVES: &[&str] = &["Serialize", "Deserialize"];
const STRUM_DERIVES: &[&str] = &["AsRefStr", "Display", "EnumString", "IntoStaticStr", "VariantNames"];

/// A line of the snapshot, and the place in the source that it was generated from.
struct Names {
    line: String,
    origin: String,
}

#[test]
fn serialized_names_match_the_snapshot() {
    let mut current = metrics();
    for source in sources("src").iter().filter(|source| !is_test_file(&source.path)) {
        current.extend(names_in(&source.path, &source.text));
    }
    current.sort_by(|a, b| a.line.cmp(&b.line));

    let snapshot = repository().join(SNAPSHOT);
    if std::env::var_os("PD_UPDATE_NAMES").is_some() {
        let text: String = current.iter().map(|names| format!("{}\n", names.line)).collect();
        fs::write(&snapshot, text).unwrap();
    }
    let differences = differences(&fs::read_to_string(snapshot).unwrap(), &current);
    assert!(
        differences.is_empty(),
        "serialized names changed:\n{}\n\nAfter a rename, keep the old name with `#[serde(rename = \"…\")]`. \
         If you only added names, run this test with PD_UPDATE_NAMES=1.",
        differences.join("\n")
    );
}

#[test]
fn rename_is_reported_only_if_serialized_form_changes() {
    let lines = |code: &str| -> Vec<String> {
        names_in("example.rs", code).into_iter().map(|names| names.line).collect()
    };
    let original = lines("#[derive(Serialize)] struct Page { sent_at: u64, user: u64 }");
    assert_eq!(original, ["struct {sent_at, user}"]);
    assert_ne!(lines("#[derive(Serialize)] struct Page { at: u64, user: u64 }"), original);
    assert_eq!(
        lines(r#"#[derive(Serialize)] struct Call { #[serde(rename = "sent_at")] at: u64, user: u64 }"#),
        original
    );
    assert_eq!(
        lines(
            r#"#[derive(Deserialize, strum::Display)]
            #[serde(rename_all = "snake_case")]
            #[strum(serialize_all = "kebab-case")]
            enum Hold { TimeOff { #[serde(alias = "end")] until: u64 }, #[strum(serialize = "x")] Paused }"#
        ),
        ["enum time_off{until=end} | paused", "text time-off | x"]
    );
}

/// Returns the lines that appear only in the snapshot or only in the current code, in diff format.
fn differences(snapshot: &str, current: &[Names]) -> Vec<String> {
    // Several types can produce the same line, so count the occurrences of each line.
    let mut unmatched = BTreeMap::<&str, usize>::new();
    for line in snapshot.lines() {
        *unmatched.entry(line).or_default() += 1;
    }
    let mut differences = Vec::new();
    for names in current {
        match unmatched.get_mut(names.line.as_str()) {
            Some(count @ 1..) => *count -= 1,
            _ => differences.push(format!("+ {}\n  in {}", names.line, names.origin)),
        }
    }
    let missing = unmatched.iter().filter(|(_, count)| **count > 0);
    differences.extend(missing.map(|(line, _)| format!("- {line}")));
    differences
}

/// Returns the metrics with their types and labels, as listed on the metrics reference page. Another test checks
/// that page against a running server.
fn metrics() -> Vec<Names> {
    const REFERENCE: &str = "docs/reference/metrics.md";
    let reference = fs::read_to_string(repository().join(REFERENCE)).unwrap().replace('`', "");
    let mut metrics = Vec::new();
    for row in reference.lines().filter(|row| row.starts_with("| pd_")) {
        let cells: Vec<&str> = row.split('|').map(str::trim).collect();
        let line = format!("metric {} {} {{{}}}", cells[1], cells[2], cells[3]);
        metrics.push(Names { line, origin: REFERENCE.to_owned() });
    }
    metrics
}

fn names_in(path: &str, code: &str) -> Vec<Names> {
    let mut collector = Collector { path, found: Vec::new() };
    collector.visit_file(&syn::parse_file(code).unwrap_or_else(|error| panic!("{path}: {error}")));
    collector.found
}

struct Collector<'a> {
    path: &'a str,
    found: Vec<Names>,
}

impl Visit<'_> for Collector<'_> {
    fn visit_item_mod(&mut self, module: &ItemMod) {
        if module.ident != "tests" {
            visit::visit_item_mod(self, module);
        }
    }

    fn visit_item_struct(&mut self, item: &ItemStruct) {
        if derives_any(&arguments(&item.attrs, "derive"), SERDE_DERIVES) {
            self.add(&item.ident, serde_names(&item.clone().into()));
        }
    }

    fn visit_item_enum(&mut self, item: &ItemEnum) {
        let derives = arguments(&item.attrs, "derive");
        if derives_any(&derives, SERDE_DERIVES) {
            self.add(&item.ident, serde_names(&item.clone().into()));
        }
        if derives_any(&derives, STRUM_DERIVES) {
            self.add(&item.ident, Some(strum_names(item, &arguments(&item.attrs, "strum"))));
        }
        // `EnumDiscriminants` generates a second enum with its own attributes.
        let discriminants = arguments(&item.attrs, "strum_discriminants");
        if derives_any(&nested(&discriminants, "derive"), STRUM_DERIVES) {
            self.add(&item.ident, Some(strum_names(item, &nested(&discriminants, "strum"))));
        }
    }
}

impl Collector<'_> {
    fn add(&mut self, name: &syn::Ident, line: Option<String>) {
        if let Some(line) = line {
            self.found.push(Names { line, origin: format!("`{name}`, {}", self.path) });
        }
    }
}

/// Returns the names that serde uses for a type, or `None` if the type has no serialized names, as with a newtype.
fn serde_names(item: &DeriveInput) -> Option<String> {
    let errors = Ctxt::new();
    let container = Container::from_ast(&errors, item, Derive::Deserialize, &item.ident);
    errors.check().unwrap();
    let container = container.filter(|container| !container.attrs.transparent())?;
    let variants = match &container.data {
        Data::Struct(_, fields) => return field_names(fields).map(|names| format!("struct {names}")),
        Data::Enum(variants) => variants,
    };
    let tag = match container.attrs.tag() {
        TagType::External => String::new(),
        TagType::Internal { tag } => format!("(tag {tag}) "),
        TagType::Adjacent { tag, content } => format!("(tag {tag}, content {content}) "),
        TagType::None => "(untagged) ".to_owned(),
    };
    let mut names = Vec::new();
    for variant in variants {
        let name = if matches!(container.attrs.tag(), TagType::None) || variant.attrs.untagged() {
            "_".to_owned()
        } else {
            let aliases = variant.attrs.aliases().iter().map(|alias| alias.value.as_str());
            with_aliases(&variant.attrs.name().serialize_name().value, aliases)
        };
        names.push(name + &field_names(&variant.fields).unwrap_or_default());
    }
    Some(format!("enum {tag}{}", names.join(" | ")))
}

fn field_names(fields: &[Field<'_>]) -> Option<String> {
    let mut names = Vec::new();
    for field in fields {
        let is_skipped = field.attrs.skip_serializing() && field.attrs.skip_deserializing();
        if field.attrs.flatten() {
            names.push("..".to_owned());
        } else if field.original.ident.is_some() && !is_skipped {
            let aliases = field.attrs.aliases().iter().map(|alias| alias.value.as_str());
            names.push(with_aliases(&field.attrs.name().serialize_name().value, aliases));
        }
    }
    (!names.is_empty()).then(|| format!("{{{}}}", names.join(", ")))
}

/// Formats the serialized name followed by its accepted aliases, as `name=alias`.
fn with_aliases<'a>(name: &'a str, aliases: impl Iterator<Item = &'a str>) -> String {
    let mut names = vec![name];
    names.extend(aliases.filter(|alias| *alias != name));
    names.join("=")
}

/// Returns the strings that strum converts the variants to or from.
fn strum_names(item: &ItemEnum, options: &[Meta]) -> String {
    let style = string_value(options, "serialize_all");
    let mut names = Vec::new();
    for variant in &item.variants {
        let name = variant.ident.to_string();
        let derived = match style.as_deref() {
            None => name,
            Some("lowercase") => name.to_lowercase(),
            Some("snake_case") => name.to_snake_case(),
            Some("kebab-case") => name.to_kebab_case(),
            Some(other) => panic!("add strum's style `{other}` here"),
        };
        names.push(string_value(&arguments(&variant.attrs, "strum"), "serialize").unwrap_or(derived));
    }
    format!("text {}", names.join(" | "))
}

fn derives_any(derives: &[Meta], traits: &[&str]) -> bool {
    let mut names = derives.iter().filter_map(|derive| derive.path().segments.last());
    names.any(|name| traits.iter().any(|expected| name.ident == expected))
}

/// Returns the arguments of all `#[name(…)]` attributes.
fn arguments(attributes: &[Attribute], name: &str) -> Vec<Meta> {
    nested(attributes.iter().map(|attribute| &attribute.meta), name)
}

/// Returns the arguments of every `name(…)` list in `metas`.
fn nested<'a>(metas: impl IntoIterator<Item = &'a Meta>, name: &str) -> Vec<Meta> {
    let lists = metas.into_iter().filter(|meta| meta.path().is_ident(name)).map(Meta::require_list);
    lists
        .flat_map(|list| {
            list.unwrap().parse_args_with(Punctuated::<Meta, Token![,]>::parse_terminated).unwrap()
        })
        .collect()
}

/// Returns the value of `name = "…"` in `metas`.
fn string_value(metas: &[Meta], name: &str) -> Option<String> {
    let pair = metas.iter().find(|meta| meta.path().is_ident(name))?.require_name_value().ok()?;
    match &pair.value {
        Expr::Lit(ExprLit { lit: Lit::Str(text), .. }) => Some(text.value()),
        _ => None,
    }
}
