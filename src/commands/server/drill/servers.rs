//! Finds drills on servers behind a load balancer. Each drill is known only to the server that runs it.

use pd_client::{Client, Error, Typed};
use pd_wire::endpoint::Call;
use pd_wire::endpoints;
use pd_wire::rest::drill::Drill;
use pd_wire::rest::envelope::One;

/// How many requests to send per server. This is enough to make it very likely that every server is reached, even
/// if the load balancer picks servers at random.
const ATTEMPTS_PER_SERVER: usize = 10;
const ATTEMPTS_MAX: usize = 100;

pub(super) struct Servers<'a> {
    client: &'a Client,
    attempts: usize,
}

impl<'a> Servers<'a> {
    pub(super) async fn discover(client: &'a Client) -> Result<Self, Error> {
        let count = client.one(&endpoints::GET_STATUS.call()).await?.processes.len();
        let attempts = if count < 2 { 1 } else { (count * ATTEMPTS_PER_SERVER).min(ATTEMPTS_MAX) };
        Ok(Self { client, attempts })
    }

    /// Retries a request about a drill until it reaches the server that runs the drill.
    pub(super) async fn send_to_owner(&self, request: &Call<One<Drill>>) -> Result<Typed<Drill>, Error> {
        for _ in 1..self.attempts {
            match self.client.one(request).await {
                Err(Error::NotFound { .. }) => {}
                result => return result,
            }
        }
        self.client.one(request).await
    }

    /// Returns the drills from all servers, newest first.
    pub(super) async fn drills(&self) -> Result<Vec<Typed<Drill>>, Error> {
        let mut drills: Vec<Typed<Drill>> = Vec::new();
        for _ in 0..self.attempts {
            for drill in self.client.many(&endpoints::LIST_DRILLS.call()).await? {
                if drills.iter().all(|known| known.id != drill.id) {
                    drills.push(drill);
                }
            }
        }
        drills.sort_by(|first, second| second.begun_at.cmp(&first.begun_at));
        Ok(drills)
    }
}
