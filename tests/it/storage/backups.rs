//! Scheduled backups, streamed backups, and restores.

use std::time::Duration;

use pd_kit::office::{LIMIT, assert_contains_all};
use pd_kit::production::own_incident;
use pd_kit::rig::Rig;

use crate::support::shell::{run, run_expecting};

#[test]
#[ignore = "needs root"]
fn files_written_by_root_belong_to_data_directory_owner() {
    let mut rig = Rig::start();
    run(&rig, "pd backup --data data backup");
    assert_eq!(rig.term(), Some(0));
    run(&rig, "install -d -o 65534 -g 65534 -m 700 new");
    for command in ["restore backup --revoke-tokens", "restore backup --replace", "store rotate-key"] {
        let owners = run(
            &rig,
            &format!("pd {command} --data new > /dev/null 2>&1; find new -printf '%U:%G\\n' | sort -u"),
        );
        assert_eq!(owners, "65534:65534\n", "{command}");
    }
    assert_contains_all(&run(&rig, "ls new"), &["key", "pd.db"]);
}

#[test]
fn failed_backup_opens_incident_without_deleting_good_backups() {
    let mut rig = Rig::prepare("");
    let dir = rig.home().join("backups");
    let foreign = dir.join("pd-20200101T033000Z-000000");
    rig.configure(&format!("[backup]\ndir = \"{}\"\nkeep = 2\n", dir.display()));
    rig.control_clock();
    rig.up();
    let names = |rig: &Rig| {
        run(rig, "ls backups 2> /dev/null | grep -v 000000 || true")
            .lines()
            .map(str::to_owned)
            .collect::<Vec<_>>()
    };
    let next = |rig: &Rig, known: &[String]| {
        rig.wait_until("a new backup is created", LIMIT, || {
            names(rig).last() != known.last() && names(rig).len() <= 2
        });
        names(rig)
    };
    let first = next(&rig, &[]);
    std::fs::create_dir(&foreign).unwrap();
    assert_eq!(rig.trigger("in the backup").status, 202);
    rig.advance_clock(Duration::from_secs(25 * 3600));
    let second = next(&rig, &first);
    rig.advance_clock(Duration::from_secs(25 * 3600));
    let third = next(&rig, &second);
    assert_eq!((second.len(), &third[0], foreign.exists()), (2, &second[1], true));
    assert_eq!(
        run(&rig, "find backups -name '*.db-*'"),
        "",
        "backup verification should not leave temporary files behind"
    );

    let other = Rig::start();
    std::fs::copy(other.data().join("key"), rig.data().join("key")).unwrap();
    rig.advance_clock(Duration::from_secs(25 * 3600));
    assert_contains_all(&own_incident(&rig, "triggered", "backup on"), &["wrong key", "data/key"]);
    assert_eq!(names(&rig), third);

    // Simulate the loss of the disk.
    rig.kill9();
    run(&rig, &format!("rm -r data; pd restore --data data --keep-tokens backups/{}", third[1]));
    rig.up();
    assert_contains_all(&rig.ok(&["list"]), &["in the backup"]);
}

#[test]
fn interrupted_backup_stream_fails_and_cannot_be_restored() {
    let mut rig = Rig::start();
    assert_eq!(rig.trigger("in the stream").status, 202);
    assert_contains_all(
        &run(&rig, "pd backup --data data - > pd.tar; tar -tf pd.tar; ls -l pd.tar"),
        &["backup.json\n", "key\n", "-rw-------"],
    );
    assert_contains_all(
        &run_expecting(&rig, 1, "pd backup --data data - | head -c 1 > /dev/null"),
        &["cannot stream the backup"],
    );
    rig.kill9();
    let truncated = run_expecting(&rig, 1, "pd restore --data data --replace - < <(head -c 20000 pd.tar)");
    assert_contains_all(&truncated, &["not a complete tar file", "may be truncated"]);
    let unrelated =
        run_expecting(&rig, 1, "touch notes; tar -cf other.tar notes; pd restore --data data other.tar");
    assert_contains_all(&unrelated, &["error: other.tar is not a complete backup"]);
    let compressed = run_expecting(&rig, 1, "gzip -k pd.tar; pd restore --data data pd.tar.gz");
    assert_contains_all(&compressed, &["error: pd.tar.gz is not a tar file\n", "decompress it first"]);
    run(&rig, "test -e data/pd.db; test ! -e data/backup-stream; pd restore --data from-file pd.tar");
    run(
        &rig,
        "rm -r data; cat pd.tar | pd restore --data data --keep-tokens -; test ! -e data/backup-stream",
    );
    rig.up();
    rig.wait_until("the event is restored", LIMIT, || rig.ok(&["list"]).contains("in the stream"));
}

#[test]
fn restore_lists_changed_integrations_and_can_be_undone() {
    let mut rig = Rig::start_alone("");
    let add = |name| rig.ok(&["integration", "add", "shop", "events", "--name", name]);
    rig.ok(&["service", "create", "shop", "--policy", "default"]);
    add("rotated");
    add("untouched");
    run(&rig, "pd backup --data data before");
    rig.ok(&["integration", "rotate-key", "shop", "rotated", "--overlap", "none"]);
    add("added");
    assert_eq!(rig.term(), Some(0));

    let refused = run_expecting(&rig, 1, "pd restore --data data before");
    assert!(refused.contains("already exists") && !refused.contains("warning"), "{refused}");
    let restored = run(&rig, "pd restore --data data --replace before");
    assert_contains_all(
        &restored,
        &["not their new ones: shop/rotated;", "their events rejected: shop/added\n"],
    );

    run(
        &rig,
        "pd backup undo --data data/replaced-* --config /dev/null; pd restore --data data --replace undo",
    );
    rig.up();
    assert_contains_all(&rig.ok(&["integration", "list", "shop"]), &["added"]);
}
