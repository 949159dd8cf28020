//! Drills inject a failure on one node, send canary events through the whole pipeline while the failure is active,
//! and report what happened to the canaries.
//!
//! An injected failure exists only in this process's memory, behind a guard. It ends when its planned duration has
//! elapsed, when a user stops it, when it endangers the delivery of pages, or when the process exits. A drill is
//! recorded before it starts, so that an interrupted drill is detected at the next startup.
//!
//! - [`plan`]: validates requested drills; pure.
//! - [`rules`]: decides when a drill is rejected or aborted; pure.
//! - `canary_results`: evaluates what happened to the canaries; pure.
//! - [`records`]: the file of past drills.
//! - [`run`]: the task that runs drills one at a time through a [`DrillHost`]; `execute` runs one drill.

pub(crate) mod canary_results;
mod execute;
pub mod plan;
pub mod records;
pub mod rules;
pub mod run;

use std::any::Any;
use std::time::Duration;

use futures_util::future::BoxFuture;
use pd_domain::id::IncidentNumber;
use pd_domain::user::Channel;

use self::plan::InjectedFault;
use self::rules::SystemHealth;

/// Keeps an injected failure active until it is dropped.
pub type Guard = Box<dyn Any + Send>;

/// The observed status of one canary.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct CanaryStatus {
    /// The incident that the canary opened.
    pub incident: Option<IncidentNumber>,
    /// Number of messages about the canary that were delivered.
    pub delivered: u64,
    /// Number of delivered messages that duplicated an earlier message to the same contact method.
    pub repeated: u64,
}

/// The operations that a drill needs from the process that it runs in.
pub trait DrillHost: Send + Sync + 'static {
    fn health(&self) -> SystemHealth;

    /// Creates the service, escalation policy and user for the canaries, unless they already exist. The user is
    /// notified on the `first` channel, with the console as a fallback.
    fn prepare(&self, first: Option<Channel>) -> BoxFuture<'_, Result<(), String>>;

    /// Sends an event through this process's intake: a trigger if `summary` is set, and a resolve otherwise.
    fn send<'a>(&'a self, key: &'a str, summary: Option<&'a str>) -> BoxFuture<'a, Result<(), String>>;

    /// Adds a note to an incident's timeline.
    fn note<'a>(&'a self, incident: IncidentNumber, text: &'a str) -> BoxFuture<'a, Result<(), String>>;

    /// Returns the keys of the open drill alerts that start with `prefix`.
    fn open_alerts(&self, prefix: &str) -> Vec<String>;

    /// Returns the status of the canary with this alert key. If `number` is given, it is used to look up the
    /// incident.
    fn canary_status(&self, key: &str, number: Option<IncidentNumber>) -> CanaryStatus;

    /// Injects the failure until the guard is dropped.
    fn inject(&self, effect: &InjectedFault) -> Guard;

    /// Waits until a canary's status may have changed, or until `limit` has elapsed.
    fn wait_for_change(&self, limit: Duration) -> BoxFuture<'_, ()>;
}
