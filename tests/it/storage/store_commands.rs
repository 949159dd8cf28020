//! Runs `pd store` and `pd serve` the way an operator would.

use std::os::unix::fs::FileExt as _;

use pd_kit::conformance::moves::{
    failing_output, find_check, open_incident, open_incidents, run_checks, text,
};
use pd_kit::rig::Rig;

#[test]
fn server_runs_on_verified_copy_of_sqlite_store() {
    let mut rig = Rig::start();
    assert_eq!(open_incident(&rig, "first"), 1);
    let data = rig.data().to_str().unwrap().to_owned();
    let running = run_checks(&rig, &["store", "check", "--data", &data, "-o", "json"]);
    assert!(running.iter().all(|check| check["verdict"] == "ok" || check["check"] == "room"), "{running:?}");
    assert!(find_check(&running, "file")["bytes"].as_u64().unwrap() > 0);
    assert!(find_check(&running, "room")["free_bytes"].as_u64().unwrap() > 0);
    let copy = ["store", "copy", "sqlite:pd.db", "sqlite:next.db", "--data", &data];
    assert!(failing_output(&rig, &copy, 1).contains("in use"));
    assert_eq!(rig.term(), Some(0));

    let stdout = rig.ok(&["store", "init", "sqlite:pd.db"]);
    assert!(stdout.contains("`pd serve` creates SQLite databases"), "{stdout}");
    let stdout = rig.ok(&copy);
    assert!(stdout.contains("moved") && stdout.contains("next.db"), "{stdout}");
    let error = rig.try_up().unwrap_err();
    assert!(error.contains("was moved to") && error.contains("next.db"), "{error}");
    for command in [["backup", "stale"], ["store", "rotate-key"]] {
        let error = failing_output(&rig, &[&command[..], &["--data", &data]].concat(), 1);
        assert!(error.contains("was moved to") && error.contains("--config"), "{error}");
    }
    rig.configure("[store]\ndefault = \"sqlite:next.db\"\n");
    rig.up();
    assert_eq!(open_incidents(&rig).len(), 1);
    assert_eq!(open_incident(&rig, "second"), 2);
    assert_eq!(rig.term(), Some(0));
    let error = failing_output(&rig, &["backup", "stale", "--data", &data], 1);
    assert!(error.contains("no configuration file was given"), "{error}");
    let error =
        failing_output(&rig, &["store", "copy", "sqlite:next.db", "sqlite:pd.db", "--data", &data], 1);
    assert!(error.contains("cannot be a destination"), "{error}");

    // Corrupt the database by overwriting pages in the middle of the file.
    let file = std::fs::File::options().write(true).open(rig.data().join("next.db")).unwrap();
    file.write_all_at(&[0xff; 20_000], 20_000).unwrap();
    let output = rig.pd(&["store", "check", "sqlite:next.db", "--data", &data]);
    let stdout = text(&output.stdout);
    assert_eq!(output.status.code(), Some(1), "{stdout}");
    assert!(stdout.contains("integrity\tbad"), "{stdout}");
}
