//! Takes a mail for its recipients, whether it came by SMTP or from `pd ingest mail`.

use std::collections::BTreeMap;
use std::time::Duration;

use async_trait::async_trait;
use http::StatusCode;
use pd_base::clock::within;
use pd_base::mutex::Mutex;
use pd_domain::desired::fold_name;
use pd_domain::directions::Directions;
use pd_domain::id::IntegrationId;
use pd_domain::incidents::state::State;
use pd_domain::service::Integration;
use pd_pipeline::ingest::{Origin, RejectReason};
use tokio::sync::Semaphore;

use super::{Inbound, bad_request, event};
use crate::encode_all;
use crate::mail::{Author, Collector, Mail};

pub(super) const ORIGIN: Origin = Origin { via: "email", key: None };
/// Of one mail. A mail server sends it again for the others.
pub(super) const RECIPIENTS_MAX: usize = 20;
/// Mails that are parsed at a time, and how long one waits for its turn.
const PARSING_MAX: usize = 2;
const PARSING_TIMEOUT: Duration = Duration::from_secs(30);

/// Executes replies to pages.
#[async_trait]
pub trait Replies: Send + Sync {
    /// A repetition with the same `id` does nothing.
    async fn answer(&self, token: &str, text: &str, id: Option<&str>) -> Result<(), RejectReason>;
}

pub(super) struct Limits {
    parsing: Semaphore,
    /// The present minute, and the mails of each integration in it.
    counts: Mutex<(u64, BTreeMap<IntegrationId, u64>)>,
}

impl Default for Limits {
    fn default() -> Self {
        Self { parsing: Semaphore::new(PARSING_MAX), counts: Mutex::default() }
    }
}

#[derive(PartialEq, Eq)]
pub(super) enum Recipient {
    Integration(Integration),
    /// With the token of a page.
    Reply(String),
}

impl Inbound {
    /// Takes a mail that another mail server has accepted. Without `to`, the mail's head says whom it is for.
    pub async fn accept_mail(
        &self,
        raw: &[u8],
        from: Option<String>,
        to: &[String],
        replies: &dyn Replies,
    ) -> Result<(), RejectReason> {
        let accepted = async {
            let mut kept = Collector::default();
            kept.push(raw);
            let mail = self.parse_mail(kept, from).await?;
            let (mut recipients, mut unknown) = (Vec::new(), None);
            for address in if to.is_empty() { &mail.to } else { to } {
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
                        "a mail can be for {RECIPIENTS_MAX} integrations at most"
                    )));
                }
            }
            if recipients.is_empty() {
                return Err(
                    unknown.unwrap_or_else(|| bad_request("the mail names no recipient: give one with --to"))
                );
            }
            recipients.iter().try_for_each(|it| self.count_mail(it))?;
            self.deliver_mail(&mail, &recipients, replies).await
        };
        accepted.await.inspect_err(|reason| self.intake().refused(ORIGIN, reason))
    }

    /// Nothing is relayed: any other address is refused.
    pub(super) async fn recipient(&self, address: &str) -> Result<Recipient, RejectReason> {
        let address = fold_name(address.trim().trim_matches(['<', '>']));
        let token = self.deps.reply_to.as_ref().and_then(|it| it.token_in(&address));
        if let Some(token) = token.filter(|token| self.deps.keyring.read_answer(token).is_some()) {
            return Ok(Recipient::Reply(token.to_owned()));
        }
        let untagged = address
            .split_once('+')
            .and_then(|(name, rest)| Some(format!("{name}@{}", rest.rsplit_once('@')?.1)));
        let find = |state: &State| {
            let key = state
                .mail_addresses
                .get(&address)
                .or_else(|| state.mail_addresses.get(untagged.as_ref()?))?;
            Some(Recipient::Integration(state.integration_with_key(*key)?.1.clone()))
        };
        let error = match token {
            Some(_) => "this is not the reply address of a page".to_owned(),
            None => format!("no integration has the address {}", self.deps.keyring.without_tokens(&address)),
        };
        self.intake().look_up(find).await?.ok_or_else(|| RejectReason::invalid(StatusCode::NOT_FOUND, error))
    }

    /// Defers what exceeds an integration's rate.
    pub(super) fn count_mail(&self, to: &Recipient) -> Result<(), RejectReason> {
        let Recipient::Integration(integration) = to else { return Ok(()) };
        let (minute, max) = (self.deps.clock.monotonic().as_secs() / 60, self.deps.mails_per_minute);
        let mut counts = self.mail_limits.counts.lock();
        if counts.0 != minute {
            *counts = (minute, BTreeMap::new());
        }
        let count = counts.1.entry(integration.id).or_default();
        *count += 1;
        if *count > max {
            let address = integration.mail_address().unwrap_or_default();
            return Err(RejectReason::unavailable(format!("{address} gets more than {max} mails a minute")));
        }
        Ok(())
    }

    /// On another thread, since it may take milliseconds.
    pub(super) async fn parse_mail(
        &self,
        kept: Collector,
        from: Option<String>,
    ) -> Result<Mail, RejectReason> {
        let turn = within(&*self.deps.clock, PARSING_TIMEOUT, self.mail_limits.parsing.acquire()).await;
        let _turn = turn.ok_or_else(|| RejectReason::unavailable("too many mails are waiting"))?;
        let parsed = tokio::task::spawn_blocking(move || Mail::parse(&kept.finish(), from.as_deref())).await;
        Ok(parsed.unwrap_or_else(|_| Mail {
            subject: "A mail that pd could not read".to_owned(),
            author: Author::Program,
            ..Mail::default()
        }))
    }

    /// Returns once everything that follows from the mail is durable.
    pub(super) async fn deliver_mail(
        &self,
        mail: &Mail,
        recipients: &[Recipient],
        replies: &dyn Replies,
    ) -> Result<(), RejectReason> {
        let without_tokens = |text: &String| self.deps.keyring.without_tokens(text).into_owned();
        let (subject, to) = (without_tokens(&mail.subject), mail.to.iter().map(without_tokens).collect());
        // A reply needs its links: they show where a quotation is. Its own words are cleared when they are stored.
        let reply = Mail { subject, to, ..mail.clone() };
        let mail = &Mail { text: without_tokens(&mail.text), ..reply.clone() };
        let (mut events, mut targets, mut tokens) = (Vec::new(), Vec::new(), Vec::new());
        let unwanted = mail.unwanted(self.deps.mail_domain.as_deref());
        for recipient in recipients {
            match recipient {
                Recipient::Reply(token) => tokens.push(token),
                Recipient::Integration(it) => {
                    match unwanted.map_or_else(|| self.translator(it).mail(mail), Err) {
                        Ok((event, joins_open)) => {
                            events.push(event);
                            targets.push((
                                it.routing_key,
                                joins_open.then(|| Directions { joins_open, ..Directions::default() }),
                            ));
                        }
                        Err(why) => self.intake().ignored(
                            Origin { key: Some(it.routing_key), ..ORIGIN },
                            &mail.subject,
                            why,
                        ),
                    }
                }
            }
        }
        let all = encode_all(&events)
            .into_iter()
            .zip(targets)
            .map(|(body, (key, directions))| event(key, mail.identity(), body, directions));
        let all: Vec<_> = all.collect();
        // Answers have limits of their own, and must work while events are refused.
        if !all.is_empty() {
            self.intake().accept_all(ORIGIN.via, all).await?;
        }
        for token in tokens {
            self.answer(&reply, token, replies).await?;
        }
        Ok(())
    }

    async fn answer(&self, mail: &Mail, token: &str, replies: &dyn Replies) -> Result<(), RejectReason> {
        if mail.author != Author::Person {
            self.intake().ignored(ORIGIN, &mail.subject, "a program replied to a page");
            return Ok(());
        }
        let id = mail.identity().map(|id| format!("0:{token}:{id}"));
        replies.answer(token, &mail.text, id.as_deref()).await?;
        self.intake().handled(ORIGIN, &mail.subject, "answered a page");
        Ok(())
    }
}
