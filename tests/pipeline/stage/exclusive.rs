//! Webhook delivery when one process has exclusive access to the store, as on SQLite.

use std::time::Duration;

use pd_domain::notification::id::NotificationId;
use pd_domain::user::Channel;
use pd_kit::memory::journal::{Fault, NoFaults, Op, OpKind};
use pd_store::journal::JournalName;

use super::fixture::Fixture;
use super::fleet::{Fleet, TransportMode};

const CHANNELS: [Channel; 3] = [Channel::Email, Channel::Console, Channel::Webhook];

async fn start() -> Fleet {
    let fleet = Fleet::exclusive(Fixture::new(1, NoFaults)).await;
    fleet.add_contact_method(1, Channel::Webhook, "https://hooks.example/ann").await;
    fleet.fixture.clock.sleep(Duration::from_secs(60)).await;
    fleet
}

fn sent_ids(fleet: &Fleet, channel: Channel) -> Vec<NotificationId> {
    let sent = fleet.sent.lock().unwrap();
    sent.iter().filter(|(_, sent_on, _)| *sent_on == channel).map(|(_, _, id)| *id).collect()
}

#[tokio::test(start_paused = true)]
async fn webhook_is_sent_before_claim_is_durable_but_email_waits() {
    let mut fleet = start().await;
    fleet.fixture.set_faults(|op: &Op| {
        let records_claim = op.kind == OpKind::Append && op.journal == Some(JournalName::notify());
        if records_claim { Fault::Stall(Duration::from_secs(3600)) } else { Fault::None }
    });
    fleet.open(1, "disk full").await.unwrap();
    fleet.fixture.clock.sleep(Duration::from_secs(1)).await;
    let before_crash = sent_ids(&fleet, Channel::Webhook);
    assert_eq!(before_crash.len(), 1);
    assert_eq!(sent_ids(&fleet, Channel::Email), []);

    fleet.kill(1).await;
    fleet.fixture.set_faults(NoFaults);
    fleet.start(2, &CHANNELS).await;
    fleet.fixture.clock.sleep(Duration::from_secs(60)).await;
    assert_eq!(sent_ids(&fleet, Channel::Webhook), before_crash.repeat(2));
    assert_eq!(sent_ids(&fleet, Channel::Email).len(), 1);
    fleet.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn restart_immediately_resends_in_flight_webhook() {
    let mut fleet = start().await;
    for channel in [Channel::Webhook, Channel::Email] {
        fleet.transport_modes.lock().unwrap().insert((1, channel), TransportMode::Hangs);
    }
    fleet.open(1, "disk full").await.unwrap();
    fleet.fixture.clock.sleep(Duration::from_secs(1)).await;
    let before_crash = sent_ids(&fleet, Channel::Webhook);
    assert_eq!(before_crash.len(), 1);

    fleet.kill(1).await;
    fleet.start(2, &CHANNELS).await;
    fleet.fixture.clock.sleep(Duration::from_secs(1)).await;
    assert_eq!(sent_ids(&fleet, Channel::Webhook), before_crash.repeat(2));
    assert_eq!(sent_ids(&fleet, Channel::Email).len(), 1);
    fleet.shutdown().await;
}
