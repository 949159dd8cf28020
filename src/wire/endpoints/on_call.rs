//! Escalation policies, schedules, and changes to who is on call.

use pd_base::access::Access::{Configure, Observe, Respond};

use crate::endpoint::BodyLimit::{Document, File};
use crate::endpoint::{Endpoint, Id, Ids, SelfService, extension, standard};
use crate::param::*;
use crate::rest::analysis::{Check, Period};
use crate::rest::envelope::{Many, One, Paged};
use crate::rest::escalation_policy::{EscalationPolicy, EscalationPolicyUpdate};
use crate::rest::feed::{Absence, Calendar, CalendarPreview, CalendarUpdate, Feed, FeedCreate};
use crate::rest::oncall::Oncall;
use crate::rest::schedule::{Override, OverridesCreate, OverridesCreated, Schedule, ScheduleUpdate};
use crate::rest::shift_import::{ShiftImport, ShiftImportCreate};
use crate::rest::shifts::{
    AgendaEntry, Cover, CoverCreate, Effect, Handoff, HandoffNoteUpdate, RotationUpdate, TimeAway,
};
use crate::rest::user::User;

const OWN_TIME_OFF: SelfService = SelfService::OwnPath("the caller's own time off");
const OWN_CALENDARS: SelfService = SelfService::CheckedByHandler("the caller's own time off");
const OWN_SHIFTS: SelfService = SelfService::CheckedByHandler("the caller's own shifts");

pub static LIST_ONCALLS: Endpoint<(), (), Paged<Oncall>> =
    standard("GET /oncalls", Observe, "List who is on call")
        .query(&[USER_IDS, POLICY_IDS, SCHEDULE_IDS, SINCE, UNTIL, EARLIEST, INCLUDE, TIME_ZONE])
        .slow();
pub static CHECK_COVERAGE: Endpoint<(), (), One<Check>> =
    extension("GET /check", Observe, "Check on-call coverage").query(&[WEEKS, TEAM_IDS]).slow();

pub static LIST_POLICIES: Endpoint<(), (), Paged<EscalationPolicy>> =
    standard("GET /escalation_policies", Observe, "List escalation policies").query(&[
        QUERY,
        USER_IDS,
        TEAM_IDS,
        SORT_BY_NAME,
        INCLUDE,
    ]);
pub static CREATE_POLICY: Endpoint<(), One<EscalationPolicyUpdate>, One<EscalationPolicy>> =
    standard("POST /escalation_policies", Configure, "Create an escalation policy")
        .limit(Document)
        .status(201);
pub static GET_POLICY: Endpoint<Id, (), One<EscalationPolicy>> =
    standard("GET /escalation_policies/{id}", Observe, "Get an escalation policy").query(&[INCLUDE]);
pub static UPDATE_POLICY: Endpoint<Id, One<EscalationPolicyUpdate>, One<EscalationPolicy>> =
    standard("PUT /escalation_policies/{id}", Configure, "Update an escalation policy").limit(Document);
pub static DELETE_POLICY: Endpoint<Id, (), ()> =
    standard("DELETE /escalation_policies/{id}", Configure, "Delete an escalation policy");

pub static LIST_SCHEDULES: Endpoint<(), (), Paged<Schedule>> =
    standard("GET /schedules", Observe, "List schedules")
        .query(&[QUERY, TEAM_IDS, SORT_BY_NAME, INCLUDE, SINCE, UNTIL, OVERFLOW, TIME_ZONE])
        .slow();
pub static CREATE_SCHEDULE: Endpoint<(), One<ScheduleUpdate>, One<Schedule>> =
    standard("POST /schedules", Configure, "Create a schedule")
        .query(&[SINCE, UNTIL, OVERFLOW, TIME_ZONE])
        .limit(Document)
        .status(201);
pub static PREVIEW_SCHEDULE: Endpoint<(), One<ScheduleUpdate>, One<Schedule>> =
    standard("POST /schedules/preview", Observe, "Preview a schedule")
        .query(&[SINCE, UNTIL, OVERFLOW, TIME_ZONE])
        .limit(Document)
        .slow();
pub static GET_SCHEDULE: Endpoint<Id, (), One<Schedule>> =
    standard("GET /schedules/{id}", Observe, "Get a schedule")
        .query(&[SINCE, UNTIL, OVERFLOW, TIME_ZONE, NEXT_ONCALL_FOR_USER])
        .slow();
pub static UPDATE_SCHEDULE: Endpoint<Id, One<ScheduleUpdate>, One<Schedule>> =
    standard("PUT /schedules/{id}", Configure, "Update a schedule")
        .query(&[SINCE, UNTIL, OVERFLOW, TIME_ZONE])
        .limit(Document);
pub static DELETE_SCHEDULE: Endpoint<Id, (), ()> =
    standard("DELETE /schedules/{id}", Configure, "Delete a schedule");
pub static LIST_SCHEDULE_USERS: Endpoint<Id, (), Many<User>> =
    standard("GET /schedules/{id}/users", Observe, "List schedule users").query(&[SINCE, UNTIL]).slow();
pub static CHANGE_ROTATION: Endpoint<Id, One<RotationUpdate>, One<Effect>> =
    extension("PUT /schedules/{id}/rotation", Configure, "Change a rotation").query(&[DRY_RUN]).slow();
pub static GET_NEXT_SHIFT: Endpoint<Id, (), Many<Period>> =
    extension("GET /schedules/{id}/turn", Observe, "Get the current or next shift")
        .query(&[USER_ID, AT])
        .slow();

pub static LIST_OVERRIDES: Endpoint<Id, (), Many<Override>> =
    standard("GET /schedules/{id}/overrides", Observe, "List overrides")
        .query(&[SINCE, UNTIL, OVERFLOW, EDITABLE, TIME_ZONE]);
pub static CREATE_OVERRIDES: Endpoint<Id, OverridesCreate, OverridesCreated> =
    standard("POST /schedules/{id}/overrides", Respond, "Create overrides")
        .query(&[IMPORTED])
        .limit(Document)
        .status(201);
/// Deletes an override. An override that has already started is ended instead, and is returned in the response.
pub static DELETE_OVERRIDE: Endpoint<Ids, (), Option<One<Override>>> =
    standard("DELETE /schedules/{id}/overrides/{override_id}", Respond, "Delete an override");
pub static SWAP_SHIFTS: Endpoint<Id, OverridesCreate, ()> =
    extension("POST /schedules/{id}/swaps", Respond, "Swap shifts").limit(Document);
/// Previews the effect of an override or a swap. This is a separate endpoint rather than a dry-run parameter,
/// because a server that did not know the parameter would ignore it and apply the change.
pub static PREVIEW_OVERRIDES: Endpoint<Id, OverridesCreate, One<Effect>> =
    extension("POST /schedules/{id}/override_previews", Respond, "Preview an override or a swap")
        .limit(Document)
        .slow();
/// Imports shifts atomically and idempotently. The import removes overrides that conflict with the shifts, and
/// creates missing schedules.
pub static IMPORT_SHIFTS: Endpoint<(), One<ShiftImportCreate>, One<ShiftImport>> =
    extension("POST /shift_imports", Configure, "Import shifts").query(&[DRY_RUN]).limit(File).repeatable();
pub static GET_HANDOFF: Endpoint<Id, (), One<Handoff>> =
    extension("GET /handoffs/{schedule_id}", Observe, "Get a handoff").slow();
pub static SET_HANDOFF_NOTE: Endpoint<Id, One<HandoffNoteUpdate>, One<Handoff>> =
    extension("PUT /handoffs/{schedule_id}", Respond, "Leave a handoff note").slow();

/// Lists shifts and time off, sorted by start time. The default range is the next four weeks.
pub static LIST_SHIFTS: Endpoint<(), (), Many<AgendaEntry>> =
    extension("GET /shifts", Observe, "List shifts and time off")
        .query(&[SINCE, UNTIL, USER_IDS, SCHEDULE_IDS, TEAM_IDS, TIME_ZONE])
        .slow();
pub static LIST_COVER_REQUESTS: Endpoint<(), (), Paged<Cover>> =
    extension("GET /cover_requests", Observe, "List cover requests").query(&[TEAM_IDS]).slow();
pub static REQUEST_COVER: Endpoint<(), One<CoverCreate>, One<Cover>> =
    extension("POST /cover_requests", Respond, "Request cover").query(&[DRY_RUN]).slow().status(201);
pub static ACCEPT_COVER: Endpoint<Id, (), One<Effect>> =
    extension("POST /cover_requests/{id}/acceptance", Respond, "Accept a cover request")
        .query(&[DRY_RUN])
        .slow();
pub static WITHDRAW_COVER: Endpoint<Id, (), One<Cover>> =
    extension("DELETE /cover_requests/{id}", Respond, "Withdraw a cover request");
pub static LIST_TIME_OFF: Endpoint<(), (), Paged<TimeAway>> =
    extension("GET /absences", Observe, "List time off").slow();
pub static ADD_TIME_OFF: Endpoint<Id, One<Absence>, One<Effect>> =
    extension("POST /users/{id}/absences", Configure, "Add time off")
        .query(&[DRY_RUN])
        .slow()
        .or_self(OWN_TIME_OFF);
pub static CANCEL_TIME_OFF: Endpoint<Id, (), One<Effect>> =
    extension("DELETE /users/{id}/absences", Configure, "Cancel time off")
        .query(&[SINCE, UNTIL, DRY_RUN])
        .slow()
        .or_self(OWN_TIME_OFF);

pub static LIST_CALENDARS: Endpoint<(), (), Paged<Calendar>> =
    extension("GET /calendars", Observe, "List calendars").query(&[QUERY]);
pub static CREATE_CALENDAR: Endpoint<(), One<CalendarUpdate>, One<Calendar>> =
    extension("POST /calendars", Configure, "Import a calendar")
        .limit(File)
        .slow()
        .status(201)
        .or_self(OWN_CALENDARS);
pub static GET_CALENDAR: Endpoint<Id, (), One<Calendar>> =
    extension("GET /calendars/{id}", Observe, "Get a calendar");
pub static UPDATE_CALENDAR: Endpoint<Id, One<CalendarUpdate>, One<Calendar>> =
    extension("PUT /calendars/{id}", Configure, "Update a calendar")
        .limit(File)
        .slow()
        .or_self(OWN_CALENDARS);
pub static UPDATE_CALENDAR_SETTINGS: Endpoint<Id, One<CalendarUpdate>, One<Effect>> =
    extension("PUT /calendars/{id}/settings", Configure, "Update calendar settings")
        .query(&[DRY_RUN])
        .limit(Document)
        .slow()
        .or_self(OWN_CALENDARS);
pub static PREVIEW_NEW_CALENDAR: Endpoint<(), One<CalendarUpdate>, One<CalendarPreview>> =
    extension("POST /calendars/preview", Configure, "Preview a calendar file or URL")
        .limit(File)
        .slow()
        .or_self(OWN_CALENDARS);
pub static PREVIEW_CALENDAR: Endpoint<Id, One<CalendarUpdate>, One<CalendarPreview>> =
    extension("POST /calendars/{id}/preview", Configure, "Preview changes to a calendar")
        .limit(File)
        .slow()
        .or_self(OWN_CALENDARS);
pub static DELETE_CALENDAR: Endpoint<Id, (), ()> =
    extension("DELETE /calendars/{id}", Configure, "Delete a calendar").or_self(OWN_CALENDARS);
pub static LIST_FEEDS: Endpoint<(), (), Paged<Feed>> =
    extension("GET /feeds", Observe, "List feeds").query(&[QUERY]);
pub static CREATE_FEED: Endpoint<(), One<FeedCreate>, One<Feed>> =
    extension("POST /feeds", Configure, "Create a feed").status(201).or_self(OWN_SHIFTS);
pub static GET_FEED: Endpoint<Id, (), One<Feed>> = extension("GET /feeds/{id}", Observe, "Get a feed");
pub static DELETE_FEED: Endpoint<Id, (), ()> =
    extension("DELETE /feeds/{id}", Configure, "Delete a feed").or_self(OWN_SHIFTS);
