//! Tails the file that holds the narration of `pd demo` (the "story"). The demo appends one line at a time.

use std::path::{Path, PathBuf};
use std::time::Duration;

use pd_base::clock::SharedClock;
use tokio::sync::mpsc;

use super::message::Message;
use super::model::StoryLine;
use super::text::clean;

/// Interval between reads of the file.
const POLL_INTERVAL: Duration = Duration::from_millis(300);

/// Sends the whole story whenever it has grown, until the receiver is closed.
pub(super) async fn follow(path: PathBuf, clock: SharedClock, messages: mpsc::Sender<Message>) {
    let mut sent_count = 0;
    loop {
        let lines = read(&path).await;
        if lines.len() > sent_count {
            sent_count = lines.len();
            if messages.send(Message::Story(lines)).await.is_err() {
                return;
            }
        }
        clock.sleep(POLL_INTERVAL).await;
    }
}

async fn read(path: &Path) -> Vec<StoryLine> {
    let text = tokio::fs::read_to_string(path).await.unwrap_or_default();
    // The last line may be incomplete.
    let whole = text.rsplit_once('\n').map_or("", |(whole, _)| whole);
    whole.lines().filter_map(parse_line).collect()
}

/// Parses a line of the form `SECOND<tab>TEXT`.
fn parse_line(line: &str) -> Option<StoryLine> {
    let (second, text) = line.split_once('\t')?;
    Some(StoryLine { second: second.parse().ok()?, text: clean(text) })
}
