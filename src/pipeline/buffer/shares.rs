//! Divides the buffer's space among routing keys.

use std::collections::BTreeMap;

use pd_base::mutants::{self, Mutant};

use super::Incoming;
use crate::overload::SourceId;

/// The number of bytes that each alert source occupies in a log.
#[derive(Default)]
pub(super) struct Shares(BTreeMap<SourceId, u64>);

impl Shares {
    /// Decides which requests fit, and adds their size to their source's share. A source's share can never exceed
    /// the space that remains free. As a result, a single flooding source gets half of the buffer, two flooding
    /// sources get a third each, and there is always room for a quiet source.
    pub(super) fn admit(&mut self, incoming: &[Incoming<'_>], mut free: u64) -> Vec<bool> {
        let admit = |request: &Incoming<'_>| {
            let bytes = request.records.len() as u64;
            let used = self.0.entry(request.source.unwrap_or(SourceId::Unknown)).or_default();
            let reserved = if mutants::is(Mutant::BufferWithoutShares) { 0 } else { *used + bytes };
            let fits = bytes + reserved <= free;
            if fits {
                *used += bytes;
                free -= bytes;
            }
            fits
        };
        incoming.iter().map(admit).collect()
    }

    /// Adds bytes that were stored before a restart to the source's share.
    pub(super) fn add(&mut self, source: SourceId, bytes: u64) {
        *self.0.entry(source).or_default() += bytes;
    }
}

#[cfg(test)]
mod tests {
    use pd_domain::event::routing_key::RoutingKey;

    use super::*;

    #[test]
    fn flooding_sources_leave_buffer_space_for_low_volume_source() {
        let request = |key: u8| Incoming {
            source: Some(SourceId::Known(RoutingKey::from_random([key; 16]))),
            records: &[0; 10],
        };
        let stored = |keys: &[u8]| {
            let incoming: Vec<_> = keys.iter().copied().map(request).collect();
            Shares::default().admit(&incoming, 1200).into_iter().filter(|is_stored| *is_stored).count()
        };
        assert_eq!(stored(&[1; 200]), 60);
        let two_floods = [1, 2].repeat(100);
        assert_eq!(stored(&two_floods), 80);
        assert_eq!(stored(&[two_floods, vec![3; 5]].concat()), 85);
    }
}
