//! Sets up an `Office` fixture with a team, a schedule, an escalation policy and a service.

use pd_kit::office::Office;

const TEAM: &str = "
    for name in bob cleo dan; do pd user create $name@example.org --zone UTC; done
    pd team create ops bob cleo; pd schedule create primary --weekly bob,cleo,dan --at 'monday 9:00' --zone UTC
    pd policy create ops primary bob; pd service create shop --policy ops";

pub(crate) fn office() -> Office {
    // Start on a Tuesday.
    let office = Office::open_at(Some("2041-01-08T12:00:00Z"), "");
    office.run(TEAM);
    office
}
