//! Accepts an email for its recipients, whether it arrived over SMTP or through `pd ingest mail`.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use http::StatusCode;
use pd_base::clock::within;
use pd_base::mutex::Mutex;
use pd_base::time::Timestamp;
use pd_domain::event::options::EventOptions;
use pd_domain::event::routing_key::RoutingKey;
use pd_domain::id::IntegrationId;
use pd_domain::object::fold_name;
use pd_domain::service::{Integration, address_spellings};
use pd_domain::state::State;
use pd_pipeline::ingest::{Content, Origin, RejectReason, Translated};
use pd_pipeline::keyring::Keyring;
use pd_sources::email::{Author, Collector, Email};
use pd_sources::{Translator, encode_all};
use tokio::sync::Semaphore;

use super::{Inbound, bad_request, event};

pub(super) const ORIGIN: Origin = Origin { via: "email", key: None };
/// Maximum number of recipients per email. Over SMTP, any further recipients are deferred, and the sending server
/// retries them later.
pub(super) const RECIPIENTS_MAX: usize = 20;
/// Maximum number of emails that are parsed or translated concurrently, and how long an email waits for a permit.
const PARSING_MAX: usize = 2;
const PARSING_TIMEOUT: Duration = Duration::from_secs(30);

/// Handles the emails that users send in reply to a page.
pub trait Replies: Send + Sync {
    /// Applies a reply. Calling this again with the same `id` has no effect.
    fn apply_reply<'a>(
        &'a self,
        token: &'a str,
        text: &'a str,
        id: Option<&'a str>,
    ) -> BoxFuture<'a, Result<(), RejectReason>>;
}

pub(super) struct Limits {
    parsing: Arc<Semaphore>,
    /// The current minute, and the number of emails that each integration has received during that minute.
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
    /// A reply address. Holds the token that identifies the page being replied to.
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

/// An email, together with the events that the recipient integrations produced from it.
struct Translation {
    /// The email, with reply tokens removed from its subject. Tokens stay in the body, because they show where a
    /// reply's quoted text starts.
    email: Email,
    /// The resulting events, with the ignored ones last.
    events: Vec<Translated>,
}

impl Translation {
    fn new(
        mut email: Email,
        integrations: &[(RoutingKey, Arc<Translator>)],
        keyring: &Keyring,
        own_domain: Option<&str>,
        now: Timestamp,
    ) -> Self {
        let without_tokens = |text: &str| keyring.without_tokens(text).into_owned();
        email.subject = without_tokens(&email.subject);
        let text = without_tokens(&email.text);
        let attached_text = without_tokens(&email.attached_text);
        let displayed_text = without_tokens(&email.displayed_text);
        let unwrapped_body = email.unwrapped_body.as_deref().map(without_tokens);
        let visible_texts = email.visible_texts.iter().map(|text| without_tokens(text)).collect();
        let redacted =
            Email { text, displayed_text, visible_texts, attached_text, unwrapped_body, ..email.clone() };
        let in_loop = redacted.in_loop(own_domain);
        let mut events = Vec::new();
        let mut targets = Vec::new();
        let mut ignored = Vec::new();
        for (key, translator) in integrations {
            match in_loop.map_or_else(|| translator.email(&redacted), Err) {
                Ok((mut event, joins_open)) => {
                    let sent_as = redacted.alert_identity(event.action, now);
                    if sent_as.is_none() && event.key.is_empty() {
                        event.key = redacted.fallback_dedup_key().unwrap_or_default();
                    }
                    events.push(event);
                    targets.push((
                        *key,
                        sent_as,
                        joins_open.then(|| EventOptions { joins_open, ..EventOptions::default() }),
                    ));
                }
                Err(reason) => {
                    let content =
                        Content::Ignored { about: redacted.subject.clone(), why: reason.to_owned() };
                    ignored.push(Translated { key: *key, sent_as: None, content });
                }
            }
        }
        let bodies = encode_all(&events).into_iter().zip(targets);
        let events =
            bodies.map(|(body, (key, sent_as, event_options))| event(key, sent_as, body, event_options));
        Self { email, events: events.chain(ignored).collect() }
    }
}

impl Inbound {
    /// Accepts an email that another mail server has already received. If `to` is empty, the recipients are taken
    /// from the email's headers.
    pub async fn accept_email(
        &self,
        raw: &[u8],
        from: Option<String>,
        to: &[String],
        replies: &dyn Replies,
    ) -> Result<(), RejectReason> {
        let accepted = async {
            let mut collector = Collector::default();
            collector.push(raw);
            let email = self.parse_email(collector, from).await?;
            let mut recipients = Vec::new();
            let mut unknown = None;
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
            recipients.iter().try_for_each(|recipient| self.count_email(recipient))?;
            self.deliver_email(email, &recipients, replies).await
        };
        accepted.await.inspect_err(|reason| self.intake().rejected(ORIGIN, reason))
    }

    /// Resolves an address to an integration or a reply token. Any other address is rejected, because this server
    /// does not relay email.
    pub(super) async fn recipient(&self, address: &str) -> Result<Recipient, RejectReason> {
        let address = fold_name(address.trim().trim_matches(['<', '>']));
        let token = self.deps.reply_to.as_ref().and_then(|reply_address| reply_address.token_in(&address));
        if let Some(token) = token.filter(|token| self.deps.keyring.read_reply_token(token).is_some()) {
            return Ok(Recipient::Reply(token.to_owned()));
        }
        let untagged = address
            .split_once('+')
            .and_then(|(name, rest)| Some(format!("{name}@{}", rest.rsplit_once('@')?.1)));
        let exact = [Some(address.clone()), untagged].into_iter().flatten();
        let candidates: Vec<_> = exact.flat_map(|form| address_spellings(&form)).collect();
        let find = |state: &State| {
            let key = candidates.iter().find_map(|candidate| state.email_addresses.get(candidate))?;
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

    /// Counts an email against its integration's rate limit, and defers the email if the limit is exceeded.
    pub(super) fn count_email(&self, to: &Recipient) -> Result<(), RejectReason> {
        let Recipient::Integration(integration) = to else { return Ok(()) };
        let minute = self.deps.clock.monotonic().as_secs() / 60;
        let max = self.deps.emails_per_minute;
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

    /// Runs `work` on a blocking thread, because parsing and pattern matching can be slow and must not delay the
    /// threads that accept events. Returns `None` if `work` panicked.
    async fn on_other_thread<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<Option<T>, RejectReason> {
        let permit = Arc::clone(&self.email_limits.parsing).acquire_owned();
        let permit = within(&*self.deps.clock, PARSING_TIMEOUT, permit).await;
        let permit = permit.ok_or_else(|| RejectReason::unavailable("too many emails are queued"))?;
        // The task keeps running even if the sender disconnects, so it must own the permit.
        let task = tokio::task::spawn_blocking(move || {
            let _turn = permit;
            work()
        });
        Ok(task.await.ok())
    }

    pub(super) async fn parse_email(
        &self,
        collector: Collector,
        from: Option<String>,
    ) -> Result<Email, RejectReason> {
        let parsed = self.on_other_thread(move || Email::parse(&collector.finish(), from.as_deref())).await?;
        Ok(parsed.unwrap_or_else(|| Email {
            subject: "A mail that pd could not read".to_owned(),
            author: Author::Program,
            ..Email::default()
        }))
    }

    /// Delivers an email to its recipients, and returns once all resulting events and replies are durable.
    pub(super) async fn deliver_email(
        &self,
        email: Email,
        recipients: &[Recipient],
        replies: &dyn Replies,
    ) -> Result<(), RejectReason> {
        let mut integrations = Vec::new();
        let mut tokens = Vec::new();
        for recipient in recipients {
            match recipient {
                Recipient::Reply(token) => tokens.push(token),
                Recipient::Integration(integration) => {
                    integrations.push((integration.routing_key, self.translator(integration)));
                }
            }
        }
        let keyring = Arc::clone(&self.deps.keyring);
        let own_domain = self.deps.email_domain.clone();
        let now = self.deps.clock.now();
        let translate = move || Translation::new(email, &integrations, &keyring, own_domain.as_deref(), now);
        let Translation { email, events } = self
            .on_other_thread(translate)
            .await?
            .ok_or_else(|| RejectReason::unavailable("cannot convert the email to an event"))?;
        // Skip the event intake if there are no events. Replies have separate limits, and must work even while
        // events are being rejected.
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
