//! Limits how many notifications are claimed and sent at a time.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering::SeqCst;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize};
use std::time::Duration;

use pd_base::mutex::Mutex;
use pd_domain::user::channel::{Channel, SendLimits};
use tokio::sync::watch;

/// How far ahead to claim. With a fast provider, making a claim durable can take longer than sending it, so a
/// process claims as many messages as it can send in this time. This is a small fraction of a claim's deadline.
const CLAIM_AHEAD: Duration = Duration::from_secs(2);

/// Period over which a channel's send rate is measured.
const WINDOW: Duration = Duration::from_millis(500);

/// How long urgent notifications wait for the result of a probe, so that they do not fail needlessly when the probe
/// is about to succeed.
const PROBE_WAIT: Duration = Duration::from_secs(2);

/// The sending capacity of each channel. It is shared between the stage, which claims notifications, and the
/// dispatcher's task, which sends them.
#[derive(Debug)]
pub(super) struct SendCapacity {
    channels: BTreeMap<Channel, Usage>,
    closed: AtomicBool,
    /// Whether the stage is deciding or appending a batch that may claim something.
    is_claiming: watch::Sender<bool>,
}

#[derive(Debug, Default)]
struct Usage {
    claimed: AtomicUsize,
    /// Number of claims per destination, tracked only if the channel has a per-destination limit or a reserve.
    /// Destinations without claims are omitted.
    claimed_by_destination: Mutex<BTreeMap<String, usize>>,
    /// Number of messages sent since `measured_from`.
    sent: AtomicUsize,
    /// Messages sent per second in the previous window.
    per_second: AtomicUsize,
    /// Start of the current window, in monotonic milliseconds.
    measured_from: AtomicU64,
    /// The time until which the channel's circuit is open, in monotonic milliseconds plus 1, or 0 if it is closed.
    open_until: AtomicU64,
    /// When the latest probe was claimed, in monotonic milliseconds plus 1.
    probed_at: AtomicU64,
}

impl SendCapacity {
    pub(super) fn new() -> Self {
        let channels = Channel::ALL.iter().map(|channel| (*channel, Usage::default())).collect();
        Self { channels, closed: AtomicBool::new(false), is_claiming: watch::Sender::new(false) }
    }

    /// Returns how many more messages may be claimed. While the channel's circuit is open, no messages may be
    /// claimed until the pause ends, and after that only one at a time.
    pub(super) fn free(&self, channel: Channel, now: Duration) -> usize {
        let Some(usage) = self.active_usage(channel) else { return 0 };
        let claimed = usage.claimed.load(SeqCst);
        match usage.open_until.load(SeqCst) {
            0 => usage.max(channel.spec().limits, now).saturating_sub(claimed),
            until if millis(now) >= until && claimed == 0 => 1,
            _ => 0,
        }
    }

    /// Returns how many urgent messages may be claimed even though the circuit is open. These messages fail
    /// immediately, which lets their pages move on to the next contact method or escalation level.
    pub(super) fn free_while_open(&self, channel: Channel, now: Duration) -> usize {
        let Some(usage) = self.active_usage(channel) else { return 0 };
        let until = usage.open_until.load(SeqCst);
        let probed_at = usage.probed_at.load(SeqCst);
        let awaits_probe = probed_at >= until && millis(now) < probed_at + millis(PROBE_WAIT);
        if until == 0 || awaits_probe {
            return 0;
        }
        channel.spec().limits.claimed.saturating_sub(usage.claimed.load(SeqCst))
    }

    /// How many of the channel's [reserved](SendLimits::reserved) claims are free.
    pub(super) fn free_in_reserve(&self, channel: Channel) -> usize {
        let limits = channel.spec().limits;
        let Some(usage) = self.active_usage(channel) else { return 0 };
        // The regular limit varies with the send rate, so count the reserve on top of the regular limit's maximum.
        let all = limits.claimed_max + limits.reserved;
        all.saturating_sub(usage.claimed.load(SeqCst)).min(limits.reserved)
    }

    /// Records the time of a claim if it is a probe. Must be called before each claim's permit is acquired.
    pub(super) fn note_claim(&self, channel: Channel, now: Duration) {
        let Some(usage) = self.channels.get(&channel) else { return };
        if !self.is_circuit_closed(channel) && self.free(channel, now) > 0 {
            usage.probed_at.store(millis(now), SeqCst);
        }
    }

    /// Returns the channel's usage, or `None` once this process has stopped claiming.
    fn active_usage(&self, channel: Channel) -> Option<&Usage> {
        self.channels.get(&channel).filter(|_| !self.closed.load(SeqCst))
    }

    /// Whether the channel's circuit is closed, meaning that due notifications are only waiting for capacity.
    pub(super) fn is_circuit_closed(&self, channel: Channel) -> bool {
        self.channels.get(&channel).is_some_and(|usage| usage.open_until.load(SeqCst) == 0)
    }

    /// Counts sent messages, and measures their rate.
    pub(super) fn note_sent(&self, channel: Channel, messages: usize, now: Duration) {
        let Some(usage) = self.channels.get(&channel) else { return };
        // Only one task calls this, so these updates cannot race.
        let sent = usage.sent.fetch_add(messages, SeqCst) + messages;
        let elapsed = millis(now).saturating_sub(usage.measured_from.load(SeqCst));
        if elapsed >= millis(WINDOW) {
            let per_second = u64::try_from(sent).unwrap_or(u64::MAX).saturating_mul(1000) / elapsed;
            usage.per_second.store(usize::try_from(per_second).unwrap_or(usize::MAX), SeqCst);
            usage.sent.store(0, SeqCst);
            usage.measured_from.store(millis(now), SeqCst);
        }
    }

    /// Marks the start of a batch that may make claims. Must be called before the batch reads the free capacity.
    pub(super) fn begin_claiming(&self) {
        // `closed` is checked under the watch channel's lock. This guarantees that either `close` waits for this
        // batch, or the batch sees no free capacity.
        self.is_claiming.send_modify(|is_claiming| *is_claiming = !self.closed.load(SeqCst));
    }

    pub(super) fn end_claiming(&self) {
        self.is_claiming.send_replace(false);
    }

    /// Stops this process from making new claims. If a batch in progress may still make claims, waits for it to
    /// finish.
    pub(super) async fn close(&self) {
        self.closed.store(true, SeqCst);
        // This cannot fail, because `self` holds the sender.
        let _ = self.is_claiming.subscribe().wait_for(|is_claiming| !is_claiming).await;
    }

    pub(super) fn claimed_by_destination(&self, channel: Channel) -> BTreeMap<String, usize> {
        self.channels
            .get(&channel)
            .map(|usage| usage.claimed_by_destination.lock().clone())
            .unwrap_or_default()
    }

    pub(super) fn acquire(self: &Arc<Self>, channel: Channel) -> SendPermit {
        if let Some(usage) = self.channels.get(&channel) {
            usage.claimed.fetch_add(1, SeqCst);
        }
        SendPermit { capacity: Arc::clone(self), channel, destination: None }
    }

    pub(super) fn note_circuit(&self, channel: Channel, open_until: Option<Duration>) {
        if let Some(usage) = self.channels.get(&channel) {
            usage.open_until.store(open_until.map_or(0, millis), SeqCst);
        }
    }
}

impl Usage {
    fn max(&self, limits: SendLimits, now: Duration) -> usize {
        // Ignore a rate that was measured before a long idle period.
        let is_stale = millis(now).saturating_sub(self.measured_from.load(SeqCst)) > 10 * millis(WINDOW);
        let per_second = if is_stale { 0 } else { self.per_second.load(SeqCst) };
        per_second
            .saturating_mul(usize::try_from(CLAIM_AHEAD.as_secs()).unwrap_or(usize::MAX))
            .clamp(limits.claimed, limits.claimed_max)
    }
}

/// Converts a time to milliseconds plus 1, so that the result is never 0.
fn millis(at: Duration) -> u64 {
    u64::try_from(at.as_millis()).unwrap_or(u64::MAX - 1) + 1
}

/// Capacity for one claim. It is released on drop.
#[derive(Debug)]
pub(super) struct SendPermit {
    capacity: Arc<SendCapacity>,
    channel: Channel,
    destination: Option<String>,
}

impl SendPermit {
    /// Counts the claim toward its destination. Only the first call has an effect.
    pub(super) fn assign(&mut self, destination: &str) {
        let usage = self.capacity.channels.get(&self.channel);
        let Some(usage) = usage.filter(|_| self.destination.is_none()) else { return };
        *usage.claimed_by_destination.lock().entry(destination.to_owned()).or_default() += 1;
        self.destination = Some(destination.to_owned());
    }
}

impl Drop for SendPermit {
    fn drop(&mut self) {
        let Some(usage) = self.capacity.channels.get(&self.channel) else { return };
        usage.claimed.fetch_sub(1, SeqCst);
        let Some(destination) = self.destination.take() else { return };
        let mut claimed = usage.claimed_by_destination.lock();
        if let Some(others) = claimed.remove(&destination).map(|all| all - 1).filter(|others| *others > 0) {
            claimed.insert(destination, others);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn free_capacity_reflects_held_permits_and_circuit_state() {
        let capacity = Arc::new(SendCapacity::new());
        let free = |ms| capacity.free(Channel::Email, Duration::from_millis(ms));
        assert_eq!(free(0), 16);
        let permits: Vec<_> = (0..20).map(|_| capacity.acquire(Channel::Email)).collect();
        assert_eq!(free(0), 0);
        drop(permits);
        assert_eq!(free(0), 16);
        capacity.note_circuit(Channel::Email, Some(Duration::from_millis(500)));
        assert_eq!((free(499), free(500)), (0, 1));
        let probe = capacity.acquire(Channel::Email);
        assert_eq!(free(600), 0);
        drop(probe);
        capacity.note_circuit(Channel::Email, None);
        assert_eq!(free(600), 16);
        capacity.close().await;
        assert_eq!(free(600), 0);
    }

    #[test]
    fn urgent_messages_bypass_open_circuit_unless_probe_just_started() {
        let capacity = Arc::new(SendCapacity::new());
        let free = |secs| capacity.free_while_open(Channel::Email, Duration::from_secs(secs));
        assert_eq!(free(1), 0, "there should be no bypass capacity while the circuit is closed");
        capacity.note_circuit(Channel::Email, Some(Duration::from_secs(5)));
        assert_eq!(free(1), 16);
        capacity.note_claim(Channel::Email, Duration::from_secs(60));
        let _probe = capacity.acquire(Channel::Email);
        assert_eq!((free(61), free(63)), (0, 15));
    }

    #[test]
    fn claim_limit_grows_with_send_rate_only_on_idempotent_channels() {
        for (channel, per_second, expected) in [
            (Channel::Webhook, 10, 256),
            (Channel::Webhook, 200, 400),
            (Channel::Webhook, 100_000, 1024),
            (Channel::Email, 100_000, 16),
        ] {
            let capacity = SendCapacity::new();
            let free = |ms| capacity.free(channel, Duration::from_millis(ms));
            for tenth in 1..=100 {
                capacity.note_sent(channel, per_second / 10, Duration::from_millis(100 * tenth));
            }
            assert!(free(10_000).abs_diff(expected) <= 5, "{channel:?} {per_second}: {}", free(10_000));
            assert_eq!(
                free(16_000),
                channel.spec().limits.claimed,
                "{channel:?}: capacity should return to its default after an idle period"
            );
        }
    }
}
