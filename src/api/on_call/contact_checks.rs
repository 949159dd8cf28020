//! Test messages for contact methods, and verification codes for new ones. Both are `pd` extensions to PagerDuty's
//! API.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use pd_domain::command::Operation;
use pd_domain::id::{ContactMethodId, UserId};
use pd_domain::query::access::destinations::{needs_verification, verification_subject};
use pd_domain::user::User;
use pd_wire::endpoints;
use pd_wire::rest::contact_method::{ContactMethod, Verification};
use pd_wire::rest::envelope::{Many, One};

use crate::rest::context::RequestContext;
use crate::rest::error::{ApiResult, Error};
use crate::routes::Routes;

pub(crate) fn routes() -> Routes {
    Routes::default().add(endpoints::SEND_TEST_PAGE, test).add(endpoints::VERIFY_CONTACT_METHOD, verify)
}

/// Maximum number of test messages that a user can request in ten minutes. Messages cost money, and people turn off
/// a phone that keeps ringing.
const TESTS_MAX: usize = 5;
/// Maximum number of verification attempts per user per hour. The limit is low enough to prevent brute-forcing a
/// six-digit code.
const CODES_MAX: usize = 10;

/// Per-user rate limits.
#[derive(Debug)]
struct Limits {
    tests: Limit,
    codes: Limit,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            tests: Limit::new(TESTS_MAX, Duration::from_secs(10 * 60)),
            codes: Limit::new(CODES_MAX, Duration::from_secs(60 * 60)),
        }
    }
}

#[derive(Debug)]
struct Limit {
    count: usize,
    window: Duration,
    /// The times of each user's attempts within the window. The lock is held for one lookup, and never across an
    /// await.
    attempts: Mutex<BTreeMap<UserId, Vec<Duration>>>,
}

impl Limit {
    fn new(count: usize, window: Duration) -> Self {
        Self { count, window, attempts: Mutex::default() }
    }

    /// Records an attempt, or returns an error with the time to wait if the user has reached the limit.
    fn take(&self, user: UserId, now: Duration) -> Result<(), Error> {
        let mut attempts = self.attempts.lock().unwrap_or_else(PoisonError::into_inner);
        attempts.retain(|_, times| {
            times.retain(|at| now.saturating_sub(*at) < self.window);
            !times.is_empty()
        });
        let times = attempts.entry(user).or_default();
        match times.first() {
            Some(first) if times.len() >= self.count => {
                Err(Error::too_many(self.window.saturating_sub(now.saturating_sub(*first))))
            }
            Some(_) | None => {
                times.push(now);
                Ok(())
            }
        }
    }
}

/// Sends a test message to each contact method. The response shows the contact methods as they were before the
/// test, so the caller can tell when new results arrive.
async fn test(mut cx: RequestContext, id: String) -> ApiResult<Many<ContactMethod>> {
    let user = cx.object::<User>(&id)?;
    let view = cx.view()?;
    let before = user.contact_methods.iter().map(|method| view.contact_method(&user, method)).collect();
    send_test(&mut cx, &user).await?;
    Ok(Many(before))
}

async fn send_test(cx: &mut RequestContext, user: &User) -> Result<(), Error> {
    cx.shared::<Limits>().tests.take(user.id, cx.deps().clock.monotonic())?;
    cx.submit(Operation::TestContactMethods { user: user.id }, Some(user.id.as_str())).await.map(drop)
}

/// Verifies the contact method that the code was sent to.
async fn verify(
    mut cx: RequestContext,
    id: String,
    One(Verification { code }): One<Verification>,
) -> ApiResult<One<ContactMethod>> {
    let user = cx.object::<User>(&id)?;
    let method = confirm(&mut cx, &user, &code).await?;
    let user = cx.object::<User>(&id)?;
    let method =
        user.contact_method(method).ok_or_else(|| Error::not_found("the contact method was removed"))?;
    Ok(One(cx.view()?.contact_method(&user, method)))
}

async fn confirm(cx: &mut RequestContext, user: &User, code: &str) -> Result<ContactMethodId, Error> {
    cx.shared::<Limits>().codes.take(user.id, cx.deps().clock.monotonic())?;
    let keyring = &cx.deps().keyring;
    let now = cx.deps().clock.now();
    let mut unverified =
        user.contact_methods.iter().filter(|method| needs_verification(&cx.state, user, method));
    let matching = unverified.find(|method| {
        keyring.accepts_contact_code(method.id, &verification_subject(&cx.state, user, method), code, now)
    });
    let Some(method) = matching else {
        return Err(Error::invalid(format!(
            "code: incorrect, already used, more than 12 hours old, or not issued for {}; send a test page \
             to get a new one",
            user.name
        )));
    };
    let address = method.address.fingerprint.clone();
    cx.submit(
        Operation::VerifyContactMethod { user: user.id, id: method.id, address },
        Some(user.id.as_str()),
    )
    .await?;
    Ok(method.id)
}

#[cfg(test)]
#[expect(clippy::unwrap_used, reason = "a test")]
mod tests {
    use super::*;

    #[test]
    fn rate_limit_uses_sliding_window_per_user() {
        let limit = Limit::new(2, Duration::from_secs(60));
        let [ann, bob] = ["PANN001", "PBOB001"].map(|id| id.parse::<UserId>().unwrap());
        let take = |user, second| limit.take(user, Duration::from_secs(second)).is_ok();
        let taken = [(ann, 0), (ann, 30), (ann, 59), (bob, 59), (ann, 60), (ann, 61), (ann, 90)];
        assert_eq!(
            taken.map(|(user, second)| take(user, second)),
            [true, true, false, true, true, false, true]
        );
    }
}
