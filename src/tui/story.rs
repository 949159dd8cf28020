//! Follows the story of `pd demo`: a file to which it adds lines.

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
pub(super) async fn follow(path: PathBuf, clock: SharedClock, to: mpsc::Sender<Message>) {
    let mut known = 0;
    loop {
        let told = read(&path).await;
        if told.len() > known {
            known = told.len();
            if to.send(Message::Story(told)).await.is_err() {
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

/// Parses a second, a tab, and a text.
fn parse_line(line: &str) -> Option<StoryLine> {
    let (second, text) = line.split_once('\t')?;
    Some(StoryLine { second: second.parse().ok()?, text: clean(text) })
}
