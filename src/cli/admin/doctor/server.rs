//! The server checks of `pd doctor`: connectivity, token, status, and whether everyone can be reached.

use std::time::Duration;

use pd_base::text::count_of;
use pd_base::time::Timestamp;
use pd_client::contexts::Prompting;
use pd_client::{Client, Error, Target, Timeouts};
use pd_commands::error::{TOKEN_HINT, report};
use pd_commands::on_call::email_relays::EmailRelays;
use pd_commands::server::status::buffer::rejections;
use pd_commands::server::status::{display_name, repeats_risk, upgrade_advice};
use pd_commands::session::Session;
use pd_wire::rest::analysis::Check;
use pd_wire::rest::user::role_label;
use pd_wire::status::{
    BACKLOG_AGE, CHAT_CHANNEL, Process, ProcessReport, Provider, Safeguards, Stage, Status, Store,
};
use pd_wire::{endpoints, param};

use super::Finding;

/// Maximum acceptable clock skew. Beyond this, displayed times are wrong and pages appear overdue.
const CLOCK_DIFFERENCE_MAX: Duration = Duration::from_secs(2);

/// Response time above which the server is reported as slow.
const SLOW_RESPONSE: Duration = Duration::from_secs(1);
/// Age in seconds after which pending work is overdue.
const OVERDUE_SECONDS: f64 = 60.0;
/// How long a server must be down before it is assumed to have been removed on purpose.
const REMOVED_AFTER: Duration = Duration::from_hours(24);
/// Maximum number of `pd check` findings to include in the report.
const CHECK_FINDINGS_MAX: usize = 10;

/// Runs all checks that need the server.
pub(super) async fn check_all(session: &Session) -> Vec<Finding> {
    let target = match session.target_for(Prompting::Allowed) {
        Ok(target) => target,
        Err(error) => {
            let report = report(&error);
            let fix = report.and_then(|report| report.hint);
            return vec![Finding::fail(
                "token",
                format!("{error:#}"),
                fix.unwrap_or_else(|| "see `pd context show`".to_owned()),
            )];
        }
    };
    let mut findings = Vec::new();
    let mut any_responded = false;
    for url in &target.urls {
        let single_target = Target { urls: vec![url.clone()], ..target.clone() };
        let (finding, responded) = check_url(session, single_target).await;
        findings.push(finding);
        any_responded |= responded;
    }
    if !any_responded {
        return findings;
    }
    match session.client_with(target, timeouts(session)) {
        Ok(client) => findings.extend(query_server(session, &client).await),
        Err(error) => findings.push(Finding::fail("server", format!("{error:#}"), "see `pd context show`")),
    }
    findings
}

fn timeouts(session: &Session) -> Timeouts {
    Timeouts { attempt: session.global.timeout, total: Duration::ZERO }
}

/// Checks whether a single URL responds, and how quickly. Returns the finding and whether the URL responded.
async fn check_url(session: &Session, target: Target) -> (Finding, bool) {
    let shown = target.display_urls();
    let client = match session.client_with(target, timeouts(session)) {
        Ok(client) => client,
        Err(error) => {
            return (
                Finding::fail(
                    "server",
                    format!("{error:#}"),
                    "install root certificates, or set SSL_CERT_FILE",
                ),
                false,
            );
        }
    };
    let started_at = session.clock().monotonic();
    let health = endpoints::GET_HEALTH.call();
    let response = client.call(&health).await;
    let took = session.clock().monotonic() - started_at;
    let fix = "check that `pd serve` is running and that the URL in `pd context show` is correct";
    match response {
        Ok(_) | Err(Error::Unavailable { status: 503, .. }) if took > SLOW_RESPONSE => {
            let message = format!("{shown} took {} ms to respond", took.as_millis());
            (Finding::warn("server", message, "check the network, and the server load in `pd status`"), true)
        }
        Ok(_) | Err(Error::Unavailable { status: 503, .. }) => {
            (Finding::ok("server", format!("{shown} responded within {} ms", took.as_millis() + 1)), true)
        }
        Err(Error::Untrusted { url, reason, remedy }) => (
            Finding::fail("server", format!("cannot verify the TLS certificate of {url}: {reason}"), remedy),
            false,
        ),
        Err(
            error @ (Error::Unreachable { .. }
            | Error::Unavailable { .. }
            | Error::InvalidResponse { .. }
            | Error::Setup(_)),
        ) => (Finding::fail("server", error.to_string(), fix), false),
        // A different product with a compatible API may lack the health endpoint. Any response shows that the
        // server is reachable.
        Err(_) => (Finding::ok("server", format!("{shown} responded, but did not report its health")), true),
    }
}

/// Checks the token's owner and the status that the server reports.
async fn query_server(session: &Session, client: &Client) -> Vec<Finding> {
    let mut findings = vec![token_owner(session, client).await];
    let requested_at = session.clock().now();
    let status = match client.one(&endpoints::GET_STATUS.call()).await {
        Ok(status) => status,
        Err(Error::NotFound { .. }) => {
            findings.push(Finding::ok("status", "not available, because this is not a pd server"));
            return findings;
        }
        Err(error) => {
            findings.push(status_failure(&error, client.target().token.is_some()));
            return findings;
        }
    };
    findings.extend(clock(&status, requested_at, session.clock().now()));
    findings.push(version(&status));
    if let Some(advice) = upgrade_advice(&status) {
        findings.push(Finding::warn("upgrade", "the upgrade is incomplete", advice));
    }
    findings.extend(status_findings(&status));
    findings.extend(status.process.safeguards.iter().flat_map(safeguards));
    let check = endpoints::CHECK_COVERAGE.call().with(param::WEEKS, "4");
    match client.one::<Check>(&check).await {
        Ok(check) => findings.extend(policy_findings(&check)),
        Err(error) => findings.push(Finding::warn("reach", error.to_string(), "run `pd check` to retry")),
    }
    match EmailRelays::test(client).await {
        Ok(relays) => findings.extend(email(&relays)),
        Err(error) => findings.push(Finding::warn("mail", error.to_string(), "run `pd check` to retry")),
    }
    findings.extend(super::chat::check_all(client).await);
    findings
}

fn status_failure(error: &Error, has_token: bool) -> Finding {
    match error {
        Error::Auth { .. } if !has_token => {
            Finding::fail("status", "cannot be read without a token", TOKEN_HINT)
        }
        Error::Auth { .. } => {
            Finding::fail("status", error.to_string(), "check the token, or use a different one")
        }
        _ => Finding::fail(
            "status",
            error.to_string(),
            "check the server's log and its database, then try again",
        ),
    }
}

async fn token_owner(session: &Session, client: &Client) -> Finding {
    if client.target().token.is_none() {
        return Finding::fail("token", "no token is configured", TOKEN_HINT);
    }
    match client.one(&endpoints::GET_CURRENT_USER.call()).await {
        Ok(user) => {
            Finding::ok("token", format!("belongs to {} ({})", user.name, role_label(user.role.as_str())))
        }
        // An account token has no user.
        Err(Error::Rejected { status: 400, .. }) => Finding::ok("token", "account token, not tied to a user"),
        Err(error @ Error::Auth { .. }) => {
            let fix = session.replaced_context_hint(&error).unwrap_or_else(|| {
                "replace the token with `pd context add NAME --url URL --token-file FILE --force`".to_owned()
            });
            Finding::fail("token", error.to_string(), fix)
        }
        Err(error) => Finding::warn("token", error.to_string(), "try again"),
    }
}

/// Compares the server's clock with the local clock. `before` and `after` are the local times at which the request
/// started and finished.
fn clock(status: &Status, before: Timestamp, after: Timestamp) -> Option<Finding> {
    let theirs = Timestamp::parse(&status.now)?;
    let round_trip = after.since(before);
    let ours = before.plus(round_trip / 2);
    let (skew, direction) =
        if theirs > ours { (theirs.since(ours), "ahead of") } else { (ours.since(theirs), "behind") };
    Some(if skew <= CLOCK_DIFFERENCE_MAX + round_trip / 2 {
        Finding::ok("clock", format!("the server clock is {} ms {direction} this machine", skew.as_millis()))
    } else {
        let message = format!("the server clock is {} s {direction} this machine", skew.as_secs());
        Finding::warn(
            "clock",
            message,
            "synchronize both clocks with NTP; until then, all times are off by this amount",
        )
    })
}

fn version(status: &Status) -> Finding {
    let theirs = &status.process.version;
    let ours = env!("CARGO_PKG_VERSION");
    if theirs == ours {
        Finding::ok("version", format!("client and server are both {ours}"))
    } else {
        Finding::warn(
            "version",
            format!("client is {ours}, server is {theirs}"),
            "install the same version on both, starting with the server",
        )
    }
}

/// Converts the server's status into findings.
fn status_findings(status: &Status) -> Vec<Finding> {
    let process = &status.process;
    let mut findings = Vec::new();
    if process.health.ready {
        findings.push(Finding::ok("ready", format!("{} can send pages", process.node)));
    }
    let advice = if process.buffer.as_ref().is_some_and(|buffer| buffer.banner(&process.node).is_some()) {
        "fix this problem; until then, paging relies on the outage buffer"
    } else {
        "fix this problem so that the server can send pages"
    };
    for reason in &process.health.why_not {
        findings.push(Finding::fail("ready", reason, advice));
    }
    findings.extend(status.processes.iter().filter_map(|report| peer(report, status)));
    findings.extend(outage_buffers(status));
    findings.extend(process.stages.iter().filter_map(stage));
    if process.health.ready && findings.iter().all(|finding| finding.what != "work") {
        findings.push(Finding::ok("work", "no processing backlog"));
    }
    let should_report = |store: &&Store| store.error.is_some() || !repeats_risk(store, &process.stores);
    findings.extend(process.stores.iter().filter(should_report).map(store));
    findings.extend(providers(&status.providers()));
    if let pressure @ ("busy" | "overloaded") = process.load.pressure.as_str() {
        findings.push(Finding::warn(
            "load",
            pressure,
            "run `pd status` to see the backlog; see docs/operations/drills.md for background",
        ));
    }
    for job in &process.jobs {
        if let Some(failure) = &job.failure {
            let message = format!("{}: the last run failed: {failure}", display_name(&job.name));
            findings.push(Finding::warn(
                "job",
                message,
                "run `pd status --jobs` to check whether the next run succeeds",
            ));
        }
    }
    if let count @ 1.. = status.incidents.unreached {
        findings.push(Finding::fail(
            "paging",
            format!("high-urgency incidents that have reached nobody: {count}"),
            "find them with `pd list`, and the cause with `pd explain NUMBER`",
        ));
    }
    if let total @ 1.. = status.quarantine.total {
        let message = format!("inputs quarantined after processing errors: {total}");
        findings.push(Finding::warn(
            "quarantine",
            message,
            "run `pd status` to see the most recent ones and their errors; unless a routing key was wrong, please report this as a bug",
        ));
    }
    for hint in &process.hints {
        findings.push(Finding::warn("hint", hint, "run `pd status` for details"));
    }
    findings
}

/// Checks the outage buffer of every server. The data about a peer comes from its last status report. That report
/// may be stale, because a server cannot update it during an outage.
fn outage_buffers(status: &Status) -> Vec<Finding> {
    let peers = status.processes.iter().map(|report| &report.process);
    let servers =
        std::iter::once(&status.process).chain(peers.filter(|peer| peer.node != status.process.node));
    let finding = |server: &Process| {
        let buffer = server.buffer.as_ref().filter(|buffer| buffer.enabled || buffer.events > 0)?;
        if buffer.events == 0 {
            let is_own = server.node == status.process.node;
            return is_own.then(|| Finding::ok("buffer", "the outage buffer is enabled and empty"));
        }
        if let Some(rejections) = rejections(buffer) {
            let problem = format!("{}: {rejections}", server.node);
            return Some(Finding::fail(
                "buffer",
                problem,
                "restore the database, and consider a larger `[buffer] size`",
            ));
        }
        let problem = format!("events waiting in the outage buffer of {}: {}", server.node, buffer.events);
        Some(Finding::warn("buffer", problem, "keep that server and its disk until it has replayed them"))
    };
    servers.filter_map(finding).collect()
}

/// Returns a finding if another server in the cluster has a problem.
fn peer(report: &ProcessReport, status: &Status) -> Option<Finding> {
    let Process { node, health, has_exited, .. } = &report.process;
    if *node == status.process.node {
        return None;
    }
    if !status.has_current_peers() {
        return Some(Finding::warn(
            "peer",
            format!("the state of {node} is unknown"),
            "restore the database connection",
        ));
    }
    let advice = "restart that server; decommissioned servers are removed from this list after 30 days";
    if let Some(downtime) = report.downtime(status.time()) {
        let problem = format!("{node} is down; it last reported at {}", report.told_at);
        return Some(if downtime < REMOVED_AFTER {
            Finding::fail("peer", problem, advice)
        } else {
            Finding::warn("peer", problem, advice)
        });
    }
    if *has_exited {
        return Some(Finding::warn("peer", format!("{node} was stopped at {}", report.told_at), advice));
    }
    let reason = health.why_not.first()?;
    Some(Finding::fail("peer", format!("{node} cannot send pages: {reason}"), "check that server's log"))
}

fn safeguards(state: &Safeguards) -> Vec<Finding> {
    let mut findings = vec![match state.has_heartbeat {
        true => Finding::ok("watch", "the server sends a heartbeat to an external monitor"),
        false => Finding::warn(
            "watch",
            "no external monitor will notice if the server goes down",
            "set `heartbeat` in [watch]",
        ),
    }];
    if !state.compares_clock {
        findings.push(Finding::warn(
            "watch",
            "the server clock is not checked against an external source",
            "set `clock_url` in [watch]",
        ));
    }
    findings.extend(state.makes_backups.map(|makes_backups| match (makes_backups, &state.last_backup_at) {
        (false, _) => Finding::warn(
            "backup",
            "no backups are scheduled",
            "set `dir` in [backup], unless you already run `pd backup` on a schedule",
        ),
        (true, None) => Finding::warn(
            "backup",
            "no backup has been created yet",
            "run `pd status` to check whether a backup failed",
        ),
        (true, Some(at)) => {
            Finding::ok("backup", format!("the latest backup was created and verified at {at}"))
        }
    }));
    findings.extend(
        state
            .certificate_until
            .as_ref()
            .map(|until| Finding::ok("certificate", format!("expires at {until}"))),
    );
    findings
}

fn stage(stage: &Stage) -> Option<Finding> {
    let name = &stage.name;
    if let Some(reason) = &stage.stopped {
        return Some(Finding::fail(
            "work",
            format!("processing has stopped ({name}): {reason}"),
            "restart the server",
        ));
    }
    let oldest = stage.oldest_undone_seconds;
    let problem = format!("processing is delayed ({name}): the oldest pending item is {oldest:.0} s old");
    let advice = "run `pd status` to see the backlog and the state of the store";
    if oldest > OVERDUE_SECONDS {
        return Some(Finding::fail("work", problem, advice));
    }
    (oldest > BACKLOG_AGE.as_secs_f64()).then(|| Finding::warn("work", problem, advice))
}

fn store(store: &Store) -> Finding {
    let name = format!("{} at {}", display_name(&store.name), store.url);
    if let Some(error) = &store.error {
        return Finding::fail("store", format!("{name}: {error}"), "check the disk or the database");
    }
    if let Some(risk) = &store.risk {
        return Finding::fail(
            "store",
            format!("{}: {risk}", store.url),
            "run `pd store check` for details on each host",
        );
    }
    let down: Vec<&str> =
        store.nodes.iter().filter(|node| !node.up).map(|node| node.address.as_str()).collect();
    let down_suffix = if down.is_empty() { String::new() } else { format!("; down: {}", down.join(", ")) };
    match store.margin {
        Some(margin) if margin <= 0 => Finding::fail(
            "store",
            format!("{name}: cannot tolerate another node failure{down_suffix}"),
            "restore the failed nodes before another one fails",
        ),
        Some(margin) if !down.is_empty() => Finding::warn(
            "store",
            format!("{name}: can tolerate {}{down_suffix}", count_of(margin, "more node failure")),
            "restore the failed nodes",
        ),
        Some(margin) => {
            Finding::ok("store", format!("{name}: can tolerate {}", count_of(margin, "node failure")))
        }
        None => Finding::ok("store", name),
    }
}

/// Reports providers that have a problem. A finding is a failure if the provider's channel has no working provider
/// left, and a warning otherwise. Email relays are tested separately.
fn providers(providers: &[Provider]) -> Vec<Finding> {
    let all = providers.iter().filter(|provider| provider.channel != "email");
    let finding = |provider: &Provider| {
        let message = format!("{} ({}): {}", provider.name, provider.channel, provider.problem.as_ref()?);
        let fix = provider
            .todo
            .as_deref()
            .unwrap_or("check connectivity to the provider; notifications will be retried");
        let mut others = providers.iter().filter(|other| other.channel == provider.channel);
        let is_last = others.all(|other| other.problem.is_some());
        Some(if is_last && provider.channel != CHAT_CHANNEL {
            Finding::fail("provider", message, fix)
        } else {
            Finding::warn("provider", message, fix)
        })
    };
    all.filter_map(finding).collect()
}

/// Reports the results of the server's attempts to connect to its email relays.
fn email(relays: &EmailRelays) -> Vec<Finding> {
    let problems = relays.problems();
    if problems.is_empty() {
        let all_accept =
            || Finding::ok("mail", format!("{} of {0} relays accept email from the server", relays.count()));
        return (relays.count() > 0).then(all_accept).into_iter().collect();
    }
    let findings = problems.into_iter().map(|(message, fix)| {
        if relays.all_fail() {
            Finding::fail("mail", message, fix)
        } else {
            Finding::warn("mail", message, fix)
        }
    });
    findings.collect()
}

/// Converts the results of `pd check` into findings.
fn policy_findings(check: &Check) -> Vec<Finding> {
    if check.problems + check.warnings == 0 {
        return vec![Finding::ok("reach", "escalation policies always reach someone in the next 4 weeks")];
    }
    let mut findings: Vec<Finding> = check
        .findings
        .iter()
        .take(CHECK_FINDINGS_MAX)
        .map(|found| {
            let message = &found.summary;
            let fix = if found.spans.is_empty() {
                "fix this, then run `pd check` to confirm"
            } else {
                "run `pd check` to see the affected times"
            };
            if found.severity == "problem" {
                Finding::fail("reach", message, fix)
            } else {
                Finding::warn("reach", message, fix)
            }
        })
        .collect();
    let more = check.findings.len().saturating_sub(CHECK_FINDINGS_MAX) + check.more;
    if more > 0 {
        findings.push(Finding::warn("reach", format!("and {more} more"), "run `pd check` for the full list"));
    }
    findings
}

#[cfg(test)]
mod tests;
