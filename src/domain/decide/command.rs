//! Executes each command exactly once and stores its result.

use std::sync::Arc;

use pd_base::mutants::{self, Mutant};

use super::draft::Draft;
use super::incidents::handover;
use super::on_call::{history, moved_shifts};
use crate::access::actor::Actor;
use crate::command::{Command, CommandOutput, CommandResult, Operation, Rejection, min_format};
use crate::decide::access::{administrators, credentials, permissions, secrets, sign_in, team_sync, token};
use crate::decide::configuration::{audit, configure, object, source, tag, team_notices};
use crate::decide::events::replay;
use crate::decide::events::rule_commands;
use crate::decide::incidents::{
    incident, incident_channel, merge, notes, rating, responders, snooze, status_update, undo,
};
use crate::decide::notifications::{forward, publish, reply};
use crate::decide::on_call::{calendar, cover, feed, override_actions, policy, rotation, schedule, time_off};
use crate::decide::outage::delayed_commands;
use crate::decide::services::{dependency, heartbeat, integration, maintenance, service};
use crate::decide::system::bootstrap;
use crate::decide::users::{contact_method, device, notification_rule, offboarding, preferences, team, user};
use crate::decide::{check, outage};
use crate::fact::Fact;
use crate::format;
use crate::incident::action::ActionKind;
use crate::system::activity::Activity;

pub(super) fn decide(draft: &mut Draft, command: &Command) {
    if draft.state.command_results.contains_key(&command.id) {
        return;
    }
    let key = command.idempotency_key.as_deref().map(|key| scoped_key(command.actor, key));
    let looked_up = key.as_ref().filter(|_| !mutants::is(Mutant::IdempotencyForgotten));
    let earlier = looked_up.and_then(|key| draft.state.idempotency_keys.get(key));
    if let Some(result) = earlier.and_then(|id| draft.state.command_results.get(id)).cloned() {
        return record_result(draft, command, None, result);
    }
    // Emit the pending repeat counts first, so that rolling back a rejected command does not discard them.
    draft.flush();
    let checkpoint = draft.savepoint();
    draft.written_at = delayed_commands::written_at(draft, command);
    let outcome = execute(draft, command).and_then(|output| {
        permissions::check_since(draft, &checkpoint, command)?;
        delayed_commands::check_since(draft, &checkpoint, command)?;
        administrators::check_since(draft, &checkpoint, command.actor)?;
        credentials::check_since(draft, &checkpoint, command.actor)?;
        object::check_references(draft, &checkpoint).map(|()| output)
    });
    draft.written_at = draft.now;
    let result = match outcome {
        Ok(CommandOutput::Changed) if !draft.changed_since(&checkpoint) => {
            CommandResult::Done(CommandOutput::Unchanged)
        }
        Ok(output) => {
            draft.merge_team_facts(&checkpoint);
            history::keep_past(draft, &checkpoint);
            replay::keep_replaced_rules(draft, &checkpoint);
            handover::recheck(draft, &checkpoint);
            maintenance::release_protected(draft, checkpoint.state());
            moved_shifts::notify(draft, checkpoint.state(), command);
            audit::record(draft, &checkpoint, command);
            team_notices::notify(draft, checkpoint.state(), command);
            CommandResult::Done(output)
        }
        Err(rejection) => {
            draft.roll_back(checkpoint);
            CommandResult::Rejected(rejection)
        }
    };
    record_result(draft, command, key, result);
}

fn record_result(
    draft: &mut Draft,
    command: &Command,
    idempotency_key: Option<Arc<str>>,
    result: CommandResult,
) {
    draft.emit(Fact::CommandJudged { id: command.id, at: draft.now, idempotency_key, verdict: result });
}

/// Prefixes an idempotency key with the actor's token, so that each token has its own namespace.
fn scoped_key(actor: Actor, key: &str) -> Arc<str> {
    match actor.token {
        Some(token) => format!("{token}:{key}").into(),
        None => format!("local:{key}").into(),
    }
}

/// Enables a newer storage format. This cannot be reverted, because older releases cannot read what is written
/// afterward.
fn enable_format(draft: &mut Draft, format: u16) -> Result<CommandOutput, Rejection> {
    if format > format::NEWEST {
        let newest = format::NEWEST;
        return Err(check::invalid(format!(
            "this release supports storage formats up to {newest}, not {format}"
        )));
    }
    if format > draft.state.format {
        draft.enable_format(format);
    }
    Ok(CommandOutput::Changed)
}

fn record_activity(draft: &mut Draft, activity: &Activity) -> Result<CommandOutput, Rejection> {
    let mut activity = Box::new(activity.clone());
    activity.token_uses.retain(|(token, _)| draft.state.tokens.contains_key(token));
    for (heartbeat, at) in std::mem::take(&mut activity.rejected_pings) {
        super::services::heartbeat_pings::rejected_ping(draft, heartbeat, at);
    }
    for report in std::mem::take(&mut activity.outage_pages) {
        super::paging::outage_pages::record(draft, &report);
    }
    draft.emit(Fact::ActivityRecorded(activity));
    Ok(CommandOutput::Changed)
}

fn execute(draft: &mut Draft, command: &Command) -> Result<CommandOutput, Rejection> {
    execute_for(draft, command.actor, &command.operation)
}

pub(crate) fn execute_for(
    draft: &mut Draft,
    actor: Actor,
    operation: &Operation,
) -> Result<CommandOutput, Rejection> {
    let by = actor.agent();
    let user = actor.user;
    // Generating IDs requires the key that the bootstrap operation sets.
    if draft.state.account.is_none() && !matches!(operation, Operation::Bootstrap(_)) {
        return Err(check::invalid("this installation has not been set up yet"));
    }
    min_format::check(operation.min_format(), draft.state.format)?;
    if draft.state.outages.is_local() {
        outage::check_operation(&draft.state, user, operation).map_err(check::invalid)?;
    }
    permissions::check_action(draft, actor, operation)?;
    match operation {
        Operation::ReserveNumbers { node, highest } => Ok(outage::numbers::reserve(draft, node, *highest)),
        Operation::Bootstrap(setup) => bootstrap::bootstrap(draft, setup),
        Operation::EnableFormat { format } => enable_format(draft, *format),
        Operation::RevokeLinks => secrets::revoke_links(draft),
        Operation::RenewUserKeys(keys) => secrets::renew_user_keys(draft, keys),
        Operation::CreateIncident(new) => {
            undo::act(draft, user, ActionKind::Open, Vec::new(), |draft| incident::create(draft, by, new))
        }
        Operation::SendPage(new) => {
            undo::act(draft, user, ActionKind::Open, Vec::new(), |draft| incident::send_page(draft, by, new))
        }
        Operation::SendLateUpdate { update, recipients } => {
            status_update::send_late(draft, update, recipients)
        }
        Operation::PublishArchivedEvent(event) => Ok(publish::single_event(draft, event)),
        Operation::UpdateIncidents(changes) => {
            let kind = undo::action_kind(changes);
            let incidents = changes.iter().map(|change| change.number).collect();
            undo::act(draft, user, kind, incidents, |draft| incident::update(draft, by, changes))
        }
        Operation::AddNote { incident, content } => notes::add_note(draft, by, *incident, content),
        Operation::EditNote { incident, entry, content } => {
            notes::edit_note(draft, actor, *incident, *entry, content)
        }
        Operation::DeleteNote { incident, entry } => notes::delete_note(draft, actor, *incident, *entry),
        Operation::AddLink { incident, href, text } => notes::add_link(draft, by, *incident, href, text),
        Operation::RemoveLink { incident, entry } => notes::remove_link(draft, by, *incident, *entry),
        Operation::Snooze { incidents, duration, if_open } => {
            let snooze = |draft: &mut Draft| snooze::snooze(draft, by, incidents, *duration, *if_open);
            undo::act(draft, user, ActionKind::Snooze, incidents.clone(), snooze)
        }
        Operation::Merge { into, sources } => {
            let target = merge::wakes_target(&draft.state, *into, sources).then_some(*into);
            let incidents = sources.iter().copied().chain(target).collect();
            undo::act(draft, user, ActionKind::Merge, incidents, |draft| {
                merge::merge(draft, by, *into, sources)
            })
        }
        Operation::RequestResponders { incident, message, users, policies } => {
            undo::act(draft, user, ActionKind::Change, Vec::new(), |draft| {
                responders::request(draft, by, *incident, message, users, policies)
            })
        }
        Operation::CancelResponders { incident, users } => responders::cancel(draft, by, *incident, users),
        Operation::ReplyToRequest { incident, joined } => responders::reply(draft, by, *incident, *joined),
        Operation::ChangeSubscribers { incident, add, remove } => {
            status_update::change_subscribers(draft, by, *incident, add, remove)
        }
        Operation::UpdateStatus { incident, subject, message } => {
            undo::act(draft, user, ActionKind::Change, Vec::new(), |draft| {
                status_update::send(draft, by, *incident, subject, message)
            })
        }
        Operation::ChangeIncidentChannel { incident, change } => {
            incident_channel::change(draft, actor, *incident, change)
        }
        Operation::Undo => undo::undo(draft, by),
        Operation::ResolveAlerts { incident, alerts } => {
            let resolve = |draft: &mut Draft| incident::resolve_alerts(draft, by, *incident, alerts);
            undo::act(draft, user, ActionKind::Resolve, vec![*incident], resolve)
        }
        Operation::CreateUser(new) => {
            user::create(draft, new).map(|id| CommandOutput::Object(id.object_id()))
        }
        Operation::UpdateUser { id, change } => user::update(draft, *id, change),
        Operation::DeleteUser { id } => user::delete(draft, *id),
        Operation::ChooseLastResort { user } => user::choose_last_resort(draft, *user),
        Operation::SetDefaultUserRole { role } => user::set_default_role(draft, *role),
        Operation::CreateContactMethod { user, method } => {
            contact_method::with_verification_codes(draft, actor, *user, |draft| {
                user::create_method(draft, *user, method)
            })
        }
        Operation::UpdateContactMethod { user, id, change } => {
            contact_method::with_verification_codes(draft, actor, *user, |draft| {
                user::update_method(draft, *user, *id, change)
            })
        }
        Operation::DeleteContactMethod { user, id } => user::delete_method(draft, *user, *id),
        Operation::CreateNotificationRule { user, rule } => notification_rule::create(draft, *user, rule),
        Operation::UpdateNotificationRule { user, id, rule } => {
            notification_rule::update(draft, *user, *id, rule)
        }
        Operation::DeleteNotificationRule { user, id } => notification_rule::delete(draft, *user, *id),
        Operation::CreateService(change) => service::create(draft, change).map(CommandOutput::Object),
        Operation::UpdateService { id, change } => service::update(draft, *id, change),
        Operation::DeleteService { id } => service::delete(draft, by, *id),
        Operation::CreateIntegration { service, integration } => {
            integration::create(draft, *service, integration)
        }
        Operation::UpdateIntegration { service, id, name, setup } => {
            integration::update(draft, *service, *id, name.as_ref(), setup)
        }
        Operation::ReplaceRoutingKey { service, id, routing_key, overlap } => {
            integration::replace_key(draft, *service, *id, *routing_key, *overlap)
        }
        Operation::DeleteIntegration { service, id } => integration::delete(draft, *service, *id),
        Operation::CreatePolicy(change) => policy::create(draft, change).map(CommandOutput::Object),
        Operation::UpdatePolicy { id, change } => policy::update(draft, *id, change),
        Operation::DeletePolicy { id } => policy::delete(draft, *id),
        Operation::CreateSchedule(change) => {
            schedule::create(draft, change).map(|id| CommandOutput::Object(id.object_id()))
        }
        Operation::UpdateSchedule { id, change } => schedule::update(draft, *id, change),
        Operation::DeleteSchedule { id } => schedule::delete(draft, *id),
        Operation::CreateOverride { schedule, new } => override_actions::create(draft, user, *schedule, new),
        Operation::DeleteOverride { schedule, id } => override_actions::delete(draft, user, *schedule, *id),
        Operation::IssueFeed(new) => feed::issue(draft, actor, new),
        Operation::RevokeFeed { id } => feed::revoke(draft, *id),
        Operation::CreateCalendar(change) => calendar::create(draft, change),
        Operation::UpdateCalendar { id, change } => calendar::update(draft, *id, change),
        Operation::DeleteCalendar { id } => calendar::delete(draft, *id),
        Operation::IssueToken(new) => token::create(draft, actor, new),
        Operation::RevokeToken { id } => token::revoke(draft, *id),
        Operation::SetRules { scope, rules } => rule_commands::set(draft, *scope, rules),
        Operation::CreateWindow(change) => maintenance::create(draft, by, change),
        Operation::UpdateWindow { id, change } => maintenance::update(draft, *id, change),
        Operation::EndWindow { id } => maintenance::end(draft, *id),
        Operation::DeleteWindow { id } => maintenance::delete(draft, *id),
        Operation::CreateHeartbeat(new) => heartbeat::create(draft, new),
        Operation::UpdateHeartbeat { id, change } => heartbeat::update(draft, by, *id, change),
        Operation::DeleteHeartbeat { id } => heartbeat::delete(draft, by, *id),
        Operation::CreateTeam(change) => {
            team::create(draft, change).map(|id| CommandOutput::Object(id.object_id()))
        }
        Operation::UpdateTeam { id, change } => team::update(draft, *id, change),
        Operation::DeleteTeam { id } => team::delete(draft, *id),
        Operation::Save { id, object } => object::save(draft, *id, object),
        Operation::Delete { kind, id } => object::delete(draft, *kind, *id),
        Operation::Answer { contact_method, incidents, operations } => {
            reply::execute_reply(draft, actor, *contact_method, incidents, operations)
        }
        Operation::ReportUndelivered { incidents, user, contact_method, receipt, reason, resend } => {
            reply::report_undelivered(draft, incidents, (*user, *contact_method), receipt, reason, *resend)
        }
        Operation::TestContactMethods { user } => contact_method::test(draft, *user),
        Operation::VerifyContactMethod { user, id, address } => {
            contact_method::verify(draft, actor, *user, *id, address)
        }
        Operation::SwapShifts { schedule, overrides } => {
            override_actions::swap(draft, user, *schedule, overrides)
        }
        Operation::SwapTurns { schedule, overrides } => {
            override_actions::swap(draft, user, *schedule, overrides)
        }
        Operation::RateIncident { incident, worth_it } => rating::rate(draft, user, *incident, *worth_it),
        Operation::AdvanceForward(progress) => forward::advance(draft, progress),
        Operation::ReceiveAnswer(received) => reply::receive(draft, received),
        Operation::ChangeConsent { address, change } => {
            contact_method::change_consent(draft, address, *change)
        }
        Operation::ChangePoll { provider, change } => reply::change_poll(draft, provider, change),
        Operation::RecordActivity(activity) => record_activity(draft, activity),
        Operation::SetPreferences { user, preferences } => preferences::set(draft, *user, preferences),
        Operation::ImportOverride { schedule, new } => override_actions::create(draft, user, *schedule, new),
        Operation::GoAway { user: who, span } => {
            undo::change_shifts(draft, user, |draft| time_off::add(draft, *who, *span))
        }
        Operation::ComeBack { user: who, span } => {
            undo::change_shifts(draft, user, |draft| time_off::remove(draft, *who, *span))
        }
        Operation::RecordCalendar { id, address, result, details } => {
            calendar::record_reading(draft, *id, address, result, details.as_deref())
        }
        Operation::AskForCover(offer) => undo::change_shifts(draft, user, |draft| cover::ask(draft, offer)),
        Operation::AcceptCover { number } => {
            undo::change_shifts(draft, user, |draft| cover::accept(draft, by, *number))
        }
        Operation::WithdrawCover { number } => cover::withdraw(draft, *number),
        Operation::LeaveHandoffNote { schedule, text } => schedule::leave_note(draft, by, *schedule, text),
        Operation::ReportWeek { user, report } => preferences::report_week(draft, *user, report),
        Operation::IssueCode { user: owner, nonce, kind } => {
            sign_in::issue(draft, actor, *owner, *nonce, *kind)
        }
        Operation::CountWrongCode { user } => sign_in::count_wrong_code(draft, *user),
        Operation::SignInByCode { user, nonce, proof, session } => {
            sign_in::by_code(draft, *user, *nonce, *proof, session)
        }
        Operation::SignInByProvider(provider_sign_in) => sign_in::by_provider(draft, provider_sign_in),
        Operation::SyncTeams { user, teams } => team_sync::sync(draft, *user, teams.as_deref()),
        Operation::ChangeRotation { schedule, layers, change } => {
            undo::change_shifts(draft, user, |draft| rotation::change(draft, *schedule, layers, change))
        }
        Operation::Offboard { user: who, successors } => {
            // Do not record an undoable action for a user who offboards themselves, because that user no longer
            // exists.
            undo::change_shifts(draft, user.filter(|acting_user| acting_user != who), |draft| {
                offboarding::offboard(draft, by, *who, successors)
            })
        }
        Operation::AddDevice { session, method } => device::add(draft, *session, method),
        Operation::RevokeDevices { user } => credentials::revoke_devices(draft, actor, *user),
        Operation::UnlinkIdentity { user } => sign_in::unlink(draft, *user),
        Operation::AddDependencies(dependencies) => dependency::add(draft, dependencies),
        Operation::RemoveDependencies(dependencies) => dependency::remove(draft, dependencies),
        Operation::ChangeTags(change) => tag::change(draft, change),
        Operation::SetConfigSource { items, source } => Ok(source::set(draft, actor, items, *source)),
        Operation::ConfigureIfUnchanged { desired, revision } => {
            configure::configure_if_unchanged(draft, by, desired, *revision)
        }
        Operation::Configure(desired) => configure::configure(draft, by, desired),
    }
}
