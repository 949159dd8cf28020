//! Records what a forward has sent.

use super::check;
use crate::domain::command::{CommandOutput, Rejection};
use crate::domain::forward::Forward;
use crate::domain::forward::queue::Progress;
use crate::domain::incidents::decide::draft::Draft;
use crate::domain::incidents::fact::Fact;

pub(super) fn advance(draft: &mut Draft, progress: &Progress) -> Result<CommandOutput, Rejection> {
    check::find::<Forward>(draft, progress.forward)?;
    draft.emit(Fact::ForwardAdvanced { progress: Box::new(progress.clone()), at: draft.now });
    Ok(CommandOutput::Changed)
}
