//! Records which objects are defined outside `pd`, so that the web app can warn that an edit will be reverted.

use pd_base::kind::Kind;
use serde::{Deserialize, Serialize};

use crate::id::ObjectId;

/// The tool that last applied an object.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ConfigSource {
    /// `pd apply`.
    File,
    Terraform,
}

/// A part of the configuration that is applied as a whole.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ConfigItem {
    /// An object with its parts, such as a service with its integrations and event rules.
    Object(Kind, ObjectId),
    GlobalRules,
}

impl ConfigItem {
    pub fn id(self) -> Option<ObjectId> {
        match self {
            Self::Object(_, id) => Some(id),
            Self::GlobalRules => None,
        }
    }
}
