//! Exports and reads the tags in configuration files.

use pd_base::kind::Kind;
use pd_domain::command::desired::{Deletion, Desired, DesiredObject};
use pd_domain::id::{ObjectId, UserId};
use pd_domain::object::tag::Tag;
use pd_wire::configuration as file;

use super::object::{ConfigObject, List};
use super::reader::{Reader, each, path_of};
use super::{ConfigContext, Secrets};

impl ConfigObject for Tag {
    type File = file::Tag;
    const LIST: List<file::Tag> = |file| &mut file.tags;
    const NAME: fn(&file::Tag) -> &str = |tag| &tag.label;
    const DELETION: fn(ObjectId) -> Deletion = |id| Deletion::Object(Kind::Tag, id);
    const OMIT_IF_EMPTY: bool = true;

    fn export(&self, cx: ConfigContext<'_>, _: Secrets<'_>) -> file::Tag {
        let names = |kind: Kind| {
            let name = |id: &ObjectId| {
                let object = cx.state.object(kind, *id)?;
                Some(if kind == Kind::User { cx.email(UserId::from(*id)) } else { object.name().to_owned() })
            };
            let mut names: Vec<String> = self.entities.iter().filter_map(name).collect();
            names.sort_by_cached_key(|name| name.to_lowercase());
            names
        };
        file::Tag {
            label: self.label.to_string(),
            users: names(Kind::User),
            teams: names(Kind::Team),
            escalation_policies: names(Kind::Policy),
        }
    }

    fn read(reader: &mut Reader<'_>, _: usize, tag: &file::Tag) {
        let path = path_of(Kind::Tag, &tag.label);
        let mut references = each(&format!("{path}.users"), &tag.users, |path, email| {
            Some((Kind::User, reader.user_fingerprint(path, email)?))
        });
        for (kind, names) in [(Kind::Team, &tag.teams), (Kind::Policy, &tag.escalation_policies)] {
            references.extend(names.iter().map(|name| (kind, name.trim().into())));
        }
        let desired = DesiredObject { nth: 0, object: Self::labeled(&tag.label).stored(), references };
        reader.push(path, Desired::Object(Box::new(desired)));
    }
}
