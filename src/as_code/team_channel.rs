//! Exports and reads the team channels in configuration files. Escalation policy levels refer to them by name.

use pd_base::kind::Kind;
use pd_channels::check_team_address;
use pd_domain::command::desired::{Deletion, Desired, DesiredObject};
use pd_domain::id::ObjectId;
use pd_domain::notification::team_channel::{OnCallSync, TeamChannel};
use pd_domain::on_call::schedule::Schedule;
use pd_domain::query::privacy::placeholder_id;
use pd_domain::user::team::Team;
use pd_pipeline::keyring::endpoint::EndpointChange;
use pd_wire::configuration as file;

use super::object::{ConfigObject, List};
use super::reader::{Reader, path_of};
use super::{ConfigContext, Secrets, secret_mark};

impl ConfigObject for TeamChannel {
    type File = file::TeamChannel;
    const LIST: List<file::TeamChannel> = |file| &mut file.team_channels;
    const NAME: fn(&file::TeamChannel) -> &str = |team_channel| &team_channel.name;
    const DELETION: fn(ObjectId) -> Deletion = |id| Deletion::Object(Kind::TeamChannel, id);

    fn export(&self, cx: ConfigContext<'_>, secrets: Secrets<'_>) -> file::TeamChannel {
        let address = cx.keyring.open(&self.endpoint.key, &self.endpoint.address);
        let address = address.unwrap_or_else(|error| format!("({error})"));
        let (address, secret) = match secrets {
            Secrets::VisibleTo(viewer) => (viewer.subscriber_address(self.id, address), None),
            Secrets::Marked(_) => (address, self.endpoint.secret.as_ref().map(secret_mark)),
        };
        file::TeamChannel {
            name: self.name.to_string(),
            kind: self.channel.name().to_owned(),
            address,
            secret,
            handoffs: self.handoffs.iter().map(|id| cx.name::<Schedule>(*id)).collect(),
            team: self.team.map(|id| cx.name::<Team>(id)),
            on_call: self.on_call_schedules().iter().map(|id| cx.name::<Schedule>(*id)).collect(),
            keep_topic: self.on_call.as_ref().is_some_and(|sync| sync.keep_topic),
            user_group: self.on_call.as_ref().and_then(|sync| Some(sync.user_group.as_deref()?.to_owned())),
        }
    }

    fn read(reader: &mut Reader<'_>, _: usize, team_channel: &file::TeamChannel) {
        let cx = reader.cx;
        let path = path_of(Kind::TeamChannel, &team_channel.name);
        let existing = cx.state.team_channels.with_name(&team_channel.name).next();
        let Some(channel) = reader.field(&path, "type", Some(&*team_channel.kind), Self::channel_named)
        else {
            return;
        };
        let check = |text: &str| match placeholder_id(text) {
            Some(_) if existing.is_some() => Ok(None),
            Some(_) => Err("the address is redacted in this file; provide the actual address".to_owned()),
            None => check_team_address(channel, text).map(Some).map_err(String::from),
        };
        let Some(address) = reader.field(&path, "address", Some(&*team_channel.address), check) else {
            return;
        };
        if let Some(warning) = cx.address_rules.address_warning(channel, &team_channel.address) {
            reader.config.notes.push(format!("{path}: {warning}"));
        }
        if let Some(reason) = cx.address_rules.missing_provider(channel).filter(|_| existing.is_none()) {
            reader.config.notes.push(format!("{path}: nothing can be posted to it yet: {reason}"));
        }
        let change =
            EndpointChange { address, secret: team_channel.secret.clone(), ..EndpointChange::default() };
        let endpoint = cx.keyring.endpoint(existing.map(|current| &current.endpoint), change, cx.ids);
        let Some(endpoint) = reader.check(&path, endpoint) else { return };
        let team = team_channel.team.clone().or_else(|| Some(cx.name::<Team>(existing?.team?)));
        let team = team.filter(|name| !name.trim().is_empty());
        let placeholder = team.as_ref().map(|_| ObjectId::FIRST.into());
        let followed = vec![ObjectId::FIRST.into(); team_channel.on_call.len()];
        let on_call = OnCallSync::new(followed, team_channel.keep_topic, team_channel.user_group.as_deref());
        let object = Self::requested(&team_channel.name, channel, endpoint, Vec::new(), placeholder, on_call);
        let mut references = Vec::from_iter(team.map(|name| (Kind::Team, name.trim().into())));
        let schedules = team_channel.on_call.iter().chain(&team_channel.handoffs);
        references.extend(schedules.map(|name| (Kind::Schedule, name.trim().into())));
        reader.push(path, Desired::Object(Box::new(DesiredObject { nth: 0, object, references })));
    }
}
