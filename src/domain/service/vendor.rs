//! Vendors: the fixed list of products that an integration can name as its alert source.

use pd_base::integration::IntegrationKind::{
    self, Alertmanager, Cloudwatch, Datadog, Email, Events, EventsV1, Github, Grafana, Nagios, Opsgenie,
    Sentry, UptimeKuma, Zabbix,
};

use self::VendorId::{BuiltIn, PagerDuty};
use crate::id::{IdKey, ObjectId};

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Vendor {
    pub name: &'static str,
    id: VendorId,
    /// The default type for the vendor's integrations. A request can specify another.
    pub kind: IntegrationKind,
    pub website: Option<&'static str>,
}

/// How a vendor's ID is determined. Integrations store vendor IDs, so the IDs must never change.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum VendorId {
    /// The same ID as in PagerDuty, because other programs hard-code it.
    PagerDuty(&'static str),
    /// A fixed number, from which each installation derives its own ID for the vendor.
    BuiltIn(u64),
}

const fn vendor(name: &'static str, id: VendorId, kind: IntegrationKind, website: &'static str) -> Vendor {
    Vendor { name, id, kind, website: Some(website) }
}

pub const VENDORS: [Vendor; 15] = [
    vendor(
        "Alertmanager",
        BuiltIn(100),
        Alertmanager,
        "https://prometheus.io/docs/alerting/latest/alertmanager/",
    ),
    vendor("Amazon CloudWatch", PagerDuty("PZQ6AUS"), Cloudwatch, "https://aws.amazon.com/cloudwatch/"),
    vendor("Backstage", PagerDuty("PRO19CT"), Events, "https://backstage.io/"),
    vendor("Datadog", PagerDuty("PAM4FGS"), Datadog, "https://www.datadoghq.com/"),
    Vendor { name: "Email", id: PagerDuty("PBPQJ1M"), kind: Email, website: None },
    vendor("GitHub", BuiltIn(104), Github, "https://github.com/"),
    vendor("Grafana", BuiltIn(101), Grafana, "https://grafana.com/"),
    vendor("Nagios", BuiltIn(105), Nagios, "https://www.nagios.org/"),
    vendor("New Relic", BuiltIn(106), EventsV1, "https://newrelic.com/"),
    vendor("Opsgenie", BuiltIn(107), Opsgenie, "https://www.atlassian.com/software/opsgenie"),
    vendor("Prometheus", PagerDuty("P1S0PW6"), Alertmanager, "https://prometheus.io/"),
    vendor("Sensu", BuiltIn(102), Events, "https://sensu.io/"),
    vendor("Sentry", PagerDuty("PKAPG94"), Sentry, "https://sentry.io/"),
    vendor("Uptime Kuma", BuiltIn(108), UptimeKuma, "https://github.com/louislam/uptime-kuma"),
    vendor("Zabbix", BuiltIn(103), Zabbix, "https://www.zabbix.com/"),
];

impl Vendor {
    pub fn id(self, key: IdKey) -> ObjectId {
        match self.id {
            PagerDuty(id) => id.parse().expect("the list has valid IDs"),
            BuiltIn(number) => key.built_in(number),
        }
    }

    pub fn with_id(id: ObjectId, key: IdKey) -> Option<Self> {
        VENDORS.into_iter().find(|vendor| vendor.id(key) == id)
    }

    /// Looks up a vendor by name (case-insensitive) or by PagerDuty ID.
    pub fn named(name: &str) -> Option<Self> {
        VENDORS.into_iter().find(|vendor| {
            vendor.name.eq_ignore_ascii_case(name.trim()) || matches!(vendor.id, PagerDuty(id) if id == name)
        })
    }
}
