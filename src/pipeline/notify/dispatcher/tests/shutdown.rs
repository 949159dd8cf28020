//! Tests that the task finishes its work before it exits.

use super::*;

#[tokio::test(start_paused = true)]
async fn shutdown_waits_for_in_flight_messages() {
    let email = fake(Channel::Email, Box::new(|_| after(2_000, sent())));
    let mut harness = Harness::new(&[email]);
    harness.page(1, &[Channel::Email]);
    harness.step();
    harness.shutdown.cancel();
    harness.task.take().unwrap().await.unwrap();
    let [Input::Capacity { channels, .. }] = &harness.offers()[..] else {
        panic!("expected exactly one capacity offer")
    };
    assert!(channels.iter().all(|(_, capacity)| *capacity == 0), "{channels:?}");
    harness.step();
    assert!(harness.state.notifications.is_empty());
    assert_eq!(harness.counts(Channel::Email).sent, 1);
}

#[tokio::test(start_paused = true)]
async fn dispatcher_does_not_spin_while_finishing_sends_after_stage_exits() {
    let email = fake(Channel::Email, Box::new(|_| after(2_000, sent())));
    let (mut harness, mut work) = Harness::unstarted(&[Arc::clone(&email)]);
    harness.page(1, &[Channel::Email]);
    harness.step();
    let Harness { dispatcher, outcomes: _outcomes, .. } = harness;
    drop(dispatcher);
    let mut polls = 0;
    let ended = std::future::poll_fn(|cx| {
        polls += 1;
        // Virtual time does not advance while a task is busy, so without this check a spinning task would hang the
        // test.
        assert!(polls < 100, "the dispatcher is busy-polling instead of waiting");
        work.as_mut().poll(cx)
    });
    ended.await;
    assert_eq!(email.seen.lock().unwrap().len(), 1);
}

#[tokio::test(start_paused = true)]
async fn message_claimed_during_shutdown_is_still_sent() {
    let mut harness = Harness::new(&[fake(Channel::Email, Box::new(|_| after(20, sent())))]);
    harness.page(1, &[Channel::Email]);
    harness.dispatcher.begin_claiming();
    let inputs = [std::mem::take(&mut harness.inputs), harness.offers()].concat();
    let decision = decide(&harness.state, &inputs, harness.clock.now());

    harness.shutdown.cancel();
    tokio::time::sleep(Duration::from_millis(500)).await;
    harness.dispatcher.send_claims(&decision.facts, &decision.state, |_| true);
    harness.dispatcher.end_claiming();

    harness.task.take().unwrap().await.unwrap();
    assert_eq!(harness.counts(Channel::Email).sent, 1);
}
