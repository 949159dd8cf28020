//! Configuration as code: exports the state, reads configuration files, and computes what a file would change.
//!
//! Everything here is pure. [`export()`] takes a state, [`read()`] takes a file and a state, and [`changes`] takes
//! two files. To make a plan, the update is applied to a copy of the state using the domain's rules, and the
//! exports from before and after are compared. A plan therefore always matches what the update will do.
//!
//! Each kind of object has its own module here, and an entry in `section`.

mod business_service;
mod effect;
mod event_rule;
mod forward;
mod heartbeat;
mod integration;
mod object;
pub mod orchestration;
mod orchestration_plan;
mod plan;
mod policy;
mod reader;
pub mod sandbox;
mod schedule;
mod schedule_notes;
mod service;
mod tag;
mod team;
mod team_channel;
mod team_scope;
#[cfg(test)]
mod tests;
pub mod text;
mod user;
mod webhook;
mod window;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;

use pd_base::ids::Ids;
use pd_base::kind::Kind;
use pd_base::time::Timestamp;
use pd_domain::command::desired::Deletion;
use pd_domain::event::routing_key::RoutingKey;
use pd_domain::id::{ObjectId, PriorityId, UserId};
use pd_domain::notification::forward::Forward;
use pd_domain::notification::team_channel::TeamChannel;
use pd_domain::notification::webhook::WebhookSubscription;
use pd_domain::object::sealed::Sealed;
use pd_domain::object::tag::Tag;
use pd_domain::on_call::policy::EscalationPolicy;
use pd_domain::on_call::schedule::Schedule;
use pd_domain::query::privacy::Viewer;
use pd_domain::service::Service;
use pd_domain::service::business_service::BusinessService;
use pd_domain::service::heartbeat::Heartbeat;
use pd_domain::service::maintenance::MaintenanceWindow;
use pd_domain::state::State;
use pd_domain::state::tables::InState;
use pd_domain::system::config_source::ConfigItem;
use pd_domain::user::User;
use pd_domain::user::team::Team;
use pd_pipeline::keyring::Keyring;
use pd_wire::configuration::Configuration;

use self::object::Section;

pub use effect::{effects, to_wire as shift_changes};
pub use event_rule::replaced_fields;
pub use forward::requested_forward;
pub use heartbeat::cron_of;
pub use integration::checked_setup;
pub use object::Unmanaged;
pub use plan::{changes, digest};
pub use reader::DesiredConfig;
pub use team_scope::changes_outside_team;

/// The context needed to export and read configuration.
#[derive(Clone, Copy, Debug)]
pub struct ConfigContext<'a> {
    pub state: &'a State,
    /// Encrypts and decrypts contact data.
    pub keyring: &'a Keyring,
    /// Generates keys.
    pub ids: &'a dyn Ids,
    pub priorities: &'a BTreeMap<String, PriorityId>,
    pub address_rules: &'a pd_channels::AddressRules,
    /// The current time. Windows and layers that have already ended are neither exported nor read.
    pub now: Timestamp,
    /// The team that the configuration is limited to, or `None` for the whole account.
    pub team: Option<&'a Team>,
    /// If set, all other existing objects are left out, which makes editing one object fast in a large account.
    pub only: Option<&'a BTreeSet<ObjectId>>,
}

/// Returns the file section for a kind of object, or `None` if that kind cannot appear in files.
fn section(kind: Kind) -> Option<Section> {
    Some(match kind {
        Kind::User => Section::of::<User>(),
        Kind::Team => Section::of::<Team>(),
        Kind::TeamChannel => Section::of::<TeamChannel>(),
        Kind::Schedule => Section::of::<Schedule>(),
        Kind::Policy => Section::of::<EscalationPolicy>(),
        Kind::Service => Section::of::<Service>(),
        Kind::Heartbeat => Section::of::<Heartbeat>(),
        Kind::EventRule => event_rule::SECTION,
        Kind::Window => Section::of::<MaintenanceWindow>(),
        Kind::Webhook => Section::of::<WebhookSubscription>(),
        Kind::Forward => Section::of::<Forward>(),
        Kind::BusinessService => Section::of::<BusinessService>(),
        Kind::Tag => Section::of::<Tag>(),
        Kind::Calendar | Kind::Feed | Kind::Token | Kind::Priority => return None,
    })
}

/// Returns all sections, in the order that their objects are created.
fn sections() -> impl DoubleEndedIterator<Item = Section> {
    Kind::ALL.iter().filter_map(|kind| section(*kind))
}

/// How addresses and secrets are exported.
#[derive(Clone, Copy)]
enum Secrets<'a> {
    /// Addresses are redacted for this viewer, and secrets are omitted.
    VisibleTo(&'a Viewer<'a>),
    /// All addresses are included. Secrets, and the keys in this set, are replaced by markers.
    Marked(&'a BTreeSet<String>),
}

/// Exports every object that can appear in a configuration file, redacted for `viewer`. The objects of each kind
/// are sorted by name, and the parts within an object keep their order.
///
/// Secrets are omitted. Keys are not redacted here, because the API already redacts them from every response to a
/// user who may not see them.
pub fn export(cx: ConfigContext<'_>, viewer: &Viewer<'_>) -> Configuration {
    export_all(cx, Secrets::VisibleTo(viewer))
}

/// Exports the configuration with markers in place of secrets, so that a changed secret shows up in a plan. Keys
/// that were just generated are also replaced by a marker, because they differ on every run.
pub fn export_marked(cx: ConfigContext<'_>, generated_keys: &BTreeSet<String>) -> Configuration {
    export_all(cx, Secrets::Marked(generated_keys))
}

fn export_all(cx: ConfigContext<'_>, secrets: Secrets<'_>) -> Configuration {
    let mut file = Configuration::default();
    for section in Kind::ALL.iter().filter(|kind| cx.includes_kind(**kind)).filter_map(|kind| section(*kind))
    {
        (section.export)(cx, secrets, &mut file);
    }
    file
}

/// Reads a configuration file. Wherever the file contains a redacted value from an export, the existing value is
/// kept.
///
/// # Errors
/// Returns all errors in the file, each naming the object and the field.
pub fn read(cx: ConfigContext<'_>, mut file: Configuration) -> Result<DesiredConfig, Vec<String>> {
    team_scope::prepare(cx, &mut file)?;
    let mut reader = reader::Reader::new(cx, &file);
    for section in sections() {
        (section.read)(&mut reader, &mut file);
    }
    let mut unmanaged: Vec<_> = sections().rev().flat_map(|section| (section.unmanaged)(&reader)).collect();
    // Delete contact methods before users, and subteams before their parent teams.
    unmanaged.sort_by_cached_key(|object| match object.deletion {
        Deletion::User(_) => (2, Reverse(0)),
        Deletion::Team(id) => (1, Reverse(cx.state.team_lineage(id).count())),
        _ => (0, Reverse(0)),
    });
    reader.finish(unmanaged)
}

/// Returns the existing objects that a file defines, other than users.
pub fn items_in(cx: ConfigContext<'_>, file: Configuration) -> Vec<ConfigItem> {
    let mut file = Configuration { users: None, ..file };
    sections().flat_map(|section| (section.items)(cx, &mut file)).collect()
}

impl Secrets<'_> {
    fn key(self, key: RoutingKey) -> Option<String> {
        let key = key.to_string();
        let is_marked = matches!(self, Self::Marked(generated) if generated.contains(&key));
        Some(if is_marked { "(drawn)".to_owned() } else { key })
    }
}

impl ConfigContext<'_> {
    /// Decrypts a user's contact data.
    fn open(self, user: &User, sealed: &Sealed) -> String {
        self.keyring.open(&user.key, sealed).unwrap_or_else(|error| format!("({error})"))
    }

    fn email(self, id: UserId) -> String {
        let user = self.state.users.get(&id);
        user.map_or_else(|| id.to_string(), |user| self.open(user, &user.email))
    }

    /// Returns the name of an object, or its ID if it does not exist.
    fn name<T: InState<Id: Display>>(self, id: T::Id) -> String {
        T::table(self.state).get(&id).map_or_else(|| id.to_string(), |object| object.name().to_owned())
    }
}

/// Returns a marker that changes when the secret does, but reveals nothing else about it.
fn secret_mark(secret: &Sealed) -> String {
    format!("(secret {})", secret.fingerprint.chars().take(8).collect::<String>())
}
