//! Bootstrap, which creates the initial configuration so that the very first event pages someone.

use std::time::Duration;

use pd_base::kind::EVENTS_V2;

use crate::access::token::Scope;
use crate::command::{
    Bootstrap, CommandOutput, EscalationRuleFields, NewIntegration, NewToken, PolicyChange, Rejection,
    ServiceChange,
};
use crate::decide::access::token;
use crate::decide::check;
use crate::decide::draft::Draft;
use crate::decide::on_call::policy;
use crate::decide::services::{integration, service};
use crate::decide::users::user;
use crate::fact::Fact;
use crate::id::{ContactMethodId, PolicyId, ServiceId, UserId};
use crate::on_call::policy::{Strategy, Target};
use crate::user::{Channel, ContactHealth, ContactMethod};

/// Name of the first service and the first policy.
const DEFAULT_NAME: &str = "default";
const SECOND_LEVEL_AFTER: Duration = Duration::from_secs(60 * 60);

/// Creates a user who is notified on the console, a policy with two levels, a service with one integration, and a
/// token for the user. This command is accepted only once.
pub(crate) fn bootstrap(draft: &mut Draft, request: &Bootstrap) -> Result<CommandOutput, Rejection> {
    if draft.state.account.is_some() {
        return Err(Rejection::AlreadyFounded);
    }
    user::check_new(draft, &request.user)?;
    let user = UserId::from(request.id_key.object_id(draft.state.objects_total));
    draft.emit(Fact::Founded { id_key: request.id_key, at: draft.now, fallback_user: user });
    draft.enable_format(crate::format::NEWEST);
    user::create_without_methods(draft, user, &request.user);
    let console = ContactMethod {
        id: ContactMethodId::from(check::next_object_id(draft)?),
        channel: Channel::Console,
        label: "Console".into(),
        address: request.console.clone(),
        country_code: None,
        send_short_email: false,
        secret: None,
        health: ContactHealth::default(),
    };
    user::add_method_with_rules(draft, user, console)?;
    let policy = PolicyId::from(policy::create(draft, &first_policy(user))?);
    let first = ServiceChange {
        name: Some(DEFAULT_NAME.into()),
        escalation_policy: Some(policy),
        ..ServiceChange::default()
    };
    let service = ServiceId::from(service::create(draft, &first)?);
    integration::create(draft, service, &first_integration(request))?;
    token::issue(draft, &first_token(request, user), None, None)?;
    Ok(CommandOutput::Object(user.object_id()))
}

/// Returns the initial policy. Both levels page the same user, so a second page follows after an hour.
fn first_policy(user: UserId) -> PolicyChange {
    let level = || EscalationRuleFields {
        id: None,
        delay: SECOND_LEVEL_AFTER,
        targets: vec![Target::User(user)],
        strategy: Strategy::AssignToEveryone,
        channels: Vec::new(),
    };
    PolicyChange {
        name: Some(DEFAULT_NAME.into()),
        rules: Some(vec![level(), level()]),
        ..PolicyChange::default()
    }
}

fn first_integration(request: &Bootstrap) -> NewIntegration {
    NewIntegration {
        name: "Events API V2".into(),
        kind: EVENTS_V2.into(),
        routing_key: request.routing_key,
        vendor: None,
        setup: Default::default(),
    }
}

fn first_token(request: &Bootstrap, user: UserId) -> NewToken {
    NewToken {
        sha256: request.token_sha256.clone(),
        user: Some(user),
        scope: Scope::Full,
        role: None,
        label: "first token".into(),
        expires_at: None,
    }
}
