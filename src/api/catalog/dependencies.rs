//! `/service_dependencies`

use pd_domain::command::Operation;
use pd_domain::id::{ObjectId, ServiceId};
use pd_domain::service::Service;
use pd_domain::service::business_service::BusinessService;
use pd_domain::service::dependency::Dependency;
use pd_wire::endpoints;
use pd_wire::rest::business_service::{ServiceDependency, ServiceDependencyUpdate};
use pd_wire::rest::envelope::Many;
use pd_wire::rest::reference::Reference;

use crate::rest::context::RequestContext;
use crate::rest::error::{ApiResult, Error};
use crate::rest::fields::id_of;
use crate::routes::Routes;
use crate::view::View;

type Relationships = ApiResult<Many<ServiceDependency>>;

pub(super) fn routes() -> Routes {
    Routes::default()
        .add(endpoints::ADD_DEPENDENCIES, |cx, body| change(cx, body, Operation::AddDependencies))
        .add(endpoints::REMOVE_DEPENDENCIES, |cx, body| change(cx, body, Operation::RemoveDependencies))
        .add(endpoints::LIST_SERVICE_DEPENDENCIES, list_for_service)
        .add(endpoints::LIST_BUSINESS_SERVICE_DEPENDENCIES, list_for_business_service)
}

/// Adds or removes dependencies. The response lists only the requested relationships, in request order, because
/// Terraform assumes that the first entry is the relationship it manages.
async fn change(
    mut cx: RequestContext,
    Many(requested): Many<ServiceDependencyUpdate>,
    operation: fn(Vec<Dependency>) -> Operation,
) -> Relationships {
    let dependencies = requested.iter().enumerate().map(parse).collect::<Result<Vec<_>, _>>()?;
    cx.submit(operation(dependencies.clone()), None).await?;
    show(&cx, dependencies.into_iter())
}

/// Parses a requested dependency. The `type` field is ignored: clients spell it in many ways, and the ID alone is
/// enough to identify an object of any kind.
fn parse((index, requested): (usize, &ServiceDependencyUpdate)) -> Result<Dependency, Error> {
    Ok(Dependency {
        dependent: id_of(&format!("relationships[{index}].dependent_service"), &requested.dependent_service)?,
        supporting: id_of(
            &format!("relationships[{index}].supporting_service"),
            &requested.supporting_service,
        )?,
    })
}

async fn list_for_service(cx: RequestContext, id: String) -> Relationships {
    list(&cx, cx.object::<Service>(&id)?.id.object_id())
}

async fn list_for_business_service(cx: RequestContext, id: String) -> Relationships {
    list(&cx, cx.object::<BusinessService>(&id)?.id)
}

/// Lists an object's direct relationships in both directions.
fn list(cx: &RequestContext, id: ObjectId) -> Relationships {
    let outgoing =
        cx.state.supporting_services(id).iter().map(|&supporting| Dependency { dependent: id, supporting });
    let incoming = cx.state.dependent_services(id).map(|dependent| Dependency { dependent, supporting: id });
    show(cx, outgoing.chain(incoming))
}

fn show(cx: &RequestContext, dependencies: impl Iterator<Item = Dependency>) -> Relationships {
    let view = cx.view()?;
    let relationships = dependencies.map(|dependency| ServiceDependency {
        id: dependency.id(),
        kind: "service_dependency".to_owned(),
        supporting_service: reference(&view, dependency.supporting),
        dependent_service: reference(&view, dependency.dependent),
    });
    Ok(Many(relationships.collect()))
}

fn reference(view: &View<'_>, id: ObjectId) -> Reference {
    match view.state.business_services.get(&id) {
        Some(business) => Reference {
            kind: "business_service_reference".to_owned(),
            html_url: None,
            ..view.head(&**business)
        },
        None => Reference {
            kind: "technical_service_reference".to_owned(),
            ..view.reference(ServiceId::from(id))
        },
    }
}
