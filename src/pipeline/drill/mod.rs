//! Drills: inject a failure on one node, send canary events through the whole pipeline meanwhile, and report what
//! happened to them.
//!
//! An injected failure exists in this process's memory only, behind a guard. It ends after its planned time, when a
//! user stops it, when it endangers the delivery of pages, and with the process. A drill is recorded before it starts,
//! so the next start finds one that was interrupted.
//!
//! - [`plan`]: validates requested drills; pure.
//! - [`rules`]: when a drill is refused or aborted; pure.
//! - `canary_results`: what happened to the canaries; pure.
//! - [`records`]: the file of past drills.
//! - [`run`]: the task that runs one drill at a time by means of a [`DrillHost`]; `execute` is one drill.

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

/// Dropping it ends the injected failure.
pub type Guard = Box<dyn Any + Send>;

/// What is known of one canary.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct CanaryStatus {
    /// The incident that it opened.
    pub incident: Option<IncidentNumber>,
    /// Number of messages about it that were delivered.
    pub delivered: u64,
    /// Number of these that were duplicates by the same contact method.
    pub repeated: u64,
}

/// What a drill needs of its process.
pub trait DrillHost: Send + Sync + 'static {
    fn health(&self) -> SystemHealth;

    /// Creates the service, the escalation policy and the user of the canaries, unless they exist. The user is reached
    /// by `first`, or else by the console.
    fn prepare(&self, first: Option<Channel>) -> BoxFuture<'_, Result<(), String>>;

    /// Sends an event through this process's own door: a trigger with this summary, or a resolve without one.
    fn send<'a>(&'a self, key: &'a str, summary: Option<&'a str>) -> BoxFuture<'a, Result<(), String>>;

    /// Adds a note to an incident's timeline.
    fn note<'a>(&'a self, incident: IncidentNumber, text: &'a str) -> BoxFuture<'a, Result<(), String>>;

    /// The keys of open alerts of drills that begin with `prefix`.
    fn open_alerts(&self, prefix: &str) -> Vec<String>;

    /// The status of the alert with this key. Its incident is looked up by the number, once that is known.
    fn canary_status(&self, key: &str, number: Option<IncidentNumber>) -> CanaryStatus;

    /// Injects the failure until the guard is dropped.
    fn inject(&self, effect: &InjectedFault) -> Guard;

    /// Returns when a status may have changed, at the latest after `limit`.
    fn wait_for_change(&self, limit: Duration) -> BoxFuture<'_, ()>;
}
