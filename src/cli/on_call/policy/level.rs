//! `pd policy level`: the levels of an escalation policy.

use std::time::Duration;

use pd_base::kind::Kind;
use pd_client::Client;
use pd_import::layers::length;
use pd_wire::configuration::{Level, Policy, Target};

use crate::dry_run::DryRun;
use crate::edit::Found;
use crate::error::{CliError, Exit};
use crate::lookup;
use crate::session::Session;
use crate::time_args;

#[derive(Debug, clap::Subcommand)]
pub(super) enum Command {
    /// Add a level
    #[command(
        after_long_help = "Examples:\n  $ pd policy level add ops ann,bob --wait 10m\n  $ pd policy level add ops secondary --at 2"
    )]
    Add {
        #[command(flatten)]
        of: Of,
        /// Its schedules and users, with commas
        #[arg(value_name = "SCHEDULE|USER", value_delimiter = ',', required = true)]
        targets: Vec<String>,
        /// Its number [default: after the last]
        #[arg(long, value_name = "NUMBER")]
        at: Option<usize>,
        #[command(flatten)]
        settings: Settings,
    },
    /// Change a level
    #[command(after_long_help = "Examples:\n  $ pd policy level set ops 2 --add hana --remove bob --wait 5m")]
    Set {
        #[command(flatten)]
        of: Of,
        /// Its number
        number: usize,
        /// Schedules and users that it pages, too, with commas
        #[arg(long, value_name = "SCHEDULE|USER", value_delimiter = ',')]
        add: Vec<String>,
        /// Those that it pages no longer
        #[arg(long, value_name = "SCHEDULE|USER", value_delimiter = ',')]
        remove: Vec<String>,
        #[command(flatten)]
        settings: Settings,
    },
    /// Remove a level
    #[command(after_long_help = "Examples:\n  $ pd policy level remove ops 3")]
    Remove {
        #[command(flatten)]
        of: Of,
        /// Its number
        number: usize,
    },
}

#[derive(Debug, clap::Args)]
pub(super) struct Of {
    /// Escalation policy, by name or id
    #[arg(value_name = "POLICY")]
    policy: String,
    #[command(flatten)]
    dry: DryRun,
}

#[derive(Debug, clap::Args)]
pub(super) struct Settings {
    /// How long it has to acknowledge [default for a new one: 15m]
    #[arg(long, value_name = "DURATION", value_parser = time_args::length)]
    wait: Option<Duration>,
    /// Whether it pages one at a time, each time the next
    #[arg(long, value_name = "yes|no", value_parser = clap::builder::BoolishValueParser::new(), hide_possible_values = true)]
    round_robin: Option<bool>,
    /// All team channels in which it posts, with commas
    #[arg(long, value_name = "TEAM_CHANNEL", value_delimiter = ',')]
    channel: Vec<String>,
}

pub(super) async fn run(session: &mut Session, command: Command) -> anyhow::Result<Exit> {
    let (Command::Add { of, .. } | Command::Set { of, .. } | Command::Remove { of, .. }) = &command;
    let (client, dry) = (session.client().await?, of.dry);
    let mut policy = Found::<Policy>::find(&client, &of.policy).await?;
    let levels = &mut policy.new.levels;
    let count = levels.len();
    match command {
        Command::Add { targets: names, at, settings, .. } => {
            let mut level = Level {
                delay: length(15 * 60),
                targets: targets(&client, &names).await?,
                ..Level::default()
            };
            settings.change(&mut level, &client).await?;
            levels.insert(index(at.unwrap_or(count + 1), count + 1)?, level);
        }
        Command::Set { number, add, remove, settings, .. } => {
            let level = &mut levels[index(number, count)?];
            for target in targets(&client, &remove).await? {
                let missing = || {
                    CliError::not_found(
                        format!("level {number} does not name all of these"),
                        "`pd policy show` has its targets",
                    )
                };
                level.targets.remove(level.targets.iter().position(|it| *it == target).ok_or_else(missing)?);
            }
            for target in targets(&client, &add).await? {
                if !level.targets.contains(&target) {
                    level.targets.push(target);
                }
            }
            settings.change(level, &client).await?;
        }
        Command::Remove { number, .. } => _ = levels.remove(index(number, count)?),
    }
    policy.save(session, &client, dry).await
}

fn index(number: usize, count: usize) -> Result<usize, CliError> {
    let missing = || CliError::not_found(format!("there is no level {number}"), format!("give 1 to {count}"));
    number.checked_sub(1).filter(|index| *index < count).ok_or_else(missing)
}

pub(super) async fn targets(client: &Client, names: &[String]) -> anyhow::Result<Vec<Target>> {
    let mut targets = Vec::new();
    for name in names {
        let (kind, it) = lookup::find_target(client, name).await?;
        targets.push(Target {
            user: it.email.clone(),
            schedule: it.name.clone().filter(|_| kind == Kind::Schedule),
        });
    }
    Ok(targets)
}

impl Settings {
    async fn change(self, level: &mut Level, client: &Client) -> anyhow::Result<()> {
        if let Some(wait) = self.wait {
            level.delay = length(wait.as_secs());
        }
        if !self.channel.is_empty() {
            level.channels = lookup::file_names(client, Kind::TeamChannel, &self.channel).await?;
        }
        level.round_robin = self.round_robin.unwrap_or(level.round_robin);
        Ok(())
    }
}
