//! Tests that a cluster leaves nothing behind, no matter how its test run ends. In each test, a child process
//! starts real nodes and is then killed.

use std::fs;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use pd_kit::cluster::supervisor::remove_old_directories;
use pd_kit::cluster::{Cluster, Speed, fetch};
use pd_kit::rig::poll;
use rustix::process::{Pid, Signal, kill_process};

/// The environment variable that tells the child where to write its report. The report lists the resources that the
/// child created.
const REPORT: &str = "PD_CLUSTER_REPORT";
/// A generous timeout, because the machine may be busy with other tests.
const TIMEOUT: Duration = Duration::from_secs(120);

/// The resources that the child reported creating.
struct ChildResources {
    directory: PathBuf,
    link: Option<PathBuf>,
    supervisor: i32,
    processes: Vec<i32>,
}

#[test]
fn killed_test_run_leaves_nothing_behind() {
    let (mut child, resources) = start_child();
    child.kill().unwrap();
    child.wait().unwrap();
    resources.assert_removed(true);
}

#[test]
fn interrupted_test_run_leaves_nothing_behind() {
    let (mut child, resources) = start_child();
    let group = Pid::from_child(&child);
    rustix::process::kill_process_group(group, Signal::INT).unwrap();
    assert!(poll(TIMEOUT, || child.try_wait().unwrap().is_some()), "the child test run did not exit");
    resources.assert_removed(true);
}

/// If the supervisor is killed, the kernel kills the nodes and the next run removes the directory.
#[test]
fn killed_supervisor_leaves_nothing_behind() {
    let (mut child, resources) = start_child();
    kill_process(Pid::from_raw(resources.supervisor).unwrap(), Signal::KILL).unwrap();
    resources.assert_removed(false);
    remove_old_directories();
    assert!(resources.directory.exists(), "the directory of a run that is still active was removed");
    child.kill().unwrap();
    child.wait().unwrap();
    remove_old_directories();
    assert!(!resources.directory.exists());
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

/// Spawns a child in its own process group and waits until it has launched two nodes.
fn start_child() -> (Child, ChildResources) {
    fetch::tools().unwrap();
    let report_directory = tempfile::Builder::new().prefix("pd-end").tempdir().unwrap();
    let report = report_directory.path().join("report");
    // Restore the default `SIGINT` handler, because shells may start background jobs with that signal ignored.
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
    assert!(poll(TIMEOUT, || report.exists()), "the child process did not write its report");
    let text = fs::read_to_string(&report).unwrap();
    let mut lines = text.lines();
    let directory = PathBuf::from(lines.next().unwrap());
    let link =
        lines.next().filter(|name| !name.is_empty()).map(|name| Path::new("/sys/class/net").join(name));
    let mut pids = lines.map(|line| line.parse().unwrap());
    let resources =
        ChildResources { directory, link, supervisor: pids.next().unwrap(), processes: pids.collect() };
    let java_process_count = || {
        let name = |id: &i32| fs::read_to_string(format!("/proc/{id}/comm")).unwrap_or_default();
        resources.processes.iter().filter(|id| name(id) == "java\n").count()
    };
    assert!(poll(TIMEOUT, || java_process_count() == 2), "expected two running Cassandra processes");
    assert!(resources.directory.exists() && resources.link.as_ref().is_none_or(|link| link.exists()));
    (child, resources)
}

impl ChildResources {
    fn assert_removed(&self, including_directory: bool) {
        let is_alive = |id: &i32| Path::new("/proc").join(id.to_string()).exists();
        // An orphaned process remains a zombie until its new parent reaps it.
        let exited = poll(TIMEOUT, || !self.processes.iter().any(is_alive));
        assert!(
            exited,
            "processes still running: {:?}",
            self.processes.iter().filter(|id| is_alive(id)).collect::<Vec<_>>()
        );
        assert!(poll(TIMEOUT, || self.link.as_ref().is_none_or(|link| !link.exists())), "{:?}", self.link);
        if including_directory {
            assert!(poll(TIMEOUT, || !self.directory.exists()), "{}", self.directory.display());
        }
    }
}
