//! `/business_services`

use std::sync::Arc;

use pd_base::kind::Kind;
use pd_domain::command::Operation;
use pd_domain::id::ObjectId;
use pd_domain::service::business_service::BusinessService;
use pd_wire::endpoints;
use pd_wire::rest::business_service::{self as wire, BusinessServiceUpdate};
use pd_wire::rest::reference::Reference;

use crate::rest::context::RequestContext;
use crate::rest::error::Error;
use crate::rest::fields::contains;
use crate::rest::listing::Filter;
use crate::rest::resource::{self, Editable, Resource};
use crate::routes::Routes;
use crate::view::View;

pub(super) fn routes() -> Routes {
    Routes::default()
        .add(endpoints::LIST_BUSINESS_SERVICES, resource::list::<BusinessService>)
        .add(endpoints::CREATE_BUSINESS_SERVICE, resource::create::<BusinessService>)
        .add(endpoints::GET_BUSINESS_SERVICE, resource::get::<BusinessService>)
        .add(endpoints::UPDATE_BUSINESS_SERVICE, resource::update::<BusinessService>)
        .add(endpoints::DELETE_BUSINESS_SERVICE, resource::delete::<BusinessService>)
}

impl Resource for BusinessService {
    type Shown = wire::BusinessService;
    const DELETE: fn(ObjectId) -> Operation = |id| Operation::Delete { kind: Kind::BusinessService, id };

    fn show(&self, view: &View<'_>) -> Result<wire::BusinessService, Error> {
        Ok(wire::BusinessService {
            head: Reference { html_url: None, ..view.head(self) },
            name: self.name.to_string(),
            description: self.description.as_deref().map(str::to_owned),
            point_of_contact: self.point_of_contact.as_deref().map(str::to_owned),
            team: self.team.map(|team| view.reference(team)),
        })
    }

    fn filter(cx: &RequestContext) -> Result<Filter<'_, Self>, Error> {
        let query = cx.query.get("query").unwrap_or("");
        Ok(Some(Box::new(move |business| contains(&business.name, query))))
    }
}

impl Editable for BusinessService {
    type Body = BusinessServiceUpdate;

    fn edit(_: &RequestContext, old: Option<&Self>, body: BusinessServiceUpdate) -> Result<Operation, Error> {
        let mut new = match old {
            // Terraform sends the whole object, and clears a field by omitting it.
            Some(old) if body.self_url.is_some() => Self::named(&old.name),
            Some(old) => old.clone(),
            None => Self::named(""),
        };
        if let Some(name) = body.name {
            new.name = name.into();
        }
        if let Some(description) = body.description {
            new.description = description.map(Arc::from);
        }
        if let Some(contact) = body.point_of_contact {
            new.point_of_contact = contact.map(Arc::from);
        }
        if let Some(team) = body.team {
            let id = team.and_then(|team| team.id).filter(|id| !id.is_empty());
            let id = id.map(|id| id.parse()).transpose();
            new.team = id.map_err(|error| Error::invalid(format!("business_service.team.id: {error}")))?;
        }
        Ok(Operation::Save { id: old.map(|old| old.id), object: new.stored() })
    }
}
