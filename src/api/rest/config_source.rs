//! Marks the objects that a file or Terraform has applied.

use pd_domain::command::Operation;
use pd_domain::system::config_source::{ConfigItem, ConfigSource};

use super::context::RequestContext;

/// Maximum number of items per command.
const ITEMS_MAX: usize = 2_000;

impl RequestContext {
    /// A failure is only logged, because the change itself has succeeded and must be reported as such.
    pub(crate) async fn record_source(&mut self, mut items: Vec<ConfigItem>, source: ConfigSource) {
        if self.is_dry_run() || !self.state.has_format_8() {
            return;
        }
        items.retain(|item| self.state.config_sources.get(item) != Some(&source));
        for part in items.chunks(ITEMS_MAX) {
            let operation = Operation::SetConfigSource { items: part.to_vec(), source: Some(source) };
            if let Err(error) = self.submit_part(operation).await {
                return tracing::warn!(error = %error.text(), "failed to record the source of a configuration");
            }
        }
    }
}
