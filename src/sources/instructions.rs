//! Setup instructions for each alert source. Indented text is meant to be pasted.

use pd_base::integration::IntegrationKind;

use super::signature::TIME_HEADER;
use super::{datadog, zabbix};

/// Tools that hardcode PagerDuty's or Opsgenie's address, and how to make each of them trust a custom CA.
const COMMON_CA_SETUP: &str = "\
Apprise              REQUESTS_CA_BUNDLE=FILE, containing the system CAs and yours
Gatus                add it to the system trust store
Healthchecks         add it to the system trust store, and set INTEGRATIONS_ALLOW_PRIVATE_IPS=True";
const PAGERDUTY_CA_SETUP: &str = "\
pdagent, go-pdagent  add it to the system trust store
ElastAlert 2         pagerduty_ca_certs: ca.pem";
const OPSGENIE_CA_SETUP: &str = "Uptime Kuma          NODE_EXTRA_CA_CERTS=ca.pem";

/// The delivery policy for SNS subscriptions. By default, SNS discards an undelivered message after a minute. This
/// policy retries for 3,440 s, which is within SNS's limits of 100 retries and 3,600 s.
const SNS_ATTRIBUTES: &str = r#"{"DeliveryPolicy":"{\"healthyRetryPolicy\":{\"numRetries\":86,\"minDelayTarget\":40,\"maxDelayTarget\":40}}"}"#;

/// Returns the setup instructions for an integration. `base` is the URL at which alert sources reach this
/// installation, and `address` is the address of an email integration.
pub fn instructions(kind: IntegrationKind, base: &str, key: &str, address: &str) -> String {
    let url = format!("{base}/integration/{key}/enqueue");
    let mut steps: Vec<(&str, String)> = match kind {
        IntegrationKind::Events => vec![
            (
                "In any tool that supports the PagerDuty Events API v2, enter",
                format!("URL   {base}/v2/enqueue\nKey   {key}"),
            ),
            ("From a script", format!("pd trigger 'disk full' --url {base} --routing-key {key}")),
        ],
        IntegrationKind::EventsV1 => vec![(
            "In any tool that supports the PagerDuty Events API v1, enter",
            format!("URL           {base}/generic/2010-04-15/create_event.json\nService key   {key}"),
        )],
        IntegrationKind::Nagios => vec![
            ("In nagios.cfg, set", "enable_environment_macros=1".to_owned()),
            ("In Nagios or Icinga, add this to the PagerDuty contact", format!("pager {key}")),
            (
                "Add this to every pagerduty_nagios.pl command, including the cron job",
                format!("--api-base {base}/nagios/2010-04-15"),
            ),
        ],
        IntegrationKind::Email => vec![
            ("Send email to", address.to_owned()),
            (
                "Deliver it to the server's `[smtp] listen` address (any credentials are accepted), or pipe it into",
                format!("pd ingest mail --to {address}"),
            ),
        ],
        IntegrationKind::Alertmanager => vec![(
            "Add this receiver to alertmanager.yml and reference it in a route",
            format!(
                "receivers:\n  - name: pd\n    webhook_configs:\n      - url: {url}\n        send_resolved: true"
            ),
        )],
        IntegrationKind::Grafana => vec![
            ("In Grafana, under Alerting, create a Webhook contact point with this URL", url),
            (
                "If you use a secret, enter it under HMAC Signature and set Timestamp Header to",
                TIME_HEADER.to_owned(),
            ),
        ],
        IntegrationKind::Cloudwatch => vec![(
            "Add an SNS topic to each alarm's ALARM and OK actions, then subscribe (pd confirms automatically)",
            format!(
                "aws sns subscribe --topic-arn \"$TOPIC\" --protocol {} --notification-endpoint {url} \
                 --attributes '{SNS_ATTRIBUTES}'",
                base.split(':').next().unwrap_or_default()
            ),
        )],
        IntegrationKind::Datadog => vec![
            ("In Datadog, under Integrations > Webhooks, create a webhook named pd with this URL", url),
            ("and this payload", datadog::PAYLOAD.to_owned()),
            ("Add this to each monitor's message", "@webhook-pd".to_owned()),
        ],
        IntegrationKind::Zabbix => vec![
            (
                "In Zabbix, create a Webhook media type with these parameters",
                format!("url             {url}\n{}", zabbix::PARAMETERS),
            ),
            ("and this script", zabbix::SCRIPT.to_owned()),
            (
                "Assign the media type to a user who is notified by an action, and add message templates for",
                "Problem, Problem recovery, Problem update".to_owned(),
            ),
        ],
        IntegrationKind::UptimeKuma => {
            vec![("In Uptime Kuma, set up a Webhook notification with this URL", url)]
        }
        IntegrationKind::Sentry => vec![
            ("In Sentry, create an internal integration with this webhook URL", url),
            (
                "Enable these options, then add the integration as an action in your alert rules",
                "Alert Rule Action\nWebhooks: issue".to_owned(),
            ),
        ],
        IntegrationKind::Github => vec![
            ("In GitHub, under Settings > Webhooks, add a webhook with this payload URL", url),
            ("and these events", "Workflow runs, Deployment statuses, Pushes, Releases".to_owned()),
        ],
        IntegrationKind::Webhook => vec![
            ("POST JSON, form data or plain text to", url.clone()),
            (
                "For example",
                format!(r#"curl {url} -d '{{"title": "disk full", "host": "db-1", "status": "firing"}}'"#),
            ),
        ],
        IntegrationKind::Opsgenie => vec![
            ("In any tool that supports Opsgenie, enter this API key", key.to_owned()),
            ("For Alertmanager and the SDKs, use this URL", format!("{base}/")),
            (
                "For Grafana, Zabbix and ElastAlert 2 (`opsgenie_addr`), use this URL",
                format!("{base}/v2/alerts"),
            ),
        ],
        IntegrationKind::Call => vec![(
            "In the Twilio account from `[deliver.twilio]`, set the incoming call webhook (POST) for your \
             team's number to",
            format!("{base}/integration/{key}/call"),
        )],
    };
    if matches!(kind, IntegrationKind::Events | IntegrationKind::EventsV1) {
        steps.extend(hardcoded_url_steps("events.pagerduty.com events.eu.pagerduty.com", PAGERDUTY_CA_SETUP));
    } else if kind == IntegrationKind::Opsgenie {
        steps.extend(hardcoded_url_steps("api.opsgenie.com api.eu.opsgenie.com", OPSGENIE_CA_SETUP));
    }
    let steps = steps
        .iter()
        .map(|(instruction, text)| format!("{instruction}:\n\n    {}", text.replace('\n', "\n    ")));
    steps.collect::<Vec<_>>().join("\n\n")
}

fn hardcoded_url_steps(names: &str, trust: &str) -> [(&'static str, String); 2] {
    [
        (
            "If the tool's URL is hardcoded, serve pd on port 443 and point these hostnames at it, for \
             example in /etc/hosts",
            names.to_owned(),
        ),
        (
            "Issue pd a certificate for these hostnames from your own CA, and configure the tool to trust that CA",
            format!("{trust}\n{COMMON_CA_SETUP}"),
        ),
    ]
}
