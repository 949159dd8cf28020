//! The `GET /check` findings about addresses that do not work, either because an older release accepted an invalid
//! address or because the provider rejects the address.

use std::collections::BTreeSet;

use pd_base::encoding::shell_quote;
use pd_base::zone::Zone;
use pd_domain::notification::team_channel::TeamChannel;
use pd_domain::user::{Channel, ContactMethod, User};
use pd_wire::rest::analysis::Finding;
use pd_wire::rest::reference::Reference;

use crate::view::View;
use crate::view::analysis_text::{PROBLEM, WARNING};

/// Maximum number of contact methods that one finding names.
const REASONS_MAX: usize = 5;

/// Returns findings for contact methods and time zones that must be corrected. The findings omit the addresses,
/// because not every user who can run the check may see them. Contact methods on channels outside `channels` are
/// skipped, because nothing is sent through them yet.
pub(crate) fn unusable(view: &View<'_>, channels: &BTreeSet<Channel>) -> Vec<Finding> {
    let mut user_findings = Vec::new();
    let mut doubtful = Vec::new();
    for user in view.state.users.values() {
        for method in &user.contact_methods {
            // Decrypting is the slowest step of the check, so both findings share it.
            let Ok(address) = view.keyring.open(&user.key, &method.address) else { continue };
            user_findings.extend(unusable_address(view, user, method, &address, channels));
            doubtful.extend(doubtful_address(view, user, method, &address));
        }
        user_findings.extend(all_failed(view, user, channels));
        user_findings.extend(opted_out(view, user, channels));
        user_findings.extend(unverified(view, user, channels));
        user_findings.extend(time_zone(view, user));
    }
    let teams = view.state.team_channels.values().filter_map(|team| team_channel(view, team, channels));
    let forwards = view.state.forwards.values().filter_map(|forward| {
        let problem = crate::services::forwards::problem(view, forward)?;
        Some(finding(
            view.reference(forward.service),
            "forward_fails",
            WARNING,
            format!("forward {}: {problem}", forward.name),
        ))
    });
    user_findings
        .into_iter()
        .chain(unanswered_tests(view))
        .chain(teams)
        .chain(doubtful)
        .chain(doubtful_team_addresses(view))
        .chain(forwards)
        .chain(blocked_subscriptions(view))
        .collect()
}

/// Reports an address that passes validation but will probably not work.
fn doubtful_address(view: &View<'_>, user: &User, method: &ContactMethod, address: &str) -> Option<Finding> {
    let warning = view.address_rules.address_warning(method.channel, address)?;
    let summary = format!(
        "user {}: contact method {}: {warning}; then run `pd user contact set {} {} ADDRESS`",
        user.name,
        method.label,
        user_argument(view, user),
        method.id
    );
    Some(finding(view.reference(user.id), "address_retired", WARNING, summary))
}

fn doubtful_team_addresses(view: &View<'_>) -> Vec<Finding> {
    let mut findings = Vec::new();
    for team in view.state.team_channels.values() {
        if let Some(warning) = view.address_warning(team.channel, &team.endpoint) {
            let summary = format!("team channel {}: {warning}", team.name);
            findings.push(finding(view.team_channel_reference(team.id), "address_retired", WARNING, summary));
        }
    }
    findings
}

fn blocked_subscriptions(view: &View<'_>) -> Vec<Finding> {
    let blocked = view.state.webhooks.values().filter_map(|subscription| {
        let reason = view.blocked_reason(Channel::Subscription, &subscription.endpoint)?;
        let name = match &*subscription.description {
            "" => subscription.id.to_string(),
            description => format!("{description} ({})", subscription.id),
        };
        Some(finding(None, "address_unusable", WARNING, format!("webhook subscription {name}: {reason}")))
    });
    blocked.collect()
}

/// Reports users who have not acknowledged their pre-shift test page. The finding is raised to a problem once the
/// shift has started.
fn unanswered_tests<'a>(view: &'a View<'_>) -> impl Iterator<Item = Finding> + 'a {
    let watches = view.state.shift_watches.iter();
    let tests = watches.flat_map(|(schedule, watch)| watch.unanswered.iter().map(|test| (*schedule, test)));
    tests.filter_map(|(schedule, test)| {
        let user = view.state.users.get(&test.user)?;
        let summary = format!(
            "user {}: has not acknowledged the test page for the shift starting {} in schedule {}; run `pd \
             user test {}` to send another",
            user.name,
            Zone::named_or_utc(&user.time_zone).format_with_zone(test.shift.start),
            view.name(schedule),
            user_argument(view, user)
        );
        let severity = if test.shift.start <= view.now { PROBLEM } else { WARNING };
        Some(finding(view.reference(user.id), "test_page_unanswered", severity, summary))
    })
}

/// Reports a team channel that cannot be posted to. This is only a warning, because nobody relies on a team channel
/// to be woken up.
fn team_channel(view: &View<'_>, team: &TeamChannel, channels: &BTreeSet<Channel>) -> Option<Finding> {
    let why = if let Some(reason) = view.blocked_reason(team.channel, &team.endpoint) {
        reason
    } else if channels.contains(&team.channel) {
        let failure = team.health.failure.as_ref().filter(|_| !team.health.is_unconfirmed)?;
        format!(
            "the last post failed: {failure}; fix the problem, then run `pd channel test {}`",
            shell_quote(&team.name)
        )
    } else {
        format!("no provider is configured for {}", team.channel.name())
    };
    let subject = view.team_channel_reference(team.id);
    Some(finding(subject, "team_channel_fails", WARNING, format!("team channel {}: {why}", team.name)))
}

/// Reports a user whose last notification failed on every contact method.
fn all_failed(view: &View<'_>, user: &User, channels: &BTreeSet<Channel>) -> Option<Finding> {
    let usable = || user.contact_methods.iter().filter(|method| channels.contains(&method.channel));
    let reasons = usable().map(|method| {
        let health = &method.health;
        let reason = health.failure.as_ref().filter(|_| !health.is_unconfirmed)?;
        Some(format!("{} ({}): {reason}", method.label, method.channel.log_name()))
    });
    let reasons: Vec<String> = reasons.collect::<Option<_>>()?;
    let first = reasons.iter().take(REASONS_MAX).cloned().collect::<Vec<_>>().join("; ");
    if first.is_empty() {
        return None;
    }
    let summary = format!(
        "user {}: the last notification failed on every contact method: {first}; fix them, then run `pd \
         user test {}`",
        user.name,
        user_argument(view, user)
    );
    let severity = if is_needed(view, user) { PROBLEM } else { WARNING };
    Some(finding(view.reference(user.id), "contact_methods_fail", severity, summary))
}

/// Returns the shell argument that identifies the user: their name, or their ID if the name is ambiguous or looks
/// like an option.
pub(super) fn user_argument(view: &View<'_>, user: &User) -> String {
    let is_unique = view.state.users.with_name(&user.name).count() == 1;
    if is_unique && !user.name.starts_with('-') { shell_quote(&user.name) } else { user.id.to_string() }
}

fn is_needed(view: &View<'_>, user: &User) -> bool {
    view.state.policies.referrers(user.id).next().is_some()
        || view.state.schedules.referrers(user.id).next().is_some()
}

/// Reports phone numbers whose owners have opted out by texting STOP. The finding is raised to a problem if the
/// user has no other contact method.
fn opted_out(view: &View<'_>, user: &User, channels: &BTreeSet<Channel>) -> Option<Finding> {
    let usable = user.contact_methods.iter().filter(|method| channels.contains(&method.channel));
    let (blocked, others): (Vec<_>, Vec<_>) =
        usable.partition(|method| method.health.opted_out_at().is_some());
    if blocked.is_empty() {
        return None;
    }
    let labels: Vec<_> = blocked.iter().take(REASONS_MAX).map(|method| &*method.label).collect();
    let summary = format!(
        "user {}: replied STOP, so the provider is blocking SMS to {}; text START from that phone, then \
         run `pd user test {}`",
        user.name,
        labels.join(", "),
        user_argument(view, user)
    );
    let severity = if others.is_empty() && is_needed(view, user) { PROBLEM } else { WARNING };
    Some(finding(view.reference(user.id), "contact_method_opted_out", severity, summary))
}

/// Reports new addresses whose owner has not entered the verification code that was sent to them.
fn unverified(view: &View<'_>, user: &User, channels: &BTreeSet<Channel>) -> Option<Finding> {
    let methods = user.contact_methods.iter().filter(|method| {
        let is_canary = || {
            let address = view.keyring.open(&user.key, &method.address);
            address.is_ok_and(|address| method.channel.spec().canary == Some(&*address))
        };
        method.health.unverified && channels.contains(&method.channel) && !is_canary()
    });
    let named = |method: &ContactMethod| match method.channel.log_name() {
        channel if method.label.eq_ignore_ascii_case(channel) => channel.to_owned(),
        channel => format!("{} ({channel})", method.label),
    };
    let names: Vec<String> = methods.take(REASONS_MAX).map(named).collect();
    if names.is_empty() {
        return None;
    }
    let summary = format!(
        "user {}: unverified contact methods: {}; run `pd user test {}` to send a code, then `pd user verify`",
        user.name,
        names.join(", "),
        user_argument(view, user)
    );
    Some(finding(view.reference(user.id), "contact_method_unverified", WARNING, summary))
}

fn unusable_address(
    view: &View<'_>,
    user: &User,
    method: &ContactMethod,
    address: &str,
    channels: &BTreeSet<Channel>,
) -> Option<Finding> {
    let problem = address_problem(view, user, method, address)?;
    let summary = format!(
        "user {}: cannot send to contact method {} ({}): {problem}",
        user.name,
        method.label,
        method.channel.log_name()
    );
    let severity = if channels.contains(&method.channel) { PROBLEM } else { WARNING };
    Some(finding(view.reference(user.id), "address_unusable", severity, summary))
}

/// Returns why nothing can be sent to this contact method and how to fix it, or `None` if it is usable.
fn address_problem(view: &View<'_>, user: &User, method: &ContactMethod, address: &str) -> Option<String> {
    let rules = view.address_rules;
    let Err(rejected) = rules.check_new(method.channel, address, method.country_code) else {
        return rules.blocked_reason(method.channel, address);
    };
    let user = user_argument(view, user);
    Some(format!(
        "{}; {}: run `pd user contact set {user} {} ADDRESS`",
        rejected.why, rejected.hint, method.id
    ))
}

fn time_zone(view: &View<'_>, user: &User) -> Option<Finding> {
    if Zone::named(&user.time_zone).is_some() {
        return None;
    }
    let summary = format!(
        "user {}: unknown time zone {}, so times are shown in UTC; set a valid one, such as Europe/Berlin",
        user.name, user.time_zone
    );
    Some(finding(view.reference(user.id), "time_zone_unknown", WARNING, summary))
}

fn finding(subject: impl Into<Option<Reference>>, kind: &str, severity: &str, summary: String) -> Finding {
    Finding {
        severity: severity.to_owned(),
        kind: kind.to_owned(),
        summary,
        subject: subject.into(),
        level: None,
        urgencies: ["high", "low"].map(str::to_owned).to_vec(),
        always: true,
        spans: Vec::new(),
        more_spans: 0,
        time_zone: "UTC".to_owned(),
    }
}
