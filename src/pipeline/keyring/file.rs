//! The key file. Its first line is the current key, and a rotation adds a line for each other key.
//!
//! ```text
//! <key>                    seals and signs
//! next <key>               only opens; becomes current once every process has it
//! old <key> <when>         only opens data that it sealed earlier
//! fingerprints <key>       recognizes equal texts; never changes, or an address could be registered twice
//! ```
//!
//! The file is replaced atomically. After a crash it is either the old version or the new one, and both can open
//! all data.

use std::fs;
use std::path::Path;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use pd_base::disk;
use pd_base::ids::Ids;
use pd_base::time::Timestamp;

use super::{Error, KEY_BYTES, Keyring, Keys, mac};

/// Maximum number of old keys. Once the limit is reached, each rotation intentionally drops the oldest key.
const OLD_MAX: usize = 16;

type Key = [u8; KEY_BYTES];

#[derive(Clone, PartialEq, Eq)]
pub(super) struct KeyFile {
    current: Key,
    next: Option<Key>,
    /// Retired keys and when they were retired, newest first.
    old: Vec<(Key, Timestamp)>,
    /// The fingerprint key, or `None` if it is derived from the current key because there has been no rotation.
    fingerprints: Option<Key>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RotationResult {
    /// The next key was added, but is not used for sealing yet.
    Prepared,
    /// The new key is now the current one.
    Done,
}

/// Performs one step of a key rotation.
///
/// If other processes have copies of the file, a rotation takes two steps. The first step only adds the next key,
/// and the second step (`finish`) makes that key current. Fails if the steps are run out of order.
pub fn rotate(
    path: &Path,
    has_other_processes: bool,
    finish: bool,
    now: Timestamp,
    ids: &dyn Ids,
) -> Result<RotationResult, Error> {
    let mut file = KeyFile::read(path)?;
    let next = match (file.next.take(), finish) {
        (Some(next), true) => next,
        (None, true) => {
            return Err(Error::Rotation(
                "no key rotation is in progress: run the command without --finish first",
            ));
        }
        (Some(_), false) => {
            return Err(Error::Rotation(
                "a key rotation is already in progress: copy the key file to every node, restart them, \
                 then run the command with --finish",
            ));
        }
        (None, false) => random_key(ids),
    };
    if has_other_processes && !finish {
        file.next = Some(next);
        file.write(path)?;
        return Ok(RotationResult::Prepared);
    }
    file.fingerprints.get_or_insert_with(|| mac(&file.current, b"pd fingerprint key"));
    file.old.insert(0, (std::mem::replace(&mut file.current, next), now));
    file.old.truncate(OLD_MAX);
    file.write(path)?;
    Ok(RotationResult::Done)
}

fn random_key(ids: &dyn Ids) -> Key {
    let mut key = [0; KEY_BYTES];
    ids.fill(&mut key);
    key
}

impl KeyFile {
    pub(super) fn new(ids: &dyn Ids) -> Self {
        Self { current: random_key(ids), next: None, old: Vec::new(), fingerprints: None }
    }

    pub(super) fn read(path: &Path) -> Result<Self, Error> {
        let text =
            fs::read_to_string(path).map_err(|reason| Error::File { path: path.to_owned(), reason })?;
        Self::parse(&text).ok_or_else(|| Error::Malformed(path.to_owned()))
    }

    fn parse(text: &str) -> Option<Self> {
        // Accept padding, which `openssl rand -base64 32` adds.
        let key = |text: &str| STANDARD_NO_PAD.decode(text.trim_end_matches('=')).ok()?.try_into().ok();
        let mut lines = text.trim().lines().map(str::trim);
        let current = key(lines.next()?)?;
        let mut file = Self { current, next: None, old: Vec::new(), fingerprints: None };
        for line in lines {
            match line.split_whitespace().collect::<Vec<_>>().as_slice() {
                ["next", next] => file.next = Some(key(next)?),
                ["old", old, at] => file.old.push((key(old)?, Timestamp::parse(at)?)),
                ["fingerprints", encoded] => file.fingerprints = Some(key(encoded)?),
                _ => return None,
            }
        }
        Some(file)
    }

    /// Replaces the file atomically and durably.
    pub(super) fn write(&self, path: &Path) -> Result<(), Error> {
        let text = |key: &Key| STANDARD_NO_PAD.encode(key);
        let mut lines = vec![text(&self.current)];
        lines.extend(self.next.iter().map(|next| format!("next {}", text(next))));
        lines.extend(self.old.iter().map(|(old, at)| format!("old {} {}", text(old), at.to_iso())));
        lines.extend(self.fingerprints.iter().map(|key| format!("fingerprints {}", text(key))));
        disk::replace(path, (lines.join("\n") + "\n").as_bytes())
            .map_err(|reason| Error::File { path: path.to_owned(), reason })
    }

    pub(super) fn keyring(&self) -> Keyring {
        let mut keyring = Keyring::new(self.current);
        if let Some(fingerprints) = self.fingerprints {
            keyring.fingerprints = fingerprints;
        }
        let next = self.next.iter().map(|next| Keys::new(next, None));
        keyring.others = next.chain(self.old.iter().map(|(old, at)| Keys::new(old, Some(*at)))).collect();
        keyring
    }
}

#[cfg(test)]
#[expect(clippy::unwrap_used, reason = "a test")]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use pd_base::ids::SystemIds;
    use pd_domain::id::IncidentNumber;

    use super::super::links::LinkGrant;
    use super::*;

    const NOW: Timestamp = Timestamp::from_millis(1_767_225_600_000);

    #[test]
    fn key_file_is_private_and_never_overwritten() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("key");
        let created = Keyring::create(&path, &SystemIds).unwrap();
        assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o600);
        assert_eq!(Keyring::load(&path).unwrap().current.id, created.current.id);
        assert!(matches!(Keyring::create(&path, &SystemIds), Err(Error::File { .. })));
        for text in ["", "short", "next", "AAAA\n"] {
            fs::write(&path, text).unwrap();
            assert!(matches!(Keyring::load(&path), Err(Error::Malformed(_))), "{text}");
        }
    }

    #[test]
    fn old_data_can_be_re_encrypted_after_key_rotation() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("key");
        let before = Keyring::create(&path, &SystemIds).unwrap();
        let user = before.new_user_key(&SystemIds);
        let sealed = before.seal(&user, "ann@example.org", &SystemIds).unwrap();
        let link = before.sign_link(IncidentNumber::new(1), &LinkGrant::new(NOW, Timestamp::EPOCH, false));

        assert_eq!(rotate(&path, false, false, NOW, &SystemIds).unwrap(), RotationResult::Done);
        let after = Keyring::load(&path).unwrap();
        assert_ne!(after.current.id, before.current.id);
        assert_eq!(after.open(&user, &sealed).unwrap(), "ann@example.org");
        assert_eq!(
            after.fingerprint("ann@example.org"),
            sealed.fingerprint,
            "an address should keep its fingerprint after key rotation"
        );
        assert!(after.read_link(IncidentNumber::new(1), &link).is_some());
        let resealed = after.reseal(&user, &SystemIds).unwrap().unwrap();
        assert_eq!(after.reseal(&resealed, &SystemIds).unwrap(), None);

        // Old data can still be opened after a second rotation, and resealed data does not need the original key.
        rotate(&path, false, false, NOW, &SystemIds).unwrap();
        let last = Keyring::load(&path).unwrap();
        assert_eq!(last.open(&user, &sealed).unwrap(), "ann@example.org");
        assert_eq!(last.fingerprint("ann@example.org"), sealed.fingerprint);
        let mut bare = KeyFile::read(&path).unwrap();
        bare.old.truncate(1);
        assert!(matches!(bare.keyring().open(&user, &sealed), Err(Error::OtherKey { .. })));
        assert_eq!(bare.keyring().open(&resealed, &sealed).unwrap(), "ann@example.org");
    }

    #[test]
    fn two_step_rotation_distributes_next_key_before_using_it() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("key");
        let first = Keyring::create(&path, &SystemIds).unwrap();
        let step = |finish| rotate(&path, true, finish, NOW, &SystemIds);
        assert!(
            matches!(step(true), Err(Error::Rotation(_))),
            "finishing a rotation that has not started should fail"
        );
        assert_eq!(step(false).unwrap(), RotationResult::Prepared);
        assert!(
            matches!(step(false), Err(Error::Rotation(_))),
            "starting a rotation that is already in progress should fail"
        );
        let announced = Keyring::load(&path).unwrap();
        assert_eq!(
            announced.current.id, first.current.id,
            "the next key should not be used for encryption yet"
        );
        assert_eq!(step(true).unwrap(), RotationResult::Done);
        let last = Keyring::load(&path).unwrap();
        // Processes can open each other's data whether they have the file from after the first step or after the
        // second.
        for (sealer, opener) in [(&announced, &last), (&last, &announced), (&first, &last)] {
            let user = sealer.new_user_key(&SystemIds);
            let sealed = sealer.seal(&user, "x", &SystemIds).unwrap();
            assert_eq!(opener.open(&user, &sealed).unwrap(), "x");
        }
    }
}
