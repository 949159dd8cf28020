//! Tests `pd config check`.

use insta::assert_snapshot;

use crate::cli::machine::Machine;

#[tokio::test]
async fn config_check_reports_success_or_error_location() {
    let machine = Machine::new();
    let file = machine.path().join("pd.toml");
    std::fs::write(&file, "listen = \"0.0.0.0:80\"\n").unwrap();
    assert_snapshot!(machine.pd("config check --config pd.toml --data state").await.snapshot_text(), @r"
    pd.toml: ok
    listen	http://0.0.0.0:80
    data	state
    incidents	sqlite:pd.db
    email	none
    = 0
    ");
    std::fs::write(&file, "lisen = \"0.0.0.0:80\"\n[limits]\nrequests = 0\n").unwrap();
    assert_snapshot!(machine.pd("config check --config pd.toml").await.snapshot_text(), @r"
    ! error: pd.toml:1:1: unknown key `lisen`
    !   did you mean `listen`?
    ! error: pd.toml:3:12: invalid value for `requests`: 0
    !   expected a whole number from 1 to 100000
    = 2
    ");
    assert_snapshot!(machine.pd("config check --config nothing.toml").await.snapshot_text(), @r"
    ! error: cannot read nothing.toml: No such file or directory (os error 2)
    = 2
    ");
    assert_eq!(machine.pd("serve --config pd.toml").await.code, 2);
}
