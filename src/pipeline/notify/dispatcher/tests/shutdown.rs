//! What the task finishes before it exits.

use super::*;

#[tokio::test(start_paused = true)]
async fn what_is_on_its_way_is_finished_at_the_end() {
    let email = fake(Channel::Email, Box::new(|_| after(2_000, sent())));
    let mut bench = Harness::new(&[email]);
    bench.page(1, &[Channel::Email]);
    bench.step();
    bench.shutdown.cancel();
    bench.task.take().unwrap().await.unwrap();
    let [Input::Capacity { channels, .. }] = &bench.offers()[..] else { panic!("not an offer") };
    assert!(channels.iter().all(|(_, capacity)| *capacity == 0), "{channels:?}");
    bench.step();
    assert!(bench.state.notifications.is_empty());
    assert_eq!(bench.counts(Channel::Email).sent, 1);
}

#[tokio::test(start_paused = true)]
async fn what_is_on_its_way_is_finished_without_haste_when_the_stage_is_gone() {
    let email = fake(Channel::Email, Box::new(|_| after(2_000, sent())));
    let (mut bench, mut work) = Harness::unstarted(&[Arc::clone(&email)]);
    bench.page(1, &[Channel::Email]);
    bench.step();
    let Harness { dispatcher, outcomes: _outcomes, .. } = bench;
    drop(dispatcher);
    let mut polls = 0;
    let ended = std::future::poll_fn(|cx| {
        polls += 1;
        // Virtual time stands still while a task is busy, so this would never end.
        assert!(polls < 100, "it asks again and again instead of waiting");
        work.as_mut().poll(cx)
    });
    ended.await;
    assert_eq!(email.seen.lock().unwrap().len(), 1);
}

#[tokio::test(start_paused = true)]
async fn a_claim_that_is_being_appended_at_shutdown_is_still_sent() {
    let mut bench = Harness::new(&[fake(Channel::Email, Box::new(|_| after(20, sent())))]);
    bench.page(1, &[Channel::Email]);
    bench.dispatcher.begin_claiming();
    let inputs = [std::mem::take(&mut bench.inputs), bench.offers()].concat();
    let decision = decide(&bench.state, &inputs, bench.clock.now());

    bench.shutdown.cancel();
    tokio::time::sleep(Duration::from_millis(500)).await;
    bench.dispatcher.send_claims(&decision.facts, &decision.state, |_| true);
    bench.dispatcher.end_claiming();

    bench.task.take().unwrap().await.unwrap();
    assert_eq!(bench.counts(Channel::Email).sent, 1);
}
