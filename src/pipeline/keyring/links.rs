//! Signs links to incident pages and to the contact card. A link grants access without a sign-in, so it carries an
//! expiry time.

use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use pd_base::time::Timestamp;
use pd_domain::id::IncidentNumber;
use subtle::ConstantTimeEq as _;

use super::{Keyring, Keys};

/// How long a link in a message is valid. This is long enough for a user who was absent for three weeks to read
/// what happened, but short enough that old messages in a mailbox grant no access.
pub const LINK_LIFETIME: Duration = Duration::from_secs(28 * DAY);
const DAY: u64 = 24 * 60 * 60;

/// What a link permits, and until when.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LinkGrant {
    /// When the link expires. This is rounded up to the end of a day, so that links created on the same day are
    /// identical. It is `None` for links from the first release, which had no expiry.
    pub expires_at: Option<Timestamp>,
    /// When all links were last revoked, as of this link's creation.
    pub revoked_at: Timestamp,
    /// Whether the incident was already archived when a user with access to it requested the link.
    pub archived: bool,
    /// When the signing key was retired, if it has been.
    pub retired_at: Option<Timestamp>,
}

impl LinkGrant {
    pub fn new(now: Timestamp, revoked_at: Timestamp, archived: bool) -> Self {
        let day = now.plus(LINK_LIFETIME).as_millis().div_euclid(DAY_MILLIS) + 1;
        let expires_at = Some(Timestamp::from_millis(day * DAY_MILLIS));
        Self { expires_at, revoked_at: revoked_at.whole_second(), archived, retired_at: None }
    }

    /// Whether this link is invalid, given that all links were last revoked at `revoked_at`.
    ///
    /// Anyone who has a retired key could forge a link with any timestamp. A revocation after a key's retirement
    /// therefore invalidates every link signed with that key.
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
        let to_timestamp = |number: &str, unit: i64| {
            Some(Timestamp::from_millis(i64::from(number.parse::<u32>().ok()?).checked_mul(unit)?))
        };
        Some(Self {
            expires_at: Some(to_timestamp(day, DAY_MILLIS)?),
            revoked_at: to_timestamp(revoked, 1000)?,
            archived: rest.ends_with('a'),
            retired_at: None,
        })
    }
}

const DAY_MILLIS: i64 = 24 * 60 * 60 * 1000;

/// The page that a link opens.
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
    /// Returns the signed part of a link.
    pub fn sign_link(&self, target: impl Into<LinkTarget>, grant: &LinkGrant) -> String {
        let payload = grant.encode().unwrap_or_default();
        let signature = signature(&self.current, target.into(), &payload);
        if payload.is_empty() { signature } else { format!("{payload}.{signature}") }
    }

    /// Verifies the signed part of a link. Returns `None` if this installation did not sign it.
    pub fn read_link(&self, target: impl Into<LinkTarget>, token: &str) -> Option<LinkGrant> {
        let target = target.into();
        let (payload, signed) = token.rsplit_once('.').unwrap_or(("", token));
        let all_keys = std::iter::once(&self.current).chain(&self.others);
        let keys = all_keys.fold(None, |found, keys| {
            let is_match: bool = signature(keys, target, payload).as_bytes().ct_eq(signed.as_bytes()).into();
            if is_match { Some(keys) } else { found }
        })?;
        let legacy_grant =
            LinkGrant { expires_at: None, revoked_at: Timestamp::EPOCH, archived: false, retired_at: None };
        let mut grant = if payload.is_empty() { legacy_grant } else { LinkGrant::parse(payload)? };
        if let Some(retired_at) = keys.retired_at {
            // A retired key cannot have signed a link after its retirement, so cap the expiry regardless of what
            // the link claims.
            let last = LinkGrant::new(retired_at, Timestamp::EPOCH, false).expires_at;
            grant.expires_at = grant.expires_at.min(last).or(last);
            grant.retired_at = Some(retired_at);
        }
        Some(grant)
    }
}

fn signature(keys: &Keys, target: LinkTarget, payload: &str) -> String {
    // Incident numbers start at 1, so 0 is free for the contact card.
    let signed = match target {
        LinkTarget::Incident(number) => number.get(),
        LinkTarget::ContactCard => 0,
    };
    let message = [&signed.to_be_bytes(), payload.as_bytes()].concat();
    URL_SAFE_NO_PAD.encode(&keys.links.sign(&message)[..16])
}

#[cfg(test)]
#[expect(clippy::unwrap_used, reason = "a test")]
mod tests {
    use super::*;

    const NOW: Timestamp = Timestamp::from_millis(1_767_225_600_000);
    const ONE: IncidentNumber = IncidentNumber::new(1);

    #[test]
    fn signed_link_is_valid_only_for_its_incident_until_expiry() {
        let ring = Keyring::new([7; 32]);
        let grant = LinkGrant::new(NOW, Timestamp::EPOCH, false);
        let link = ring.sign_link(ONE, &grant);
        assert_eq!(ring.read_link(ONE, &link), Some(grant));
        let expires_at = grant.expires_at.unwrap();
        assert!(
            expires_at.since(NOW) >= LINK_LIFETIME
                && expires_at.since(NOW) <= LINK_LIFETIME + Duration::from_secs(DAY)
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
    fn links_from_the_first_release_are_accepted() {
        // The first release signed this link with the key below.
        let ring = Keyring::new([7; 32]);
        let grant = ring.read_link(ONE, "jGLn54TEiwFvRtsVFmReGA").unwrap();
        assert_eq!((grant.expires_at, grant.archived), (None, false));
        assert!(!grant.is_revoked(Timestamp::EPOCH) && grant.is_revoked(NOW));
    }

    #[test]
    fn revocation_invalidates_earlier_links() {
        let before = LinkGrant::new(NOW, Timestamp::EPOCH, false);
        let revoked_at = NOW.plus(Duration::from_millis(1_500));
        let after = LinkGrant::new(NOW, revoked_at, false);
        assert!(before.is_revoked(revoked_at) && !after.is_revoked(revoked_at));
        // The newer link stays valid even if a restored backup predates the revocation.
        assert!(!after.is_revoked(Timestamp::EPOCH));
        // Anyone with a retired key can forge links, so a revocation invalidates all links signed with that key.
        let by_old_key = LinkGrant { retired_at: Some(NOW), ..after };
        assert!(by_old_key.is_revoked(revoked_at));
    }
}
