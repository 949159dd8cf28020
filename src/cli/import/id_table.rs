//! Writes a table that maps old IDs to new ones. Users need it to update references in other tools after an import.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::Context as _;
use pd_base::kind::Kind;
use pd_client::Client;
use pd_commands::lookup;
use pd_commands::output::{escape, spreadsheet_csv};
use pd_commands::session::Session;
use pd_import::SourceId;

use super::files::save_private;

/// Writes the table to `path`, which defaults to a file in the state directory. Objects that were not imported are
/// omitted.
pub(super) async fn write(
    session: &mut Session,
    client: &Client,
    source_ids: &[SourceId],
    path: Option<&Path>,
) -> anyhow::Result<()> {
    let mut rows = vec![["type", "name", "old_id", "new_id"].map(str::to_owned)];
    for sources in source_ids.chunk_by(|a, b| a.kind == b.kind) {
        let kind: Kind = sources[0].kind;
        let objects = lookup::fetch_all(client, kind).await?;
        let by_name: BTreeMap<_, _> = objects
            .iter()
            .map(|object| (lookup::file_name(kind, object).to_lowercase(), &object.head.id))
            .collect();
        for source in sources {
            if let Some(new_id) = by_name.get(&source.name.to_lowercase()) {
                rows.push([kind.names().singular, &source.name, &source.id, new_id].map(str::to_owned));
            }
        }
    }
    let path = match path {
        Some(path) => path.to_owned(),
        None => {
            let directory = session.directories()?.state;
            std::fs::create_dir_all(&directory)
                .with_context(|| format!("cannot create {}", directory.display()))?;
            directory.join("imported-ids.csv")
        }
    };
    save_private(&path, &spreadsheet_csv(rows)?)
        .with_context(|| format!("cannot write {}", path.display()))?;
    session.out.note(&escape(&format!("wrote the old and new IDs to {}", path.display())));
    Ok(())
}
