//! Edits that two servers have planned from the same state.

use crate::command::Operation;
use crate::command::desired::{Deletion, Desired, DesiredTeam};
use crate::decide::tests::world::World;

fn edit(name: &str, description: &str, revision: u64) -> Operation {
    let team = DesiredTeam {
        name: name.into(),
        description: Some(description.into()),
        default_role: None,
        members: None,
        test_before_shift: None,
    };
    Operation::ConfigureIfUnchanged { desired: vec![Desired::Team(Box::new(team))], revision }
}

#[test]
fn edit_is_rejected_only_if_its_object_changed_after_it_was_planned() {
    let mut world = World::new();
    let planned = world.state.audit_total;
    world.accepts(None, edit("web", "first", planned));
    world.rejects(None, edit("web", "second", planned), "someone else has just changed `web`");
    world.accepts(None, edit("db", "unrelated", planned));
    world.accepts(None, edit("web", "second", world.state.audit_total));

    let planned = world.state.audit_total;
    world.accepts(None, Operation::Configure(vec![Desired::Gone(Deletion::Team(world.team_id("web")))]));
    world.rejects(None, edit("web", "third", planned), "someone else has just changed `web`");
}
