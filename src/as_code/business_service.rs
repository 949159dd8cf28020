//! Business services in configuration files, and the dependencies of both business and technical services.

use std::sync::Arc;

use pd_base::kind::Kind;
use pd_domain::command::desired::{Deletion, Desired, DesiredObject};
use pd_domain::id::{ObjectId, ServiceId};
use pd_domain::service::Service;
use pd_domain::service::business_service::BusinessService;
use pd_domain::user::team::Team;
use pd_wire::configuration::{self as file, SupportingService};

use super::object::{ConfigObject, List};
use super::reader::{Reader, each, path_of};
use super::{ConfigContext, Secrets};

impl ConfigObject for BusinessService {
    type File = file::BusinessService;
    const LIST: List<file::BusinessService> = |file| &mut file.business_services;
    const NAME: fn(&file::BusinessService) -> &str = |business| &business.name;
    const DELETION: fn(ObjectId) -> Deletion = |id| Deletion::Object(Kind::BusinessService, id);
    const OMIT_IF_EMPTY: bool = true;

    fn export(&self, cx: ConfigContext<'_>, _: Secrets<'_>) -> file::BusinessService {
        file::BusinessService {
            name: self.name.to_string(),
            description: self.description.as_deref().map(str::to_owned),
            point_of_contact: self.point_of_contact.as_deref().map(str::to_owned),
            team: self.team.map(|team| cx.name::<Team>(team)),
            depends_on: cx.dependencies(&self.depends_on),
        }
    }

    fn read(reader: &mut Reader<'_>, _: usize, input: &file::BusinessService) {
        let new = Self {
            description: input.description.as_deref().map(Arc::from),
            point_of_contact: input.point_of_contact.as_deref().map(Arc::from),
            ..Self::named(&input.name)
        };
        let references = input.team.iter().map(|team| (Kind::Team, team.trim().into())).collect();
        let desired = DesiredObject { nth: 0, object: new.stored(), references };
        reader.push(path_of(Kind::BusinessService, &input.name), Desired::Object(Box::new(desired)));
        reader.dependencies(Kind::BusinessService, &input.name, input.depends_on.as_deref());
    }
}

impl ConfigContext<'_> {
    /// Exports a `depends_on` list. Returns `None` if there are no dependencies.
    pub(super) fn dependencies(self, depends_on: &[ObjectId]) -> Option<Vec<SupportingService>> {
        let named = |id: &ObjectId| match self.state.business_services.get(id) {
            Some(business) => {
                SupportingService { service: None, business_service: Some(business.name.to_string()) }
            }
            None => SupportingService {
                service: Some(self.name::<Service>(ServiceId::from(*id))),
                business_service: None,
            },
        };
        let mut all: Vec<_> = depends_on.iter().map(named).collect();
        all.sort_by_cached_key(|named| (named.business_service.clone(), named.service.clone()));
        (!all.is_empty()).then_some(all)
    }
}

impl Reader<'_> {
    /// Reads the `depends_on` list of a service or a business service.
    pub(super) fn dependencies(&mut self, kind: Kind, name: &str, input: Option<&[SupportingService]>) {
        let Some(input) = input else { return };
        let path = format!("{}.depends_on", path_of(kind, name));
        let supporting = each(&path, input, |path, named| match (&named.service, &named.business_service) {
            (Some(name), None) => Some((Kind::Service, name.trim().into())),
            (None, Some(name)) => Some((Kind::BusinessService, name.trim().into())),
            _ => {
                self.report(path, "expected either `service` or `business_service`");
                None
            }
        });
        self.deferred
            .push((path, Desired::Dependencies { dependent: (kind, name.trim().into()), supporting }));
    }
}
