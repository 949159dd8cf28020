//! What is being edited, and where it is in a configuration file.

use pd_api::configuration::edit::{self, Edit};
use pd_api::rest::auth::sha256_hex;
use pd_api::rest::error::Error;
use pd_base::integration::IntegrationKind;
use pd_base::kind::Kind;
use pd_domain::access::Access::{Administer, Configure};
use pd_domain::command::desired::Deletion;
use pd_domain::id::{IntegrationId, ObjectId, ServiceId};
use pd_domain::object::fold_name;
use pd_domain::query::ownership::Teams;
use pd_domain::state::State;
use pd_domain::system::config_source::ConfigItem;
use pd_wire::configuration::Rename;
use serde_json::{Value, json};

use super::field::{Field, items, take};
use super::forms::{self, Form};
use crate::context::AppContext;
use crate::frame::query;
use crate::picker::SERVICES;

/// The parts of a service that stay unchanged if a file omits them.
const SERVICE_PARTS: [&str; 4] = ["integrations", "event_rules", "orchestration", "depends_on"];

/// The last field of each variant is `None` for something that does not exist yet.
#[derive(Clone)]
pub(crate) enum Subject {
    Object(Kind, Option<ObjectId>),
    Integration(ServiceId, Option<IntegrationId>),
    /// A service's rule or a global one, identified by its name.
    Rule(Option<ServiceId>, Option<String>),
}

impl Subject {
    /// Reads the subject of a request, and checks that the user may change it.
    pub(super) fn requested(cx: &AppContext, collection: &str) -> Result<Self, Error> {
        let unknown = || Error::not_found("this page does not exist");
        let id = cx.cx.query.get("id");
        let object_id = || id.map(str::parse::<ObjectId>).transpose().map_err(|_| unknown());
        let service = cx.cx.query.get("service").map(|typed| SERVICES.resolve(cx, typed)).transpose();
        let service = service.map_err(Error::not_found)?.map(|(_, id)| ServiceId::from(id));
        let subject = match Kind::from_plural(collection) {
            Some(Kind::EventRule) => Self::Rule(service, id.map(str::to_owned)),
            Some(Kind::User) if id.is_none() => return Err(unknown()),
            Some(kind) if forms::of(kind).is_some() => Self::Object(kind, object_id()?),
            None if collection == "integrations" => {
                Self::Integration(service.ok_or_else(unknown)?, object_id()?.map(Into::into))
            }
            _ => return Err(unknown()),
        };
        let state = &cx.cx.state;
        let action = format!("change this {}", subject.form().noun);
        match subject.item() {
            // The plan alone decides about a window, because a team may take its services out of a shared one.
            None | Some(ConfigItem::Object(Kind::Window, _)) => {}
            Some(ConfigItem::Object(Kind::User, _)) => cx.cx.authorize(Administer, &Teams::new(), &action)?,
            Some(ConfigItem::Object(kind, id)) => {
                cx.cx.authorize(Configure, &state.owners(kind, id), &action)?
            }
            Some(ConfigItem::GlobalRules) => {
                cx.cx.authorize(Configure, &Teams::new(), "change a global rule")?
            }
        }
        Ok(subject)
    }

    /// Whether to offer the user a link to the form.
    pub(crate) fn is_editable(&self, cx: &AppContext) -> bool {
        let state = &cx.cx.state;
        let principal = cx.cx.principal();
        match (self, self.item()) {
            (Self::Object(Kind::User, _), _) => principal.is_admin(),
            (_, Some(item)) => state.may_configure(principal, item),
            (Self::Object(Kind::Team, _), None) => principal.account >= Configure,
            (_, None) => principal.highest_access(state) >= Configure,
        }
    }

    /// Returns the path of an action: `edit`, `delete` or `unmanage`. `context` prefills a new object.
    pub(crate) fn path(&self, action: &str, context: &[(&str, &str)]) -> String {
        let (collection, service, id) = match self {
            Self::Object(kind, id) => (kind.names().plural, None, id.map(|id| id.to_string())),
            Self::Integration(service, id) => ("integrations", Some(*service), id.map(|id| id.to_string())),
            Self::Rule(service, name) => ("event_rules", *service, name.clone()),
        };
        let own = [
            ("service", service.as_ref().map_or("", ServiceId::as_str)),
            ("id", id.as_deref().unwrap_or_default()),
        ];
        format!("/app/{action}/{collection}{}", query(&[&own, context].concat()))
    }

    /// Returns the page that shows the subject.
    pub(super) fn page(&self) -> String {
        match self {
            Self::Object(kind, Some(id)) => format!("/app/{}/{id}", kind.names().plural),
            Self::Integration(_, Some(id)) => format!("/app/integrations/{id}"),
            _ => self.list_page(),
        }
    }

    pub(super) fn list_page(&self) -> String {
        match self {
            Self::Object(Kind::Policy, _) => "/app/policies".to_owned(),
            Self::Object(kind, _) => format!("/app/{}", kind.names().plural),
            Self::Integration(service, _) | Self::Rule(Some(service), _) => {
                format!("/app/services/{service}")
            }
            Self::Rule(None, _) => "/app/event_rules".to_owned(),
        }
    }

    /// Returns the existing item that contains the subject.
    pub(crate) fn item(&self) -> Option<ConfigItem> {
        match self {
            Self::Object(kind, id) => Some(ConfigItem::Object(*kind, (*id)?)),
            Self::Integration(service, _) | Self::Rule(Some(service), _) => {
                Some(ConfigItem::Object(Kind::Service, service.object_id()))
            }
            Self::Rule(None, _) => Some(ConfigItem::GlobalRules),
        }
    }

    pub(super) fn is_new(&self) -> bool {
        matches!(self, Self::Object(_, None) | Self::Integration(_, None) | Self::Rule(_, None))
    }

    pub(super) fn form(&self) -> &'static Form {
        match self {
            Self::Object(kind, _) => {
                forms::of(*kind).expect("a request for a kind without a form is rejected")
            }
            Self::Integration(..) => &forms::INTEGRATION,
            Self::Rule(..) => &forms::EVENT_RULE,
        }
    }

    pub(super) fn fields(&self) -> Vec<Field> {
        let mut fields = self.form().fields.to_vec();
        if let Self::Rule(Some(_), _) = self {
            fields.retain(|field| !["route", "include_protected_teams"].contains(&field.key));
        }
        fields
    }

    pub(super) fn name_in<'a>(&self, object: &'a Value) -> &'a str {
        self.form().fields[0].value_in(object).as_str().unwrap_or_default()
    }

    /// Returns a hash that changes with the subject's secret, which its form does not show.
    pub(super) fn secret_version(&self, state: &State) -> String {
        let secret = match *self {
            Self::Integration(_, Some(id)) => {
                state.integration(id).and_then(|(_, integration)| Some(&integration.secret.as_ref()?.text))
            }
            Self::Object(Kind::TeamChannel, Some(id)) => {
                state.team_channels.get(&id).and_then(|channel| channel.endpoint.secret.as_ref())
            }
            _ => None,
        };
        secret.map(|sealed| sha256_hex(&sealed.fingerprint)).unwrap_or_default()
    }

    pub(super) fn load(&self, cx: &AppContext, state: &State) -> Result<Value, Error> {
        self.find(cx, state)?.ok_or_else(|| self.gone())
    }

    pub(super) fn gone(&self) -> Error {
        Error::not_found(format!("this {} no longer exists", self.form().noun))
    }

    /// Returns the subject in the shape of its form, unless it no longer exists.
    pub(super) fn find(&self, cx: &AppContext, state: &State) -> Result<Option<Value>, Error> {
        let form = self.form();
        let found = match self {
            Self::Object(_, Some(_)) => Some(self.container(cx, state)?).filter(Value::is_object),
            Self::Integration(service, Some(id)) => {
                exported_integration(state, *service, *id, &self.container(cx, state)?)
            }
            Self::Rule(_, Some(name)) => {
                let mut rules = self.container(cx, state)?["event_rules"].take();
                position_of(&rules, name).map(|index| {
                    rules[index]["position"] = json!(index + 1);
                    rules[index].take()
                })
            }
            _ => Some((form.blank)(cx)),
        };
        let Some(mut object) = found else { return Ok(None) };
        (form.from_file)(cx, &mut object);
        Ok(Some(object))
    }

    /// Builds the edit that stores `object`, which has the shape that it has in a file.
    pub(super) fn saving(&self, cx: &AppContext, mut object: Value) -> Result<Edit, Error> {
        let state = &cx.cx.state;
        let name = self.name_in(&object).to_owned();
        let container = self.container(cx, state)?;
        // Files identify objects by name, so saving under a name that is taken would overwrite another object.
        let taken =
            || Error::invalid(format!("name: another {} is already called `{name}`", self.form().noun));
        match self {
            // Users are the exception, because files identify them by email address.
            Self::Object(Kind::User, _) => self.edit(json!({"users": [object]})),
            Self::Object(kind, id) => {
                let namesakes = state.table(*kind).map(|table| table.ids_by_name(&name)).unwrap_or_default();
                if *kind != Kind::Window && namesakes.iter().any(|other| Some(*other) != *id) {
                    return Err(taken());
                }
                let renamed = id.filter(|_| self.name_in(&container) != name);
                let rename = renamed.map(|id| Rename { kind: *kind, id: id.to_string(), to: name });
                Ok(Edit { rename, ..self.edit(json!({ kind.names().plural: [without_parts(object)] }))? })
            }
            Self::Integration(_, None) if position_of(&container["integrations"], &name).is_some() => {
                Err(taken())
            }
            Self::Integration(..) => self.replacing_part(container, "integrations", vec![object]),
            Self::Rule(_, old_name) => {
                let mut rules = items(&container["event_rules"]).to_vec();
                let old_index =
                    old_name.as_ref().and_then(|name| position_of(&container["event_rules"], name));
                if let Some(index) = old_index {
                    rules.remove(index);
                }
                let index = match take(&mut object, "position").as_u64().map(|position| position as usize) {
                    None => old_index.unwrap_or(rules.len()),
                    Some(position) if (1..=rules.len() + 1).contains(&position) => position - 1,
                    Some(_) => {
                        return Err(Error::invalid(format!("position: expected 1 to {}", rules.len() + 1)));
                    }
                };
                rules.insert(index, object);
                self.replacing_part(container, "event_rules", rules)
            }
        }
    }

    pub(super) fn deleting(&self, cx: &AppContext, name: &str) -> Result<Edit, Error> {
        let deletion = match *self {
            Self::Object(Kind::Team, Some(id)) => Deletion::Team(id.into()),
            Self::Object(Kind::Schedule, Some(id)) => Deletion::Schedule(id.into()),
            Self::Object(Kind::Policy, Some(id)) => Deletion::Policy(id.into()),
            Self::Object(Kind::Service, Some(id)) => Deletion::Service(id.into()),
            Self::Object(Kind::Heartbeat, Some(id)) => Deletion::Heartbeat(id.into()),
            Self::Object(Kind::Window, Some(id)) => Deletion::Window(id.into()),
            Self::Object(kind, Some(id)) => Deletion::Object(kind, id),
            Self::Integration(service, Some(id)) => Deletion::Integration(service, id),
            Self::Rule(_, Some(_)) => {
                let container = self.container(cx, &cx.cx.state)?;
                let rules = items(&container["event_rules"])
                    .iter()
                    .filter(|rule| rule["name"] != name)
                    .cloned()
                    .collect();
                return self.replacing_part(container, "event_rules", rules);
            }
            _ => return Err(Error::not_found("there is nothing to delete")),
        };
        Ok(Edit { deletion: Some((deletion, self.form().noun.replace(' ', "_"))), ..self.edit(json!({}))? })
    }

    /// Finds the subject in the state after it was saved under this name.
    pub(super) fn saved_in(&self, before: &State, after: &State, name: &str) -> Self {
        match *self {
            Self::Object(kind, None) => {
                let namesakes = after.table(kind).map(|table| table.ids_by_name(name)).unwrap_or_default();
                Self::Object(kind, namesakes.into_iter().find(|id| before.object(kind, *id).is_none()))
            }
            Self::Integration(service, None) => {
                let mut all =
                    after.services.get(&service).into_iter().flat_map(|service| &service.integrations);
                Self::Integration(
                    service,
                    all.find(|integration| *integration.name == *name).map(|integration| integration.id),
                )
            }
            Self::Rule(service, _) => Self::Rule(service, Some(name.to_owned())),
            _ => self.clone(),
        }
    }

    /// Exports [`Self::item`]. For the global rules, this is the file itself.
    fn container(&self, cx: &AppContext, state: &State) -> Result<Value, Error> {
        let mut file = json!(edit::export(&cx.cx, state, self.item().and_then(ConfigItem::id))?);
        Ok(match self.item() {
            Some(ConfigItem::Object(kind, _)) => {
                file[kind.names().plural].get_mut(0).map(Value::take).unwrap_or_default()
            }
            Some(ConfigItem::GlobalRules) | None => file,
        })
    }

    fn replacing_part(&self, container: Value, key: &str, list: Vec<Value>) -> Result<Edit, Error> {
        if self.item() == Some(ConfigItem::GlobalRules) {
            return self.edit(json!({ key: list }));
        }
        let mut service = without_parts(container);
        service[key] = list.into();
        self.edit(json!({"services": [service]}))
    }

    fn edit(&self, file: Value) -> Result<Edit, Error> {
        let configuration =
            serde_json::from_value(file).map_err(|error| Error::invalid(error.to_string()))?;
        Ok(Edit { id: self.item().and_then(ConfigItem::id), configuration, ..Edit::default() })
    }
}

fn exported_integration(
    state: &State,
    service: ServiceId,
    id: IntegrationId,
    exported: &Value,
) -> Option<Value> {
    let mut all = state.services.get(&service)?.integrations.iter().zip(items(&exported["integrations"]));
    let (stored, in_file) = all.find(|(stored, _)| stored.id == id)?;
    let mut integration = in_file.clone();
    // An export omits the type if it follows from the vendor. Some of PagerDuty's types have no short name.
    let kind = IntegrationKind::from_type_name(&stored.kind);
    integration["type"] = json!(if kind.type_name() == &*stored.kind { kind.name() } else { &stored.kind });
    Some(integration)
}

fn without_parts(mut object: Value) -> Value {
    for part in SERVICE_PARTS {
        take(&mut object, part);
    }
    object
}

fn position_of(list: &Value, name: &str) -> Option<usize> {
    let names = || items(list).iter().map(|item| item["name"].as_str().unwrap_or_default());
    names()
        .position(|other| other == name)
        .or_else(|| names().position(|other| fold_name(other) == fold_name(name)))
}
