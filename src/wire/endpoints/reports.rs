//! Reports and analytics.

use pd_base::access::Access::Observe;

use crate::endpoint::BodyLimit::Document;
use crate::endpoint::{Endpoint, extension, standard};
use crate::param::*;
use crate::rest::analytics::{Analytics, AnalyticsRequest, IncidentMetrics, ResponderMetrics};
use crate::rest::envelope::One;
use crate::rest::report::{NoiseRow, PersonRow, Promise, Report, ServiceRow, WorkingTimes};

pub static REPORT_PEOPLE: Endpoint<(), WorkingTimes, One<Report<PersonRow>>> =
    extension("POST /reports/people", Observe, "Report on-call load")
        .query(&[SINCE, UNTIL, SERVICE_IDS, SCHEDULE_IDS, TEAM_IDS, TIME_ZONE])
        .limit(Document)
        .slow();
pub static REPORT_SERVICES: Endpoint<(), (), One<Report<ServiceRow>>> =
    extension("GET /reports/services", Observe, "Report response times")
        .query(&[SINCE, UNTIL, SERVICE_IDS, TEAM_IDS])
        .slow();
pub static REPORT_NOISE: Endpoint<(), (), One<Report<NoiseRow>>> =
    extension("GET /reports/noise", Observe, "Report noisy alerts")
        .query(&[SINCE, UNTIL, SERVICE_IDS, TEAM_IDS])
        .slow();
pub static REPORT_SLO: Endpoint<(), (), One<Promise>> =
    extension("GET /reports/promise", Observe, "Report the delivery SLO")
        .query(&[SINCE, UNTIL, SERVICE_IDS, TEAM_IDS, TIME_ZONE])
        .slow();

pub static ANALYZE_INCIDENTS: Endpoint<(), AnalyticsRequest, Analytics<IncidentMetrics>> =
    standard("POST /analytics/metrics/incidents/all", Observe, "Get incident metrics").slow().repeatable();
pub static ANALYZE_SERVICES: Endpoint<(), AnalyticsRequest, Analytics<IncidentMetrics>> =
    standard("POST /analytics/metrics/incidents/services", Observe, "Get incident metrics by service")
        .slow()
        .repeatable();
pub static ANALYZE_TEAMS: Endpoint<(), AnalyticsRequest, Analytics<IncidentMetrics>> =
    standard("POST /analytics/metrics/incidents/teams", Observe, "Get incident metrics by team")
        .slow()
        .repeatable();
pub static ANALYZE_RESPONDERS: Endpoint<(), AnalyticsRequest, Analytics<ResponderMetrics>> =
    standard("POST /analytics/metrics/responders/all", Observe, "Get responder metrics").slow().repeatable();
pub static ANALYZE_TEAM_RESPONDERS: Endpoint<(), AnalyticsRequest, Analytics<ResponderMetrics>> =
    standard("POST /analytics/metrics/responders/teams", Observe, "Get responder metrics by team")
        .slow()
        .repeatable();
