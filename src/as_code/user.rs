//! Exports and reads the users in configuration files, with their contact methods and notification rules.

use std::borrow::Cow;
use std::sync::Arc;
use std::time::Duration;

use pd_base::kind::Kind;
use pd_channels::{ContactAddress, check_address, check_supported_by_all_servers};
use pd_domain::command::NewContactMethod;
use pd_domain::command::desired::{Deletion, Desired, DesiredNotificationRule, DesiredUser};
use pd_domain::object::sealed::{Sealed, SealedKey};
use pd_domain::query::privacy::{address_placeholder, placeholder_id};
use pd_domain::user::channel::ExtraField;
use pd_domain::user::{Channel, ContactMethod, Occasion, Role, Urgency, User};
use pd_wire::configuration as file;

use super::object::{ConfigObject, List, Unmanaged};
use super::reader::{Reader, each, path_of};
use super::text::{duration, enum_name, format_duration, parse_enum};
use super::{ConfigContext, Secrets, secret_mark};

/// Parses a role from its name in the API, or from the name that the CLI uses for it.
fn parse_role(name: &str) -> Result<Role, String> {
    match name.trim().to_ascii_lowercase().as_str() {
        "manager" => Ok(Role::User),
        "responder" => Ok(Role::LimitedUser),
        _ => parse_enum(name).map_err(|error| format!("{error}, manager, responder")),
    }
}

impl ConfigObject for User {
    type File = file::User;
    const LIST: List<file::User> = |file| &mut file.users;
    const NAME: fn(&file::User) -> &str = |user| &user.email;
    const DELETION: fn(Self::Id) -> Deletion = Deletion::User;

    fn export(&self, cx: ConfigContext<'_>, secrets: Secrets<'_>) -> file::User {
        let rules = self.notification_rules.iter().filter_map(|rule| {
            let method = self.contact_method(rule.contact_method)?;
            let time = (!rule.delay.is_zero()).then(|| format_duration(rule.delay));
            let is_shift = rule.on.is_about_shifts();
            Some(file::NotificationRule {
                on: (rule.on != Occasion::Page).then(|| enum_name(rule.on)),
                urgency: if is_shift { "" } else { rule.urgency.as_str() }.to_owned(),
                contact_method: cx.method_name(self, method, secrets),
                delay: time.clone().filter(|_| !is_shift),
                before: time.filter(|_| is_shift),
            })
        });
        let mut rules: Vec<_> = rules.collect();
        // The order of rules is not significant. Sort by content so that the export stays the same when a rule is
        // recreated.
        rules.sort_by_cached_key(|rule| {
            let delay =
                duration(&rule.delay.clone().or(rule.before.clone()).unwrap_or_default()).unwrap_or_default();
            (rule.on.clone(), rule.urgency.clone(), delay, rule.contact_method.clone())
        });
        file::User {
            email: cx.open(self, &self.email),
            name: self.name.to_string(),
            role: Some(enum_name(self.role)),
            time_zone: Some(self.time_zone.to_string()),
            job_title: self.job_title.as_deref().map(str::to_owned),
            description: self.description.as_deref().map(str::to_owned),
            color: Some(self.color.to_string()),
            contact_methods: Some(
                self.contact_methods.iter().map(|method| cx.contact_method(self, method, secrets)).collect(),
            ),
            notification_rules: Some(rules),
        }
    }

    fn read(reader: &mut Reader<'_>, index: usize, user: &file::User) {
        let path = path_of(Kind::User, &user.email);
        let email = match reader.email(&user.email) {
            Ok(email) => email,
            Err(error) => return reader.report(&format!("users[{index}].email"), error),
        };
        let existing = reader.known_user(&reader.cx.keyring.fingerprint(&email));
        let key = match existing {
            Some(existing) => existing.key.clone(),
            None => reader.cx.keyring.new_user_key(reader.cx.ids),
        };
        let stored_email = existing.map(|existing| &existing.email);
        let Some(address) = reader.seal(&path, existing, &key, &email, stored_email) else { return };
        let role = reader.field(&path, "role", user.role.as_deref(), parse_role);
        let methods = user.contact_methods.as_ref().map(|methods| {
            each(&format!("{path}.contact_methods"), methods, |path, method| {
                reader.method(path, existing, &key, method)
            })
        });
        let rules = user.notification_rules.as_ref().map(|rules| {
            let methods = reader.nameable_methods(existing, methods.as_deref(), &email);
            each(&format!("{path}.notification_rules"), rules, |path, rule| {
                reader.notification_rule(path, existing, &methods, rule)
            })
        });
        let text = |text: &Option<String>| text.as_deref().map(Arc::from);
        let desired = DesiredUser {
            key,
            email: address,
            name: user.name.trim().into(),
            role,
            time_zone: user.time_zone.as_deref().and_then(|name| reader.zone(&path, name)),
            job_title: text(&user.job_title),
            description: text(&user.description),
            color: text(&user.color),
            contact_methods: methods,
            notification_rules: rules,
        };
        reader.push(path, Desired::User(Box::new(desired)));
    }

    fn key(&self) -> String {
        self.email.fingerprint.to_string()
    }

    fn file_key(reader: &Reader<'_>, user: &file::User) -> String {
        reader.fingerprint(&user.email).to_string()
    }

    fn title(&self, cx: ConfigContext<'_>) -> String {
        cx.open(self, &self.email)
    }

    fn unmanaged_parts(&self, desired: &Desired) -> Vec<Unmanaged> {
        let Desired::User(desired) = desired else { return Vec::new() };
        let Some(methods) = &desired.contact_methods else { return Vec::new() };
        let missing = self.contact_methods.iter().filter(|method| !is_described(self, method, methods));
        missing
            .map(|method| Unmanaged {
                kind: "contact method",
                name: format!("{} ({}) of {}", method.label, method.channel.name(), self.name),
                deletion: Deletion::ContactMethod(self.id, method.id),
            })
            .collect()
    }
}

/// Whether the file keeps this contact method, possibly with a new address.
fn is_described(user: &User, method: &ContactMethod, desired: &[NewContactMethod]) -> bool {
    let mut described = desired.iter().filter_map(|candidate| user.method_described_by(candidate, desired));
    described.any(|other| other.id == method.id)
}

impl ConfigContext<'_> {
    fn address(self, user: &User, method: &ContactMethod, secrets: Secrets<'_>) -> String {
        let plain = self.open(user, &method.address);
        match secrets {
            Secrets::VisibleTo(viewer) => viewer.address(user, method, plain),
            Secrets::Marked(_) => plain,
        }
    }

    fn contact_method(
        self,
        user: &User,
        method: &ContactMethod,
        secrets: Secrets<'_>,
    ) -> file::ContactMethod {
        let secret = method.secret.as_ref().filter(|_| matches!(secrets, Secrets::Marked(_)));
        file::ContactMethod {
            kind: method.channel.name().to_owned(),
            label: method.label.to_string(),
            address: self.address(user, method, secrets),
            country_code: method.country_code,
            send_short_email: method.send_short_email,
            secret: secret.map(secret_mark),
        }
    }

    /// Returns the name that notification rules use for a contact method: its label, or its type and address if
    /// another of the user's contact methods has the same label.
    fn method_name(self, user: &User, method: &ContactMethod, secrets: Secrets<'_>) -> String {
        let has_same_label =
            |other: &&ContactMethod| other.label.trim().eq_ignore_ascii_case(method.label.trim());
        if user.contact_methods.iter().filter(has_same_label).count() == 1 {
            return method.label.to_string();
        }
        format!("{} {}", method.channel.name(), self.address(user, method, secrets))
    }
}

/// A contact method that notification rules can refer to.
struct NamedMethod {
    channel: Channel,
    label: String,
    fingerprint: Arc<str>,
    is_in_file: bool,
}

impl Reader<'_> {
    /// Encrypts a value. An unchanged value keeps its stored ciphertext, because encrypting it again would show up
    /// as a change.
    fn seal(
        &mut self,
        path: &str,
        user: Option<&User>,
        key: &SealedKey,
        plain: &str,
        stored: Option<&Sealed>,
    ) -> Option<Sealed> {
        let plain = plain.trim();
        if let (Some(user), Some(stored)) = (user, stored)
            && self.cx.keyring.open(&user.key, stored).is_ok_and(|text| text == plain)
        {
            return Some(stored.clone());
        }
        let sealed = self.cx.keyring.seal(key, plain, self.cx.ids);
        self.check(path, sealed.map_err(|error| error.to_string()))
    }

    /// Returns the address from the file, or the real address if the file has a redacted placeholder. A placeholder
    /// can only refer to one of the same user's addresses, so it cannot be used to copy another user's address.
    fn plain_address<'t>(&mut self, path: &str, user: Option<&User>, text: &'t str) -> Option<Cow<'t, str>> {
        let Some(id) = placeholder_id(text) else { return Some(Cow::Borrowed(text)) };
        let existing = user.and_then(|user| {
            let method = user.contact_methods.iter().find(|method| method.id.object_id() == id)?;
            let plain = self.cx.open(user, &method.address);
            // The placeholder shows the URL's origin. If that origin was edited, the placeholder no longer matches
            // the stored address.
            (address_placeholder(method, &plain) == text.trim()).then_some(plain)
        });
        if existing.is_none() {
            self.report(
                path,
                "the address is redacted in this file and matches none of this user's addresses; provide the full address",
            );
        }
        existing.map(Cow::Owned)
    }

    fn method(
        &mut self,
        path: &str,
        existing: Option<&User>,
        key: &SealedKey,
        method: &file::ContactMethod,
    ) -> Option<NewContactMethod> {
        let channel = self.field(path, "type", Some(method.kind.trim()), Channel::named)?;
        let typed = self.plain_address(path, existing, &method.address)?;
        let (parsed, stored) = match self.existing_method(existing, channel, &typed, method.country_code) {
            Some((parsed, stored)) => (parsed, Some(stored)),
            None => {
                let (rules, state) = (self.cx.address_rules, self.cx.state);
                let parsed = self.field(path, "address", Some(&*typed), |text| {
                    check_supported_by_all_servers(state, channel, text).map_err(String::from)?;
                    rules.check_new(channel, text, method.country_code).map_err(String::from)
                })?;
                let stored = existing.and_then(|user| self.method_by_address(user, channel, &parsed.address));
                (parsed, stored)
            }
        };
        if let Some(note) = self.cx.address_rules.missing_provider_warning(channel)
            && stored.is_none()
            && !self.config.notes.contains(&note)
        {
            self.config.notes.push(note);
        }
        if let Some(reason) = self.cx.address_rules.blocked_reason(channel, &parsed.address)
            && stored.is_none()
        {
            self.config.notes.push(format!("{path}: cannot be paged yet: {reason}"));
        }
        if let Some(warning) = self.cx.address_rules.address_warning(channel, &parsed.address)
            && stored.is_none()
        {
            self.config.notes.push(format!("{path}: {warning}"));
        }
        let address =
            self.seal(path, existing, key, &parsed.address, stored.map(|method| &method.address))?;
        let old = stored.and_then(|method| method.secret.as_ref());
        let secret = match &method.secret {
            Some(_) if channel.spec().extra != Some(ExtraField::Secret) => {
                self.report(
                    &format!("{path}.secret"),
                    "this contact method type does not use a secret; remove it",
                );
                None
            }
            Some(secret) => self.seal(path, existing, key, secret, old),
            None => None,
        };
        let label = method.label.trim();
        Some(NewContactMethod {
            channel,
            label: if label.is_empty() { channel.name().into() } else { label.into() },
            address,
            country_code: parsed.country_code,
            send_short_email: method.send_short_email,
            secret,
        })
    }

    /// Finds an existing contact method with exactly this address. Also tries a phone number with its country code
    /// included, because older releases stored numbers that way.
    ///
    /// An address that matches is kept unchanged, so that exports from older releases can still be applied. If the
    /// address cannot work, `pd check` reports it.
    fn existing_method<'u>(
        &self,
        existing: Option<&'u User>,
        channel: Channel,
        typed: &str,
        country_code: Option<u16>,
    ) -> Option<(ContactAddress, &'u ContactMethod)> {
        let typed = typed.trim().to_owned();
        let parsed = check_address(channel, &typed, country_code).ok();
        let with_country_code =
            parsed.filter(|_| country_code.is_none()).and_then(|parsed| parsed.with_country_code());
        [Some(typed), with_country_code].into_iter().flatten().find_map(|address| {
            let stored = self.method_by_address(existing?, channel, &address)?;
            (stored.country_code == country_code)
                .then_some((ContactAddress { address, country_code: stored.country_code }, stored))
        })
    }

    fn method_by_address<'u>(
        &self,
        user: &'u User,
        channel: Channel,
        plain: &str,
    ) -> Option<&'u ContactMethod> {
        let fingerprint = self.cx.keyring.fingerprint(plain);
        user.contact_methods
            .iter()
            .find(|method| method.channel == channel && method.address.fingerprint == fingerprint)
    }

    /// Returns the contact methods that a user's rules can refer to: those in the file, then the existing ones.
    fn nameable_methods(
        &self,
        existing: Option<&User>,
        desired: Option<&[NewContactMethod]>,
        email: &str,
    ) -> Vec<NamedMethod> {
        let mut methods: Vec<NamedMethod> = Vec::new();
        let mut add = |channel, label: &str, fingerprint: &Arc<str>, is_in_file| {
            if !methods.iter().any(|method| method.channel == channel && method.fingerprint == *fingerprint) {
                methods.push(NamedMethod {
                    channel,
                    label: label.to_owned(),
                    fingerprint: fingerprint.clone(),
                    is_in_file,
                });
            }
        };
        let in_file = desired.unwrap_or_default();
        for method in in_file {
            add(method.channel, &method.label, &method.address.fingerprint, true);
        }
        if let Some(user) = existing {
            for method in user.contact_methods.iter().filter(|method| !is_described(user, method, in_file)) {
                add(method.channel, &method.label, &method.address.fingerprint, false);
            }
        }
        if existing.is_none() && desired.is_none() {
            add(Channel::Email, "Default", &self.cx.keyring.fingerprint(email), false);
        }
        methods
    }

    fn notification_rule(
        &mut self,
        path: &str,
        existing: Option<&User>,
        methods: &[NamedMethod],
        rule: &file::NotificationRule,
    ) -> Option<DesiredNotificationRule> {
        let on: Occasion = self.field(path, "on", Some(rule.on.as_deref().unwrap_or("page")), parse_enum)?;
        let (urgency, delay) = if on.is_about_shifts() {
            if !rule.urgency.is_empty() || rule.delay.is_some() {
                self.report(path, "shift rules do not support `urgency` or `delay`; use `before` instead");
            }
            (Urgency::High, self.duration(path, "before", rule.before.as_ref()))
        } else {
            if rule.before.is_some() {
                self.report(path, "`before` is only valid in shift rules; add `on = \"shift_start\"`");
            }
            let urgency = self.field(path, "urgency", Some(&*rule.urgency), parse_enum)?;
            (urgency, self.duration(path, "delay", rule.delay.as_ref()))
        };
        let named = match rule.contact_method.split_once(' ') {
            Some((kind, text)) => format!("{kind} {}", self.plain_address(path, existing, text)?),
            None => rule.contact_method.clone(),
        };
        let found = self.find(methods, &named);
        let found = self.check(&format!("{path}.contact_method"), found)?;
        Some(DesiredNotificationRule {
            on,
            urgency,
            delay: delay.unwrap_or(Duration::ZERO),
            channel: found.channel,
            address: found.fingerprint.clone(),
        })
    }

    /// Finds a contact method by its label, or by its type and address.
    fn find<'m>(&self, methods: &'m [NamedMethod], named: &str) -> Result<&'m NamedMethod, String> {
        let named = named.trim();
        let has_label = |method: &&NamedMethod| method.label.trim().eq_ignore_ascii_case(named);
        // If several contact methods have this label, those in the file take precedence over those that the file
        // omits.
        let is_in_file = methods.iter().filter(has_label).any(|method| method.is_in_file);
        let mut labeled = methods.iter().filter(has_label).filter(|method| method.is_in_file == is_in_file);
        match (labeled.next(), labeled.next()) {
            (Some(method), None) => return Ok(method),
            (Some(_), Some(_)) => {
                return Err(format!(
                    "multiple contact methods are named `{named}`; identify one by type and address, such \
                     as `email ann@example.org`"
                ));
            }
            (None, _) => {}
        }
        let by_address = named.split_once(' ').and_then(|(kind, text)| {
            let channel = Channel::named(kind).ok()?;
            let lookup = |text: &str| {
                let fingerprint = self.cx.keyring.fingerprint(text);
                methods.iter().find(|method| method.channel == channel && method.fingerprint == fingerprint)
            };
            let parse = || check_address(channel, text, None).ok();
            lookup(text)
                .or_else(|| lookup(&parse()?.address))
                .or_else(|| lookup(&parse()?.with_country_code()?))
        });
        by_address.ok_or_else(|| {
            let labels: Vec<_> = methods.iter().map(|method| format!("`{}`", method.label)).collect();
            let labels = if labels.is_empty() { "none".to_owned() } else { labels.join(", ") };
            format!("the user has no contact method `{named}` (available: {labels})")
        })
    }
}
