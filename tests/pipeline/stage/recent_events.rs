//! During an alert storm, notifications that need events from the same intake entry share a single read of that
//! entry.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use futures_util::future::join_all;
use pd_domain::event::EventAddress;
use pd_kit::memory::archive::MemoryArchive;
use pd_kit::memory::journal::{Fault, Op};
use pd_pipeline::intake_journal::{self, Head, RawEvents};
use pd_pipeline::notify::events::EventSource as _;
use pd_pipeline::notify::recent_events::RecentEvents;

use super::fixture::Fixture;

#[tokio::test(start_paused = true)]
async fn successful_entry_read_is_cached_but_error_is_not() {
    let reads = Arc::new(AtomicUsize::new(0));
    let counted = Arc::clone(&reads);
    let fixture = Fixture::new(1, move |_: &Op| match counted.fetch_add(1, Relaxed) {
        0 => Fault::Unavailable,
        _ => Fault::Stall(Duration::from_millis(5)),
    });
    let mut batch = Vec::new();
    for body in (0..50).map(|number| number.to_string()) {
        intake_journal::encode(&Head { len: body.len(), ..Head::default() }, body.as_bytes(), &mut batch);
    }
    fixture.append_entry(&fixture.intake, intake_journal::FORMAT, batch.into()).await;
    let stored = RawEvents::new(fixture.process_env(1).0.intakes, Arc::new(MemoryArchive::new()));
    let events = RecentEvents::new(stored);
    let intake = fixture.intake.intake().unwrap().0;
    let event = |index| events.event(EventAddress { intake, seq: 0, index });

    assert!(event(0).await.is_err());
    for (index, found) in (0..).zip(join_all((0..50).map(event)).await) {
        let found = found.unwrap().unwrap();
        assert_eq!((found.address.index, found.body.to_string()), (index, index.to_string()));
    }
    assert_eq!(reads.load(Relaxed), 2);
}
