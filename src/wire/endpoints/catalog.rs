//! Business services, service dependencies, service orchestrations and tags.

use pd_base::access::Access::{Configure, Observe};

use crate::endpoint::BodyLimit::Document;
use crate::endpoint::{Endpoint, Id, standard};
use crate::param::*;
use crate::rest::business_service::{
    BusinessService, BusinessServiceUpdate, ServiceDependency, ServiceDependencyUpdate,
};
use crate::rest::envelope::{Many, One, Paged};
use crate::rest::orchestration::{
    OrchestrationPath, OrchestrationPathUpdate, OrchestrationStatus, UpdatedOrchestration,
};
use crate::rest::tag::{Tag, TagChanges, TagCreate, TaggedPolicy, TaggedTeam, TaggedUser};

pub static LIST_BUSINESS_SERVICES: Endpoint<(), (), Paged<BusinessService>> =
    standard("GET /business_services", Observe, "List business services").query(&[QUERY]);
pub static CREATE_BUSINESS_SERVICE: Endpoint<(), One<BusinessServiceUpdate>, One<BusinessService>> =
    standard("POST /business_services", Configure, "Create a business service");
pub static GET_BUSINESS_SERVICE: Endpoint<Id, (), One<BusinessService>> =
    standard("GET /business_services/{id}", Observe, "Get a business service");
pub static UPDATE_BUSINESS_SERVICE: Endpoint<Id, One<BusinessServiceUpdate>, One<BusinessService>> =
    standard("PUT /business_services/{id}", Configure, "Update a business service");
pub static DELETE_BUSINESS_SERVICE: Endpoint<Id, (), ()> =
    standard("DELETE /business_services/{id}", Configure, "Delete a business service");

pub static ADD_DEPENDENCIES: Endpoint<(), Many<ServiceDependencyUpdate>, Many<ServiceDependency>> =
    standard("POST /service_dependencies/associate", Configure, "Add service dependencies");
pub static REMOVE_DEPENDENCIES: Endpoint<(), Many<ServiceDependencyUpdate>, Many<ServiceDependency>> =
    standard("POST /service_dependencies/disassociate", Configure, "Remove service dependencies");
pub static LIST_SERVICE_DEPENDENCIES: Endpoint<Id, (), Many<ServiceDependency>> = standard(
    "GET /service_dependencies/technical_services/{id}",
    Observe,
    "List a service's dependencies and dependents",
);
pub static LIST_BUSINESS_SERVICE_DEPENDENCIES: Endpoint<Id, (), Many<ServiceDependency>> = standard(
    "GET /service_dependencies/business_services/{id}",
    Observe,
    "List a business service's dependencies and dependents",
);

pub static GET_ORCHESTRATION: Endpoint<Id, (), One<OrchestrationPath>> =
    standard("GET /event_orchestrations/services/{id}", Observe, "Get a service's orchestration");
pub static SET_ORCHESTRATION: Endpoint<Id, One<OrchestrationPathUpdate>, UpdatedOrchestration> =
    standard("PUT /event_orchestrations/services/{id}", Configure, "Replace a service's orchestration")
        .limit(Document);
pub static GET_ORCHESTRATION_STATUS: Endpoint<Id, (), OrchestrationStatus> = standard(
    "GET /event_orchestrations/services/{id}/active",
    Observe,
    "Get whether an orchestration is active",
);
pub static SET_ORCHESTRATION_STATUS: Endpoint<Id, OrchestrationStatus, OrchestrationStatus> = standard(
    "PUT /event_orchestrations/services/{id}/active",
    Configure,
    "Activate or deactivate an orchestration",
);

pub static LIST_TAGS: Endpoint<(), (), Paged<Tag>> =
    standard("GET /tags", Observe, "List tags").query(&[QUERY]);
pub static CREATE_TAG: Endpoint<(), One<TagCreate>, One<Tag>> =
    standard("POST /tags", Configure, "Create a tag").status(201);
pub static GET_TAG: Endpoint<Id, (), One<Tag>> = standard("GET /tags/{id}", Observe, "Get a tag");
pub static DELETE_TAG: Endpoint<Id, (), ()> = standard("DELETE /tags/{id}", Configure, "Delete a tag");
pub static LIST_TAGGED_USERS: Endpoint<Id, (), Paged<TaggedUser>> =
    standard("GET /tags/{id}/users", Observe, "List users with a tag");
pub static LIST_USER_TAGS: Endpoint<Id, (), Paged<Tag>> =
    standard("GET /users/{id}/tags", Observe, "List a user's tags");
pub static CHANGE_USER_TAGS: Endpoint<Id, TagChanges, Many<Tag>> =
    standard("POST /users/{id}/change_tags", Configure, "Add or remove a user's tags");
pub static LIST_TAGGED_TEAMS: Endpoint<Id, (), Paged<TaggedTeam>> =
    standard("GET /tags/{id}/teams", Observe, "List teams with a tag");
pub static LIST_TEAM_TAGS: Endpoint<Id, (), Paged<Tag>> =
    standard("GET /teams/{id}/tags", Observe, "List a team's tags");
pub static CHANGE_TEAM_TAGS: Endpoint<Id, TagChanges, Many<Tag>> =
    standard("POST /teams/{id}/change_tags", Configure, "Add or remove a team's tags");
pub static LIST_TAGGED_POLICIES: Endpoint<Id, (), Paged<TaggedPolicy>> =
    standard("GET /tags/{id}/escalation_policies", Observe, "List policies with a tag");
pub static LIST_POLICY_TAGS: Endpoint<Id, (), Paged<Tag>> =
    standard("GET /escalation_policies/{id}/tags", Observe, "List a policy's tags");
pub static CHANGE_POLICY_TAGS: Endpoint<Id, TagChanges, Many<Tag>> =
    standard("POST /escalation_policies/{id}/change_tags", Configure, "Add or remove a policy's tags");
