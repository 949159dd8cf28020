//! Metrics in the Prometheus text format. The age of the oldest unprocessed work is listed first, because it shows
//! whether pages are being delayed.

use std::fmt;
use std::sync::Arc;

use pd_base::mutex::Mutex;
use pd_base::time::Timestamp;
use pd_domain::analysis::report::slo::{FirstPageCounts, intake_stats};
use pd_domain::service::heartbeat::Health;
use pd_domain::span::Span;
use pd_domain::state::State;
use pd_pipeline::ingest::Tally;
use pd_pipeline::notify::metrics::Metrics;
use pd_pipeline::stage::Status;
use pd_wire::status::Process;
use prometheus_client::collector::Collector;
use prometheus_client::encoding::text::encode;
use prometheus_client::encoding::{DescriptorEncoder, EncodeLabelSet, EncodeMetric};
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::registry::Registry;
use strum::VariantArray as _;

use super::StatusSources;

/// Returns a function that renders the current metrics.
pub(crate) fn renderer(
    sources: Arc<StatusSources>,
    messages: Arc<Metrics>,
    tally: Arc<Tally>,
    commits: impl Fn() -> Option<u64> + Send + Sync + 'static,
) -> Arc<dyn Fn() -> String + Send + Sync> {
    let mut registry = Registry::with_prefix("pd");
    let first_pages = Mutex::new(FirstPageCounts::since(sources.started_at));
    let collector = StatusCollector { sources, messages, tally, first_pages, commits: Box::new(commits) };
    registry.register_collector(Box::new(collector));
    let registry = Arc::new(registry);
    Arc::new(move || {
        let mut text = String::new();
        match encode(&mut text, &registry) {
            Ok(()) => text,
            Err(error) => format!("# {error}\n# EOF\n"),
        }
    })
}

struct StatusCollector {
    sources: Arc<StatusSources>,
    messages: Arc<Metrics>,
    tally: Arc<Tally>,
    first_pages: Mutex<FirstPageCounts>,
    /// Returns the number of commits to the intake store, or `None` if that store has no transactions.
    commits: Box<dyn Fn() -> Option<u64> + Send + Sync>,
}

impl fmt::Debug for StatusCollector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Parts")
    }
}

type Labels<'a> = Vec<(&'a str, String)>;

impl Collector for StatusCollector {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let process = self.sources.process_status();
        let stages = [
            ("incidents", self.sources.incidents.status.borrow().clone()),
            ("notify", self.sources.notify.status.borrow().clone()),
        ];
        let state = Arc::clone(&self.sources.incidents.view().borrow());
        let undone = process.stages.iter().map(|s| (s.name.as_str(), s.oldest_undone_seconds));
        let undone = undone.map(|(stage, age)| (vec![("stage", stage.to_owned())], ConstGauge::new(age)));
        family(&mut encoder, "oldest_undone_seconds", "Age of the oldest unprocessed work.", undone)?;
        family(
            &mut encoder,
            "ready",
            "Whether the server can page.",
            [(Labels::new(), ConstGauge::new(i64::from(process.health.ready)))],
        )?;
        let drill = self.sources.active_fault.borrow().as_ref().map(|fault| fault.kind().name().to_owned());
        let drill = drill.map(|kind| (vec![("drill", kind)], ConstGauge::new(1_u64)));
        family(&mut encoder, "drill", "Fault currently injected by a drill.", drill)?;
        let gauge = |value: fn(&Status) -> u64| {
            stages.iter().map(move |(stage, status)| {
                (vec![("stage", (*stage).to_owned())], ConstGauge::new(value(status)))
            })
        };
        let counter = |value: fn(&Status) -> u64| {
            stages.iter().map(move |(stage, status)| {
                (vec![("stage", (*stage).to_owned())], ConstCounter::new(value(status)))
            })
        };
        family(
            &mut encoder,
            "stage_waiting",
            "Events, commands and other work that the stage has read but not yet processed.",
            gauge(|s| s.waiting as u64),
        )?;
        family(
            &mut encoder,
            "stage_position",
            "Position of the next entry in the stage's journal.",
            gauge(|s| s.next.0),
        )?;
        family(
            &mut encoder,
            "stage_stopped",
            "Whether the stage has stopped and needs operator attention.",
            gauge(|s| u64::from(s.stopped)),
        )?;
        family(
            &mut encoder,
            "stage_appends",
            "Journal entries that this server has written for the stage.",
            counter(|s| s.appends),
        )?;
        family(
            &mut encoder,
            "stage_inputs",
            "Events, commands and other work that the stage has processed on this server.",
            counter(|s| s.inputs),
        )?;
        family(
            &mut encoder,
            "stage_poisoned",
            "Events and commands that this server quarantined because processing them failed.",
            counter(|s| s.poisoned),
        )?;
        let buffer = process.buffer.clone().unwrap_or_default();
        family(
            &mut encoder,
            "buffered_events",
            "Events in this server's outage buffer that are waiting for replay.",
            [(Labels::new(), ConstGauge::new(buffer.events))],
        )?;
        family(
            &mut encoder,
            "outage_pages",
            "Pages that this server has sent without its database.",
            [(Labels::new(), ConstCounter::new(buffer.outage_pages))],
        )?;
        family(&mut encoder, "incidents", "Incidents not yet archived.", incidents(&state))?;
        family(
            &mut encoder,
            "incidents_opened",
            "Total incidents opened.",
            [(Labels::new(), ConstCounter::new(state.incidents_opened()))],
        )?;
        family(
            &mut encoder,
            "unreached_incidents",
            "Triggered incidents with high urgency that have reached nobody.",
            [(Labels::new(), ConstGauge::new(state.reached_nobody.len() as u64))],
        )?;
        family(
            &mut encoder,
            "quarantined",
            "Events and commands quarantined by all servers.",
            [(Labels::new(), ConstCounter::new(state.quarantined_total))],
        )?;
        family(
            &mut encoder,
            "events_dropped",
            "Events dropped by event rules.",
            [(Labels::new(), ConstCounter::new(state.dropped_total))],
        )?;
        let heartbeats = heartbeats(&state);
        family(&mut encoder, "heartbeats", "Heartbeats by status.", heartbeats)?;
        family(
            &mut encoder,
            "messages",
            "Send attempts by this process. Temporary errors count as postponed, and permanent ones as failed.",
            self.sent(),
        )?;
        self.providers(&process, &mut encoder)?;
        self.load(&process, &mut encoder)?;
        self.slo(&state, &mut encoder)?;
        self.resource_health(&mut encoder)?;
        family(
            &mut encoder,
            "store_commits",
            "Transactions committed to the store that holds incoming events.",
            (self.commits)().map(|commits| (Labels::new(), ConstCounter::new(commits))),
        )
    }
}

impl StatusCollector {
    /// Encodes the resource health metrics. A metric is omitted if there is nothing to measure.
    fn resource_health(&self, encoder: &mut DescriptorEncoder<'_>) -> fmt::Result {
        let resource_health = self.sources.resource_health.borrow().clone();
        let seconds = |at: Timestamp| at.since(Timestamp::EPOCH).as_secs_f64();
        let disk = resource_health.disk;
        let backups = resource_health.backups.as_ref();
        let earliest_expiry = resource_health
            .certificates
            .iter()
            .map(|certificate| certificate.validity.map_or(Timestamp::EPOCH, |validity| validity.end))
            .min();
        for (name, help, value) in [
            (
                "disk_free_bytes",
                "Free space on the fullest disk that holds a store.",
                disk.map(|disk| disk.free as f64),
            ),
            (
                "disk_reserve_bytes",
                "Free space threshold below which events are rejected.",
                disk.map(|disk| disk.reserve as f64),
            ),
            (
                "backup_last_success_timestamp_seconds",
                "Time of the last successful backup, or 0 if there is none.",
                backups.map(|backups| backups.latest_at.map_or(0.0, seconds)),
            ),
            (
                "backup_disk_free_bytes",
                "Free space in the scheduled backup directory.",
                backups.and_then(|backups| backups.disk_free).map(|bytes| bytes as f64),
            ),
            (
                "certificate_expiry_timestamp_seconds",
                "Earliest expiry time of the server's certificates, or 0 if one is missing.",
                earliest_expiry.map(seconds),
            ),
            (
                "clock_error_seconds",
                "Lower bound on the clock skew relative to the reference host.",
                resource_health.clock_error.map(|error| error.as_secs_f64()),
            ),
        ] {
            family(encoder, name, help, value.map(|value| (Labels::new(), ConstGauge::new(value))))?;
        }
        Ok(())
    }

    /// Encodes the SLO metrics, which are the figures shown by `pd report promise`.
    fn slo(&self, state: &State, encoder: &mut DescriptorEncoder<'_>) -> fmt::Result {
        let by_result = |counts: [(&str, u64); 2]| {
            counts.map(|(result, count)| (vec![("result", result.to_owned())], ConstCounter::new(count)))
        };
        let events = [("accepted", self.tally.accepted()), ("refused", self.tally.rejected())];
        let help = "Events that this server accepted, and event requests that it throttled.";
        family(encoder, "promise_events", help, by_result(events))?;
        let pages = {
            let mut counts = self.first_pages.lock();
            counts.update(state, self.sources.clock.now());
            [("in_time", counts.in_time), ("missed", counts.missed)]
        };
        let help = "Initial pages for high-urgency incidents across all servers, by whether they reached a provider within 5 seconds.";
        family(encoder, "promise_first_pages", help, by_result(pages))?;
        let downtime =
            intake_stats(&state.ledger, Span { start: Timestamp::EPOCH, end: Timestamp::MAX }).downtime;
        let downtime = [(Labels::new(), ConstGauge::new(downtime.as_secs_f64()))];
        family(encoder, "promise_away_seconds", "Total time during which no server was running.", downtime)
    }

    /// Encodes the intake, connection and background job metrics.
    fn load(&self, process: &Process, encoder: &mut DescriptorEncoder<'_>) -> fmt::Result {
        let load = &process.load;
        let one = |value: f64| [(Labels::new(), ConstGauge::new(value))];
        let count = |value: u64| [(Labels::new(), ConstCounter::new(value))];
        let pressure = u64::from(load.pressure == "busy") + 2 * u64::from(load.pressure == "overloaded");
        let pressure = [(Labels::new(), ConstGauge::new(pressure))];
        family(
            encoder,
            "pressure",
            "Load level: 0 is normal, 1 is throttling reads, 2 is overloaded.",
            pressure,
        )?;
        #[expect(clippy::cast_precision_loss, reason = "some thousands")]
        let (waiting, limit) = (load.waiting as f64, load.waiting_max as f64);
        family(encoder, "events_waiting", "Events waiting to be stored.", one(waiting))?;
        family(encoder, "events_waiting_max", "Current limit on events waiting to be stored.", one(limit))?;
        #[expect(clippy::cast_precision_loss, reason = "some thousands")]
        let (undone, limit) = (load.undone as f64, load.undone_max as f64);
        family(encoder, "events_undone", "Events stored but not yet processed.", one(undone))?;
        family(encoder, "events_undone_max", "Current limit on unprocessed events.", one(limit))?;
        family(encoder, "events_refused", "Events rejected because of overload.", count(load.refused))?;
        let help = "Events not stored because the client stopped waiting.";
        family(encoder, "events_given_up", help, count(load.dropped))?;
        let [open, limit, rejected] = self.sources.load.connections.counts();
        let gauge = |value: u64| [(Labels::new(), ConstGauge::new(value))];
        family(encoder, "connections", "Connected clients.", gauge(open))?;
        family(encoder, "connections_max", "Maximum number of connected clients.", gauge(limit))?;
        let help = "Clients rejected because all connections were busy.";
        family(encoder, "connections_refused", help, count(rejected))?;
        let appends = load.append_seconds.into_iter().flat_map(one);
        family(encoder, "append_seconds", "Current latency of journal writes.", appends)?;
        let steps =
            process.jobs.iter().map(|job| (vec![("job", job.name.clone())], ConstCounter::new(job.steps)));
        family(encoder, "job_steps", "Batches of work that each background job has completed.", steps)
    }

    fn providers(&self, process: &Process, encoder: &mut DescriptorEncoder<'_>) -> fmt::Result {
        let errors = self.messages.counts().map(|(channel, counts)| {
            let providers = self.sources.transports.providers.get(&channel);
            let errors =
                counts.provider_errors + providers.map_or(0, |providers| providers.reported_errors());
            (vec![("channel", channel.name().to_owned())], ConstCounter::new(errors))
        });
        let help =
            "Send attempts and delivery reports that failed because of the provider or the receiving server.";
        family(encoder, "provider_errors", help, errors)?;
        let failing = process.providers.iter().map(|provider| {
            let labels = vec![("channel", provider.channel.clone()), ("provider", provider.name.clone())];
            (labels, ConstGauge::new(u64::from(provider.problem.is_some())))
        });
        family(
            encoder,
            "provider_failing",
            "Whether `pd status` reports a problem with the provider.",
            failing,
        )
    }

    fn sent(&self) -> impl Iterator<Item = (Labels<'static>, ConstCounter<u64>)> + '_ {
        self.messages.counts().flat_map(|(channel, counts)| {
            [
                ("sent", counts.sent),
                ("failed", counts.failed),
                ("unknown", counts.unknown),
                ("postponed", counts.postponed),
                ("cancelled", counts.cancelled),
            ]
            .map(|(outcome, count)| {
                let labels = vec![("channel", channel.name().to_owned()), ("outcome", outcome.to_owned())];
                (labels, ConstCounter::new(count))
            })
        })
    }
}

fn heartbeats(state: &State) -> impl Iterator<Item = (Labels<'static>, ConstGauge<u64>)> {
    Health::VARIANTS.iter().map(|health| {
        let count =
            state.heartbeats.values().filter(|heartbeat| heartbeat.beat.health == *health).count() as u64;
        (vec![("health", <&str>::from(health).to_owned())], ConstGauge::new(count))
    })
}

fn incidents(state: &State) -> impl Iterator<Item = (Labels<'static>, ConstGauge<u64>)> {
    let sum = |count: fn(&pd_domain::state::OpenCount) -> u64| state.open_counts.values().map(count).sum();
    let counts: [(&str, u64); 4] = [
        ("triggered", sum(|c| c.triggered)),
        ("acknowledged", sum(|c| c.acknowledged)),
        ("held", sum(|c| c.held)),
        ("resolved", state.to_archive.len() as u64),
    ];
    counts.into_iter().map(|(status, n)| (vec![("status", status.to_owned())], ConstGauge::new(n)))
}

fn family<'a, M: EncodeMetric>(
    encoder: &mut DescriptorEncoder<'_>,
    name: &str,
    help: &str,
    metrics: impl IntoIterator<Item = (Labels<'a>, M)>,
) -> fmt::Result {
    let mut metrics = metrics.into_iter().peekable();
    let Some((_, first)) = metrics.peek() else { return Ok(()) };
    let kind = first.metric_type();
    let mut family = encoder.encode_descriptor(name, help, None, kind)?;
    for (labels, metric) in metrics {
        metric.encode(family.encode_family(&LabelSet(labels))?)?;
    }
    Ok(())
}

#[derive(Debug)]
struct LabelSet<'a>(Labels<'a>);

impl EncodeLabelSet for LabelSet<'_> {
    fn encode(&self, encoder: &mut prometheus_client::encoding::LabelSetEncoder<'_>) -> fmt::Result {
        self.0.encode(encoder)
    }
}
