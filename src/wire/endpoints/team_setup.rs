//! One team's audit log and configuration file. These have their own paths, because an older server would ignore a
//! parameter and act on every team.

use pd_base::access::Access::Administer;

use crate::endpoint::SelfService::CheckedByHandler;
use crate::endpoint::{Endpoint, Id, standard};
use crate::param::*;
use crate::rest::audit::Records;

pub static LIST_TEAM_AUDIT_RECORDS: Endpoint<Id, (), Records> =
    standard("GET /teams/{id}/audit/records", Administer, "List a team's audit records")
        .query(&[SINCE, UNTIL, ACTIONS, RESOURCE_TYPES, CURSOR, LIMIT])
        .or_self(CheckedByHandler("the caller's own teams"));
