//! A program on its own terminal: a test sends keys and reads the screen.

use std::fs::File;
use std::io::{Read as _, Write as _};
use std::num::NonZeroU16;
use std::process::{Child, Command, Stdio};
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};

use super::{Rig, poll, pseudo_terminal, system};

/// How long something immediate may take on a busy machine.
const TIMEOUT: Duration = Duration::from_secs(40);

pub struct Screen {
    /// Ends when the terminal is closed and all output has been parsed.
    reader: JoinHandle<()>,
    child: Child,
    keys: File,
    parser: Arc<Mutex<vt100::Parser>>,
}

impl Screen {
    /// Runs the command on a terminal of 80 columns and 24 lines, with only the environment variables set on it.
    pub fn run(command: &Command) -> Self {
        Self::with_size(command, 80, 24)
    }

    pub fn run_pd(rig: &Rig, columns: u16, rows: u16, arguments: &[&str], vars: &[(&str, &str)]) -> Self {
        let mut pd = rig.command();
        pd.args(arguments).env("PD_URL", rig.url()).env("PD_TOKEN", &rig.context().token);
        pd.envs(vars.iter().copied());
        Self::with_size(&pd, columns, rows)
    }

    /// Like [`run`](Self::run), on a terminal of this size.
    pub fn with_size(command: &Command, columns: u16, rows: u16) -> Self {
        let (ours, theirs) = pseudo_terminal();
        let end = || Stdio::from(theirs.try_clone().unwrap());
        let script = format!("stty rows {rows} cols {columns} && exec \"$@\"");
        let mut session = system::new_terminal_session();
        session.args(["sh", "-c", &script, "sh"]).arg(command.get_program()).args(command.get_args());
        session.env_clear().env("TERM", "xterm-256color");
        session.envs(command.get_envs().filter_map(|(name, value)| Some((name, value?))));
        if let Some(folder) = command.get_current_dir() {
            session.current_dir(folder);
        }
        let child = session.stdin(end()).stdout(end()).stderr(end()).spawn().unwrap();
        let size = |number| NonZeroU16::new(number).unwrap();
        let seen = Arc::new(Mutex::new(vt100::Parser::new(size(rows), size(columns), 100)));
        let (mut output, parser) = (ours.try_clone().unwrap(), Arc::clone(&seen));
        let reader = std::thread::spawn(move || {
            let mut bytes = [0; 4096];
            while let Ok(read @ 1..) = output.read(&mut bytes) {
                parser.lock().unwrap().process(&bytes[..read]);
            }
        });
        Self { reader, child, keys: ours, parser: seen }
    }

    pub fn type_keys(&self, keys: &str) {
        (&self.keys).write_all(keys.as_bytes()).unwrap();
    }

    /// The screen's content.
    pub fn text(&self) -> String {
        self.parser.lock().unwrap().screen().contents()
    }

    /// A copy of the screen with its colors, to draw on another terminal.
    pub(crate) fn snapshot(&self) -> vt100::Screen {
        self.parser.lock().unwrap().screen().clone()
    }

    pub(crate) fn has_exited(&mut self) -> bool {
        self.child.try_wait().unwrap().is_some()
    }

    /// Whether the program uses the alternate screen, rather than the shell's.
    pub fn is_full_screen(&self) -> bool {
        self.parser.lock().unwrap().screen().alternate_screen()
    }

    /// Waits until the screen shows this text.
    pub fn wait_for_text(&self, text: &str) {
        assert!(poll(TIMEOUT, || self.text().contains(text)), "no {text:?} on:\n{}", self.text());
    }

    /// Waits until the screen does not show this text.
    pub fn wait_until_gone(&self, text: &str) {
        assert!(poll(TIMEOUT, || !self.text().contains(text)), "still {text:?} on:\n{}", self.text());
    }

    pub fn wait(&self, what: &str, condition: impl FnMut() -> bool) {
        assert!(poll(TIMEOUT, condition), "{what}:\n{}", self.text());
    }

    pub fn signal(&self, signal: Signal) {
        let pid = Pid::from_raw(i32::try_from(self.child.id()).unwrap()).unwrap();
        kill_process(pid, signal).unwrap();
    }

    /// Whether the process is stopped, according to the system.
    pub fn is_stopped(&self) -> bool {
        system::process_state(self.pid()) == Some('T')
    }

    pub fn pid(&self) -> u32 {
        self.child.id()
    }

    /// Waits for the end of the process. Returns its exit code.
    pub fn exit_code(&mut self) -> Option<i32> {
        let mut status = None;
        poll(TIMEOUT, || {
            status = self.child.try_wait().unwrap();
            status.is_some()
        });
        // The last output may not be on the screen yet. A background child can keep the terminal open, hence the limit.
        poll(Duration::from_secs(5), || self.reader.is_finished());
        status.and_then(|status| status.code())
    }
}

impl Drop for Screen {
    fn drop(&mut self) {
        // Both fail only if the process has ended already.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
