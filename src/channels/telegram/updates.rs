//! Fetches replies and button presses from the bot's update queue, and responds to them.

use std::collections::VecDeque;
use std::time::Duration;

use futures_util::future::{BoxFuture, join_all};
use pd_base::time::Timestamp;
use pd_domain::event::ellipsis;
use pd_domain::notification::reply::Choice;
use pd_domain::user::channel::Channel;
use pd_pipeline::notify::transport::Outcome;
use serde_json::{Value, json};

use super::chat::{Address, Chat, Receipt};
use super::{TEXT_BYTES_MAX, Telegram, addressed, result};
use crate::replies::{Awaited, Poll, PollProblem, Polled, Received};

/// How long Telegram holds a long poll open while waiting for an update.
pub(super) const POLL_TIME: Duration = Duration::from_secs(25);
/// Maximum number of updates per request. Anyone can fill the queue with updates of up to 512 KiB each. This limit
/// keeps the worst-case response small enough to read.
const UPDATES_MAX: usize = 16;
pub(super) const POLL_BYTES_MAX: usize = (UPDATES_MAX + 1) * 512 * 1024;
/// How long Telegram keeps an update.
const UPDATE_LIFETIME: Duration = Duration::from_secs(24 * 3600);
/// Maximum length of the notice shown after a button press, in UTF-16 code units.
const NOTICE_UNITS_MAX: usize = 200;
/// Maximum number of hints within [`HINTS_WINDOW`]. Hints are limited because they count against the bot's rate
/// limit.
const HINTS_MAX: usize = 30;
/// Maximum number of hints sent to a single user within the same window.
const HINTS_PER_USER_MAX: usize = 3;
const HINTS_WINDOW: Duration = Duration::from_secs(600);
/// The prefix of reply IDs.
const ID_PREFIX: &str = "telegram:";

/// The position of the first update that has not been handled yet.
///
/// Telegram deletes all updates before a request's offset, whether or not they were read. It numbers each bot's
/// updates from a random starting point, and picks a new starting point after a week without updates. A stale
/// offset could therefore delete unread updates.
///
/// To prevent this, an offset is sent only to the queue that it came from, and it expires along with the updates
/// that it confirms. Omitting the offset is safe: Telegram delivers the unconfirmed updates again, and `pd`
/// deduplicates them by reply ID.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct Position<'a> {
    queue: &'a str,
    offset: i64,
    read_at: Timestamp,
}

impl<'a> Position<'a> {
    fn parse(text: &'a str) -> Option<Self> {
        let mut parts = text.split('/');
        let queue = parts.next()?;
        let offset = parts.next()?.parse().ok()?;
        Some(Self { queue, offset, read_at: Timestamp::from_millis(parts.next()?.parse().ok()?) })
    }

    fn text(self) -> String {
        format!("{}/{}/{}", self.queue, self.offset, self.read_at.as_millis())
    }

    fn offset_in(self, queue: &str, now: Timestamp) -> Option<i64> {
        (self.queue == queue && now.since(self.read_at) < UPDATE_LIFETIME).then_some(self.offset)
    }
}

/// An action that someone took in a chat with the bot.
#[derive(Clone, PartialEq, Debug)]
enum Update {
    Reply(Received),
    NeedsHint { author: i64, hint: Hint },
}

/// A hint that the bot sends to anyone, whether or not they are a `pd` user.
#[derive(Clone, PartialEq, Eq, Debug)]
enum Hint {
    /// The button belongs to another user, or was not created by `pd`.
    ForeignButton { query: String },
    /// Reports the chat's address, in response to `/start`.
    Address(Address),
}

impl Update {
    /// Parses an update. Returns `None` if it should be ignored.
    fn read(update: &Value, bot: i64) -> Option<Self> {
        let query = &update["callback_query"];
        if let Some(id) = query["id"].as_str() {
            let chosen = || {
                let (choice, token) = query["data"].as_str()?.split_once(' ')?;
                let choice = Choice::parse(choice).filter(|_| is_private(query, &query["message"]))?;
                Some(Received::Choice { id: format!("{ID_PREFIX}{id}"), token: token.to_owned(), choice })
            };
            let author = query["from"]["id"].as_i64()?;
            let hint = Hint::ForeignButton { query: id.to_owned() };
            return Some(chosen().map_or(Self::NeedsHint { author, hint }, Self::Reply));
        }
        let message = &update["message"];
        let id = message["chat"]["id"].as_i64()?;
        let text = message["text"].as_str()?;
        let chat = Chat::Id(id);
        if text.split([' ', '@']).next() == Some("/start") {
            let is_topic = message["is_topic_message"] == true && !chat.is_private();
            let topic = message["message_thread_id"].as_i64().filter(|_| is_topic);
            let hint = Hint::Address(Address { chat, topic: topic.and_then(|topic| topic.try_into().ok()) });
            return Some(Self::NeedsHint { author: message["from"]["id"].as_i64()?, hint });
        }
        if !is_private(message, message) {
            return None;
        }
        let seconds = message["date"].as_i64()?;
        let replied = message["reply_to_message"]["message_id"].as_i64();
        // A reply to a message in another chat gets a placeholder receipt. Without one, it would be applied to the
        // latest message in this chat.
        let elsewhere = || message["external_reply"].is_object().then(|| "elsewhere".to_owned());
        Some(Self::Reply(Received::Text {
            // Include the bot's ID, because different bots use the same message numbers.
            id: format!("{ID_PREFIX}{bot}:{id}:{}", message["message_id"].as_i64()?),
            channel: Channel::Telegram,
            from: id.to_string(),
            text: text.to_owned(),
            written_at: Some(Timestamp::from_millis(seconds.saturating_mul(1000))),
            reply_to: replied.map(|replied| Receipt::new(replied, &chat, bot).to_string()).or_else(elsewhere),
        }))
    }
}

/// Whether `message` is in the private chat of the user who performed `action`. A private chat has the same ID as
/// its user.
fn is_private(action: &Value, message: &Value) -> bool {
    action["from"]["id"].as_i64().is_some_and(|user| message["chat"]["id"].as_i64() == Some(user))
}

/// The recipient and the monotonic send time of each recent hint.
#[derive(Default)]
pub(super) struct HintLimiter(VecDeque<(i64, Duration)>);

impl HintLimiter {
    /// Returns whether the limits allow another hint to this user. If so, records the hint.
    fn admit(&mut self, author: i64, now: Duration) -> bool {
        self.0.retain(|(_, at)| now.saturating_sub(*at) < HINTS_WINDOW);
        let sent_to_author = self.0.iter().filter(|(recipient, _)| *recipient == author).count();
        let is_allowed = self.0.len() < HINTS_MAX && sent_to_author < HINTS_PER_USER_MAX;
        if is_allowed {
            self.0.push_back((author, now));
        }
        is_allowed
    }
}

impl Telegram {
    /// Long-polls for updates. This also confirms all updates before `offset`.
    async fn updates(&self, offset: Option<i64>) -> Result<Vec<Value>, Outcome> {
        let mut body = json!({
            "limit": UPDATES_MAX,
            "timeout": POLL_TIME.as_secs(),
            "allowed_updates": ["message", "callback_query"],
        });
        if let Some(offset) = offset {
            body["offset"] = json!(offset);
        }
        match result(&self.request(&self.poller, "getUpdates", &body).await?)? {
            Value::Array(updates) if updates.iter().all(|update| update["update_id"].is_i64()) => Ok(updates),
            _ => Err(Outcome::Unknown { reason: "the response is not a list of updates".to_owned() }),
        }
    }

    async fn send_hint(&self, hint: Hint) {
        match hint {
            Hint::ForeignButton { query } => {
                self.show_notice(&query, "Only the person who was paged can respond.").await;
            }
            Hint::Address(address) => {
                let place =
                    if address.chat.is_private() { "to your contact methods" } else { "as a team channel" };
                let text = format!(
                    "This chat's ID is {address}. In pd, add it {place} and choose Telegram as the type."
                );
                self.send_text(&address, &text).await;
            }
        }
    }

    /// Shows a short notice to the user who pressed a button.
    async fn show_notice(&self, query: &str, text: &str) {
        self.reply("answerCallbackQuery", &json!({"callback_query_id": query, "text": notice(text)})).await;
    }

    async fn send_text(&self, address: &Address, text: &str) {
        let body = json!({"text": ellipsis(text, TEXT_BYTES_MAX / 4)});
        self.reply("sendMessage", &addressed(body, address)).await;
    }

    async fn reply(&self, method: &str, body: &Value) {
        if let Err(outcome) = self.call(method, body).await {
            tracing::debug!(method, ?outcome, "cannot send a reply to Telegram");
        }
    }
}

impl Polled for Telegram {
    fn name(&self) -> Option<&'static str> {
        Some("telegram")
    }

    fn problem(&self) -> Option<PollProblem> {
        self.pause.problem()
    }

    fn next<'a>(&'a self, awaited: &'a Awaited<'_>) -> BoxFuture<'a, Poll> {
        Box::pin(async move {
            let position = awaited.position.and_then(Position::parse);
            let offset = position.and_then(|position| position.offset_in(&self.queue, self.clock.now()));
            let updates = match self.updates(offset).await {
                Ok(updates) => updates,
                Err(failure) => {
                    let (reason, todo) = match failure {
                        Outcome::Retry { reason, todo, .. } => (reason, todo),
                        other => (other.into_text(), None),
                    };
                    self.pause.after_failure(&reason, todo).await;
                    return Poll::failed();
                }
            };
            self.pause.succeeded();
            let mut received = Vec::new();
            let mut hints = Vec::new();
            for update in updates.iter().filter_map(|update| Update::read(update, self.bot)) {
                match update {
                    Update::Reply(reply) => received.push(reply),
                    Update::NeedsHint { author, hint } => {
                        if self.hinted.lock().admit(author, self.clock.monotonic()) {
                            hints.push(self.send_hint(hint));
                        }
                    }
                }
            }
            // Send the hints concurrently, so that they hold up replies for no longer than a single request takes.
            join_all(hints).await;
            let after = |latest: i64| {
                Position { queue: &self.queue, offset: latest.saturating_add(1), read_at: self.clock.now() }
                    .text()
            };
            let latest = updates.last().and_then(|update| update["update_id"].as_i64());
            Poll { position: latest.map(after), ..Poll::of(received) }
        })
    }

    fn respond<'a>(&'a self, to: &'a Received, confirmation: &'a str) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            if let Received::Choice { id, .. } = to {
                self.show_notice(id.strip_prefix(ID_PREFIX).unwrap_or(id), confirmation).await;
            } else if let Received::Text { from, .. } = to
                && let Some(address) = Address::parse(from)
            {
                self.send_text(&address, confirmation).await;
            }
        })
    }
}

/// Shortens a confirmation to fit in a notice. Titles are dropped first, because the message already shows them. If
/// that is not enough, the text before the last line is truncated. The last line is kept because it lists the
/// incidents that are still unacknowledged.
fn notice(confirmation: &str) -> String {
    let units = |text: &str| text.encode_utf16().count();
    if units(confirmation) <= NOTICE_UNITS_MAX {
        return confirmation.to_owned();
    }
    let short = without_titles(confirmation);
    if units(&short) <= NOTICE_UNITS_MAX {
        return short;
    }
    let last = short.rfind('\n').filter(|at| units(&short[*at..]) <= NOTICE_UNITS_MAX / 2);
    let (first, last) = short.split_at(last.unwrap_or(short.len()));
    let mut used = units(last) + 1;
    let fits = |c: &char| {
        used += c.len_utf16();
        used <= NOTICE_UNITS_MAX
    };
    format!("{}…{last}", first.chars().take_while(fits).collect::<String>())
}

/// Merges lines such as `#1 TITLE: resolved` and `#2 TITLE: resolved` into `#1, #2: resolved`.
fn without_titles(confirmation: &str) -> String {
    let mut lines: Vec<(String, Option<&str>)> = Vec::new();
    for line in confirmation.lines() {
        let number = line.split(' ').next().filter(|word| word.starts_with('#'));
        let Some((number, (_, status))) = number.zip(line.rsplit_once(": ")) else {
            lines.push((line.to_owned(), None));
            continue;
        };
        match lines.iter_mut().find(|(_, known)| *known == Some(status)) {
            Some((numbers, _)) => numbers.extend([", ", number]),
            None => lines.push((number.to_owned(), Some(status))),
        }
    }
    let line = |(start, status): (String, Option<&str>)| match status {
        Some(status) => format!("{start}: {status}"),
        None => start,
    };
    lines.into_iter().map(line).collect::<Vec<_>>().join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    const BOT: i64 = 7;

    fn text_message(chat: i64, text: &str) -> Value {
        json!({"message_id": 6, "date": 90, "from": {"id": 42}, "chat": {"id": chat}, "text": text})
    }

    fn read(message: &Value) -> Option<Update> {
        Update::read(&json!({"update_id": 2, "message": message}), BOT)
    }

    #[test]
    fn only_private_chat_owner_can_reply() {
        let pressed = |from: i64, data: &str| {
            let message = json!({"message_id": 5, "chat": {"id": 42, "type": "private"}});
            let query = json!({"id": "q1", "from": {"id": from}, "message": message, "data": data});
            Update::read(&json!({"update_id": 1, "callback_query": query}), BOT)
        };
        let id = "telegram:q1".to_owned();
        let token = "abc".to_owned();
        let choice = Some(Update::Reply(Received::Choice { id, token, choice: Choice::Acknowledge }));
        let foreign =
            |author| Some(Update::NeedsHint { author, hint: Hint::ForeignButton { query: "q1".to_owned() } });
        assert_eq!(pressed(42, "ack abc"), choice);
        assert_eq!(pressed(42, "acknowledge abc"), choice);
        assert_eq!(pressed(43, "ack abc"), foreign(43));
        assert_eq!(pressed(42, "other"), foreign(42));
        assert_eq!(read(&text_message(-100, "ack")), None);
    }

    #[test]
    fn parsed_reply_includes_bot_id_timestamp_and_original_message() {
        for (field, reply_to) in
            [("quote", None), ("reply_to_message", Some("5/42/7")), ("external_reply", Some("elsewhere"))]
        {
            let mut message = text_message(42, "ack");
            message[field] = json!({"message_id": 5});
            let text = Received::Text {
                id: "telegram:7:42:6".to_owned(),
                channel: Channel::Telegram,
                from: "42".to_owned(),
                text: "ack".to_owned(),
                written_at: Some(Timestamp::from_millis(90_000)),
                reply_to: reply_to.map(str::to_owned),
            };
            assert_eq!(read(&message), Some(Update::Reply(text)), "{field}");
        }
    }

    #[test]
    fn start_command_is_answered_with_chat_address() {
        for (chat, text, is_topic, address) in [
            (42, "/start", false, "42"),
            (42, "/start", true, "42"),
            (-100, "/start@pd_bot", false, "-100"),
            (-100, "/start@pd_bot", true, "-100/15"),
        ] {
            let mut message = text_message(chat, text);
            (message["message_thread_id"], message["is_topic_message"]) = (json!(15), json!(is_topic));
            let hint = Hint::Address(Address::parse(address).expect("an address"));
            assert_eq!(read(&message), Some(Update::NeedsHint { author: 42, hint }));
        }
    }

    #[test]
    fn hints_are_rate_limited() {
        let mut limiter = HintLimiter::default();
        let mut admitted =
            |authors: Vec<i64>, now| authors.into_iter().filter(|author| limiter.admit(*author, now)).count();
        assert_eq!(admitted(vec![1; 100], Duration::ZERO), HINTS_PER_USER_MAX);
        assert_eq!(admitted((2..100).collect(), Duration::ZERO), HINTS_MAX - HINTS_PER_USER_MAX);
        assert_eq!(admitted(vec![1, 99], HINTS_WINDOW), 2);
    }

    #[test]
    fn stored_offset_is_reused_only_for_same_queue_within_one_day() {
        let read_at = Timestamp::from_millis(1_767_225_600_000);
        let stored = Position { queue: "a", offset: 805, read_at }.text();
        for (stored, queue, hours, offset) in [
            (stored.as_str(), "a", 23, Some(805)),
            (stored.as_str(), "a", 24, None),
            (stored.as_str(), "b", 0, None),
            ("805", "a", 0, None),
        ] {
            let now = read_at.plus(Duration::from_secs(hours * 3600));
            assert_eq!(
                Position::parse(stored).and_then(|position| position.offset_in(queue, now)),
                offset,
                "{queue} {hours}"
            );
        }
    }

    #[test]
    fn shortened_notice_keeps_statuses_and_last_line() {
        let confirmation = |status: fn(u32) -> String| {
            let line = |n| format!("#{n} disk: {}: {}\n", "💥".repeat(50), status(n));
            format!("Escalated.\n{}Still unacknowledged: #9.", (1..=5).map(line).collect::<String>())
        };
        assert_eq!(
            notice(&confirmation(|_| "acknowledged by you at 02:15".to_owned())),
            "Escalated.\n#1, #2, #3, #4, #5: acknowledged by you at 02:15\nStill unacknowledged: #9."
        );
        let cut = notice(&confirmation(|n| format!("assigned to {} {n}", "💥".repeat(40))));
        assert!(
            cut.starts_with("Escalated.\n#1: assigned") && cut.ends_with("…\nStill unacknowledged: #9."),
            "{cut}"
        );
        assert!(cut.encode_utf16().count() <= NOTICE_UNITS_MAX, "{cut}");
        assert_eq!(notice("#1 disk full: resolved"), "#1 disk full: resolved");
        assert_eq!(notice(&"x".repeat(300)).chars().count(), NOTICE_UNITS_MAX);
    }
}
