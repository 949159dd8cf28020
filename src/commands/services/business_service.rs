//! `pd business-service`: manages business services. Also formats the dependencies shown for both business and
//! technical services.

use pd_base::kind::Kind;
use pd_client::Typed;
use pd_wire::endpoints;
use pd_wire::rest::business_service::{BusinessService, ServiceDependency};
use pd_wire::rest::reference::Reference;

use crate::error::Exit;
use crate::incidents::view::labeled;
use crate::lookup;
use crate::object::{Deletion, Name, NamePart, Object, head, takes, title, with_field};
use crate::output::{Cell, Column, column, escape, shrinking, wide};
use crate::session::Session;

/// Show business services and their dependencies
///
/// A business service is a capability that customers see. It receives no events and pages no one. Create business
/// services and dependencies with `pd apply`, Terraform or the API.
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    /// List business services
    #[command(after_long_help = "Examples:\n  $ pd business-service list")]
    List(NamePart),
    /// Show a business service and its dependencies
    #[command(
        after_long_help = "Examples:\n  $ pd business-service show checkout",
        mut_arg("name", takes(Kind::BusinessService))
    )]
    Show(Name),
    /// Delete a business service and its dependency relationships
    #[command(
        after_long_help = "Examples:\n  $ pd business-service delete checkout --confirm checkout",
        mut_arg("name", takes(Kind::BusinessService))
    )]
    Delete(Deletion),
}

const COLUMNS: [Column<BusinessService>; 5] = [
    shrinking("NAME", |business, _| Cell::new(&business.name)),
    shrinking("TEAM", |business, _| Cell::new(business.team.as_ref().map_or("", Reference::name))),
    shrinking("CONTACT", |business, _| Cell::optional(&business.point_of_contact)),
    column("ID", |business, _| Cell::new(&business.head.id)),
    wide("DESCRIPTION", |business, _| Cell::optional(&business.description)),
];

const BUSINESS_SERVICES: Object<BusinessService> = Object::new(Kind::BusinessService, &COLUMNS);

pub async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    match args.command {
        Command::List(args) => BUSINESS_SERVICES.list(session, args).await,
        Command::Delete(args) => BUSINESS_SERVICES.delete(session, &args).await,
        Command::Show(args) => {
            let client = session.client().await?;
            let business =
                lookup::find_as::<BusinessService>(&client, Kind::BusinessService, &args.name).await?;
            let id = &business.head.id;
            let relationships =
                client.many(&endpoints::LIST_BUSINESS_SERVICE_DEPENDENCIES.call_at(id)).await?;
            let with_relationships = with_field(&business, "relationships", &relationships);
            BUSINESS_SERVICES.print(session, &with_relationships, |_| {
                describe(&business) + &describe_dependencies(id, &relationships)
            })
        }
    }
}

fn describe(business: &BusinessService) -> String {
    let contact = business.point_of_contact.as_deref().map(|contact| format!("contact {}", escape(contact)));
    let about = [
        escape(business.description.as_deref().unwrap_or_default()),
        labeled("team", &business.team),
        contact.unwrap_or_default(),
    ];
    head(&business.head.id, &business.name, None, about)
}

/// Renders the sections that list the dependencies and the dependents of service `id`.
pub(super) fn describe_dependencies(id: &str, relationships: &[Typed<ServiceDependency>]) -> String {
    let mut supporting = Vec::new();
    let mut dependents = Vec::new();
    for relationship in relationships {
        if relationship.dependent_service.id == id {
            supporting.push(line(&relationship.supporting_service));
        } else {
            dependents.push(line(&relationship.dependent_service));
        }
    }
    let mut text = String::new();
    for (heading, mut lines) in [("Depends on", supporting), ("Used by", dependents)] {
        if !lines.is_empty() {
            lines.sort();
            text += &format!("{}\n{}", title(heading), lines.concat());
        }
    }
    text
}

/// Returns the names of the services that depend on service `id`.
pub(super) fn dependents(id: &str, relationships: &[Typed<ServiceDependency>]) -> Vec<String> {
    let supported = relationships.iter().filter(|relationship| relationship.supporting_service.id == id);
    supported.map(|relationship| line(&relationship.dependent_service).trim().to_owned()).collect()
}

fn line(service: &Reference) -> String {
    // Fall back to the ID, because PagerDuty does not return the name.
    let name = escape(service.summary.as_deref().unwrap_or(&service.id));
    let kind = if service.kind.starts_with("business") { " (business service)" } else { "" };
    format!("  {name}{kind}\n")
}
