//! The nodes screen: the installation's processes and their stages, stores and jobs, with problems listed first.

use pd_base::text::count_of;
use pd_base::time::Timestamp;
use pd_wire::status::{Job, OVERDUE_SECONDS, Process, Stage, Status, Store};
use ratatui::Frame;
use ratatui::style::Style;
use ratatui::text::{Line, Span};

use super::layout::Layout;
use super::rows::{self, Cells};
use crate::model::Model;
use crate::text::{age, clean, cut, fine_span, width, wrap};

mod problems;

use problems::is_silent;

struct Row {
    id: String,
    spans: Vec<Span<'static>>,
}

pub(super) fn ids(model: &Model) -> Vec<String> {
    all(model).into_iter().map(|row| row.id).collect()
}

pub(super) fn draw(model: &Model, frame: &mut Frame<'_>, layout: &Layout) {
    if let Some(status) = &model.data.status {
        let line = Line::from(Span::styled(summary(model, status), model.settings.theme.title));
        rows::headings(frame, layout, &line);
    }
    let all = all(model);
    let empty = "no data yet: the server reports its status every few seconds while connected";
    rows::draw(model, frame, layout, all.len(), empty, |buffer, area, index| {
        if let Some(row) = all.get(index) {
            buffer.set_line(area.x, area.y, &Line::from(row.spans.clone()), area.width);
        }
    });
}

/// Returns the summary line, as in `2 processes: 1 problem, as of 03:12:44`.
fn summary(model: &Model, status: &Status) -> String {
    let problem_count = problems::collect(status).len();
    let health = if problem_count == 0 { "healthy".to_owned() } else { count_of(problem_count, "problem") };
    let at = Timestamp::parse(&status.now).map(|at| model.settings.seconds(at)).unwrap_or_default();
    let processes = status.processes.len().max(1);
    let process_count =
        if processes == 1 { "1 process".to_owned() } else { format!("{processes} processes") };
    format!("{process_count}: {health}, as of {at}")
}

fn all(model: &Model) -> Vec<Row> {
    let Some(status) = &model.data.status else { return Vec::new() };
    let mut list = RowBuilder {
        model,
        width: usize::from(model.width.saturating_sub(rows::MARK_WIDTH)),
        rows: Vec::new(),
    };
    list.problems(status);
    list.processes(status);
    for store in &status.process.stores {
        list.store(store);
    }
    for job in &status.process.jobs {
        list.job(job);
    }
    list.quarantine(status);
    let filter = model.filter();
    let matches_filter = |row: &Row| {
        let text: String = row.spans.iter().map(|span| span.content.as_ref()).collect();
        filter.is_empty() || filter.matches_text(&text.to_lowercase())
    };
    list.rows.into_iter().filter(matches_filter).collect()
}

struct RowBuilder<'a> {
    model: &'a Model,
    width: usize,
    rows: Vec<Row>,
}

impl RowBuilder<'_> {
    fn push(&mut self, id: String, spans: Vec<Span<'static>>) {
        self.rows.push(Row { id, spans });
    }

    /// Returns the symbol for a healthy or unhealthy item.
    fn health_symbol(&self, good: bool) -> Span<'static> {
        let theme = &self.model.settings.theme;
        match (good, self.model.settings.icons) {
            (true, true) => Span::styled("✓ ", theme.good),
            (true, false) => Span::styled("+ ", theme.good),
            (false, true) => Span::styled("✗ ", theme.bad),
            (false, false) => Span::styled("! ", theme.bad),
        }
    }

    /// Adds a row for each problem. Long text is wrapped rather than truncated, so that it can be read in full.
    fn problems(&mut self, status: &Status) {
        let theme = self.model.settings.theme;
        for (n, problem) in problems::collect(status).into_iter().enumerate() {
            let style = if problem.is_error { theme.bad } else { theme.acknowledged };
            let mark = match (problem.is_error, self.model.settings.icons) {
                (true, true) => "✗ ",
                (true, false) => "! ",
                (false, true) => "▲ ",
                (false, false) => "? ",
            };
            let text = clean(&problem.text);
            for (m, line) in wrap(&text, self.width.saturating_sub(2)).into_iter().enumerate() {
                let mark = if m == 0 { mark } else { "  " };
                self.push(
                    format!("problem {n} {m}"),
                    vec![Span::styled(mark, style), Span::styled(line, style)],
                );
            }
        }
    }

    fn processes(&mut self, status: &Status) {
        if status.processes.is_empty() {
            self.process(&status.process, status, None);
        }
        let mut peers: Vec<_> = status.processes.iter().collect();
        // Processes with problems first.
        peers.sort_by_key(|peer| (!is_silent(peer, status) && peer.process.health.ready, &peer.process.node));
        for peer in peers {
            self.process(&peer.process, status, Some(&peer.told_at));
        }
    }

    /// Adds a process, followed by its stages.
    fn process(&mut self, process: &Process, status: &Status, reported_at: Option<&str>) {
        let theme = self.model.settings.theme;
        let now = Timestamp::parse(&status.now);
        let silent = status
            .processes
            .iter()
            .any(|peer| peer.process.process == process.process && is_silent(peer, status));
        let (state, good) = match (silent, process.health.ready) {
            _ if process.has_exited => ("stopped", false),
            (true, _) => ("unresponsive", false),
            (_, true) => ("ready", true),
            (_, false) => ("not ready", false),
        };
        let since = |at: &str| {
            Timestamp::parse(at).zip(now).map(|(at, now)| age(now, at)).unwrap_or_else(|| "?".to_owned())
        };
        let mut details = format!("pd {}, up {}", clean(&process.version), since(&process.started_at));
        if let Some(at) = reported_at {
            details = format!("seen {} ago, {details}", since(at));
        }
        if status.processes.len() > 1 && process.process == status.process.process {
            details += ", this server";
        }
        let name = cut(&clean(&process.node), self.width / 3);
        let style = if good { theme.good } else { theme.bad };
        let spans = vec![
            self.health_symbol(good),
            Span::styled(format!("process {name}  "), theme.title),
            Span::styled(format!("{state}  "), style),
            Span::styled(details, theme.faint),
        ];
        self.push(format!("process {}", process.process), spans);
        for stage in &process.stages {
            self.stage(&process.process, stage);
        }
    }

    /// Adds a row with a stage's name, position, lag and current work.
    fn stage(&mut self, process: &str, stage: &Stage) {
        let theme = self.model.settings.theme;
        let position = stage.position.to_string();
        let mut cells = Cells::default();
        cells.left(&clean(&stage.name), 10, theme.plain);
        cells.right(&format!("at {position}"), position.len().max(8) + 3, theme.faint);
        let mut parts: Vec<(String, Style)> = Vec::new();
        if let Some(reason) = &stage.stopped {
            parts.push((format!("STOPPED: {}", clean(reason)), theme.bad));
        } else {
            let lag_seconds = stage.oldest_undone_seconds;
            let progress = if lag_seconds > 0.0 {
                format!("lag {}", fine_span(lag_seconds))
            } else {
                "caught up".to_owned()
            };
            let style = if lag_seconds >= OVERDUE_SECONDS { theme.bad } else { theme.plain };
            parts.push((progress, style));
            if stage.backlog > 0 {
                parts.push((format!("{} waiting", stage.backlog), theme.plain));
            }
            if let Some(replica) = stage.replica_age_seconds {
                parts.push((format!("as of {} ago", fine_span(replica)), theme.plain));
            }
            parts.push((works_on(stage), theme.faint));
        }
        let mut spans = vec![Span::raw("    ")];
        spans.extend(cells.line().spans);
        for (n, (text, style)) in parts.into_iter().enumerate() {
            let separator = if n > 0 { ", " } else { " " };
            spans.push(Span::styled(separator, theme.faint));
            spans.push(Span::styled(text, style));
        }
        self.push(format!("stage {process} {}", stage.name), spans);
    }

    /// Adds a store, followed by its cluster's nodes.
    fn store(&mut self, store: &Store) {
        let theme = self.model.settings.theme;
        let good = store.error.is_none() && store.margin.is_none_or(|margin| margin > 0);
        let mut parts = Vec::new();
        if let Some(error) = &store.error {
            parts.push((clean(error), theme.bad));
        }
        if !store.nodes.is_empty() {
            let up = store.nodes.iter().filter(|node| node.up).count();
            let style = if up == store.nodes.len() { theme.good } else { theme.bad };
            parts.push((format!("{up} of {} nodes up", store.nodes.len()), style));
        }
        if let Some(margin) = store.margin {
            parts.push((problems::margin(margin), if margin > 0 { theme.good } else { theme.bad }));
        }
        if parts.is_empty() {
            parts.push(("ok".to_owned(), theme.good));
        }
        let mut spans = vec![
            self.health_symbol(good),
            Span::styled(format!("store {}  ", clean(&store.name)), theme.title),
        ];
        for (text, style) in parts {
            spans.push(Span::styled(format!("{text}  "), style));
        }
        let taken: usize = spans.iter().map(|span| width(&span.content)).sum();
        spans.push(Span::styled(cut(&clean(&store.url), self.width.saturating_sub(taken)), theme.faint));
        self.push(format!("store {}", store.name), spans);
        for node in &store.nodes {
            let (state, style) = if node.up { ("up  ", theme.good) } else { ("DOWN", theme.bad) };
            let mut details = clean(&node.datacenter);
            if let Some(version) = &node.version {
                details += &format!(", {}", clean(version));
            }
            if let Some(ahead) = node.ahead_ms.filter(|ahead| *ahead != 0) {
                details +=
                    &format!(", clock {} ms {}", ahead.abs(), if ahead > 0 { "ahead" } else { "behind" });
            }
            let spans = vec![
                Span::raw("    "),
                Span::styled(format!("{state}  "), style),
                Span::styled(format!("{}  ", clean(&node.address)), theme.plain),
                Span::styled(details, theme.faint),
            ];
            self.push(format!("store {} {}", store.name, node.address), spans);
        }
    }

    fn job(&mut self, job: &Job) {
        let theme = self.model.settings.theme;
        let next = match job.next_round_at.as_deref().and_then(Timestamp::parse) {
            Some(at) => format!("next at {}", self.model.settings.clock(at, self.model.now)),
            None => {
                format!("running, {} done", count_of(usize::try_from(job.round_steps).unwrap_or(0), "step"))
            }
        };
        let (state, style) = match (&job.failure, &job.waits_for) {
            (Some(failure), _) => (format!("FAILED: {}", clean(failure)), theme.bad),
            (None, Some(what)) => (format!("waiting for {}", clean(what)), theme.acknowledged),
            (None, None) => (String::new(), theme.plain),
        };
        let rounds = count_of(usize::try_from(job.rounds).unwrap_or(0), "run");
        let spans = vec![
            self.health_symbol(job.failure.is_none()),
            Span::styled(format!("job {}  ", clean(&job.name)), theme.title),
            Span::styled(state.clone(), style),
            Span::raw(if state.is_empty() { "" } else { "  " }),
            Span::styled(format!("every {}, {rounds}, {next}", fine_span(job.every_seconds)), theme.faint),
        ];
        self.push(format!("job {}", job.name), spans);
    }

    /// Adds the most recently quarantined inputs.
    fn quarantine(&mut self, status: &Status) {
        let theme = self.model.settings.theme;
        for input in &status.quarantine.last {
            let at = Timestamp::parse(&input.at).map(|at| self.model.settings.clock(at, self.model.now));
            let spans = vec![
                Span::styled("  quarantined ", theme.plain),
                Span::styled(format!("{}  ", at.unwrap_or_default()), theme.faint),
                Span::styled(clean(&input.reason), theme.acknowledged),
                Span::styled(format!("  {}", clean(&input.address)), theme.faint),
            ];
            self.push(format!("quarantine {}", input.address), spans);
        }
    }
}

fn works_on(stage: &Stage) -> String {
    match &stage.works_on {
        Some(works) if works.is_empty() => "standby".to_owned(),
        Some(works) => clean(&works.join(", ")),
        None if stage.working => "active".to_owned(),
        None => "standby".to_owned(),
    }
}
