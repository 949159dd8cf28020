//! Records what a forward has sent.

use super::check;
use crate::command::{CommandOutput, Rejection};
use crate::forward::Forward;
use crate::forward::queue::Progress;
use crate::incidents::decide::draft::Draft;
use crate::incidents::fact::Fact;

pub(super) fn advance(draft: &mut Draft, progress: &Progress) -> Result<CommandOutput, Rejection> {
    check::find::<Forward>(draft, progress.forward)?;
    draft.emit(Fact::ForwardAdvanced { progress: Box::new(progress.clone()), at: draft.now });
    Ok(CommandOutput::Changed)
}
