//! The providers of messages: whether each works, and what its messages come from.

use std::collections::BTreeMap;
use std::sync::Arc;

use pd_channels::Transports;
use pd_channels::email::Email;
use pd_channels::providers::Providers;
use pd_domain::channel::Channel;
use pd_wire::status::Provider;

pub(crate) struct ChannelProviders {
    email: Option<Arc<Email>>,
    by_channel: BTreeMap<Channel, Arc<Providers>>,
    /// The telephone numbers and mail addresses that messages come from.
    pub(crate) senders: BTreeMap<Channel, Vec<String>>,
}

impl ChannelProviders {
    pub(crate) fn new(transports: &Transports) -> Self {
        let senders =
            transports.by_channel.iter().map(|(channel, transport)| (*channel, transport.senders()));
        Self {
            email: transports.email.clone(),
            by_channel: transports.providers.clone(),
            senders: senders.filter(|(_, senders)| !senders.is_empty()).collect(),
        }
    }

    /// All providers that the configuration names, with their last known problem.
    pub(crate) fn statuses(&self) -> Vec<Provider> {
        let relays = self.email.iter().flat_map(|email| email.relay_statuses()).map(|relay| Provider {
            channel: Channel::Email.name().to_owned(),
            name: relay.relay,
            problem: relay.problem.as_ref().map(|problem| problem.reply.to_string()),
            todo: relay.problem.and_then(|problem| problem.remedy).map(str::to_owned),
        });
        relays.chain(self.others()).collect()
    }

    /// Those that need an administrator, and what to change; `None`: it does not. Mail relays are reported by themselves.
    pub(crate) fn blocked(&self) -> Vec<(String, Option<String>)> {
        let blocked = |it: Provider| {
            let problem = it.problem.zip(it.todo).map(|(problem, todo)| format!("{problem}; {todo}"));
            (format!("{}/{}", it.channel, it.name), problem)
        };
        self.others().map(blocked).collect()
    }

    fn others(&self) -> impl Iterator<Item = Provider> {
        self.by_channel.iter().flat_map(|(channel, providers)| {
            providers.statuses().into_iter().map(|it| Provider {
                channel: channel.name().to_owned(),
                name: it.name,
                problem: it.problem.as_ref().map(|problem| problem.reply.to_string()),
                todo: it.problem.and_then(|problem| problem.todo).map(str::to_owned),
            })
        })
    }
}
