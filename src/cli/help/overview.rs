//! Groups the commands for `pd --help`, `pd help commands` and the manual page.

use clap::Command;

use crate::help;

/// Each group's heading and its most commonly used commands, which get their own lines in `pd --help`.
///
/// Group membership follows the order in which the commands are defined: a group starts at the first command listed
/// here and includes every command up to the start of the next group.
const GROUPS: [(&str, &[&str]); 6] = [
    ("Get started", &["demo", "setup", "login", "import"]),
    (INCIDENTS, &["trigger", "list", "show", "ack", "resolve", "snooze", "note", "page", "me", "tui"]),
    ("On-call", &["oncall", "schedule"]),
    ("Services and configuration", &["service", "apply"]),
    ("Server", &["serve", "status"]),
    ("Client", &["context"]),
];

const INCIDENTS: &str = "Incidents";
const WIDTH: usize = 80;

struct Group<'c> {
    heading: &'static str,
    daily: Vec<&'c Command>,
    others: Vec<&'c Command>,
}

fn groups(root: &Command) -> Vec<Group<'_>> {
    let mut groups: Vec<Group<'_>> = Vec::new();
    let mut daily_names: &[&str] = &[];
    for command in root.get_subcommands().filter(|command| !command.is_hide_set()) {
        let name = command.get_name();
        if let Some((heading, daily)) = GROUPS.iter().find(|(_, daily)| daily.first() == Some(&name)) {
            daily_names = *daily;
            groups.push(Group { heading, daily: Vec::new(), others: Vec::new() });
        }
        let Some(group) = groups.last_mut() else { continue };
        if daily_names.contains(&name) { group.daily.push(command) } else { group.others.push(command) }
    }
    groups
}

/// Whether `pd NAME` is in the "Incidents" group.
pub(crate) fn is_incident_command(root: &Command, name: &std::ffi::OsStr) -> bool {
    let Some(command) = root.find_subcommand(name) else { return false };
    let incidents = groups(root).into_iter().filter(|group| group.heading == INCIDENTS);
    incidents
        .flat_map(|group| [group.daily, group.others].concat())
        .any(|known| known.get_name() == command.get_name())
}

/// Returns the template for `pd --help`, which is designed to fit on one screen.
pub(crate) fn template(root: &Command) -> String {
    let header = root.get_styles().get_header();
    let literal = root.get_styles().get_literal();
    let mut text = "{about}\n\n{usage-heading} {usage}\n".to_owned();
    for group in groups(root) {
        text += &format!("\n{header}{}:{header:#}\n{}", group.heading, lines(root, &group.daily));
        if !group.others.is_empty() {
            text += &wrap(&format!("more: {}", names(&group.others).join(", ")));
        }
    }
    text + &format!(
        "\nRun `{literal}pd COMMAND --help{literal:#}` for options and examples, or `{literal}pd help \
         TOPIC{literal:#}` for:\n{}",
        wrap(&help::topics().join(", "))
    )
}

/// Lists all commands by group, each with its one-line description.
pub(crate) fn commands(root: &Command) -> String {
    let header = root.get_styles().get_header();
    let group = |group: &Group<'_>| {
        let all = [&group.daily[..], &group.others[..]].concat();
        format!("{header}{}:{header:#}\n{}", group.heading, lines(root, &all))
    };
    groups(root).iter().map(group).collect::<Vec<_>>().join("\n")
}

/// Inserts the group headings into the top-level manual page.
pub(crate) fn add_headings(root: &Command, page: &str) -> String {
    groups(root).iter().fold(page.to_owned(), |page, group| {
        let Some(first) = group.daily.first() else { return page };
        let entry = format!(".TP\npd\\-{}(1)\n", first.get_name());
        page.replacen(&entry, &format!(".SS {}\n{entry}", group.heading.replace('-', "\\-")), 1)
    })
}

fn lines(root: &Command, commands: &[&Command]) -> String {
    let literal = root.get_styles().get_literal();
    let line = |command: &&Command| {
        let about = command.get_about().map(ToString::to_string).unwrap_or_default();
        format!("  {literal}{:<13}{literal:#}{about}\n", command.get_name())
    };
    commands.iter().map(line).collect()
}

fn names<'c>(commands: &[&'c Command]) -> Vec<&'c str> {
    commands.iter().map(|command| command.get_name()).collect()
}

/// Wraps the text into indented lines.
fn wrap(text: &str) -> String {
    let mut lines = " ".to_owned();
    let mut width = 1;
    for word in text.split(' ') {
        if width + 1 + word.len() > WIDTH {
            lines += "\n ";
            width = 1;
        }
        lines += &format!(" {word}");
        width += 1 + word.len();
    }
    lines + "\n"
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::definition;

    #[test]
    fn every_command_belongs_to_exactly_one_group() {
        let root = definition();
        let groups = groups(&root);
        let daily: Vec<_> = groups.iter().map(|group| (group.heading, names(&group.daily))).collect();
        assert_eq!(daily, GROUPS.map(|(heading, daily)| (heading, daily.to_vec())));
        let all: Vec<_> =
            groups.iter().flat_map(|group| [names(&group.daily), names(&group.others)].concat()).collect();
        assert_eq!(all, root.get_subcommands().map(Command::get_name).collect::<Vec<_>>());
    }

    #[test]
    fn top_level_help_fits_on_one_screen() {
        let help = definition().term_width(WIDTH).render_long_help().ansi().to_string();
        let help = anstream::adapter::strip_str(&help).to_string();
        assert!(help.lines().count() <= 50, "{help}");
        assert_eq!(help.lines().find(|line| line.chars().count() > WIDTH), None);
    }
}
