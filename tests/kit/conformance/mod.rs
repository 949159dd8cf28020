//! Conformance tests that every store must pass. Each test tier runs them against its own stores.

pub mod archive_cases;
pub mod archive_model;
pub mod content;
pub mod journal_cases;
pub mod journal_model;
pub mod moves;
pub mod restarts;
pub mod start_later;
pub mod stores;

/// Declares one test per journal case. `$run` is an async function that calls the case with a new store.
#[macro_export]
macro_rules! journal_tests {
    ($run:path) => {
        $crate::journal_tests!(with_faults $run, flavor = "multi_thread", worker_threads = 2);
        // These cases run without fault injection. Otherwise a delayed write could land after its caller has given
        // up, and undo the state that the case checks.
        $crate::case_tests! { journal_cases, $run, (flavor = "multi_thread", worker_threads = 2),
            append_that_leaves_a_gap_is_rejected
snapshot_part_can_be_replaced_until_sealed
dropped_snapshot_parts_cannot_be_sealed
        }
    };
    (with_faults $run:path, $($runtime:tt)*) => {
        $crate::case_tests! { journal_cases, $run, ($($runtime)*),
            empty_journal_reads_as_empty
entries_are_read_in_append_order
repeated_append_is_idempotent
append_to_occupied_slot_returns_existing_entry
read_respects_byte_limit
large_entries_round_trip
closing_a_journal_is_permanent
truncation_removes_whole_segments
truncated_slots_stay_sealed
dropped_journal_stays_closed_at_its_last_position
journals_are_independent
snapshot_is_visible_only_once_sealed
sealed_snapshot_is_immutable
snapshots_are_dropped_by_position
readers_see_every_entry_during_concurrent_appends
reads_stay_consistent_during_truncation
concurrent_writers_append_each_entry_once_in_order
        }
    };
}

/// Declares one test per archive case. `$run` is an async function that calls the case with a new archive.
#[macro_export]
macro_rules! archive_tests {
    ($run:path) => {
        $crate::case_tests! { archive_cases, $run, (flavor = "multi_thread", worker_threads = 2),
                    stored_incident_can_be_read_back
        highest_revision_wins
        each_filter_selects_matching_incidents
        each_sort_order_works_in_both_directions
        oldest_incidents_expire_first
        events_are_stored_by_address
        lookup_by_key_returns_newest_first
        batch_with_an_open_incident_is_rejected_entirely
                }
    };
}

#[doc(hidden)]
#[macro_export]
macro_rules! case_tests {
    ($module:ident, $run:path, $runtime:tt, $($case:ident)*) => {$(
        #[tokio::test $runtime]
        async fn $case() {
            $run($crate::conformance::$module::$case).await;
        }
    )*};
}
