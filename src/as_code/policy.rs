//! Escalation policies in configuration files.

use pd_base::kind::Kind;
use pd_domain::command::PolicyChange;
use pd_domain::command::desired::{Deletion, Desired, DesiredLevel, DesiredPolicy, DesiredTarget};
use pd_domain::notification::team_channel::TeamChannel;
use pd_domain::on_call::policy::{EscalationPolicy, EscalationRule, Strategy, Target};
use pd_domain::on_call::schedule::Schedule;
use pd_domain::user::team::Team;
use pd_wire::configuration as file;

use super::object::{ConfigObject, List};
use super::reader::{Reader, each, names, path_of};
use super::text::format_duration;
use super::{ConfigContext, Secrets};

impl ConfigObject for EscalationPolicy {
    type File = file::Policy;
    const LIST: List<file::Policy> = |file| &mut file.escalation_policies;
    const NAME: fn(&file::Policy) -> &str = |policy| &policy.name;
    const DELETION: fn(Self::Id) -> Deletion = Deletion::Policy;

    fn export(&self, cx: ConfigContext<'_>, _: Secrets<'_>) -> file::Policy {
        let target = |target: &Target| match target {
            Target::User(id) => file::Target::user(&cx.email(*id)),
            Target::Schedule(id) => file::Target::schedule(&cx.name::<Schedule>(*id)),
            Target::Team(id) => file::Target::team(&cx.name::<Team>(*id)),
        };
        let level = |level: &EscalationRule| file::Level {
            delay: format_duration(level.delay),
            targets: level.targets.iter().map(target).collect(),
            channels: level.channels.iter().map(|id| cx.name::<TeamChannel>(*id)).collect(),
            round_robin: level.strategy == Strategy::RoundRobin,
        };
        file::Policy {
            name: self.name.to_string(),
            description: self.description.as_deref().map(str::to_owned),
            num_loops: self.num_loops,
            hand_off_always: self.hand_off_always,
            teams: cx.teams_of(self.id),
            levels: self.rules.iter().map(level).collect(),
        }
    }

    fn read(reader: &mut Reader<'_>, _: usize, policy: &file::Policy) {
        let path = path_of(Kind::Policy, &policy.name);
        let desired = DesiredPolicy {
            name: policy.name.trim().into(),
            change: PolicyChange {
                description: Some(policy.description.as_deref().map(Into::into)),
                num_loops: Some(policy.num_loops),
                hand_off_always: Some(policy.hand_off_always),
                ..PolicyChange::default()
            },
            levels: each(&format!("{path}.levels"), &policy.levels, |path, level| reader.level(path, level)),
            teams: policy.teams.as_deref().map(names),
        };
        reader.push(path, Desired::Policy(Box::new(desired)));
    }
}

impl Reader<'_> {
    fn level(&mut self, path: &str, level: &file::Level) -> Option<DesiredLevel> {
        let targets =
            each(&format!("{path}.targets"), &level.targets, |path, target| self.target(path, target));
        let delay = self.duration(path, "delay", Some(&level.delay))?;
        // PagerDuty counts this delay in minutes.
        if let file::DurationValue::Seconds(number @ 2..60) = level.delay {
            let note =
                format!("{path}.delay: {number} means {number} seconds; for minutes, write \"{number}m\"");
            self.config.notes.push(note);
        }
        let strategy = if level.round_robin { Strategy::RoundRobin } else { Strategy::AssignToEveryone };
        Some(DesiredLevel { delay, targets, strategy, channels: names(&level.channels) })
    }

    fn target(&mut self, path: &str, target: &file::Target) -> Option<DesiredTarget> {
        match (&target.user, &target.schedule, &target.team) {
            (Some(email), None, None) => {
                self.user_fingerprint(&format!("{path}.user"), email).map(DesiredTarget::User)
            }
            (None, Some(name), None) => Some(DesiredTarget::Schedule(name.trim().into())),
            (None, None, Some(name)) => Some(DesiredTarget::Team(name.trim().into())),
            _ => {
                self.report(
                    path,
                    "expected either `user` with an email address, or `schedule` or `team` with a name",
                );
                None
            }
        }
    }
}
