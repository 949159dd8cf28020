//! The PostgreSQL test tier, which runs the store and two servers on real databases, including failovers.
//! `docs/design/testing.md` lists the prerequisites.

#![allow(clippy::unwrap_used, reason = "tests")]

mod backups;
mod buffer;
mod conformance;
mod environment;
mod failover;
mod health;
mod load_balancer;
#[path = "../server/move_helpers.rs"]
mod move_helpers;
mod outages;
mod retention;
mod servers;
mod startup;
mod unreplicated;
mod upgrade;

use std::sync::Arc;
use std::time::Duration;

use pd_base::clock::{Clock as _, SystemClock};
use pd_base::config::{StoreUrl, Stores};
use pd_base::ids::SystemIds;
use pd_kit::rig::Rig;
use pd_store::journal::Error;
use pd_store::postgres::{Access, Purpose, init};
use pd_store::shared::archive::SharedArchive;
use pd_store::shared::{Database, Namespace, SharedJournals};

/// How long tests wait for a condition. The timeout is generous because the machine may be busy with other tests.
const TIMEOUT: Duration = Duration::from_secs(120);

/// Creates the tables.
pub(crate) async fn create(url: &str) {
    let StoreUrl::Postgres(url) = url.parse().unwrap() else { panic!("{url}") };
    init(Access { url, settings: Default::default() }, Arc::new(SystemClock::new())).await.unwrap();
}

/// Opens the database with its own connections, as a separate process would.
async fn open(url: &str) -> Database {
    let stores = Stores::from_default(url.parse().unwrap());
    Database::open(
        &stores.intakes,
        &stores,
        Purpose::Serving,
        Arc::new(SystemClock::new()),
        Arc::new(SystemIds),
    )
    .await
    .unwrap()
}

/// Creates a new store on the shared PostgreSQL server.
pub(crate) async fn database() -> Database {
    let url = pd_kit::postgres::shared().new_url();
    create(&url).await;
    open(&url).await
}

pub(crate) async fn journals(database: &Database) -> Arc<dyn SharedJournals> {
    database.journals(Namespace::JOURNALS).await.unwrap()
}

pub(crate) async fn archive(database: &Database) -> SharedArchive {
    database.archive(Namespace::ARCHIVE).await.unwrap()
}

/// Retries an operation while the store is unavailable.
async fn retry_while_unavailable<T>(operation: impl AsyncFn() -> Result<T, Error>) -> T {
    let clock = SystemClock::new();
    loop {
        match operation().await {
            Err(Error::Unavailable { .. }) if clock.monotonic() < TIMEOUT => {
                clock.sleep(Duration::from_millis(50)).await
            }
            result => return result.unwrap(),
        }
    }
}

/// Returns the server configuration for a database that has no standby.
pub(crate) fn configuration(url: &str) -> String {
    format!("[store]\ndefault = {url:?}\n[store.postgres]\nreplication = \"none\"\n")
}

/// Runs a command with the server's configuration and data directory. Returns its exit code and its combined stdout
/// and stderr.
fn offline(rig: &Rig, arguments: &[&str]) -> (i32, String) {
    let config = rig.home().join("pd.toml");
    let data = rig.data();
    let output =
        rig.pd(
            &[arguments, &["--config", config.to_str().unwrap(), "--data", data.to_str().unwrap()]].concat()
        );
    (
        output.status.code().unwrap(),
        String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned(),
    )
}

/// Returns the titles of all triggered incidents, one per line.
fn triggered(rig: &Rig) -> String {
    let response = rig.get("/incidents?statuses[]=triggered&limit=100");
    let incidents = response.json()["incidents"].as_array().cloned().unwrap_or_default();
    incidents.iter().map(|incident| format!("{}\n", incident["title"])).collect()
}

fn open_incident(rig: &Rig, key: &str) {
    rig.wait_until("the event is accepted", TIMEOUT, || rig.trigger(key).status == 202);
    rig.wait_until("the event opens an incident", TIMEOUT, || {
        triggered(rig).contains(&format!("disk of {key} "))
    });
}
