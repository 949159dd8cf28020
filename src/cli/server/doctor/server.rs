//! Server checks of `pd doctor`: connection, token, status, and whether everyone can be reached.

use std::time::Duration;

use pd_base::time::Timestamp;
use pd_client::contexts::Prompting;
use pd_client::{Client, Error, Request, Target, Timeouts};
use pd_wire::rest::analysis::Check;
use pd_wire::rest::user::User;
use pd_wire::status::{Process, ProcessReport, Provider, Safeguards, Stage, Status, Store};

use super::Finding;
use crate::error::{TOKEN_HINT, report};
use crate::on_call::mail_relays::MailRelays;
use crate::server::status::upgrade_advice;
use crate::session::Session;

/// A larger difference shows wrong times, and pages count as overdue.
const CLOCK_DIFFERENCE_MAX: Duration = Duration::from_secs(2);
/// A slower answer is noticeable.
const SLOW_ANSWER: Duration = Duration::from_secs(1);
/// Older work is overdue, in seconds.
const OVERDUE_SECONDS: f64 = 60.0;
/// A server that has been down this long was probably removed on purpose.
const REMOVED_AFTER: Duration = Duration::from_hours(24);
/// Maximum number of findings of `pd check` that are repeated.
const SHOWN: usize = 10;

/// All checks that need the server.
pub(super) async fn check_all(session: &Session) -> Vec<Finding> {
    let target = match session.target_for(Prompting::Allowed) {
        Ok(target) => target,
        Err(error) => {
            let report = report(&error);
            let todo = report.and_then(|report| report.hint);
            return vec![Finding::fail(
                "token",
                format!("{error:#}"),
                todo.unwrap_or_else(|| "see `pd context show`".to_owned()),
            )];
        }
    };
    let mut findings = Vec::new();
    let mut answers = false;
    for url in &target.urls {
        let door = Target { urls: vec![url.clone()], ..target.clone() };
        let (finding, answered) = reach(session, door).await;
        findings.push(finding);
        answers |= answered;
    }
    if !answers {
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

/// Whether one URL answers, and how fast.
async fn reach(session: &Session, door: Target) -> (Finding, bool) {
    let shown = door.display_urls();
    let client = match session.client_with(door, timeouts(session)) {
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
    let began = session.clock().monotonic();
    let health = Request { with_token: false, ..Request::get("/health") };
    let answer = client.send(&health).await;
    let took = session.clock().monotonic() - began;
    let todo = "is `pd serve` running there, and is the address right? `pd context show` shows it";
    match answer {
        Ok(_) | Err(Error::Unavailable { status: 503, .. }) if took > SLOW_ANSWER => {
            let says = format!("{shown} answers, after {} ms", took.as_millis());
            (Finding::warn("server", says, "check the network, and the load in `pd status`"), true)
        }
        Ok(_) | Err(Error::Unavailable { status: 503, .. }) => {
            (Finding::ok("server", format!("{shown} answers within {} ms", took.as_millis() + 1)), true)
        }
        Err(Error::Untrusted { url, reason, remedy: cure }) => {
            (Finding::fail("server", format!("cannot trust {url}: {reason}"), cure), false)
        }
        Err(
            error @ (Error::Unreachable { .. }
            | Error::Unavailable { .. }
            | Error::InvalidResponse { .. }
            | Error::Setup(_)),
        ) => (Finding::fail("server", error.to_string(), todo), false),
        // Another program with the same API lacks this page, but it has answered.
        Err(_) => (Finding::ok("server", format!("{shown} answers, but reports no health")), true),
    }
}

/// The token's user, and the server's own status.
async fn query_server(session: &Session, client: &Client) -> Vec<Finding> {
    let mut findings = vec![token_owner(client).await];
    let asked = session.clock().now();
    let status = match client.one::<Status>(&Request::get("/status")).await {
        Ok(status) => status,
        Err(Error::NotFound { .. }) => {
            findings.push(Finding::ok("status", "the server has none: it is not `pd`"));
            return findings;
        }
        Err(error) => {
            findings.push(Finding::fail("status", error.to_string(), "check the token, or use another one"));
            return findings;
        }
    };
    findings.extend(clock(&status, asked, session.clock().now()));
    findings.push(version(&status));
    if let Some(advice) = upgrade_advice(&status) {
        findings.push(Finding::warn("upgrade", "the upgrade is not finished", advice));
    }
    findings.extend(status_findings(&status));
    findings.extend(status.process.safeguards.iter().flat_map(safeguards));
    let check = Request::get("/check").with("weeks", "4");
    match client.one::<Check>(&check).await {
        Ok(check) => findings.extend(policy_findings(&check)),
        Err(error) => findings.push(Finding::warn("reach", error.to_string(), "`pd check` asks again")),
    }
    match MailRelays::test(client).await {
        Ok(relays) => findings.extend(mail(&relays)),
        Err(error) => findings.push(Finding::warn("mail", error.to_string(), "`pd check` asks again")),
    }
    findings
}

async fn token_owner(client: &Client) -> Finding {
    if client.target().token.is_none() {
        return Finding::fail("token", "there is none", TOKEN_HINT);
    }
    match client.one::<User>(&Request::get("/users/me")).await {
        Ok(user) => Finding::ok("token", format!("of {}, {}", user.name, user.role)),
        // An account token has no user.
        Err(Error::Refused { status: 400, .. }) => Finding::ok("token", "of the account, not of a user"),
        Err(error @ Error::Auth { .. }) => {
            let todo = "`pd context add NAME --url URL --token-file FILE --force` gives the context another";
            Finding::fail("token", error.to_string(), todo)
        }
        Err(error) => Finding::warn("token", error.to_string(), "try again"),
    }
}

/// Compares the server's clock with this one, which was read before and after the request.
fn clock(status: &Status, before: Timestamp, after: Timestamp) -> Option<Finding> {
    let theirs = Timestamp::parse(&status.now)?;
    let round = after.since(before);
    let ours = before.plus(round / 2);
    let (off, which) =
        if theirs > ours { (theirs.since(ours), "ahead of") } else { (ours.since(theirs), "behind") };
    Some(if off <= CLOCK_DIFFERENCE_MAX + round / 2 {
        Finding::ok("clock", format!("the server's is {} ms {which} this machine's", off.as_millis()))
    } else {
        let says = format!("the server's is {} s {which} this machine's", off.as_secs());
        Finding::warn("clock", says, "synchronize both clocks by NTP: all times are off by as much")
    })
}

fn version(status: &Status) -> Finding {
    let (theirs, ours) = (&status.process.version, env!("CARGO_PKG_VERSION"));
    if theirs == ours {
        Finding::ok("version", format!("{ours} on both sides"))
    } else {
        Finding::warn(
            "version",
            format!("{ours} here, {theirs} there"),
            "install the same version on both, the server first",
        )
    }
}

/// Findings of the server's own status.
fn status_findings(status: &Status) -> Vec<Finding> {
    let process = &status.process;
    let mut findings = Vec::new();
    if process.health.ready {
        findings.push(Finding::ok("ready", format!("{} can page", process.node)));
    }
    for reason in &process.health.why_not {
        findings.push(Finding::fail("ready", reason, "this server cannot page until this is fixed"));
    }
    findings.extend(status.processes.iter().filter_map(|report| peer(report, status)));
    findings.extend(process.stages.iter().filter_map(stage));
    if process.health.ready && findings.iter().all(|finding| finding.what != "work") {
        findings.push(Finding::ok("work", "all stages are up to date"));
    }
    findings.extend(process.stores.iter().map(store));
    findings.extend(providers(process));
    if let pressure @ ("busy" | "overloaded") = process.load.pressure.as_str() {
        findings.push(Finding::warn(
            "load",
            pressure,
            "`pd status` shows what waits; docs/drills.md explains it",
        ));
    }
    for job in &process.jobs {
        if let Some(failure) = &job.failure {
            let says = format!("{}: its last round failed: {failure}", job.name);
            findings.push(Finding::warn("job", says, "`pd status --jobs` shows whether the next one does"));
        }
    }
    if let total @ 1.. = status.quarantine.total {
        let says = format!("{total} inputs could not be processed");
        findings.push(Finding::warn(
            "quarantine",
            says,
            "`pd status` shows the latest and why; please report it",
        ));
    }
    for hint in &process.hints {
        findings.push(Finding::warn("hint", hint, "`pd status` has more"));
    }
    findings
}

/// A problem of another server.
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
    let advice = "start it again; a server that was removed is forgotten after 30 days";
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
    Some(Finding::fail("peer", format!("{node} cannot page: {reason}"), "check that server's log"))
}

fn safeguards(has: &Safeguards) -> Vec<Finding> {
    let mut findings = vec![match has.has_heartbeat {
        true => Finding::ok("watch", "another system gets the server's heartbeat"),
        false => Finding::warn(
            "watch",
            "nobody notices if the server's machine is down",
            "set `heartbeat` in [watch]",
        ),
    }];
    if !has.compares_clock {
        findings.push(Finding::warn(
            "watch",
            "nobody notices if the server's clock is wrong",
            "set `clock_url` in [watch]",
        ));
    }
    findings.extend(has.makes_backups.map(|makes_backups| match (makes_backups, &has.last_backup_at) {
        (false, _) => Finding::warn(
            "backup",
            "the server makes none",
            "set `dir` in [backup], unless a job runs `pd backup`",
        ),
        (true, None) => {
            Finding::warn("backup", "there is none yet", "`pd status` shows why, if one has failed")
        }
        (true, Some(at)) => Finding::ok("backup", format!("the latest was made and checked at {at}")),
    }));
    findings.extend(
        has.certificate_until.as_ref().map(|until| Finding::ok("certificate", format!("ends at {until}"))),
    );
    findings
}

fn stage(stage: &Stage) -> Option<Finding> {
    let name = &stage.name;
    if let Some(reason) = &stage.stopped {
        return Some(Finding::fail(
            "work",
            format!("stage {name} has stopped: {reason}"),
            "start the server again",
        ));
    }
    let oldest = stage.oldest_undone_seconds;
    (oldest > OVERDUE_SECONDS).then(|| {
        let says = format!("stage {name} is behind: its oldest work is {oldest:.0} s old");
        Finding::fail("work", says, "`pd status` shows how many inputs wait, and the state of the store")
    })
}

fn store(store: &Store) -> Finding {
    let name = format!("{} at {}", store.name, store.url);
    if let Some(error) = &store.error {
        return Finding::fail("store", format!("{name}: {error}"), "check the disk or the database");
    }
    if let Some(risk) = &store.risk {
        return Finding::fail("store", format!("{name}: {risk}"), "`pd store check` shows each host");
    }
    let down: Vec<&str> =
        store.nodes.iter().filter(|node| !node.up).map(|node| node.address.as_str()).collect();
    let away = if down.is_empty() { String::new() } else { format!("; down: {}", down.join(", ")) };
    match store.margin {
        Some(margin) if margin <= 0 => Finding::fail(
            "store",
            format!("{name}: no more nodes may be lost{away}"),
            "restore nodes before another one is lost",
        ),
        Some(margin) if !down.is_empty() => {
            Finding::warn("store", format!("{name}: {margin} more nodes may be lost{away}"), "restore them")
        }
        Some(margin) => Finding::ok("store", format!("{name}: {margin} nodes may be lost")),
        None => Finding::ok("store", name),
    }
}

/// Providers with a problem, except for mail relays, which are tested. It is a failure if a channel has no other.
fn providers(process: &Process) -> Vec<Finding> {
    let all = process.providers.iter().filter(|provider| provider.channel != "email");
    let finding = |provider: &Provider| {
        let says = format!("{} ({}): {}", provider.name, provider.channel, provider.problem.as_ref()?);
        let todo = provider.todo.as_deref().unwrap_or("check the network to it; messages are tried again");
        let mut others = process.providers.iter().filter(|other| other.channel == provider.channel);
        let is_last = others.all(|other| other.problem.is_some());
        Some(if is_last {
            Finding::fail("provider", says, todo)
        } else {
            Finding::warn("provider", says, todo)
        })
    };
    all.filter_map(finding).collect()
}

/// Results of the server's attempts to reach its mail relays.
fn mail(relays: &MailRelays) -> Vec<Finding> {
    let problems = relays.problems();
    if problems.is_empty() {
        let taken = || Finding::ok("mail", format!("{} of {0} relays accept the server", relays.len()));
        return (relays.len() > 0).then(taken).into_iter().collect();
    }
    let told = problems.into_iter().map(|(says, todo)| {
        if relays.all_fail() { Finding::fail("mail", says, todo) } else { Finding::warn("mail", says, todo) }
    });
    told.collect()
}

/// Findings of `pd check`.
fn policy_findings(check: &Check) -> Vec<Finding> {
    if check.problems + check.warnings == 0 {
        return vec![Finding::ok("reach", "escalation policies always reach someone in the next 4 weeks")];
    }
    let mut findings: Vec<Finding> = check
        .findings
        .iter()
        .take(SHOWN)
        .map(|found| {
            let (says, todo) = (&found.summary, "`pd check` shows when");
            if found.severity == "problem" {
                Finding::fail("reach", says, todo)
            } else {
                Finding::warn("reach", says, todo)
            }
        })
        .collect();
    let more = check.findings.len().saturating_sub(SHOWN) + check.more;
    if more > 0 {
        findings.push(Finding::warn("reach", format!("and {more} more"), "`pd check` lists them"));
    }
    findings
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::super::State;
    use super::*;
    use pd_wire::tolerant::read;
    use serde_json::json;

    fn states(findings: &[Finding]) -> Vec<(&str, State)> {
        findings.iter().map(|finding| (finding.what, finding.state)).collect()
    }

    #[test]
    fn a_server_that_is_well_is_fine() {
        let status = json!({"ready": true, "node": "a", "stages": [{"name": "incidents", "oldest_undone_seconds": 0.1}],
            "stores": [{"name": "doors", "url": "sqlite:a.db"}], "load": {"pressure": "none"}});
        assert_eq!(
            states(&status_findings(&read(&status).unwrap())),
            [("ready", State::Ok), ("work", State::Ok), ("store", State::Ok)]
        );
    }

    #[test]
    fn everything_that_the_server_complains_of_is_told() {
        let status = json!({"ready": false, "why_not": ["the disk is full"], "hints": ["the clock is off"],
            "stages": [{"name": "notify", "oldest_undone_seconds": 61.0}, {"name": "incidents", "stopped": "because"}],
            "stores": [{"name": "doors", "url": "c", "error": "gone"}, {"name": "archive", "url": "c", "margin": 0},
                {"name": "notify", "url": "c", "margin": 1, "nodes": [{"address": "10.0.0.1", "up": false}]}],
            "load": {"pressure": "busy"}, "jobs": [{"name": "purge", "failure": "x"}], "quarantine": {"total": 2}});
        assert_eq!(
            states(&status_findings(&read(&status).unwrap())),
            [
                ("ready", State::Fail),
                ("work", State::Fail),
                ("work", State::Fail),
                ("store", State::Fail),
                ("store", State::Fail),
                ("store", State::Warn),
                ("load", State::Warn),
                ("job", State::Warn),
                ("quarantine", State::Warn),
                ("hint", State::Warn),
            ]
        );
    }

    #[test]
    fn a_provider_fails_if_it_is_the_last_of_its_channel() {
        let provider = |channel, name, problem: Option<&str>| json!({"channel": channel, "name": name, "problem": problem});
        let status = json!({"providers": [provider("email", "smtp://mx:25", Some("denied")), provider("sms", "a", None),
            provider("sms", "b", Some("no balance")), provider("phone", "a", Some("no balance"))]});
        let found = providers(&read(&status).unwrap());
        assert_eq!(states(&found), [("provider", State::Warn), ("provider", State::Fail)]);
        assert_eq!(found[0].says, "b (sms): no balance");
    }

    #[test]
    fn gaps_fail_and_warnings_warn() {
        let check = json!({"problems": 1, "warnings": 1, "more": 2,
            "findings": [{"severity": "problem", "summary": "a gap"}, {"severity": "warning", "summary": "one mail only"}]});
        let found = states(&policy_findings(&read(&check).unwrap()))
            .into_iter()
            .map(|(_, state)| state)
            .collect::<Vec<_>>();
        assert_eq!(found, [State::Fail, State::Warn, State::Warn]);
        assert_eq!(states(&policy_findings(&Check::default())), [("reach", State::Ok)]);
    }

    #[test]
    fn a_clock_that_is_off_is_told_by_how_much() {
        let at = |text: &str| Timestamp::parse(text).unwrap();
        let (before, after) = (at("2026-11-27T20:00:00Z"), at("2026-11-27T20:00:01Z"));
        for (now, state, says) in [
            ("2026-11-27T20:00:00.600Z", State::Ok, "100 ms ahead"),
            ("2026-11-27T20:00:10.500Z", State::Warn, "10 s ahead"),
            ("2026-11-27T19:59:30.500Z", State::Warn, "30 s behind"),
        ] {
            let finding = clock(&read(&json!({"now": now})).unwrap(), before, after).unwrap();
            assert!(finding.state == state && finding.says.contains(says), "{finding:?}");
        }
    }
}
