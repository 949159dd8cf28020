//! Signs links to incidents' pages and to the contact card. A link is a permission, so it contains its own expiry.

use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use pd_base::time::Timestamp;
use pd_domain::id::IncidentNumber;
use subtle::ConstantTimeEq as _;

use super::{Keyring, Keys, mac};

/// How long a link in a message is valid: a user who was away for three weeks can still read what happened, and an old
/// mailbox opens nothing.
pub const LINK_LIFETIME: Duration = Duration::from_secs(28 * DAY);
const DAY: u64 = 24 * 60 * 60;

/// What a link permits, and until when.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LinkGrant {
    /// The end of a day, so that all links of a day are equal. `None`: a link of the first release, which did not
    /// expire by itself.
    pub expires_at: Option<Timestamp>,
    /// The last revocation of all links that was known when this one was created.
    pub revoked_at: Timestamp,
    /// The incident was in the archive already: a user who may read it requested the link.
    pub archived: bool,
    /// When the key that signed it was replaced, if it was.
    pub retired_at: Option<Timestamp>,
}

impl LinkGrant {
    pub fn new(now: Timestamp, revoked_at: Timestamp, archived: bool) -> Self {
        let day = now.plus(LINK_LIFETIME).as_millis().div_euclid(DAY_MILLIS) + 1;
        let ends_at = Some(Timestamp::from_millis(day * DAY_MILLIS));
        Self { expires_at: ends_at, revoked_at: revoked_at.whole_second(), archived, retired_at: None }
    }

    /// Whether a revocation of all links at `revoked_at` ends this one. Anyone with a replaced key could write any time
    /// into a link, so a revocation after the replacement ends all links of that key.
    pub fn is_revoked(&self, revoked_at: Timestamp) -> bool {
        revoked_at.whole_second() > self.revoked_at
            || self.retired_at.is_some_and(|retired_at| retired_at < revoked_at)
    }

    fn encode(&self) -> Option<String> {
        let day = self.expires_at?.as_millis() / DAY_MILLIS;
        let archived = if self.archived { "a" } else { "" };
        Some(format!("{day}.{}{archived}", self.revoked_at.as_millis() / 1000))
    }

    fn parse(text: &str) -> Option<Self> {
        let (day, rest) = text.split_once('.')?;
        let revoked = rest.strip_suffix('a').unwrap_or(rest);
        let of = |number: &str, unit: i64| {
            Some(Timestamp::from_millis(i64::from(number.parse::<u32>().ok()?).checked_mul(unit)?))
        };
        Some(Self {
            expires_at: Some(of(day, DAY_MILLIS)?),
            revoked_at: of(revoked, 1000)?,
            archived: rest.ends_with('a'),
            retired_at: None,
        })
    }
}

const DAY_MILLIS: i64 = 24 * 60 * 60 * 1000;

/// What a link opens.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum LinkTarget {
    Incident(IncidentNumber),
    ContactCard,
}

impl From<IncidentNumber> for LinkTarget {
    fn from(number: IncidentNumber) -> Self {
        Self::Incident(number)
    }
}

impl Keyring {
    /// The signed part of a link.
    pub fn sign_link(&self, target: impl Into<LinkTarget>, pass: &LinkGrant) -> String {
        let told = pass.encode().unwrap_or_default();
        let signature = signature(&self.current, target.into(), &told);
        if told.is_empty() { signature } else { format!("{told}.{signature}") }
    }

    /// Verifies the signed part of a link; `None`: this installation has not signed it.
    pub fn read_link(&self, target: impl Into<LinkTarget>, shown: &str) -> Option<LinkGrant> {
        let target = target.into();
        let (told, signed) = shown.rsplit_once('.').unwrap_or(("", shown));
        let by = std::iter::once(&self.current).chain(&self.others);
        let keys = by.fold(None, |found, keys| {
            let fits: bool = signature(keys, target, told).as_bytes().ct_eq(signed.as_bytes()).into();
            if fits { Some(keys) } else { found }
        })?;
        let first =
            LinkGrant { expires_at: None, revoked_at: Timestamp::EPOCH, archived: false, retired_at: None };
        let mut pass = if told.is_empty() { first } else { LinkGrant::parse(told)? };
        if let Some(retired_at) = keys.retired_at {
            // A replaced key has signed no link since, whatever the link says.
            let last = LinkGrant::new(retired_at, Timestamp::EPOCH, false).expires_at;
            pass.expires_at = pass.expires_at.min(last).or(last);
            pass.retired_at = Some(retired_at);
        }
        Some(pass)
    }
}

fn signature(keys: &Keys, target: LinkTarget, told: &str) -> String {
    // Incidents are numbered from 1.
    let signed = match target {
        LinkTarget::Incident(number) => number.get(),
        LinkTarget::ContactCard => 0,
    };
    let message = [&signed.to_be_bytes(), told.as_bytes()].concat();
    URL_SAFE_NO_PAD.encode(&mac(&keys.links, &message)[..16])
}

#[cfg(test)]
#[expect(clippy::unwrap_used, reason = "a test")]
mod tests {
    use super::*;

    const NOW: Timestamp = Timestamp::from_millis(1_767_225_600_000);
    const ONE: IncidentNumber = IncidentNumber::new(1);

    #[test]
    fn a_link_is_for_one_incident_and_some_weeks() {
        let ring = Keyring::new([7; 32]);
        let pass = LinkGrant::new(NOW, Timestamp::EPOCH, false);
        let link = ring.sign_link(ONE, &pass);
        assert_eq!(ring.read_link(ONE, &link), Some(pass));
        let ends_at = pass.expires_at.unwrap();
        assert!(
            ends_at.since(NOW) >= LINK_LIFETIME
                && ends_at.since(NOW) <= LINK_LIFETIME + Duration::from_secs(DAY)
        );
        let later = LinkGrant::new(NOW, Timestamp::EPOCH, true);
        let (_, signature) = link.rsplit_once('.').unwrap();
        for other in [
            String::new(),
            signature.to_owned(),
            format!("{}.{signature}", later.encode().unwrap()),
            format!("99999.0.{signature}"),
            format!("{link}A"),
        ] {
            assert_eq!(ring.read_link(ONE, &other), None, "{other}");
        }
        assert_eq!(ring.read_link(IncidentNumber::new(2), &link), None);
        assert_eq!(Keyring::new([8; 32]).read_link(ONE, &link), None);
    }

    #[test]
    fn links_of_the_first_release_are_known() {
        // Made by that release with the key of 32 sevens.
        let ring = Keyring::new([7; 32]);
        let pass = ring.read_link(ONE, "jGLn54TEiwFvRtsVFmReGA").unwrap();
        assert_eq!((pass.expires_at, pass.archived), (None, false));
        assert!(!pass.is_revoked(Timestamp::EPOCH) && pass.is_revoked(NOW));
    }

    #[test]
    fn a_revocation_ends_what_was_made_before_it() {
        let before = LinkGrant::new(NOW, Timestamp::EPOCH, false);
        let revoked_at = NOW.plus(Duration::from_millis(1_500));
        let after = LinkGrant::new(NOW, revoked_at, false);
        assert!(before.is_revoked(revoked_at) && !after.is_revoked(revoked_at));
        // A restored backup may not know of the revocation.
        assert!(!after.is_revoked(Timestamp::EPOCH));
        // Anyone with the old key writes what they like, until the next revocation.
        let by_old_key = LinkGrant { retired_at: Some(NOW), ..after };
        assert!(by_old_key.is_revoked(revoked_at));
    }
}
