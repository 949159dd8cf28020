//! Teams and team channels.

use pd_base::access::Access::{Configure, Observe};

use crate::endpoint::BodyLimit::Document;
use crate::endpoint::{Endpoint, Id, Ids, extension, standard};
use crate::param::*;
use crate::rest::envelope::{One, Paged};
use crate::rest::team::{Member, Membership, Team, TeamUpdate};
use crate::rest::team_channel::{TeamChannel, TeamChannelUpdate};

pub static LIST_TEAMS: Endpoint<(), (), Paged<Team>> =
    standard("GET /teams", Observe, "List teams").query(&[QUERY]);
pub static CREATE_TEAM: Endpoint<(), One<TeamUpdate>, One<Team>> =
    standard("POST /teams", Configure, "Create a team").limit(Document).status(201).optional_envelope();
pub static GET_TEAM: Endpoint<Id, (), One<Team>> = standard("GET /teams/{id}", Observe, "Get a team");
pub static UPDATE_TEAM: Endpoint<Id, One<TeamUpdate>, One<Team>> =
    standard("PUT /teams/{id}", Configure, "Update a team").limit(Document).optional_envelope();
pub static DELETE_TEAM: Endpoint<Id, (), ()> =
    standard("DELETE /teams/{id}", Configure, "Delete a team").query(&[REASSIGNMENT_TEAM]);
pub static LIST_TEAM_MEMBERS: Endpoint<Id, (), Paged<Member>> =
    standard("GET /teams/{id}/members", Observe, "List team members");
pub static ADD_TEAM_MEMBER: Endpoint<Ids, Option<Membership>, ()> =
    standard("PUT /teams/{id}/users/{user_id}", Configure, "Add a team member");
pub static REMOVE_TEAM_MEMBER: Endpoint<Ids, (), ()> =
    standard("DELETE /teams/{id}/users/{user_id}", Configure, "Remove a team member");
pub static ADD_TEAM_POLICY: Endpoint<Ids, (), ()> =
    standard("PUT /teams/{id}/escalation_policies/{policy_id}", Configure, "Add a policy to a team");
pub static REMOVE_TEAM_POLICY: Endpoint<Ids, (), ()> =
    standard("DELETE /teams/{id}/escalation_policies/{policy_id}", Configure, "Remove a policy from a team");
pub static ADD_TEAM_SCHEDULE: Endpoint<Ids, (), ()> =
    extension("PUT /teams/{id}/schedules/{schedule_id}", Configure, "Add a schedule to a team");
pub static REMOVE_TEAM_SCHEDULE: Endpoint<Ids, (), ()> =
    extension("DELETE /teams/{id}/schedules/{schedule_id}", Configure, "Remove a schedule from a team");

pub static LIST_TEAM_CHANNELS: Endpoint<(), (), Paged<TeamChannel>> =
    extension("GET /team_channels", Observe, "List team channels").query(&[QUERY, TEAM_IDS]);
pub static CREATE_TEAM_CHANNEL: Endpoint<(), One<TeamChannelUpdate>, One<TeamChannel>> =
    extension("POST /team_channels", Configure, "Create a team channel").status(201);
pub static GET_TEAM_CHANNEL: Endpoint<Id, (), One<TeamChannel>> =
    extension("GET /team_channels/{id}", Observe, "Get a team channel");
pub static UPDATE_TEAM_CHANNEL: Endpoint<Id, One<TeamChannelUpdate>, One<TeamChannel>> =
    extension("PUT /team_channels/{id}", Configure, "Update a team channel");
pub static DELETE_TEAM_CHANNEL: Endpoint<Id, (), ()> =
    extension("DELETE /team_channels/{id}", Configure, "Delete a team channel");
pub static TEST_TEAM_CHANNEL: Endpoint<Id, (), One<TeamChannel>> =
    extension("POST /team_channels/{id}/test_messages", Configure, "Test a team channel").status(202);
