//! The metrics in Prometheus' text format. The first is the age of the oldest undone work: it shows whether anybody is
//! waiting for a page.

use std::fmt;
use std::sync::Arc;

use pd_base::mutex::Mutex;
use pd_base::time::Timestamp;
use pd_domain::analysis::report::promise::{FirstPageCounts, intake};
use pd_domain::heartbeat::Health;
use pd_domain::incidents::state::State;
use pd_domain::schedule::Span;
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

/// A function that renders the current metrics.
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
    /// `None`: the doors' store has no transactions.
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
        let state = Arc::clone(&self.sources.incidents.state.borrow());
        let undone = process.stages.iter().map(|s| (s.name.as_str(), s.oldest_undone_seconds));
        let undone = undone.map(|(stage, age)| (vec![("stage", stage.to_owned())], ConstGauge::new(age)));
        family(&mut encoder, "oldest_undone_seconds", "Age of the oldest work that is not done.", undone)?;
        family(
            &mut encoder,
            "ready",
            "Whether the server can page.",
            [(Labels::new(), ConstGauge::new(i64::from(process.health.ready)))],
        )?;
        let made = self.sources.active_fault.borrow().as_ref().map(|made| made.kind().name().to_owned());
        let made = made.map(|kind| (vec![("drill", kind)], ConstGauge::new(1_u64)));
        family(&mut encoder, "drill", "The fault that a drill injects at present.", made)?;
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
            "Inputs that were read and are not decided yet.",
            gauge(|s| s.waiting as u64),
        )?;
        family(&mut encoder, "stage_position", "The slot of the next entry.", gauge(|s| s.next.0))?;
        family(
            &mut encoder,
            "stage_stopped",
            "Whether the stage needs an operator.",
            gauge(|s| u64::from(s.stopped)),
        )?;
        family(&mut encoder, "stage_appends", "Entries appended by this process.", counter(|s| s.appends))?;
        family(&mut encoder, "stage_inputs", "Inputs decided by this process.", counter(|s| s.inputs))?;
        family(
            &mut encoder,
            "stage_poisoned",
            "Inputs quarantined by this process.",
            counter(|s| s.poisoned),
        )?;
        family(&mut encoder, "incidents", "Incidents outside the archive.", incidents(&state))?;
        family(
            &mut encoder,
            "incidents_opened",
            "Incidents ever opened.",
            [(Labels::new(), ConstCounter::new(state.incidents_total))],
        )?;
        family(
            &mut encoder,
            "quarantined",
            "Inputs ever quarantined.",
            [(Labels::new(), ConstCounter::new(state.quarantined_total))],
        )?;
        family(
            &mut encoder,
            "events_dropped",
            "Events that event rules dropped.",
            [(Labels::new(), ConstCounter::new(state.dropped_total))],
        )?;
        let heartbeats = heartbeats(&state);
        family(&mut encoder, "heartbeats", "Heartbeats by status.", heartbeats)?;
        family(&mut encoder, "messages", "Messages that this process tried to send.", self.sent())?;
        self.load(&process, &mut encoder)?;
        self.promise(&state, &mut encoder)?;
        self.outlook(&mut encoder)?;
        family(
            &mut encoder,
            "store_commits",
            "Transactions of the doors' store.",
            (self.commits)().map(|commits| (Labels::new(), ConstCounter::new(commits))),
        )
    }
}

impl StatusCollector {
    /// Each is absent where there is nothing to measure.
    fn outlook(&self, encoder: &mut DescriptorEncoder<'_>) -> fmt::Result {
        let outlook = self.sources.outlook.borrow().clone();
        let seconds = |at: Timestamp| at.since(Timestamp::EPOCH).as_secs_f64();
        let (disk, backups) = (outlook.disk, outlook.backups.as_ref());
        let first_end =
            outlook.certificates.iter().map(|it| it.validity.map_or(Timestamp::EPOCH, |it| it.end)).min();
        for (name, help, value) in [
            (
                "disk_free_bytes",
                "Free space of the fullest disk with a store.",
                disk.map(|it| it.free as f64),
            ),
            (
                "disk_reserve_bytes",
                "Free space below which events are refused.",
                disk.map(|it| it.reserve as f64),
            ),
            (
                "backup_last_success_timestamp_seconds",
                "Time of the latest good backup; 0 if there is none.",
                backups.map(|it| it.latest_at.map_or(0.0, seconds)),
            ),
            (
                "certificate_expiry_timestamp_seconds",
                "When the first of the server's certificates ends; 0 if one is missing.",
                first_end.map(seconds),
            ),
            (
                "clock_error_seconds",
                "How far the clock is at least from that of the machine it is compared with.",
                outlook.clock_error.map(|error| error.as_secs_f64()),
            ),
        ] {
            family(encoder, name, help, value.map(|value| (Labels::new(), ConstGauge::new(value))))?;
        }
        Ok(())
    }

    /// The figures of `pd report promise`.
    fn promise(&self, state: &State, encoder: &mut DescriptorEncoder<'_>) -> fmt::Result {
        let by_result = |counts: [(&str, u64); 2]| {
            counts.map(|(result, count)| (vec![("result", result.to_owned())], ConstCounter::new(count)))
        };
        let events = [("accepted", self.tally.accepted()), ("refused", self.tally.refused())];
        let help = "Events that this process accepted, and requests that it told to try again later.";
        family(encoder, "promise_events", help, by_result(events))?;
        let pages = {
            let mut counts = self.first_pages.lock();
            counts.update(state, self.sources.clock.now());
            [("in_time", counts.in_time), ("missed", counts.missed)]
        };
        let help = "Urgent first pages of the whole installation, by whether a provider had them within 5 s.";
        family(encoder, "promise_first_pages", help, by_result(pages))?;
        let away = intake(&state.ledger, Span { start: Timestamp::EPOCH, end: Timestamp::MAX }).away;
        let away = [(Labels::new(), ConstGauge::new(away.as_secs_f64()))];
        family(encoder, "promise_away_seconds", "All recorded time in which no process ran.", away)
    }

    /// Metrics of the intake, of connections, and of background jobs.
    fn load(&self, process: &Process, encoder: &mut DescriptorEncoder<'_>) -> fmt::Result {
        let load = &process.load;
        let one = |value: f64| [(Labels::new(), ConstGauge::new(value))];
        let count = |value: u64| [(Labels::new(), ConstCounter::new(value))];
        let pressure = u64::from(load.pressure == "busy") + 2 * u64::from(load.pressure == "overloaded");
        let pressure = [(Labels::new(), ConstGauge::new(pressure))];
        family(encoder, "pressure", "0: none, 1: reads are limited, 2: overloaded.", pressure)?;
        #[expect(clippy::cast_precision_loss, reason = "some thousands")]
        let (waiting, most) = (load.waiting as f64, load.waiting_max as f64);
        family(encoder, "events_waiting", "Events that wait to be stored.", one(waiting))?;
        family(
            encoder,
            "events_waiting_max",
            "Maximum of events that wait to be stored, at present.",
            one(most),
        )?;
        #[expect(clippy::cast_precision_loss, reason = "some thousands")]
        let (undone, most) = (load.undone as f64, load.undone_max as f64);
        family(
            encoder,
            "events_undone",
            "Events that are stored and that the stages have not processed.",
            one(undone),
        )?;
        family(
            encoder,
            "events_undone_max",
            "Maximum of events that are not processed, at present.",
            one(most),
        )?;
        family(encoder, "events_refused", "Events refused because of overload.", count(load.refused))?;
        let help = "Events that were not stored because their senders had stopped waiting.";
        family(encoder, "events_given_up", help, count(load.dropped))?;
        let [open, most, refused] = self.sources.load.connections.counts();
        let gauge = |value: u64| [(Labels::new(), ConstGauge::new(value))];
        family(encoder, "connections", "Connected clients.", gauge(open))?;
        family(encoder, "connections_max", "Maximum of connected clients.", gauge(most))?;
        let help = "Clients that were refused because all connections were busy.";
        family(encoder, "connections_refused", help, count(refused))?;
        let appends = load.append_seconds.into_iter().flat_map(one);
        family(encoder, "append_seconds", "Duration of an append, at present.", appends)?;
        let steps =
            process.jobs.iter().map(|job| (vec![("job", job.name.clone())], ConstCounter::new(job.steps)));
        family(encoder, "job_steps", "Steps of background jobs.", steps)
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
        let count = state.heartbeats.values().filter(|it| it.beat.health == *health).count() as u64;
        (vec![("health", <&str>::from(health).to_owned())], ConstGauge::new(count))
    })
}

fn incidents(state: &State) -> impl Iterator<Item = (Labels<'static>, ConstGauge<u64>)> {
    let sum = |count: fn(&pd_domain::incidents::state::OpenCount) -> u64| {
        state.open_counts.values().map(count).sum()
    };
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
        metric.encode(family.encode_family(&Set(labels))?)?;
    }
    Ok(())
}

#[derive(Debug)]
struct Set<'a>(Labels<'a>);

impl EncodeLabelSet for Set<'_> {
    fn encode(&self, encoder: &mut prometheus_client::encoding::LabelSetEncoder<'_>) -> fmt::Result {
        self.0.encode(encoder)
    }
}
