//! Tests the commands that change incidents, against both the mock server and a real server.

use serde_json::json;

use super::machine::Machine;
use super::mock_server::{KEY, MockServer};
use pd_kit::rig::Rig;

#[tokio::test]
async fn rerunning_ack_all_retries_only_failed_incidents() {
    let fake = MockServer::start().await;
    fake.add_incidents(300);
    fake.change_incident(399, |incident| incident["locked"] = true.into());
    let machine = Machine::with(&fake);
    let result = machine.pd("ack --all -y").await;
    assert_eq!(result.code, 7, "{}", result.snapshot_text());
    assert_eq!(result.stdout, "acknowledged 300 incidents; 1 incident not changed\n");
    assert!(result.stderr.contains("could not be locked"), "{}", result.stderr);
    // A second run retries only the incident that failed.
    fake.change_incident(399, |incident| incident["locked"] = false.into());
    let result = machine.pd("ack --all -q").await;
    assert_eq!((result.code, result.stdout.as_str()), (0, "Q0000000000399\n"), "{}", result.stderr);
    let result = machine.pd("ack --all").await;
    assert_eq!((result.code, result.stdout.as_str()), (0, "no incidents to acknowledge; nothing changed\n"));
    let result = machine.pd("resolve --all --service nowhere").await;
    assert_eq!(result.code, 5, "{}", result.snapshot_text());
}

/// The commands to run, in order. On each line, `=>` is followed by the expected start of the output, or by `!` and
/// the expected exit code.
const SCRIPT: &str = "\
pd trigger 'disk full' -k disk -q => disk
pd trigger 'queue long' -k queue -q => queue
until [ $(pd list -q | wc -l) = 2 ]; do [ $SECONDS -lt 60 ] || exit 1; sleep 0.1; done => 
pd snooze disk --for 1h => snoozed #1 disk full until
pd undo => undid the snooze of #1 disk full
pd list --status triggered -q | wc -l => 2
pd merge queue --into disk => merged 1 incident into #1 disk full
pd undo => undid the merge of #2 queue long
pd ack 1 => acknowledged #1 disk full
pd undo --show => you acknowledged #1 disk full
pd unack 1 => unacknowledged #1 disk full
pd undo => ! 1
pd urgency low 1 2 => set low urgency on #1 disk full
pd priority P1 1 => set priority P1 on #1 disk full
pd escalate 1 --level 2 => escalated #1 disk full to
pd assign 1 --policy default => ! 0
pd note 1 'a fuse' => added a note to #1 disk full
pd link 1 https://wiki/disk runbook => added a link to #1 disk full
pd link 1 wiki => ! 1
pd snooze 1 --for 8d => ! 1
pd ack --all -y --service default => acknowledged 2 incidents, including P1 #1
pd show 1 => #1 disk full
pd resolve --all -y => resolved 2 incidents
pd snooze 1 => ! 1
";

#[test]
fn commands_cover_full_incident_lifecycle() {
    let rig = Rig::start();
    for line in SCRIPT.lines() {
        let (command, expected) = line.split_once(" => ").unwrap();
        let output = rig.shell(command);
        let out = String::from_utf8_lossy(&output.stdout).trim().to_owned();
        let transcript = format!("{command}\n{out}\n{}", String::from_utf8_lossy(&output.stderr));
        match expected.strip_prefix("! ") {
            Some(code) => assert_eq!(output.status.code(), Some(code.parse().unwrap()), "{transcript}"),
            None => {
                assert!(
                    output.status.success() && out.starts_with(expected),
                    "expected {expected}: {transcript}"
                )
            }
        }
    }
}

#[tokio::test]
async fn resolving_an_outage_duplicate_resolves_the_incident_that_was_kept() {
    for line in ["resolve 10".to_owned(), format!("resolve 10 --routing-key {KEY}")] {
        let fake = MockServer::start().await;
        fake.change_incident(10, |incident| {
            let kept = json!({"id": "Q0000000000011", "type": "incident_reference"});
            incident["resolve_reason"] =
                json!({"type": "merge_resolve_reason", "incident": kept, "duplicate": true});
        });
        let result = Machine::with(&fake).pd(&line).await;
        assert!(result.stdout.starts_with("resolved #11 "), "{line}: {result:?}");
    }
}
