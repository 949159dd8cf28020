//! Every channel against each kind of provider failure, while the database is down.

use std::time::Duration;

use pd_kit::postgres::Server;
use pd_kit::provider_failures::{self, LONG_OUTAGE};

use super::BUFFER;
use crate::configuration;

fn run_without_database(provider_outage: Duration) {
    provider_failures::for_each(&[provider_outage], |failure| {
        let database = Server::start();
        let url = database.new_url();
        tokio::runtime::Runtime::new().unwrap().block_on(crate::create(&url));
        failure.run(&(configuration(&url) + BUFFER), || database.crash());
    });
}

#[test]
fn every_channel_escalates_and_recovers_from_a_short_provider_outage() {
    run_without_database(Duration::ZERO);
}

#[test]
#[ignore = "takes another minute; run it after changing retries or the outage buffer"]
fn every_channel_escalates_and_recovers_from_a_long_provider_outage() {
    run_without_database(LONG_OUTAGE);
}
