//! Which facts of one stage the other stage reads. The others are skipped without being parsed.

use super::{incidents, notify};

impl incidents::fact::FactName {
    /// Whether the notify stage acts on it; `notify::decide` handles each of these.
    pub fn concerns_notify(self) -> bool {
        match self {
            Self::UserPaged
            | Self::EventsPublished
            | Self::IncidentAcknowledged
            | Self::IncidentResolved
            | Self::IncidentAssigned
            | Self::IncidentUnacknowledged
            | Self::IncidentRestored
            | Self::PagesRecalled
            | Self::ResponderReplied
            | Self::UserDeleted
            | Self::ContactMethodRemoved
            | Self::TimersCorrected
            | Self::EpochStarted
            | Self::FormatEnabled
            | Self::DeliveryFailed => true,
            Self::Founded
            | Self::IncidentIdsShifted
            | Self::RequiresFormat7
            | Self::RequiresFormat8
            | Self::LinksRevoked
            | Self::DoorOpened
            | Self::DoorClosed
            | Self::CommandJudged
            | Self::InputQuarantined
            | Self::UserCreated
            | Self::UserUpdated
            | Self::ContactMethodSet
            | Self::NotificationRuleSet
            | Self::NotificationRuleRemoved
            | Self::ServiceCreated
            | Self::ServiceUpdated
            | Self::ServiceDeleted
            | Self::IntegrationSet
            | Self::IntegrationRemoved
            | Self::PolicyCreated
            | Self::PolicyUpdated
            | Self::PolicyDeleted
            | Self::VersionsKept
            | Self::ScheduleCreated
            | Self::ScheduleUpdated
            | Self::ScheduleDeleted
            | Self::OverrideSet
            | Self::OverrideRemoved
            | Self::OverrideRestored
            | Self::RoundRobinAdvanced
            | Self::FeedIssued
            | Self::FeedRevoked
            | Self::CalendarSet
            | Self::CalendarRemoved
            | Self::TokenIssued
            | Self::TokenRevoked
            | Self::CloseRemembered
            | Self::EventTaken
            | Self::ChangeRecorded
            | Self::ChangeRelated
            | Self::IncidentRated
            | Self::ConferenceBridgeChanged
            | Self::LateUpdateSent
            | Self::LeadChanged
            | Self::MergeCarriedOver
            | Self::ManualPageOpened
            | Self::ManualPageAttempted
            | Self::OrchestrationSet
            | Self::DependenciesSet
            | Self::ForwardAdvanced
            | Self::RequestDecided
            | Self::AlertEdited
            | Self::IncidentOpened
            | Self::AlertRepeated
            | Self::TriggersOverlapped
            | Self::OutagePageNoted
            | Self::AlertResolved
            | Self::IncidentSnoozed
            | Self::SnoozeResumed
            | Self::AcknowledgersReminded
            | Self::HandOverPostponed
            | Self::IncidentReopened
            | Self::AlertsMoved
            | Self::AlertsReturned
            | Self::ActionBegun
            | Self::ActionUndone
            | Self::RespondersRequested
            | Self::SubscribersChanged
            | Self::StatusUpdated
            | Self::LevelEntered
            | Self::EscalationExhausted
            | Self::FallbackPaged
            | Self::PagingDeferred
            | Self::ClockCorrectionSet
            | Self::UptimeCorrected
            | Self::RetryScheduled
            | Self::RetriesAdvanced
            | Self::ReportWaitSet
            | Self::AutoResolvePostponed
            | Self::FailedAttemptNoted
            | Self::PageSettled
            | Self::NobodyReached
            | Self::NotificationNoted
            | Self::CancellationNoted
            | Self::NoteAdded
            | Self::NoteEdited
            | Self::NoteDeleted
            | Self::LinkAdded
            | Self::LinkRemoved
            | Self::TitleChanged
            | Self::UrgencyChanged
            | Self::UrgencyScheduled
            | Self::PriorityChanged
            | Self::PolicyChanged
            | Self::IncidentArchived
            | Self::RulesSet
            | Self::RuleCounted
            | Self::RuleApplied
            | Self::AlertAmended
            | Self::AlertAdded
            | Self::IncidentGrouped
            | Self::IncidentHeld
            | Self::IncidentReleased
            | Self::WindowSet
            | Self::WindowDeleted
            | Self::HeartbeatSet
            | Self::HeartbeatDeleted
            | Self::HeartbeatPinged
            | Self::HeartbeatMissed
            | Self::HeartbeatPostponed
            | Self::HeartbeatExtended
            | Self::LapseDetected
            | Self::TeamSet
            | Self::TeamDeleted
            | Self::ObjectSaved
            | Self::ObjectDeleted
            | Self::Audited
            | Self::OutageNoticed
            | Self::InformationNoted
            | Self::ShiftsWatched
            | Self::ForwardQueued
            | Self::MessageNoted
            | Self::MessageUndelivered
            | Self::AnswerDecided
            | Self::PollChanged
            | Self::OrderMarked
            | Self::EventsUnapplied
            | Self::LastResortChosen
            | Self::ActivityRecorded
            | Self::AssigneeRemoved
            | Self::SignInsChanged
            | Self::WeekReported
            | Self::HandoffNoteSet
            | Self::CoverRequestRemoved
            | Self::CoverRequestSet
            | Self::AnswerReceived => false,
        }
    }
}

impl notify::FactName {
    /// Whether the incidents stage records it. The others are about providers.
    pub fn concerns_incidents(self) -> bool {
        match self {
            Self::NotificationEnded
            | Self::AttemptFailed
            | Self::NotificationsCancelled
            | Self::PageSettled
            | Self::MessageNoted => true,
            Self::PagePlanned
            | Self::PageCheckPlanned
            | Self::WindowsEnded
            | Self::MessageDiscounted
            | Self::NotificationPlanned
            | Self::NotificationsClaimed
            | Self::ClaimShortened
            | Self::NotificationAdvanced
            | Self::NotificationPostponed
            | Self::FormatEnabled
            | Self::EpochStarted
            | Self::DeliveryFailed => false,
        }
    }
}
