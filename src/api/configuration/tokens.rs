//! `/tokens`, a `pd` extension that manages API tokens.

use pd_base::ids::Ids;
use pd_base::time::Timestamp;
use pd_domain::access::token::{Scope, Token};
use pd_domain::command::{NewToken, Operation};
use pd_domain::id::TokenId;
use pd_domain::user::Role;
use pd_wire::endpoints;
use pd_wire::rest::envelope::One;
use pd_wire::rest::reference::Reference;
use pd_wire::rest::token::{self as wire, TokenCreate};

use crate::rest::auth::sha256_hex;
use crate::rest::context::RequestContext;
use crate::rest::error::{ApiResult, Error};
use crate::rest::fields::{id_in_path, id_of};
use crate::rest::listing::{Filter, Order};
use crate::rest::resource::{Resource, get, list};
use crate::routes::Routes;
use crate::view::{View, role, role_of};

pub(crate) fn routes() -> Routes {
    Routes::default()
        .add(endpoints::LIST_TOKENS, list::<Token>)
        .add(endpoints::CREATE_TOKEN, create)
        .add(endpoints::GET_TOKEN, get::<Token>)
        .add(endpoints::DELETE_TOKEN, delete)
}

impl Resource for Token {
    type Shown = wire::Token;
    const ORDER: Order = Order::Age;
    const DELETE: fn(TokenId) -> Operation = |id| Operation::RevokeToken { id };

    /// Excludes sessions, which are listed separately.
    fn filter(_: &RequestContext) -> Result<Filter<'_, Self>, Error> {
        Ok(Some(Box::new(|token| token.session.is_none())))
    }

    /// Omits the secret, which is only returned when the token is created.
    fn show(&self, view: &View<'_>) -> Result<wire::Token, Error> {
        Ok(wire::Token {
            head: Reference { html_url: None, ..view.head(self) },
            label: self.label.to_string(),
            user: self.user.map(|user| view.reference(user)),
            scope: match self.scope {
                Scope::Full => wire::Scope::Full.into(),
                Scope::Read => wire::Scope::Read.into(),
                Scope::Agent => wire::Scope::Agent.into(),
            },
            role: self.role.map(|limit| role(limit).into()),
            created_at: self.created_at.to_iso(),
            expires_at: self.expires_at.map(|at| at.to_iso()),
            last_used_at: view.token_uses.latest(view.state, self.id).map(Timestamp::to_iso),
            created_by: self.origin.and_then(|origin| origin.user).map(|user| view.reference(user)),
            token: None,
        })
    }
}

/// Creates a token. This is the only response that contains its secret.
async fn create(mut cx: RequestContext, One(new): One<TokenCreate>) -> ApiResult<One<wire::Token>> {
    let token = random_token(&*cx.deps().ids);
    let requested_user = new.user.map(|user| id_of("token.user", &user)).transpose()?;
    // If the caller may only create tokens for themselves, the user defaults to the caller.
    let user = requested_user.or(cx.token.user.filter(|_| !cx.may_act_for_others()));
    cx.require_permission_for(user)?;
    let expires_at = new.expires_at.as_deref().map(|text| expiry(&cx, text)).transpose()?;
    let (role, expires_at) = limit_to_creator(&cx, new.role.map(role_of), expires_at)?;
    let operation = Operation::IssueToken(Box::new(NewToken {
        sha256: sha256_hex(&token).into(),
        user,
        scope: match new.scope {
            None | Some(wire::Scope::Full) => Scope::Full,
            Some(wire::Scope::Read) => Scope::Read,
            Some(wire::Scope::Agent) => Scope::Agent,
        },
        role: Some(role.unwrap_or(Role::Owner)),
        label: new.label.unwrap_or_else(|| "API token".to_owned()).into(),
        expires_at,
    }));
    let id = cx.submit_new(operation, None, "token").await?;
    let stored = cx.object::<Token>(id.as_str())?;
    // A retry with the same idempotency key returns the existing token. Only a hash of that token's secret is
    // stored, so the response cannot include the secret.
    let secret = (*stored.sha256 == *sha256_hex(&token)).then_some(token);
    Ok(One(wire::Token { token: secret, ..stored.show(&cx.view()?)? }))
}

async fn delete(mut cx: RequestContext, id: String) -> ApiResult<()> {
    let key: TokenId = id_in_path("token", &id)?;
    cx.require_permission_for(cx.state.tokens.get(&key).and_then(|token| token.user))?;
    cx.submit(Token::DELETE(key), Some(&id)).await?;
    Ok(())
}

/// Returns a new token's role and expiry. Fails if the request explicitly asks for a higher role or a later expiry
/// than the caller's token has. Without this check, the domain rules would silently cap both values.
fn limit_to_creator(
    cx: &RequestContext,
    role: Option<Role>,
    end: Option<Timestamp>,
) -> Result<(Option<Role>, Option<Timestamp>), Error> {
    let own_role = cx.token.role;
    let own_end = cx.token.expires_at;
    if let (Some(role), Some(own)) = (role, own_role)
        && role.access() > own.access()
    {
        let error = "token.role: exceeds the permissions of the current token; omit it";
        return Err(Error::invalid(error));
    }
    if let (Some(end), Some(own)) = (end, own_end)
        && end > own
    {
        let error = format!(
            "token.expires_at: the current token expires at {own}; choose an earlier time, or use a token \
             that does not expire"
        );
        return Err(Error::invalid(error));
    }
    Ok((role.or(own_role), end.or(own_end)))
}

fn expiry(cx: &RequestContext, text: &str) -> Result<Timestamp, Error> {
    let at = Timestamp::parse(text).ok_or_else(|| {
        Error::invalid(format!("token.expires_at: `{text}` is not a valid timestamp; expected ISO 8601"))
    })?;
    if at <= cx.deps().clock.now() {
        return Err(Error::invalid(format!("token.expires_at: {at} is in the past")));
    }
    Ok(at)
}

/// Generates 20 uniformly distributed base62 characters. Some clients recognize a token by this length.
pub fn random_token(ids: &dyn Ids) -> String {
    const ALPHABET: &[u8; 62] = b"0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
    let mut token = String::with_capacity(20);
    while token.len() < 20 {
        let mut bytes = [0; 32];
        ids.fill(&mut bytes);
        // 248 is the largest multiple of 62 that fits in a byte. Larger values would bias the result toward the
        // first characters.
        let unbiased = bytes.into_iter().filter(|byte| *byte < 248);
        let digits = unbiased.map(|byte| char::from(ALPHABET[usize::from(byte % 62)]));
        token.extend(digits.take(20 - token.len()));
    }
    token
}

#[cfg(test)]
mod tests {
    use pd_base::ids::SystemIds;

    use super::*;

    #[test]
    fn tokens_are_20_random_alphanumeric_characters() {
        let one = random_token(&SystemIds);
        let other = random_token(&SystemIds);
        assert_eq!(one.len(), 20);
        assert!(one.bytes().all(|byte| byte.is_ascii_alphanumeric()), "{one}");
        assert_ne!(one, other);
    }
}
