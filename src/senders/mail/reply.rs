//! What a reply to a page says above its quotation.

use pd_domain::answer::Choice;
use pd_domain::event::ellipsis;
use pd_domain::id::IncidentNumber;

/// A longer first line is no command.
const COMMAND_BYTES_MAX: usize = 200;
const NOTE_CHARS_MAX: usize = 5_000;
/// What begins a quotation or a signature.
const ENDS: [&str; 9] =
    [">", "--", "____", "from:", "*from:*", "von:", "de :", "sent from my", "get outlook for"];

/// The first line may be a command; all other text is a note. With the incidents that the command names.
pub(crate) fn choices(text: &str) -> (Vec<Choice>, Vec<IncidentNumber>) {
    let lines = own_lines(text);
    let command =
        lines.first().filter(|line| line.len() <= COMMAND_BYTES_MAX).and_then(|line| Choice::parse(line));
    let mut note = lines[usize::from(command.is_some())..].join("\n");
    let (command, named) = command.unzip();
    let mut choices = Vec::new();
    match command {
        Some(Choice::Note(start)) => note = format!("{start}\n{note}"),
        command => choices.extend(command),
    }
    if !note.trim().is_empty() {
        choices.push(Choice::Note(ellipsis(note.trim(), NOTE_CHARS_MAX).to_string()));
    }
    (choices, named.unwrap_or_default())
}

fn own_lines(text: &str) -> Vec<&str> {
    let is_own = |line: &&str| !ENDS.iter().any(|end| line.to_lowercase().starts_with(end));
    let mut lines: Vec<&str> = text.trim().lines().map(str::trim).take_while(is_own).collect();
    // "On DATE, SENDER wrote:" in any language, on one line or wrapped into two.
    let has_time = |line: &str| {
        line.as_bytes().windows(3).any(|it| it[0].is_ascii_digit() && it[1] == b':' && it[2].is_ascii_digit())
    };
    let introduces = |at: &usize| {
        let end = lines[*at..].iter().take(2).position(|line| line.ends_with(':'));
        has_time(lines[*at])
            && end.is_some_and(|end| {
                let (head, rest) = lines[*at..].split_at(end + 1);
                head.iter().any(|line| line.contains('@')) || rest.iter().all(|line| line.is_empty())
            })
    };
    lines.truncate((0..lines.len()).find(introduces).unwrap_or(lines.len()));
    lines
}
