//! One team's audit log and configuration file. These have their own paths, because an older server would ignore a
//! parameter and act on every team.

use std::time::Duration;

use pd_base::access::Access::{Administer, Configure, Observe};

use crate::configuration::{Apply, Configuration, Plan};
use crate::endpoint::BodyLimit::File;
use crate::endpoint::SelfService::CheckedByHandler;
use crate::endpoint::{Endpoint, Id, extension, standard};
use crate::param::*;
use crate::rest::audit::Records;
use crate::rest::envelope::One;

pub static LIST_TEAM_AUDIT_RECORDS: Endpoint<Id, (), Records> =
    standard("GET /teams/{id}/audit/records", Administer, "List a team's audit records")
        .query(&[SINCE, UNTIL, ACTIONS, RESOURCE_TYPES, CURSOR, LIMIT])
        .or_self(CheckedByHandler("the caller's own teams"));
pub static EXPORT_TEAM: Endpoint<Id, (), One<Configuration>> =
    extension("GET /teams/{id}/configuration", Observe, "Export a team's configuration").slow();
pub static APPLY_TEAM: Endpoint<Id, Apply, One<Plan>> =
    extension("POST /teams/{id}/configuration", Configure, "Apply a team's configuration")
        .query(&[FROM_FILE])
        .limit(File)
        .budget(Duration::MAX)
        .repeatable();
