//! What to enter in each sender. What is indented can be pasted.

use pd_base::integration::IntegrationKind;

use super::signature::TIME_HEADER;
use super::{datadog, zabbix};

/// Senders in which PagerDuty's or Opsgenie's address cannot be changed, and how each comes to trust a CA.
const TRUST_OF_BOTH: &str = "\
Apprise              REQUESTS_CA_BUNDLE=FILE, with the system's CAs and yours
Gatus                add it to the system's CAs
Healthchecks         add it to the system's CAs, and set INTEGRATIONS_ALLOW_PRIVATE_IPS=True";
const TRUST_OF_PAGERDUTY: &str = "\
pdagent, go-pdagent  add it to the system's CAs
ElastAlert 2         pagerduty_ca_certs: ca.pem";
const TRUST_OF_OPSGENIE: &str = "Uptime Kuma          NODE_EXTRA_CA_CERTS=ca.pem";

/// `base` is the URL by which senders reach this installation; `address` is that of an integration for mail.
pub fn instructions(kind: IntegrationKind, base: &str, key: &str, address: &str) -> String {
    let url = format!("{base}/integration/{key}/enqueue");
    let mut steps: Vec<(&str, String)> = match kind {
        IntegrationKind::Events => vec![
            ("In a sender for PagerDuty's Events v2, enter", format!("URL   {base}/v2/enqueue\nKey   {key}")),
            ("In a script", format!("pd trigger 'disk full' --url {base} --routing-key {key}")),
        ],
        IntegrationKind::EventsV1 => vec![(
            "In a sender for PagerDuty's Events v1, enter",
            format!("URL           {base}/generic/2010-04-15/create_event.json\nService key   {key}"),
        )],
        IntegrationKind::Nagios => vec![
            ("In nagios.cfg, set", "enable_environment_macros=1".to_owned()),
            ("In Nagios or Icinga, set in the contact for PagerDuty", format!("pager {key}")),
            (
                "Add to each call of pagerduty_nagios.pl, also in cron",
                format!("--api-base {base}/nagios/2010-04-15"),
            ),
        ],
        IntegrationKind::Email => vec![
            ("Send mail to", address.to_owned()),
            (
                "It must reach `[smtp] listen` of the server, where any login works, or be piped into",
                format!("pd ingest mail --to {address}"),
            ),
        ],
        IntegrationKind::Alertmanager => vec![(
            "Add to alertmanager.yml, and name the receiver in a route",
            format!(
                "receivers:\n  - name: pd\n    webhook_configs:\n      - url: {url}\n        send_resolved: true"
            ),
        )],
        IntegrationKind::Grafana => vec![
            ("In Grafana, under Alerting, create a contact point of the type Webhook with the URL", url),
            ("With a secret: enter it under HMAC Signature, and as Timestamp Header", TIME_HEADER.to_owned()),
        ],
        IntegrationKind::Cloudwatch => vec![(
            "Name a topic of SNS in the alarms' actions for ALARM and for OK. Then subscribe; pd confirms",
            format!(
                "aws sns subscribe --topic-arn \"$TOPIC\" --protocol {} --notification-endpoint {url}",
                base.split(':').next().unwrap_or_default()
            ),
        )],
        IntegrationKind::Datadog => vec![
            ("In Datadog, under Integrations, Webhooks, create one called pd with the URL", url),
            ("and the payload", datadog::PAYLOAD.to_owned()),
            ("Add to the message of each monitor", "@webhook-pd".to_owned()),
        ],
        IntegrationKind::Zabbix => vec![
            (
                "In Zabbix, create a media type of the type Webhook with the parameters",
                format!("url             {url}\n{}", zabbix::PARAMETERS),
            ),
            ("and the script", zabbix::SCRIPT.to_owned()),
            (
                "Give it to a user whom an action notifies, and add its message templates for",
                "Problem, Problem recovery, Problem update".to_owned(),
            ),
        ],
        IntegrationKind::UptimeKuma => {
            vec![("In Uptime Kuma, set up a notification of the type Webhook with the URL", url)]
        }
        IntegrationKind::Sentry => vec![
            ("In Sentry, create an internal integration with the webhook URL", url),
            (
                "Add it as an action to your alert rules, after switching on",
                "Alert Rule Action\nWebhooks: issue".to_owned(),
            ),
        ],
        IntegrationKind::Github => vec![
            ("In GitHub, under Settings, Webhooks, add one with the payload URL", url),
            ("and the events", "Workflow runs, Deployment statuses, Pushes, Releases".to_owned()),
        ],
        IntegrationKind::Webhook => vec![
            ("Post JSON, a form or a text to", url.clone()),
            (
                "For example",
                format!(r#"curl {url} -d '{{"title": "disk full", "host": "db-1", "status": "firing"}}'"#),
            ),
        ],
        IntegrationKind::Opsgenie => vec![
            ("In a sender for Opsgenie, enter the API key", key.to_owned()),
            ("and the URL for Alertmanager and the SDKs", format!("{base}/")),
            ("or that for Grafana, Zabbix and `opsgenie_addr` of ElastAlert 2", format!("{base}/v2/alerts")),
        ],
        IntegrationKind::Call => vec![(
            "In the account of `[deliver.twilio]`, give the team's number this webhook for incoming calls (POST)",
            format!("{base}/integration/{key}/call"),
        )],
    };
    if matches!(kind, IntegrationKind::Events | IntegrationKind::EventsV1) {
        steps.extend(fixed_address("events.pagerduty.com events.eu.pagerduty.com", TRUST_OF_PAGERDUTY));
    } else if kind == IntegrationKind::Opsgenie {
        steps.extend(fixed_address("api.opsgenie.com api.eu.opsgenie.com", TRUST_OF_OPSGENIE));
    }
    let steps = steps.iter().map(|(what, text)| format!("{what}:\n\n    {}", text.replace('\n', "\n    ")));
    steps.collect::<Vec<_>>().join("\n\n")
}

fn fixed_address(names: &str, trust: &str) -> [(&'static str, String); 2] {
    [
        (
            "If the sender's address is fixed, let these names lead to port 443 of pd, such as in its /etc/hosts",
            names.to_owned(),
        ),
        (
            "Give pd a certificate for them from your own CA, and let the sender trust that CA",
            format!("{trust}\n{TRUST_OF_BOTH}"),
        ),
    ]
}
