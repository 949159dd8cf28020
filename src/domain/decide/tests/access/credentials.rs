//! Tests that privilege escalation is impossible. The holder of a restricted token can never obtain a credential
//! with more permissions or a longer lifetime than that token.

use std::time::Duration;

use pd_base::mutants::{self, Mutant};
use proptest::prelude::*;
use proptest::test_runner::{Config, RngSeed, TestRunner};

use crate::access::Access;
use crate::access::actor::Actor;
use crate::access::sign_in::{CodeChannel, CodeKind, NewSession, Proof};
use crate::access::token::{Scope, SessionKind};
use crate::command::{
    CommandOutput, CommandResult, ContactMethodChange, NewContactMethod, NewToken, NotificationRuleFields,
    Operation, UserChange,
};
use crate::decide::input::Input;
use crate::decide::tests::world::{START, World, sealed};
use crate::fact::Fact;
use crate::id::{FeedId, ObjectId, TokenId, UserId};
use crate::notification::notice::Notice;
use crate::notification::purpose::Purpose;
use crate::on_call::schedule::FeedScope;
use crate::on_call::schedule::changes::NewFeed;
use crate::user::{Channel, Occasion, Role, Urgency};

/// Prefix of every address that the token holder controls.
const OWN_ADDRESS: &str = "holder";

#[derive(Clone, Copy, Debug)]
enum Action {
    CreateToken(Option<Role>),
    CreateFeed,
    CreateCode(CodeKind),
    /// Adds a contact method, along with a notification rule that uses it for high-urgency pages.
    AddContactMethod(Channel),
    TakeOverContactMethod,
    VerifyContactMethods,
    ChangeEmail,
    Promote,
    /// Requests a code on the sign-in page, which needs no credential.
    RequestCode(CodeChannel),
    UseCodes,
    Wait(Duration),
}

#[derive(Clone, Copy, Debug)]
struct Step {
    action: Action,
    /// Selects which of the tokens obtained so far performs this step.
    token: usize,
    targets_other_user: bool,
}

fn step() -> impl Strategy<Value = Step> {
    let actions = vec![
        Action::CreateToken(None),
        Action::CreateToken(Some(Role::Admin)),
        Action::CreateFeed,
        Action::CreateCode(CodeKind::Shown),
        Action::CreateCode(CodeKind::Terminal),
        Action::CreateCode(CodeKind::Invitation(None)),
        Action::CreateCode(CodeKind::Invitation(Some(CodeChannel::Email))),
        Action::AddContactMethod(Channel::Sms),
        Action::AddContactMethod(Channel::Email),
        Action::AddContactMethod(Channel::Webhook),
        Action::TakeOverContactMethod,
        Action::VerifyContactMethods,
        Action::ChangeEmail,
        Action::Promote,
        Action::RequestCode(CodeChannel::Email),
        Action::RequestCode(CodeChannel::Phone),
        Action::UseCodes,
        Action::Wait(Duration::from_mins(11)),
    ];
    (prop::sample::select(actions), 0..8_usize, prop::bool::weighted(0.2))
        .prop_map(|(action, token, targets_other_user)| Step { action, token, targets_other_user })
}

/// All credentials that were obtained, directly or indirectly, through a single token that belongs to the admin
/// `ann`. That token comes first in `tokens`.
struct Holder {
    world: World,
    tokens: Vec<TokenId>,
    feeds: Vec<FeedId>,
    codes: Vec<(UserId, u64, Proof)>,
    counter: u64,
}

impl Holder {
    fn new(role: Option<Role>, lifetime: Option<Duration>) -> Self {
        let mut holder = Self {
            world: World::new(),
            tokens: Vec::new(),
            feeds: Vec::new(),
            codes: Vec::new(),
            counter: 0,
        };
        let ann = holder.world.user("ann");
        holder.world.accepts(None, promote(ann));
        let token =
            NewToken { expires_at: lifetime.map(|time| START.plus(time)), ..holder.new_token(ann, role) };
        holder.tokens.push(holder.world.create(Operation::IssueToken(Box::new(token))).into());
        holder
    }

    fn unique(&mut self) -> u64 {
        self.counter += 1;
        self.counter
    }

    fn secret_hash(&mut self) -> std::sync::Arc<str> {
        format!("{:064x}", self.unique()).into()
    }

    fn new_token(&mut self, user: UserId, role: Option<Role>) -> NewToken {
        let sha256 = self.secret_hash();
        NewToken {
            sha256,
            user: Some(user),
            scope: Scope::Full,
            role,
            label: "token".into(),
            expires_at: None,
        }
    }

    /// Submits a command, and collects any codes that it sends to the holder's addresses.
    fn submit(&mut self, actor: Actor, operation: Operation) -> Option<CommandOutput> {
        let Input::Command(mut command) = self.world.command(None, operation) else { unreachable!() };
        command.actor = actor;
        let id = command.id;
        for fact in self.world.decide(&[Input::Command(command)]) {
            if let Fact::UserPaged(page) = fact
                && let Purpose::Notice(Notice::SignInCode(nonce) | Notice::Invitation { nonce, .. }) =
                    page.purpose
                && page.steps.iter().any(|step| step.contact.address.text.starts_with(OWN_ADDRESS))
            {
                self.codes.push((page.recipient.assume_user(), nonce, Proof::Link));
            }
        }
        match self.world.state.command_results[&id].clone() {
            CommandResult::Done(output) => Some(output),
            CommandResult::Rejected(_) => None,
        }
    }

    fn create(&mut self, actor: Actor, operation: Operation) -> Option<ObjectId> {
        match self.submit(actor, operation)? {
            CommandOutput::Object(id) => Some(id),
            _ => None,
        }
    }

    fn run_step(&mut self, step: Step) {
        let token = self.world.state.tokens[&self.tokens[step.token % self.tokens.len()]].clone();
        let actor = Actor { user: token.user, token: Some(token.id) };
        // Mirror the API's checks: the token must be valid, and only admins may act on other users or change roles.
        let is_admin = token.access(&self.world.state) == Access::Administer;
        let user =
            if is_admin && step.targets_other_user { self.world.user("bob") } else { token.user.unwrap() };
        let nonce = self.unique();
        let address = sealed(&format!("{OWN_ADDRESS}{nonce}"));
        match step.action {
            Action::Wait(time) => drop(self.world.wait_until(self.world.now.plus(time))),
            Action::RequestCode(way) => {
                self.submit(Actor::SERVER, Operation::IssueCode { user, nonce, kind: CodeKind::Sent(way) });
            }
            Action::UseCodes => self.use_codes(),
            _ if !token.is_valid(&self.world.state, self.world.now) => {}
            Action::CreateToken(role) => {
                let operation = Operation::IssueToken(Box::new(self.new_token(user, role)));
                let created = self.create(actor, operation);
                self.tokens.extend(created.map(TokenId::from));
            }
            Action::CreateFeed => {
                let feed = NewFeed { sha256: self.secret_hash(), of: FeedScope::User(user) };
                let created = self.create(actor, Operation::IssueFeed(Box::new(feed)));
                self.feeds.extend(created.map(FeedId::from));
            }
            Action::CreateCode(kind) => {
                self.submit(actor, Operation::IssueCode { user, nonce, kind });
                if kind != CodeKind::Invitation(Some(CodeChannel::Email)) {
                    let proof = if kind == CodeKind::Terminal { Proof::Terminal } else { Proof::Link };
                    self.codes.push((user, nonce, proof));
                }
            }
            Action::AddContactMethod(channel) => {
                let label = "Other".into();
                let method = NewContactMethod {
                    channel,
                    label,
                    address,
                    country_code: None,
                    send_short_email: false,
                    secret: None,
                };
                if let Some(id) =
                    self.create(actor, Operation::CreateContactMethod { user, method: Box::new(method) })
                {
                    let rule = NotificationRuleFields {
                        on: Occasion::Page,
                        urgency: Urgency::High,
                        delay: Duration::ZERO,
                        contact_method: id.into(),
                    };
                    self.submit(actor, Operation::CreateNotificationRule { user, rule });
                }
            }
            Action::TakeOverContactMethod => {
                let id = self.world.state.users[&user].contact_methods[0].id;
                let change = Box::new(ContactMethodChange {
                    address: Some(address),
                    ..ContactMethodChange::default()
                });
                self.submit(actor, Operation::UpdateContactMethod { user, id, change });
            }
            Action::VerifyContactMethods => {
                for method in self.world.state.users[&user].contact_methods.clone() {
                    let address = method.address.fingerprint;
                    self.submit(actor, Operation::VerifyContactMethod { user, id: method.id, address });
                }
            }
            Action::ChangeEmail => {
                let change = Box::new(UserChange { email: Some(address), ..UserChange::default() });
                self.submit(actor, Operation::UpdateUser { id: user, change });
            }
            Action::Promote if is_admin => drop(self.submit(actor, promote(user))),
            Action::Promote => {}
        }
    }

    fn use_codes(&mut self) {
        for (user, nonce, proof) in std::mem::take(&mut self.codes) {
            let sha256 = self.secret_hash();
            let session =
                NewSession { kind: SessionKind::Terminal, sha256, label: "session".into(), replaces: None };
            let created = self.create(Actor::SERVER, Operation::SignInByCode { user, nonce, proof, session });
            self.tokens.extend(created.map(TokenId::from));
        }
        // Expired sessions are removed when a new one starts.
        self.tokens.retain(|id| self.world.state.tokens.contains_key(id));
    }

    fn check(&self) -> Result<(), TestCaseError> {
        let state = &self.world.state;
        let root = &state.tokens[&self.tokens[0]];
        let token_expiries = self.tokens.iter().map(|id| state.tokens[id].expires_at);
        for expiry in token_expiries.chain(self.feeds.iter().map(|id| state.feeds[id].expires_at())) {
            prop_assert!(
                root.expires_at.is_none_or(|limit| expiry.is_some_and(|at| at <= limit)),
                "a derived token or feed should not outlive the root token"
            );
        }
        for id in &self.tokens {
            prop_assert!(
                state.tokens[id].access(state) <= root.access(state),
                "a derived token should not have more permissions than the root token"
            );
        }
        Ok(())
    }
}

fn promote(id: UserId) -> Operation {
    Operation::UpdateUser {
        id,
        change: Box::new(UserChange { role: Some(Role::Admin), ..UserChange::default() }),
    }
}

/// Searches for a privilege escalation. Returns an error with the shortest sequence of steps if it finds one.
fn search_for_escalation(config: Config) -> Result<(), String> {
    let lifetime = Some(Duration::from_mins(30));
    let limits = vec![(Some(Role::LimitedUser), None), (None, lifetime), (Some(Role::Observer), lifetime)];
    let cases = (prop::sample::select(limits), prop::collection::vec(step(), 1..40));
    let result = TestRunner::new(config).run(&cases, |((role, lifetime), steps)| {
        let mut holder = Holder::new(role, lifetime);
        for step in steps {
            holder.run_step(step);
            holder.check()?;
        }
        Ok(())
    });
    result.map_err(|error| error.to_string())
}

#[test]
fn restricted_token_cannot_escalate_privileges() {
    search_for_escalation(Config { failure_persistence: None, ..Config::default() }).unwrap();
}

#[test]
#[cfg_attr(not(debug_assertions), ignore = "release builds have no mutants")]
fn privilege_escalation_search_detects_injected_contact_method_bug() {
    mutants::set(Some(Mutant::AnyTokenAddsSignInMethod));
    let config =
        Config { failure_persistence: None, rng_seed: RngSeed::Fixed(1), cases: 1_000, ..Config::default() };
    let found = search_for_escalation(config).unwrap_err();
    mutants::set(None);
    assert!(found.contains("ContactMethod") && found.contains("RequestCode"), "{found}");
}
