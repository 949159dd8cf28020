//! The members, channels and user groups of the mock Slack server. Arguments, scopes and errors follow Slack's
//! reference for each method.

use serde_json::{Value, json};

pub const BOT: &str = "U0000BOT00";
pub(super) const TEAM: &str = "T0001";

/// The scope that each method needs.
const SCOPES: [(&str, &str); 17] = [
    ("chat.postMessage", "chat:write"),
    ("chat.update", "chat:write"),
    ("conversations.archive", "channels:manage"),
    ("conversations.create", "channels:manage"),
    ("conversations.history", "channels:history"),
    ("conversations.info", "channels:read"),
    ("conversations.invite", "channels:manage"),
    ("conversations.list", "channels:read"),
    ("conversations.setTopic", "channels:manage"),
    ("pins.add", "pins:write"),
    ("usergroups.create", "usergroups:write"),
    ("usergroups.disable", "usergroups:write"),
    ("usergroups.enable", "usergroups:write"),
    ("usergroups.list", "usergroups:read"),
    ("usergroups.users.update", "usergroups:write"),
    ("users.info", "users:read"),
    ("users.lookupByEmail", "users:read.email"),
];

#[derive(Clone, Default, Debug)]
pub struct Workspace {
    /// The scopes of the app's token. `None` stands for all of them.
    pub scopes: Option<Vec<&'static str>>,
    /// Members, in the format of `users.info`.
    pub members: Vec<Value>,
    pub channels: Vec<Channel>,
    pub groups: Vec<Group>,
}

#[derive(Clone, Default, Debug)]
pub struct Channel {
    pub id: String,
    pub name: String,
    pub creator: String,
    pub topic: String,
    pub invited: Vec<String>,
    pub pinned: Vec<String>,
    pub is_archived: bool,
}

#[derive(Clone, Default, Debug)]
pub struct Group {
    pub handle: String,
    pub description: String,
    pub members: Vec<String>,
    pub is_disabled: bool,
}

/// Returns the ID of the member with this name.
pub fn member_id(name: &str) -> String {
    format!("U{:0>9}", name.to_uppercase())
}

impl Workspace {
    /// Adds a member whose confirmed address is `NAME@example.org`, and returns the member for further changes.
    pub fn add_member(&mut self, name: &str) -> &mut Value {
        let index = self.members.len();
        self.members.push(json!({
            "id": member_id(name), "team_id": TEAM, "name": name, "is_email_confirmed": true,
            "profile": {"email": format!("{name}@example.org")},
        }));
        &mut self.members[index]
    }

    pub fn add_channel(&mut self, id: &str, name: &str, topic: &str) {
        let [id, name, topic] = [id, name, topic].map(str::to_owned);
        self.channels.push(Channel { id, name, topic, ..Channel::default() });
    }

    /// Returns the channels that the app has created.
    pub fn created_channels(&self) -> Vec<Channel> {
        self.channels.iter().filter(|channel| channel.creator == BOT).cloned().collect()
    }

    pub(super) fn may_call(&self, method: &str) -> bool {
        let needed = SCOPES.iter().find(|(name, _)| *name == method);
        needed.zip(self.scopes.as_ref()).is_none_or(|((_, scope), granted)| granted.contains(scope))
    }

    pub(super) fn call(&mut self, method: &str, arguments: &Value) -> Result<Value, &'static str> {
        let text = |name: &str| arguments[name].as_str().unwrap_or_default();
        match method {
            "users.info" => {
                let member = self.members.iter().find(|member| member["id"] == text("user"));
                Ok(json!({"user": member.ok_or("user_not_found")?}))
            }
            "users.lookupByEmail" => {
                let member = self.members.iter().find(|member| member["profile"]["email"] == text("email"));
                Ok(json!({"user": member.ok_or("users_not_found")?}))
            }
            "conversations.create" => self.create_channel(text("name")),
            "conversations.list" => {
                let active = self.channels.iter().filter(|channel| !channel.is_archived);
                Ok(json!({"channels": Value::from_iter(active.map(Channel::to_json))}))
            }
            "usergroups.list" => {
                Ok(json!({"usergroups": Value::from_iter(self.groups.iter().map(Group::to_json))}))
            }
            "usergroups.create" => {
                if self.groups.iter().any(|group| group.handle == text("handle")) {
                    return Err("handle_already_exists");
                }
                let [handle, description] = ["handle", "description"].map(|name| text(name).to_owned());
                let group = Group { handle, description, ..Group::default() };
                let response = json!({"usergroup": group.to_json()});
                self.groups.push(group);
                Ok(response)
            }
            _ if method.starts_with("usergroups.") => {
                let group = self.groups.iter_mut().find(|group| group.id() == text("usergroup"));
                group.ok_or("no_such_subteam")?.call(method, arguments)
            }
            _ => {
                let channel = self.channels.iter_mut().find(|channel| channel.id == text("channel"));
                channel.ok_or("channel_not_found")?.call(method, arguments)
            }
        }
    }

    fn create_channel(&mut self, name: &str) -> Result<Value, &'static str> {
        let is_allowed = |letter: char| matches!(letter, 'a'..='z' | '0'..='9' | '-' | '_');
        if name.is_empty() || name.len() > 80 || !name.chars().all(is_allowed) {
            return Err("invalid_name");
        }
        if self.channels.iter().any(|channel| channel.name == name) {
            return Err("name_taken");
        }
        let id = format!("C{:09}", self.channels.len());
        let channel = Channel { id, name: name.to_owned(), creator: BOT.to_owned(), ..Channel::default() };
        let response = json!({"channel": channel.to_json()});
        self.channels.push(channel);
        Ok(response)
    }
}

impl Channel {
    fn to_json(&self) -> Value {
        json!({
            "id": self.id, "name": self.name, "creator": self.creator, "is_archived": self.is_archived,
            "topic": {"value": self.topic},
        })
    }

    fn call(&mut self, method: &str, arguments: &Value) -> Result<Value, &'static str> {
        let text = |name: &str| arguments[name].as_str().unwrap_or_default().to_owned();
        match method {
            "conversations.info" => {}
            "conversations.archive" if self.is_archived => return Err("already_archived"),
            _ if self.is_archived => return Err("is_archived"),
            "conversations.archive" => self.is_archived = true,
            "conversations.setTopic" if text("topic").chars().count() > 250 => return Err("too_long"),
            "conversations.setTopic" => self.topic = text("topic"),
            "conversations.invite" if self.invited.contains(&text("users")) => {
                return Err("already_in_channel");
            }
            "conversations.invite" => self.invited.push(text("users")),
            "pins.add" if self.pinned.contains(&text("timestamp")) => return Err("already_pinned"),
            "pins.add" => self.pinned.push(text("timestamp")),
            _ => return Err("unknown_method"),
        }
        Ok(json!({"channel": self.to_json()}))
    }
}

impl Group {
    fn id(&self) -> String {
        format!("S-{}", self.handle)
    }

    fn to_json(&self) -> Value {
        json!({
            "id": self.id(), "handle": self.handle, "description": self.description, "users": self.members,
            "date_delete": u8::from(self.is_disabled),
        })
    }

    fn call(&mut self, method: &str, arguments: &Value) -> Result<Value, &'static str> {
        let users = arguments["users"].as_str().unwrap_or_default();
        match method {
            "usergroups.disable" => self.is_disabled = true,
            "usergroups.enable" => self.is_disabled = false,
            "usergroups.users.update" if users.is_empty() => return Err("no_users_provided"),
            "usergroups.users.update" => self.members = users.split(',').map(str::to_owned).collect(),
            _ => return Err("unknown_method"),
        }
        Ok(json!({"usergroup": self.to_json()}))
    }
}
