//! Nothing of a cluster remains, however its run ends: a child process starts real nodes, and is then killed.

use std::fs;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use pd_kit::cluster::supervisor::remove_old_directories;
use pd_kit::cluster::{Cluster, Speed, fetch};
use pd_kit::rig::poll;
use rustix::process::{Pid, Signal, kill_process};

/// Names the file in which the child reports what it has started.
const REPORT: &str = "PD_CLUSTER_REPORT";
/// A generous limit: the machine may be busy with other tests.
const TIMEOUT: Duration = Duration::from_secs(120);

/// What the child has started, as it reports.
struct ChildResources {
    directory: PathBuf,
    link: Option<PathBuf>,
    supervisor: i32,
    processes: Vec<i32>,
}

#[test]
fn nothing_is_left_of_a_killed_run() {
    let (mut child, traces) = start_child();
    child.kill().unwrap();
    child.wait().unwrap();
    traces.assert_removed(true);
}

#[test]
fn nothing_is_left_of_an_interrupted_run() {
    let (mut child, traces) = start_child();
    let group = Pid::from_child(&child);
    rustix::process::kill_process_group(group, Signal::INT).unwrap();
    assert!(poll(TIMEOUT, || child.try_wait().unwrap().is_some()), "the run does not end");
    traces.assert_removed(true);
}

/// The kernel kills the nodes then, and the next run removes the directory.
#[test]
fn nothing_is_left_when_the_supervisor_is_killed_too() {
    let (mut child, traces) = start_child();
    kill_process(Pid::from_raw(traces.supervisor).unwrap(), Signal::KILL).unwrap();
    traces.assert_removed(false);
    remove_old_directories();
    assert!(traces.directory.exists(), "the directory of a living run was removed");
    child.kill().unwrap();
    child.wait().unwrap();
    remove_old_directories();
    assert!(!traces.directory.exists());
}

#[test]
#[ignore = "run as a child by the others here, and killed by them"]
fn a_run_to_be_killed() {
    let report = PathBuf::from(std::env::var_os(REPORT).expect("the file to report to"));
    let cluster = Cluster::prepare(&fetch::tools().unwrap(), Speed::Start);
    cluster.spawn_nodes(&[1, 5]);
    let mut lines = vec![cluster.supervisor.folder().display().to_string()];
    lines.push(cluster.network.link().unwrap_or_default().to_owned());
    lines.push(cluster.supervisor.id().to_string());
    lines.extend(cluster.supervisor.processes().iter().map(ToString::to_string));
    fs::write(report.with_extension("part"), lines.join("\n")).unwrap();
    fs::rename(report.with_extension("part"), report).unwrap();
    loop {
        std::thread::park();
    }
}

/// A child that is starting two nodes, in its own process group.
fn start_child() -> (Child, ChildResources) {
    fetch::tools().unwrap();
    let folder = tempfile::Builder::new().prefix("pd-end").tempdir().unwrap();
    let report = folder.path().join("report");
    // Shells may start background jobs with interrupts ignored.
    let child = Command::new("env")
        .arg("--default-signal=INT")
        .arg(std::env::current_exe().unwrap())
        .args(["--exact", "--ignored", "cleanup::a_run_to_be_killed"])
        .env(REPORT, &report)
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .process_group(0)
        .spawn()
        .unwrap();
    assert!(poll(TIMEOUT, || report.exists()), "the child does not report");
    let text = fs::read_to_string(&report).unwrap();
    let mut lines = text.lines();
    let folder = PathBuf::from(lines.next().unwrap());
    let link =
        lines.next().filter(|name| !name.is_empty()).map(|name| Path::new("/sys/class/net").join(name));
    let mut numbers = lines.map(|line| line.parse().unwrap());
    let traces = ChildResources {
        directory: folder,
        link,
        supervisor: numbers.next().unwrap(),
        processes: numbers.collect(),
    };
    let java = || {
        let name = |id: &i32| fs::read_to_string(format!("/proc/{id}/comm")).unwrap_or_default();
        traces.processes.iter().filter(|id| name(id) == "java\n").count()
    };
    assert!(poll(TIMEOUT, || java() == 2), "two nodes");
    assert!(traces.directory.exists() && traces.link.as_ref().is_none_or(|link| link.exists()));
    (child, traces)
}

impl ChildResources {
    fn assert_removed(&self, folder_too: bool) {
        let lives = |id: &i32| Path::new("/proc").join(id.to_string()).exists();
        // A process without a parent stays a zombie until its new parent waits for it.
        let ended = poll(TIMEOUT, || !self.processes.iter().any(lives));
        assert!(ended, "still there: {:?}", self.processes.iter().filter(|id| lives(id)).collect::<Vec<_>>());
        assert!(poll(TIMEOUT, || self.link.as_ref().is_none_or(|link| !link.exists())), "{:?}", self.link);
        if folder_too {
            assert!(poll(TIMEOUT, || !self.directory.exists()), "{}", self.directory.display());
        }
    }
}
