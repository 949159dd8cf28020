//! A simulated user machine: a temporary home directory in which the real binary runs.

use std::path::{Path, PathBuf};
use std::process::Stdio;

use tokio::io::AsyncWriteExt as _;
use tokio::process::Command;

use super::mock_server::MockServer;

/// The result of a command.
#[derive(Debug)]
pub(crate) struct RunResult {
    pub(crate) code: i32,
    pub(super) stdout: String,
    pub(super) stderr: String,
}

impl RunResult {
    /// Combines stdout, stderr and the exit code into one string for a snapshot.
    pub(crate) fn snapshot_text(&self) -> String {
        let mut text = self.stdout.clone();
        for line in self.stderr.lines() {
            text += &format!("! {line}\n");
        }
        text + &format!("= {}\n", self.code)
    }

    pub(super) fn json(&self) -> serde_json::Value {
        serde_json::from_str(&self.stdout).unwrap()
    }
}

pub(crate) struct Machine {
    home: tempfile::TempDir,
    vars: Vec<(String, String)>,
}

impl Machine {
    pub(crate) fn new() -> Self {
        Self { home: tempfile::tempdir().unwrap(), vars: Vec::new() }
    }

    /// Returns a machine whose current context points to `fake`.
    pub(super) fn with(fake: &MockServer) -> Self {
        let machine = Self::new();
        machine.write_config(&format!(
            "current = \"test\"\n[contexts.test]\nurl = \"{}\"\ntoken = \"{}\"\nrouting_key = \"{}\"\n",
            fake.url(),
            super::mock_server::TOKEN,
            super::mock_server::KEY,
        ));
        machine
    }

    pub(super) fn env(mut self, name: &str, value: &str) -> Self {
        self.vars.push((name.to_owned(), value.to_owned()));
        self
    }

    pub(super) fn write_config(&self, text: &str) {
        let path = self.config();
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(&path, text).unwrap();
        set_mode(&path, 0o600);
    }

    pub(super) fn config(&self) -> PathBuf {
        self.home.path().join("config/pd/config.toml")
    }

    pub(super) fn spool(&self) -> PathBuf {
        self.home.path().join("state/pd/spool")
    }

    pub(crate) fn path(&self) -> &Path {
        self.home.path()
    }

    /// Runs `pd` with `line` split into arguments. Single quotes group words into one argument.
    pub(crate) async fn pd(&self, line: &str) -> RunResult {
        self.pd_with_stdin(line, "").await
    }

    pub(super) async fn pd_with_stdin(&self, line: &str, stdin: &str) -> RunResult {
        let mut child = self.command(line).spawn().unwrap();
        let mut pipe = child.stdin.take().unwrap();
        // Ignore write errors, because the command may exit without reading its input.
        let _ = pipe.write_all(stdin.as_bytes()).await;
        drop(pipe);
        let output = child.wait_with_output().await.unwrap();
        RunResult {
            code: output.status.code().unwrap(),
            stdout: String::from_utf8(output.stdout).unwrap(),
            stderr: String::from_utf8(output.stderr).unwrap(),
        }
    }

    pub(super) fn command(&self, line: &str) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_pd"));
        command
            .args(split_words(line))
            .env_clear()
            .env("PATH", "/usr/bin:/bin")
            // Keeps commands from opening a real browser on macOS.
            .env("SSH_CONNECTION", "test")
            .env("HOME", self.home.path())
            .env("XDG_CONFIG_HOME", self.home.path().join("config"))
            .env("XDG_DATA_HOME", self.home.path().join("data"))
            .env("XDG_STATE_HOME", self.home.path().join("state"))
            .env("PD_RETRY", "0s")
            // Disable the background sender by default, so that tests do not start a process that outlives them.
            .env("PD_NO_BACKGROUND", "1")
            .envs(self.vars.iter().map(|(name, value)| (name, value)))
            .current_dir(self.home.path())
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .kill_on_drop(true);
        command
    }
}

pub(super) fn set_mode(path: &Path, mode: u32) {
    use std::os::unix::fs::PermissionsExt as _;
    std::fs::set_permissions(path, std::fs::Permissions::from_mode(mode)).unwrap();
}

pub(super) fn split_words(line: &str) -> Vec<String> {
    line.split('\'')
        .enumerate()
        .flat_map(|(n, part)| {
            if n % 2 == 1 {
                vec![part.to_owned()]
            } else {
                part.split_whitespace().map(str::to_owned).collect()
            }
        })
        .collect()
}
