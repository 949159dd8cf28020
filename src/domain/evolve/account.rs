//! Changes to the installation as a whole.

use pd_base::time::Timestamp;

use super::config;
use crate::id::{IdKey, UserId};
use crate::notification::reply::conversation::Conversations;
use crate::state::{Account, State};

pub(super) fn create(state: &mut State, id_key: IdKey, at: Timestamp, fallback_user: UserId) {
    let account = Account {
        id_key,
        founded_at: at,
        fallback_user,
        epoch: 0,
        id_shifts: Vec::new(),
        default_user_role: None,
    };
    state.account.get_or_insert(account);
}

pub(super) fn start_epoch(state: &mut State, epoch: u32) {
    if let Some(account) = &mut state.account {
        account.epoch = epoch;
        state.pages_total = 0;
    }
    // The backup does not record which sign-in codes were used after it was taken, so revoke all of them.
    config::revoke_sign_in_codes(state);
    state.conversations =
        Conversations { replies: state.conversations.replies.clone(), ..Conversations::default() };
}

pub(super) fn revoke_links(state: &mut State, at: Timestamp) {
    state.links_revoked_at = at;
    config::revoke_sign_in_codes(state);
}
