//! Writes an import to files instead of applying it.

use std::fs::{OpenOptions, Permissions};
use std::io::Write as _;
use std::os::unix::fs::{OpenOptionsExt as _, PermissionsExt as _};
use std::path::Path;

use anyhow::Context as _;
use pd_commands::configuration::export::toml_of;
use pd_commands::error::CliError;
use pd_import::terraform::terraform;
use pd_wire::configuration::Configuration;
use serde_json::json;

/// Creates the directory if needed and checks that it is empty. Existing files must not be overwritten, because
/// they may have been edited by hand. Call this first, because reading the import source is slow.
pub(super) fn check_empty(folder: &Path) -> anyhow::Result<()> {
    std::fs::create_dir_all(folder).with_context(|| format!("cannot create {}", folder.display()))?;
    if std::fs::read_dir(folder)?
        .flatten()
        .any(|entry| !entry.file_name().as_encoded_bytes().starts_with(b"."))
    {
        return Err(CliError::usage(
            format!("{} is not empty", folder.display()),
            "specify a new or empty directory",
        )
        .into());
    }
    Ok(())
}

/// Writes one file per object kind. Returns the commands that apply the files.
pub(super) fn write(folder: &Path, mut configuration: Configuration) -> anyhow::Result<String> {
    let save = |name: &str, text: &str| {
        save_private(&folder.join(name), text)
            .with_context(|| format!("cannot write {name} in {}", folder.display()))
    };
    let mut commands = format!("`pd apply -f {}`", folder.display());
    if folder.ends_with("terraform") {
        let main;
        (main, configuration) = terraform(configuration);
        save("main.tf", &main)?;
        commands = format!("`terraform apply` in that directory, then {commands}");
    }
    for (kind, objects) in serde_json::to_value(configuration)?.as_object().into_iter().flatten() {
        save(&format!("{kind}.toml"), &toml_of(&serde_json::from_value(json!({kind: objects}))?)?)?;
    }
    Ok(commands)
}

/// Writes a file and sets its mode to 0600, even if the file already exists. The files contain contact details and
/// routing keys.
pub(super) fn save_private(path: &Path, text: &str) -> std::io::Result<()> {
    let mut file = OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(path)?;
    if file.metadata()?.is_file() {
        file.set_permissions(Permissions::from_mode(0o600))?;
    }
    file.write_all(text.as_bytes())
}
