//! Takes a mail for its recipients, whether it came by SMTP or from `pd ingest mail`.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use http::StatusCode;
use pd_base::clock::within;
use pd_base::mutex::Mutex;
use pd_domain::event::options::EventOptions;
use pd_domain::event::routing_key::RoutingKey;
use pd_domain::id::IntegrationId;
use pd_domain::object::fold_name;
use pd_domain::service::Integration;
use pd_domain::state::State;
use pd_pipeline::ingest::{Content, Origin, RejectReason, Translated};
use pd_pipeline::keyring::Keyring;
use pd_sources::email::{Author, Collector, Email};
use pd_sources::{Translator, encode_all};
use tokio::sync::Semaphore;

use super::{Inbound, bad_request, event};

pub(super) const ORIGIN: Origin = Origin { via: "email", key: None };
/// Of one mail. A mail server sends it again for the others.
pub(super) const RECIPIENTS_MAX: usize = 20;
/// Mails that are parsed or translated at a time, and how long one waits for its turn.
const PARSING_MAX: usize = 2;
const PARSING_TIMEOUT: Duration = Duration::from_secs(30);

/// Executes replies to pages.
pub trait Replies: Send + Sync {
    /// A repetition with the same `id` does nothing.
    fn apply_reply<'a>(
        &'a self,
        token: &'a str,
        text: &'a str,
        id: Option<&'a str>,
    ) -> BoxFuture<'a, Result<(), RejectReason>>;
}

pub(super) struct Limits {
    parsing: Arc<Semaphore>,
    /// The present minute, and the mails of each integration in it.
    counts: Mutex<(u64, BTreeMap<IntegrationId, u64>)>,
}

impl Default for Limits {
    fn default() -> Self {
        Self { parsing: Arc::new(Semaphore::new(PARSING_MAX)), counts: Mutex::default() }
    }
}

#[derive(PartialEq, Eq)]
pub(super) enum Recipient {
    Integration(Integration),
    /// With the token of a page.
    Reply(String),
}

impl Recipient {
    pub(super) fn key(&self) -> Option<RoutingKey> {
        match self {
            Self::Integration(integration) => Some(integration.routing_key),
            Self::Reply(_) => None,
        }
    }
}

/// What a mail means to its integrations.
struct Translation {
    /// Without tokens in its subject. A reply needs those in its text: they show where a quotation is.
    email: Email,
    /// What is ignored comes last.
    events: Vec<Translated>,
}

impl Translation {
    fn new(
        mut email: Email,
        integrations: &[(RoutingKey, Arc<Translator>)],
        keyring: &Keyring,
        own_domain: Option<&str>,
    ) -> Self {
        let without_tokens = |text: &str| keyring.without_tokens(text).into_owned();
        email.subject = without_tokens(&email.subject);
        let (text, attached_text) = (without_tokens(&email.text), without_tokens(&email.attached_text));
        let alarm = Email { text, attached_text, ..email.clone() };
        let in_loop = alarm.in_loop(own_domain);
        let (mut events, mut targets, mut ignored) = (Vec::new(), Vec::new(), Vec::new());
        for (key, translator) in integrations {
            match in_loop.map_or_else(|| translator.email(&alarm), Err) {
                Ok((event, joins_open)) => {
                    events.push(event);
                    targets.push((
                        *key,
                        joins_open.then(|| EventOptions { joins_open, ..EventOptions::default() }),
                    ));
                }
                Err(why) => {
                    let content = Content::Ignored { about: alarm.subject.clone(), why: why.to_owned() };
                    ignored.push(Translated { key: *key, sent_as: None, content });
                }
            }
        }
        let bodies = encode_all(&events).into_iter().zip(targets);
        let events =
            bodies.map(|(body, (key, event_options))| event(key, alarm.identity(), body, event_options));
        Self { email, events: events.chain(ignored).collect() }
    }
}

impl Inbound {
    /// Takes a mail that another mail server has accepted. Without `to`, the mail's head says whom it is for.
    pub async fn accept_email(
        &self,
        raw: &[u8],
        from: Option<String>,
        to: &[String],
        replies: &dyn Replies,
    ) -> Result<(), RejectReason> {
        let accepted = async {
            let mut kept = Collector::default();
            kept.push(raw);
            let email = self.parsemail(kept, from).await?;
            let (mut recipients, mut unknown) = (Vec::new(), None);
            for address in if to.is_empty() { &email.to } else { to } {
                match self.recipient(address).await {
                    Ok(found) if recipients.contains(&found) => {}
                    Ok(found) => recipients.push(found),
                    Err(reason @ RejectReason::Invalid(_)) if to.is_empty() => {
                        _ = unknown.get_or_insert(reason)
                    }
                    Err(reason) => return Err(reason),
                }
                if recipients.len() > RECIPIENTS_MAX {
                    return Err(bad_request(format!(
                        "an email can be addressed to at most {RECIPIENTS_MAX} integrations"
                    )));
                }
            }
            if recipients.is_empty() {
                return Err(unknown
                    .unwrap_or_else(|| bad_request("the email has no recipient: specify one with --to")));
            }
            recipients.iter().try_for_each(|it| self.count_email(it))?;
            self.deliver_email(email, &recipients, replies).await
        };
        accepted.await.inspect_err(|reason| self.intake().rejected(ORIGIN, reason))
    }

    /// Nothing is relayed: any other address is refused.
    pub(super) async fn recipient(&self, address: &str) -> Result<Recipient, RejectReason> {
        let address = fold_name(address.trim().trim_matches(['<', '>']));
        let token = self.deps.reply_to.as_ref().and_then(|it| it.token_in(&address));
        if let Some(token) = token.filter(|token| self.deps.keyring.read_reply_token(token).is_some()) {
            return Ok(Recipient::Reply(token.to_owned()));
        }
        let untagged = address
            .split_once('+')
            .and_then(|(name, rest)| Some(format!("{name}@{}", rest.rsplit_once('@')?.1)));
        let find = |state: &State| {
            let key = state
                .email_addresses
                .get(&address)
                .or_else(|| state.email_addresses.get(untagged.as_ref()?))?;
            Some(Recipient::Integration(state.integration_with_key(*key)?.1.clone()))
        };
        let error = match token {
            Some(_) => "this is not a valid reply address for a page".to_owned(),
            None => {
                format!("no integration found for address {}", self.deps.keyring.without_tokens(&address))
            }
        };
        self.intake().look_up(find).await?.ok_or_else(|| RejectReason::invalid(StatusCode::NOT_FOUND, error))
    }

    /// Defers what exceeds an integration's rate.
    pub(super) fn count_email(&self, to: &Recipient) -> Result<(), RejectReason> {
        let Recipient::Integration(integration) = to else { return Ok(()) };
        let (minute, max) = (self.deps.clock.monotonic().as_secs() / 60, self.deps.emails_per_minute);
        let mut counts = self.email_limits.counts.lock();
        if counts.0 != minute {
            *counts = (minute, BTreeMap::new());
        }
        let count = counts.1.entry(integration.id).or_default();
        *count += 1;
        if *count > max {
            let address = integration.email_address().unwrap_or_default();
            return Err(RejectReason::unavailable(format!(
                "{address} is receiving more than {max} emails per minute"
            )));
        }
        Ok(())
    }

    /// Parsing and patterns may take long, and must not delay the threads that take events. `None`: `work` panicked.
    async fn on_other_thread<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<Option<T>, RejectReason> {
        let turn = Arc::clone(&self.email_limits.parsing).acquire_owned();
        let turn = within(&*self.deps.clock, PARSING_TIMEOUT, turn).await;
        let turn = turn.ok_or_else(|| RejectReason::unavailable("too many emails are queued"))?;
        // The work goes on if its sender hangs up, so it keeps the turn.
        let done = tokio::task::spawn_blocking(move || {
            let _turn = turn;
            work()
        });
        Ok(done.await.ok())
    }

    pub(super) async fn parsemail(
        &self,
        kept: Collector,
        from: Option<String>,
    ) -> Result<Email, RejectReason> {
        let parsed = self.on_other_thread(move || Email::parse(&kept.finish(), from.as_deref())).await?;
        Ok(parsed.unwrap_or_else(|| Email {
            subject: "A mail that pd could not read".to_owned(),
            author: Author::Program,
            ..Email::default()
        }))
    }

    /// Returns once everything that follows from the mail is durable.
    pub(super) async fn deliver_email(
        &self,
        email: Email,
        recipients: &[Recipient],
        replies: &dyn Replies,
    ) -> Result<(), RejectReason> {
        let (mut integrations, mut tokens) = (Vec::new(), Vec::new());
        for recipient in recipients {
            match recipient {
                Recipient::Reply(token) => tokens.push(token),
                Recipient::Integration(integration) => {
                    integrations.push((integration.routing_key, self.translator(integration)));
                }
            }
        }
        let (keyring, own_domain) = (Arc::clone(&self.deps.keyring), self.deps.email_domain.clone());
        let translate = move || Translation::new(email, &integrations, &keyring, own_domain.as_deref());
        let Translation { email, events } = self
            .on_other_thread(translate)
            .await?
            .ok_or_else(|| RejectReason::unavailable("cannot convert the email to an event"))?;
        // Answers have limits of their own, and must work while events are refused.
        if !events.is_empty() {
            self.intake().accept_all(ORIGIN.via, events).await?;
        }
        for token in tokens {
            self.handle_reply(&email, token, replies).await?;
        }
        Ok(())
    }

    async fn handle_reply(
        &self,
        email: &Email,
        token: &str,
        replies: &dyn Replies,
    ) -> Result<(), RejectReason> {
        if email.author != Author::Person {
            self.intake().ignored(ORIGIN, &email.subject, "automated reply to a page");
            return Ok(());
        }
        let id = email.identity().map(|id| format!("0:{token}:{id}"));
        replies.apply_reply(token, &email.text, id.as_deref()).await?;
        self.intake().handled(ORIGIN, &email.subject, "reply to a page");
        Ok(())
    }
}
