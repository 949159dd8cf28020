//! Backups that happen, and restores.

use super::{has, run, start};

#[test]
fn what_root_writes_for_the_server_belongs_to_the_owner_of_its_data() {
    if !super::is_root() {
        return;
    }
    let mut rig = start("");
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
    has(&run(&rig, "ls new"), &["key", "pd.db"]);
}
