//! The oldest storage format that each operation needs. See [`crate::format`].

use pd_base::kind::Kind;

use super::desired::{Deletion, Desired, DesiredTarget};
use super::{Operation, Rejection, ServiceChange};
use crate::command::stored_object::StoredObject;
use crate::format::{FIRST, FORMAT_7, FORMAT_8, PREVIOUS};
use crate::on_call::policy::Target;
use crate::service::IntegrationSetup;
use crate::user::team::TeamRole;

/// Checks that the data's format, `current`, is at least the format that an operation needs. This ensures that all
/// servers sharing the data understand the operation.
///
/// # Errors
/// Returns an error if the rolling upgrade to the required format has not been finished.
pub fn check(needed: u16, current: u16) -> Result<(), Rejection> {
    // Legacy data is migrated before the operation is decided.
    let current = current.max(PREVIOUS);
    if needed <= current {
        return Ok(());
    }
    let error = format!(
        "this feature requires storage format version {needed}, but the data is at version {current}: upgrade every server, then run \
         `pd store upgrade`"
    );
    Err(Rejection::Invalid { errors: vec![error] })
}

impl Operation {
    /// Returns the oldest format in which this release may submit the operation.
    ///
    /// A new operation needs [`NEWEST`](crate::format::NEWEST). So does a new field or variant in an existing operation, because a server
    /// running the previous release would silently drop the field.
    pub fn min_format(&self) -> u16 {
        match self {
            Self::Bootstrap(_) | Self::EnableFormat { .. } => FIRST,
            Self::Answer { operations, .. } => {
                operations.iter().map(Self::min_format).fold(PREVIOUS, u16::max)
            }
            Self::CreateIntegration { integration, .. } if has_key_scope(&integration.setup) => FORMAT_8,
            Self::UpdateIntegration { setup, .. } if has_key_scope(setup) => FORMAT_8,
            Self::PublishArchivedEvent(_) | Self::ReserveNumbers { .. } => FORMAT_8,
            Self::ChangeIncidentChannel { .. }
            | Self::ConfigureIfUnchanged { .. }
            | Self::SetConfigSource { .. }
            | Self::SetDefaultUserRole { .. }
            | Self::SyncTeams { .. } => FORMAT_8,
            Self::UpdateIncidents(changes) if changes.iter().any(|change| change.expected.is_some()) => {
                FORMAT_8
            }
            Self::SetRules { rules, .. } if rules.iter().any(|rule| rule.include_protected_teams) => FORMAT_8,
            Self::CreateWindow(change) | Self::UpdateWindow { change, .. }
                if change.include_protected_teams == Some(true) =>
            {
                FORMAT_8
            }
            Self::RecordActivity(activity) if activity.needs_format_7() => FORMAT_7,
            Self::RevokeDevices { .. } | Self::UnlinkIdentity { .. } => FORMAT_7,
            Self::AddDependencies(_) | Self::RemoveDependencies(_) | Self::ChangeTags(_) => FORMAT_7,
            Self::SendPage(_) | Self::SendLateUpdate { .. } => FORMAT_7,
            Self::ChangeRotation { change, .. } if change.from.is_some() => FORMAT_7,
            Self::CreateIncident(new) if new.conference_bridge.is_some() => FORMAT_7,
            Self::UpdateIncidents(changes)
                if changes
                    .iter()
                    .any(|change| change.conference_bridge.is_some() || change.lead.is_some()) =>
            {
                FORMAT_7
            }
            Self::CreateService(change) | Self::UpdateService { change, .. }
                if changes_orchestration(change) =>
            {
                FORMAT_7
            }
            Self::CreateCalendar(change) | Self::UpdateCalendar { change, .. } if change.needs_format_8() => {
                FORMAT_8
            }
            Self::CreateCalendar(change) | Self::UpdateCalendar { change, .. } if change.needs_format_7() => {
                FORMAT_7
            }
            Self::RecordCalendar { details: Some(_), .. } => FORMAT_7,
            Self::CreateTeam(change) | Self::UpdateTeam { change, .. } if protects(change.default_role) => {
                FORMAT_8
            }
            Self::CreateTeam(change) | Self::UpdateTeam { change, .. } if change.parent.is_some() => FORMAT_7,
            Self::CreatePolicy(change) | Self::UpdatePolicy { change, .. }
                if change.rules.iter().flatten().flat_map(|rule| &rule.targets).any(Target::is_team) =>
            {
                FORMAT_7
            }
            Self::Save { object, .. } => format_of_kind(object.get().kind()).max(format_of_fields(object)),
            Self::Delete { kind, .. } => format_of_kind(*kind),
            Self::Configure(all) => all.iter().map(Desired::min_format).fold(PREVIOUS, u16::max),
            Self::RevokeLinks
            | Self::RenewUserKeys(_)
            | Self::CreateIncident(_)
            | Self::UpdateIncidents(_)
            | Self::AddNote { .. }
            | Self::Snooze { .. }
            | Self::Merge { .. }
            | Self::RequestResponders { .. }
            | Self::CancelResponders { .. }
            | Self::ReplyToRequest { .. }
            | Self::ChangeSubscribers { .. }
            | Self::UpdateStatus { .. }
            | Self::EditNote { .. }
            | Self::DeleteNote { .. }
            | Self::AddLink { .. }
            | Self::RemoveLink { .. }
            | Self::Undo
            | Self::ResolveAlerts { .. }
            | Self::CreateUser(_)
            | Self::UpdateUser { .. }
            | Self::DeleteUser { .. }
            | Self::CreateContactMethod { .. }
            | Self::UpdateContactMethod { .. }
            | Self::DeleteContactMethod { .. }
            | Self::CreateNotificationRule { .. }
            | Self::UpdateNotificationRule { .. }
            | Self::DeleteNotificationRule { .. }
            | Self::CreateService(_)
            | Self::UpdateService { .. }
            | Self::DeleteService { .. }
            | Self::CreateIntegration { .. }
            | Self::UpdateIntegration { .. }
            | Self::DeleteIntegration { .. }
            | Self::CreatePolicy(_)
            | Self::UpdatePolicy { .. }
            | Self::DeletePolicy { .. }
            | Self::CreateSchedule(_)
            | Self::UpdateSchedule { .. }
            | Self::DeleteSchedule { .. }
            | Self::CreateOverride { .. }
            | Self::DeleteOverride { .. }
            | Self::IssueFeed(_)
            | Self::RevokeFeed { .. }
            | Self::CreateCalendar(_)
            | Self::UpdateCalendar { .. }
            | Self::DeleteCalendar { .. }
            | Self::IssueToken(_)
            | Self::RevokeToken { .. }
            | Self::SetRules { .. }
            | Self::CreateWindow(_)
            | Self::UpdateWindow { .. }
            | Self::EndWindow { .. }
            | Self::DeleteWindow { .. }
            | Self::CreateHeartbeat(_)
            | Self::UpdateHeartbeat { .. }
            | Self::DeleteHeartbeat { .. }
            | Self::CreateTeam(_)
            | Self::UpdateTeam { .. }
            | Self::DeleteTeam { .. }
            | Self::ReportUndelivered { .. }
            | Self::TestContactMethods { .. }
            | Self::VerifyContactMethod { .. }
            | Self::SwapShifts { .. }
            | Self::RateIncident { .. }
            | Self::AdvanceForward(_)
            | Self::ReceiveAnswer(_)
            | Self::ChangeConsent { .. }
            | Self::ChangePoll { .. }
            | Self::ChooseLastResort { .. }
            | Self::ReplaceRoutingKey { .. }
            | Self::RecordActivity(_)
            | Self::SetPreferences { .. }
            | Self::SwapTurns { .. }
            | Self::GoAway { .. }
            | Self::ComeBack { .. }
            | Self::RecordCalendar { .. }
            | Self::AskForCover(_)
            | Self::AcceptCover { .. }
            | Self::WithdrawCover { .. }
            | Self::LeaveHandoffNote { .. }
            | Self::ReportWeek { .. }
            | Self::IssueCode { .. }
            | Self::CountWrongCode { .. }
            | Self::SignInByCode { .. }
            | Self::SignInByProvider(_)
            | Self::ChangeRotation { .. }
            | Self::Offboard { .. }
            | Self::AddDevice { .. }
            | Self::ImportOverride { .. } => PREVIOUS,
        }
    }
}

impl Desired {
    /// Like [`Operation::min_format`], but for one desired object.
    pub(crate) fn min_format(&self) -> u16 {
        match self {
            Self::Service(service)
                if service.integrations.iter().flatten().any(|new| has_key_scope(&new.setup)) =>
            {
                FORMAT_8
            }
            Self::Team(team) if protects(team.default_role) => FORMAT_8,
            Self::Object(desired) if format_of_fields(&desired.object) == FORMAT_8 => FORMAT_8,
            Self::Rules(rules) if rules.iter().any(|desired| desired.rule.include_protected_teams) => {
                FORMAT_8
            }
            Self::Window(window) if window.change.include_protected_teams == Some(true) => FORMAT_8,
            Self::TeamParent { .. } | Self::Dependencies { .. } | Self::Shifts { .. } => FORMAT_7,
            Self::Service(service) if changes_orchestration(&service.change) => FORMAT_7,
            Self::Service(service)
                if service.integrations.iter().flatten().any(|new| new.vendor.is_some()) =>
            {
                FORMAT_7
            }
            Self::Policy(policy)
                if policy
                    .levels
                    .iter()
                    .flat_map(|level| &level.targets)
                    .any(|target| matches!(target, DesiredTarget::Team(_))) =>
            {
                FORMAT_7
            }
            Self::Object(desired)
                if desired.object.get().kind() == Kind::TeamChannel && !desired.references.is_empty() =>
            {
                FORMAT_7
            }
            Self::Object(desired) => format_of_kind(desired.object.get().kind()),
            Self::Gone(Deletion::Object(kind, _)) | Self::Renamed(kind, ..) => format_of_kind(*kind),
            Self::User(_)
            | Self::Team(_)
            | Self::Schedule(_)
            | Self::Policy(_)
            | Self::Service(_)
            | Self::Heartbeat(_)
            | Self::Rules(_)
            | Self::Window(_)
            | Self::Gone(_) => PREVIOUS,
        }
    }
}

fn format_of_kind(kind: Kind) -> u16 {
    if matches!(kind, Kind::BusinessService | Kind::Tag) { FORMAT_7 } else { PREVIOUS }
}

fn format_of_fields(object: &StoredObject) -> u16 {
    match object {
        StoredObject::TeamChannel(channel) if channel.team.is_some() || channel.on_call.is_some() => FORMAT_8,
        StoredObject::TeamChannel(channel) if !channel.handoffs.is_empty() => FORMAT_7,
        _ => PREVIOUS,
    }
}

fn protects(default_role: Option<TeamRole>) -> bool {
    default_role.is_some_and(|role| role != TeamRole::Manager)
}

fn has_key_scope(setup: &IntegrationSetup) -> bool {
    setup.settings.as_ref().is_some_and(|settings| settings.scope.is_some())
}

fn changes_orchestration(change: &ServiceChange) -> bool {
    change.orchestration.is_some() || change.orchestration_disabled.is_some()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::format::NEWEST;

    #[test]
    fn newest_format_is_rejected_until_upgrade_finishes() {
        for (needed, current) in [(PREVIOUS, 0), (PREVIOUS, PREVIOUS), (PREVIOUS, NEWEST), (NEWEST, NEWEST)] {
            assert_eq!(check(needed, current), Ok(()), "{needed} in {current}");
        }
        for current in [0, PREVIOUS] {
            let error = check(NEWEST, current).expect_err("the format is too old").to_string();
            assert!(error.contains("run `pd store upgrade`"), "{error}");
        }
    }
}
