//! A real headless Chromium with one page, controlled through the DevTools protocol over a pipe.

use std::io::{BufRead as _, BufReader, Write as _};
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{Receiver, channel};
use std::time::Duration;

use serde_json::{Value, json};
use tempfile::TempDir;

use super::poll;

/// How long to wait for Chromium. The timeout is generous because the machine may be busy with other tests.
const LIMIT: Duration = Duration::from_secs(60);

/// The command that starts Chromium. The browser reads protocol messages from file descriptor 3 and writes them
/// to 4. Name resolution is disabled, so it can reach only this machine.
const START: &str = "exec chromium --headless=new --remote-debugging-pipe --no-sandbox --no-proxy-server --disable-gpu \
    --disable-dev-shm-usage --disable-background-networking --disable-component-update --no-first-run \
    --host-resolver-rules='MAP * ~NOTFOUND , EXCLUDE 127.0.0.1' --user-data-dir=\"$HOME\" 3<&0 4>&1 >/dev/null 2>&1 </dev/null";

#[derive(Debug)]
pub struct Chromium {
    child: Child,
    messages: Receiver<Value>,
    /// The protocol events received so far. Any message that is not the response to a call counts as an event.
    pub events: Vec<Value>,
    calls: u64,
    session: Value,
    _profile: TempDir,
}

impl Chromium {
    /// Panics if Chromium is not installed.
    pub fn start() -> Self {
        Command::new("chromium")
            .arg("--version")
            .output()
            .expect("`chromium` must be installed: see docs/design/testing.md");
        let profile = TempDir::new().unwrap();
        let mut command = Command::new("sh");
        command.args(["-c", START]).env("HOME", profile.path());
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let output = BufReader::new(child.stdout.take().unwrap());
        let (sender, messages) = channel();
        std::thread::spawn(move || {
            output
                .split(0)
                .map_while(|bytes| serde_json::from_slice(&bytes.ok()?).ok())
                .try_for_each(|message| sender.send(message))
        });
        let mut this =
            Self { child, messages, events: Vec::new(), calls: 0, session: Value::Null, _profile: profile };
        let page = this.call("Target.createTarget", json!({"url": "about:blank"}));
        this.session = this.attach(&page["targetId"]);
        this.call("Log.enable", json!({}));
        this.call("Runtime.enable", json!({}));
        this.call("Page.enable", json!({}));
        this.resize(390, 844);
        this
    }

    fn attach(&mut self, target: &Value) -> Value {
        self.call_in(&Value::Null, "Target.attachToTarget", json!({"targetId": target, "flatten": true}))
            .unwrap()["sessionId"]
            .take()
    }

    fn call_in(&mut self, session: &Value, method: &str, parameters: Value) -> Result<Value, Value> {
        self.calls += 1;
        let mut call = json!({"id": self.calls, "method": method});
        call["params"] = parameters;
        if !session.is_null() {
            call["sessionId"] = session.clone();
        }
        write!(self.child.stdin.as_mut().unwrap(), "{call}\0").unwrap();
        loop {
            let mut message =
                self.messages.recv_timeout(LIMIT).unwrap_or_else(|_| panic!("no answer to {method}"));
            if message["id"] == self.calls {
                return message.get_mut("result").map(Value::take).ok_or(message);
            }
            if message["method"] == "Page.javascriptDialogOpening" {
                self.accept_dialog(&message["sessionId"]);
            }
            self.events.push(message);
        }
    }

    /// A dialog blocks the page, so this cannot wait for the response to an earlier call.
    fn accept_dialog(&mut self, session: &Value) {
        let call = json!({"id": 0, "sessionId": session, "method": "Page.handleJavaScriptDialog", "params": {"accept": true}});
        write!(self.child.stdin.as_mut().unwrap(), "{call}\0").unwrap();
    }

    /// Counts the dialogs that pages have opened. All of them were accepted.
    pub fn dialogs(&self) -> usize {
        self.events.iter().filter(|event| event["method"] == "Page.javascriptDialogOpening").count()
    }

    #[track_caller]
    pub fn call(&mut self, method: &str, parameters: Value) -> Value {
        self.call_in(&self.session.clone(), method, parameters).unwrap()
    }

    fn evaluate_in(&mut self, session: &Value, script: &str) -> Result<Value, Value> {
        let parameters = json!({"expression": script, "awaitPromise": true, "returnByValue": true});
        let mut response = self.call_in(session, "Runtime.evaluate", parameters)?;
        if response.get("exceptionDetails").is_some() {
            Err(response)
        } else {
            Ok(response["result"]["value"].take())
        }
    }

    /// Evaluates a script. This works even if the page's own scripts are disabled.
    #[track_caller]
    pub fn evaluate(&mut self, script: &str) -> Value {
        self.evaluate_in(&self.session.clone(), script).unwrap()
    }

    #[track_caller]
    pub fn evaluate_in_worker(&mut self, script: &str) -> Value {
        let targets = self.call("Target.getTargets", json!({}))["targetInfos"].take();
        let is_ours = |target: &&Value| {
            target["type"] == "service_worker" && target["url"].as_str().unwrap().starts_with("http")
        };
        let session = self.attach(&targets.as_array().unwrap().iter().find(is_ours).unwrap()["targetId"]);
        self.evaluate_in(&session, script).unwrap()
    }

    /// Waits until the script's value is neither null nor false, and returns it.
    #[track_caller]
    pub fn wait_for(&mut self, script: &str) -> Value {
        let mut value = Ok(Value::Null);
        let loaded = format!("document.readyState === 'complete' && ({script})");
        let holds = poll(LIMIT, || {
            value = self.evaluate_in(&self.session.clone(), &loaded);
            !matches!(value, Err(_) | Ok(Value::Null | Value::Bool(false)))
        });
        assert!(holds, "{script}: {value:?}\n{}", self.text());
        value.unwrap()
    }

    pub fn text(&mut self) -> String {
        self.evaluate("document.body.innerText").as_str().unwrap().to_owned()
    }

    #[track_caller]
    pub fn see(&mut self, text: &str) {
        self.wait_for(&format!("document.body.innerText.includes({})", json!(text)));
    }

    #[track_caller]
    pub fn open(&mut self, url: &str) {
        self.evaluate("window.isOld = true");
        self.call("Page.navigate", json!({"url": url.trim()}));
        self.wait_for("!window.isOld");
    }

    pub fn resize(&mut self, width: u32, height: u32) {
        let size = json!({"width": width, "height": height, "deviceScaleFactor": 1, "mobile": false});
        self.call("Emulation.setDeviceMetricsOverride", size);
    }

    /// Clicks the center of the first visible control whose name starts with `name`. Waits until no other element
    /// covers the control.
    #[track_caller]
    pub fn press(&mut self, name: &str) {
        self.press_while(name, |_| {});
    }

    /// Like [`Self::press`], but runs `action` while the mouse button is down.
    #[track_caller]
    pub fn press_while(&mut self, name: &str, action: impl FnOnce(&mut Self)) {
        let point = self.wait_for(&format!(
            "(() => {{
                const all = [...document.querySelectorAll('button, summary, a:not(svg a), input')].filter((it) => it.checkVisibility());
                const control = all.find((it) => (it.ariaLabel ?? it.innerText).trim().startsWith({}));
                control.scrollIntoView({{block: 'center'}});
                const box = control.getBoundingClientRect(), [x, y] = [box.x + box.width / 2, box.y + box.height / 2];
                return control.contains(document.elementFromPoint(x, y)) && [x, y];
            }})()",
            json!(name)
        ));
        let event =
            |kind| json!({"type": kind, "x": point[0], "y": point[1], "button": "left", "clickCount": 1});
        self.call("Input.dispatchMouseEvent", event("mousePressed"));
        action(self);
        self.call("Input.dispatchMouseEvent", event("mouseReleased"));
    }

    /// Fills in the first visible field with this name. For a dropdown, selects the option that starts with `text`.
    #[track_caller]
    pub fn fill(&mut self, name: &str, text: &str) {
        let text = json!(text);
        self.wait_for(&format!(
            "(() => {{
                const field = [...document.getElementsByName('{name}')].find((it) => it.checkVisibility());
                return field.value = field.options ? [...field.options].find((it) => it.text.startsWith({text})).value : {text};
            }})()"
        ));
    }

    pub fn type_key(&mut self, key: char) {
        self.call("Input.dispatchKeyEvent", json!({"type": "keyDown", "key": key}));
    }

    /// Returns uncaught exceptions and content security policy violations.
    pub fn errors(&self) -> Vec<&Value> {
        let is_error = |event: &&Value| {
            event["method"] == "Runtime.exceptionThrown" || event["params"]["entry"]["source"] == "security"
        };
        self.events.iter().filter(is_error).collect()
    }
}

impl Drop for Chromium {
    fn drop(&mut self) {
        // Chromium exits when its pipe is closed.
        drop(self.child.stdin.take());
        if !poll(LIMIT, || !matches!(self.child.try_wait(), Ok(None))) {
            let _ = self.child.kill();
        }
    }
}
