//! Tests of the power-cut shim. Synced data survives a power cut, and unsynced data is lost or torn.

use std::io::Read as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::OnceLock;

use pd_kit::rig::power::{SyncTracker, Unsynced, compile};

fn build_test_program() -> PathBuf {
    static BUILT: OnceLock<PathBuf> = OnceLock::new();
    BUILT.get_or_init(|| compile("victim.c", "victim", &[])).clone()
}

/// Has the test program run `script` in `folder`, then simulates a power cut.
fn run(folder: &Path, script: &str, unsynced: Unsynced) {
    let tracker = SyncTracker::of(folder);
    let mut child = Command::new(build_test_program())
        .args(script.split_whitespace().filter(|word| *word != ";"))
        .current_dir(folder)
        .envs(tracker.env())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let mut output = [0; 5];
    child.stdout.take().unwrap().read_exact(&mut output).expect("the victim stopped early");
    child.kill().unwrap();
    child.wait().unwrap();
    tracker.cut(unsynced);
}

/// Describes the files in `folder` as `name=<byte>*<count>…`, sorted by name.
fn content(folder: &Path) -> String {
    let mut shown = Vec::new();
    for name in pd_kit::rig::power::list_files(folder) {
        let mut runs: Vec<(u8, usize)> = Vec::new();
        for byte in std::fs::read(folder.join(&name)).unwrap() {
            match runs.last_mut() {
                Some((last, count)) if *last == byte => *count += 1,
                _ => runs.push((byte, 1)),
            }
        }
        let show = |(byte, count): &(u8, usize)| {
            format!("{}*{count}", if *byte == 0 { '0' } else { char::from(*byte) })
        };
        shown.push(format!("{}={}", name.display(), runs.iter().map(show).collect::<Vec<_>>().join("+")));
    }
    shown.join(" ")
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "the disk shims require Linux")]
fn only_synced_data_survives_power_cut() {
    let check = |before: &str, script: &str, expected: &str| {
        let parent = tempfile::tempdir().unwrap();
        let folder = parent.path().join("data");
        std::fs::create_dir(&folder).unwrap();
        run(&folder, before, Unsynced::Lost);
        run(&folder, script, Unsynced::Lost);
        assert_eq!(content(&folder), expected, "{before:?}, then {script:?}");
    };
    // Writes survive only if the file is synced.
    check("", "create f ; append f a 9", "");
    check("", "create f ; append f a 9 ; sync f", "f=a*9");
    check("", "create f ; append f a 9 ; datasync f ; append f b 3", "f=a*9");
    check("", "create f ; append f a 9 ; sync f ; write f 3 b 2", "f=a*9");
    check("", "create f ; append f a 9 ; sync f ; write f 3 b 2 ; sync f", "f=a*3+b*2+a*4");
    check("", "create f ; write f 5 a 4 ; sync f", "f=0*5+a*4");
    check(
        "",
        "create f ; append f a 200000 ; sync f ; write f 100000 b 70000 ; sync f",
        "f=a*100000+b*70000+a*30000",
    );
    // After a restart, the data that the first run synced is still on the disk.
    check("create f ; append f a 9 ; sync f", "open f ; write f 0 b 1", "f=a*9");
    check("create f ; append f a 9 ; sync f", "open f ; write f 0 b 1 ; sync f", "f=b*1+a*8");
    // Size changes survive only if the file is synced. A file that is truncated and then extended is padded with
    // zeros, not with its old content.
    check("create f ; append f a 9 ; sync f", "open f ; size f 4", "f=a*9");
    check("create f ; append f a 9 ; sync f", "open f ; size f 4 ; sync f", "f=a*4");
    check("create f ; append f a 9 ; sync f", "open f ; size f 4 ; size f 6 ; sync f", "f=a*4+0*2");
    check("create f ; append f a 9 ; sync f", "create f", "f=a*9");
    check("create f ; append f a 9 ; sync f", "create f ; append f b 2 ; sync f", "f=b*2");
    // Removals and renames survive only if the directory is synced.
    check("create f ; append f a 9 ; sync f", "remove f", "f=a*9");
    check("create f ; append f a 9 ; sync f", "remove f ; syncdir .", "");
    check("create f ; append f a 9 ; sync f", "rename f g", "f=a*9");
    check("create f ; append f a 9 ; sync f", "rename f g ; syncdir .", "g=a*9");
    check("create f ; append f a 9 ; sync f", "create t ; append t b 2 ; sync t ; rename t f", "f=a*9 t=b*2");
    check(
        "create f ; append f a 9 ; sync f",
        "create t ; append t b 2 ; sync t ; rename t f ; syncdir .",
        "f=b*2",
    );
    check("create f ; append f a 9 ; sync f", "create t ; append t b 2 ; rename t f ; syncdir .", "f=");
    check("create f ; append f a 9 ; sync f", "remove f ; create f ; append f b 2 ; sync f", "f=b*2");
    check("create f ; append f a 9 ; sync f", "remove f ; create g ; append g b 2", "f=a*9");
    check("", "folder d ; create d/f ; append d/f a 2 ; sync d/f", "d/f=a*2");
    check("", "create f ; syncdir .", "f=");
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "the disk shims require Linux")]
fn torn_writes_are_deterministic_for_each_seed() {
    let torn = |seed: u64| {
        let parent = tempfile::tempdir().unwrap();
        let folder = parent.path().join("data");
        std::fs::create_dir(&folder).unwrap();
        let script = "create f ; append f a 4096 ; sync f ; append f b 4096 ; create g ; append g c 10";
        run(&folder, script, Unsynced::Torn { seed });
        content(&folder)
    };
    let seen: Vec<String> = (0..24).map(torn).collect();
    // The synced half is always intact. Any amount of the rest may survive, possibly with holes.
    assert!(seen.iter().all(|content| content.starts_with("f=a*4096")), "{seen:?}");
    let assert_any = |what: &str, test: &dyn Fn(&str) -> bool| {
        assert!(seen.iter().any(|content| test(content)), "never {what}: {seen:?}");
    };
    assert_any("lost whole", &|content| content == "f=a*4096" || content.starts_with("f=a*4096 "));
    assert_any("with a hole", &|content| content.contains("b*512+0*"));
    assert_any("with a torn end", &|content| content.split(' ').next().unwrap().contains("+b*"));
    assert_any("with the new name", &|content| content.contains(" g="));
    assert_any("without the new name", &|content| !content.contains(" g="));
    assert_eq!(torn(7), seen[7]);
}
