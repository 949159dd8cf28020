//! Starts a rig on the data directory of an earlier release, from `tests/golden`.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;

use serde_json::Value;

use super::{Context, Rig};

impl Rig {
    /// Unpacks the data directory saved for this commit and uses its credentials. Call this before the first start.
    pub fn use_released_data(&mut self, commit: &str) {
        let golden = crate::in_repository("tests/golden").join(commit).join("data");
        fs::create_dir(self.data()).unwrap();
        for file in fs::read_dir(&golden).unwrap() {
            let from = file.unwrap().path();
            let name = from.file_name().unwrap().to_str().unwrap();
            let content = fs::read(&from).unwrap();
            let (name, content) = match name.strip_suffix(".zst") {
                Some(name) => (name, zstd::decode_all(&*content).unwrap()),
                None => (name, content),
            };
            let to = self.data().join(name);
            fs::write(&to, content).unwrap();
            fs::set_permissions(&to, fs::Permissions::from_mode(0o600)).unwrap();
        }
        let context: Value = serde_json::from_slice(&fs::read(golden.join("context.json")).unwrap()).unwrap();
        let field = |name: &str| context[name].as_str().unwrap().to_owned();
        let token = field("token");
        let routing_key = field("routing_key");
        self.use_credentials_of(&Context { address: String::new(), token, routing_key });
    }
}
