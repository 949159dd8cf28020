//! The recipients and destinations of messages, for clients to display.

use pd_base::time::Timestamp;
use pd_domain::decide::notice_methods;
use pd_domain::id::{ContactMethodId, UserId};
use pd_domain::incident::status_update::UpdateRecipients;
use pd_domain::notification::page::page_steps;
use pd_domain::user::{Channel, ContactMethod, Urgency, User};
use pd_wire::rest::status_update::{Destination, Recipient, Recipients};

use super::View;
use super::timeline_text::channel_name;

impl View<'_> {
    /// With `delays_for`, each destination includes its delay under the user's rules for that urgency.
    pub(crate) fn recipients(&self, stored: &UpdateRecipients, delays_for: Option<Urgency>) -> Recipients {
        let team_channels = stored.team_channels.iter().map(|(_, name)| name.to_string()).collect();
        let mut recipients = Recipients { team_channels, ..Recipients::default() };
        for (id, methods) in &stored.users {
            let user = self.state.users.get(id);
            let destinations =
                user.map(|user| self.destinations(user, methods, delays_for)).unwrap_or_default();
            if destinations.is_empty() {
                recipients.unreachable_users.push(self.reference(*id));
            } else {
                recipients.users.push(Recipient { user: self.reference(*id), destinations });
            }
        }
        recipients
    }

    /// Returns where and when each of these users would receive a page or a status update with this urgency.
    pub fn paged_recipients(&self, users: impl IntoIterator<Item = UserId>, urgency: Urgency) -> Recipients {
        let methods_of = |id: UserId| {
            let steps = self.state.users.get(&id).map(|user| page_steps(user, urgency, Timestamp::EPOCH));
            (id, steps.into_iter().flatten().map(|step| step.contact.id).collect())
        };
        let users = users.into_iter().map(methods_of).collect();
        self.recipients(&UpdateRecipients { users, team_channels: Vec::new() }, Some(urgency))
    }

    /// Returns where each of these users would receive a notice, such as a cover request.
    pub(crate) fn notice_recipients(&self, users: &[UserId]) -> Recipients {
        let methods_of = |id: &UserId| {
            (*id, self.state.users.get(id).map(|user| notice_methods(user)).unwrap_or_default())
        };
        let users = users.iter().map(methods_of).collect();
        self.recipients(&UpdateRecipients { users, team_channels: Vec::new() }, None)
    }

    /// Returns the distinct destinations of these contact methods, skipping methods that no provider can send to.
    fn destinations(
        &self,
        user: &User,
        methods: &[ContactMethodId],
        delays_for: Option<Urgency>,
    ) -> Vec<Destination> {
        let mut steps =
            delays_for.map(|urgency| page_steps(user, urgency, Timestamp::EPOCH)).unwrap_or_default();
        // A step without a provider fails immediately, which starts the next step without its delay.
        if let Some(first_sent) = steps.iter().position(|step| self.channels.contains(&step.contact.channel))
        {
            steps[first_sent].due = steps[0].due;
        }
        let mut destinations = Vec::new();
        for method in methods.iter().filter_map(|id| user.contact_method(*id)) {
            let first_step = steps.iter().find(|step| step.contact.id == method.id);
            let delay = first_step.map(|step| step.due.since(Timestamp::EPOCH).as_secs());
            let after_seconds = delay.filter(|seconds| *seconds > 0);
            let failing = delays_for.is_some() && method.health.has_failed();
            let destination = Destination { after_seconds, failing, ..self.destination(user, method) };
            if self.channels.contains(&method.channel) && !destinations.contains(&destination) {
                destinations.push(destination);
            }
        }
        destinations
    }

    pub(crate) fn destination(&self, user: &User, method: &ContactMethod) -> Destination {
        // On other channels, the address is a URL, topic or key, and is either secret or meaningless to a reader.
        let is_readable = matches!(method.channel, Channel::Email | Channel::Sms | Channel::Phone);
        let address = is_readable.then(|| {
            let country_code = method.country_code.map(|code| format!("+{code} ")).unwrap_or_default();
            country_code + &self.contact_method(user, method).address
        });
        Destination { channel: channel_name(method.channel).to_owned(), address, ..Destination::default() }
    }
}
