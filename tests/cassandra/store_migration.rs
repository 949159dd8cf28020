//! Tests migrating an installation from SQLite to PostgreSQL, then to Cassandra, and back again.

use pd_kit::cluster::{Datacenter, shared};

use pd_kit::office::{LIMIT, Office};

const RETENTION: &str = "[retention]\nincidents = '1s'\n[store.postgres]\nreplication = 'none'";

/// Queries whose output must be identical in every store.
const QUERIES: &str = "
    pd export
    for list in users teams schedules escalation_policies services; do pd api GET /$list; done
    for number in 1 2 3; do
        incident=/incidents/$number
        for part in '' /alerts /notes /log_entries; do pd api GET $incident$part; done
    done
    pd api GET '/incidents?statuses[]=resolved'
    pd oncall --at 2041-01-08T12:00Z -o json
    as bob pd api GET /users/me";

#[test]
fn query_results_are_unchanged_after_each_store_migration() {
    let postgres = pd_kit::postgres::shared();
    let mut office = Office::open(RETENTION);
    office.add_signed_in_user("bob", "--name bob --zone Asia/Singapore");
    office.add_signed_in_user("cleo", "--name cleo");
    office.run(
        "pd team create ops bob cleo; pd schedule create sun --team ops --zone Europe/Berlin --weekly bob,cleo --at 'monday 13:00'
         pd policy create ops bob sun --wait 30m; pd service create shop --policy ops",
    );
    for title in ["archived", "acknowledged", "waiting"] {
        office.trigger("shop", title);
        office.wait_for_email("bob", title);
    }
    office.run("pd note 1 'Größe: 🔥'; pd resolve 1; as bob pd ack 2");
    let is_archived =
        || office.run("pd journal incidents --limit 100000 --data data").contains("IncidentArchived");
    office.rig.wait_until("an incident is archived", LIMIT, is_archived);
    office.rig.wait_until_idle();
    let expected = office.run(QUERIES);
    let emails = office.relay.emails().len();

    let cluster = shared();
    let cassandra = cluster.url(&cluster.keyspace_name(), Datacenter::One);
    let route = [postgres.new_url(), cassandra, postgres.new_url(), "sqlite:back.db".to_owned()];
    let settings = std::fs::read_to_string(office.rig.home().join("pd.toml")).unwrap();
    let mut from = "sqlite:pd.db".to_owned();
    for to in route {
        assert_eq!(office.rig.term(), Some(0));
        office.rig.wait_until("the tables exist", LIMIT * 3, || {
            office.rig.pd(&["store", "init", &to]).status.success()
        });
        office.run(&format!("pd store copy '{from}' '{to}' --data data --force"));
        office.rig.configure(&format!("{settings}\n[store]\ndefault = '{to}'"));
        office.rig.up();
        let is_loaded =
            || ["/users/me", "/incidents/1"].iter().all(|path| office.rig.get(path).status == 200);
        office.rig.wait_until("the state and the archive are loaded", LIMIT, is_loaded);
        assert_eq!(office.run(QUERIES), expected, "{to}");
        from = to;
    }
    assert_eq!(office.relay.emails().len(), emails, "no email should be resent after the migration");
}
