//! Gateway configurations for tests: the examples in `docs/gateways/`, and a gateway that runs a script.

use std::fs;
use std::path::Path;

use pd_domain::user::channel::Channel;

use super::gateway::{Provider, SECRET, UNKNOWN, UNKNOWN_NUMBER};
use crate::in_repository;

pub const NUMBER: &str = "+447700900123";

pub struct Example {
    /// The name of the example file, and of the gateway that it defines.
    pub name: &'static str,
    pub provider: Provider,
    /// The provider URL in the file, which tests replace with the mock server's URL.
    host: &'static str,
    secret: &'static str,
    pub to: &'static str,
    /// A recipient address that the provider rejects with a provider-specific error, if there is one.
    pub unknown: Option<&'static str>,
    pub receipt: &'static str,
}

pub const EXAMPLES: [Example; 9] = [
    Example {
        name: "discord",
        provider: Provider::Discord,
        host: "https://discord.com",
        secret: "1234/SECRET",
        to: "80351110224678912",
        unknown: Some(UNKNOWN),
        receipt: "1100000000000000001",
    },
    Example {
        name: "matrix",
        provider: Provider::Matrix,
        host: "https://matrix.example.org",
        secret: "SECRET",
        to: "!room:example.org",
        unknown: Some(UNKNOWN),
        receipt: "$event",
    },
    Example {
        name: "mattermost",
        provider: Provider::Mattermost,
        host: "https://mattermost.example.com",
        secret: "SECRET",
        to: "ann",
        unknown: None,
        receipt: "200 OK",
    },
    Example {
        name: "rocketchat",
        provider: Provider::RocketChat,
        host: "https://rocketchat.example.com",
        secret: "1234/SECRET",
        to: "ann",
        unknown: Some(UNKNOWN),
        receipt: "200 OK",
    },
    Example {
        name: "google-chat",
        provider: Provider::GoogleChat,
        host: "",
        secret: "HOST/v1/spaces/AAA/messages?key=k&token=SECRET",
        to: "117115148395241733899",
        unknown: None,
        receipt: "spaces/AAA/messages/m1",
    },
    Example {
        name: "gotify",
        provider: Provider::Gotify,
        host: "https://gotify.example.com",
        secret: "",
        to: "AnnsToken.1",
        unknown: Some(UNKNOWN),
        receipt: "25",
    },
    Example {
        name: "vonage",
        provider: Provider::Vonage,
        host: "https://rest.nexmo.com",
        secret: "SECRET",
        to: NUMBER,
        unknown: Some(UNKNOWN_NUMBER),
        receipt: "0C000000217B7F02",
    },
    Example {
        name: "sinch",
        provider: Provider::Sinch,
        host: "https://eu.sms.api.sinch.com",
        secret: "SECRET",
        to: NUMBER,
        unknown: None,
        receipt: "01FC66621XXXXX119Z8PMV1QPQ",
    },
    Example {
        name: "46elks",
        provider: Provider::Elks,
        host: "https://api.46elks.com",
        secret: "SECRET",
        to: NUMBER,
        unknown: None,
        receipt: "s70df59406a1b4643b96f3f91e0bfb7b0",
    },
];

pub fn example(name: &str) -> &'static Example {
    EXAMPLES.iter().find(|example| example.name == name).unwrap()
}

pub fn read_example(name: &str) -> String {
    fs::read_to_string(in_repository(&format!("docs/gateways/{name}.toml"))).unwrap()
}

impl Example {
    /// Returns the example configuration, changing only the provider's URL and the directory of its secret files.
    pub fn config(&self, url: &str, folder: &Path) -> String {
        let text = read_example(self.name);
        let text = if self.host.is_empty() { text } else { text.replace(self.host, url) };
        for path in text.split('"').filter_map(|part| part.strip_prefix("/etc/pd/")) {
            let secret = self.secret.replace("HOST", url).replace("SECRET", SECRET);
            fs::write(folder.join(path), format!("{secret}\n")).unwrap();
        }
        text.replace("/etc/pd/", &format!("{}/", folder.display()))
    }

    pub fn address(&self, to: &str) -> (Channel, String) {
        if to.starts_with('+') {
            (Channel::Sms, to.to_owned())
        } else {
            (Channel::Gateway, format!("{}:{to}", self.name))
        }
    }
}

/// Writes `script` to a file and returns the configuration of a gateway that runs it.
pub fn program(folder: &Path, script: &str, more: &str) -> String {
    let file = folder.join("program.sh");
    fs::write(&file, script).unwrap();
    format!("[deliver.gateway.own]\nexec = [\"/bin/sh\", \"{}\", \"{{{{ to }}}}\"]\n{more}\n", file.display())
}
