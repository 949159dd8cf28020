//! Migration between stores: what is copied, what stays behind, how an interrupted migration resumes, and what is
//! rejected.

use std::path::Path;

use crate::move_helpers::{new_move, run, run_until};
use pd_kit::conformance::content::{create_installation, entry, fill, in_files, log, stores};
use pd_kit::conformance::moves::{open, read_marker};
use pd_server::offline::{Error, Phase};
use pd_store::journal::{JournalName, JournalStore as _, StoreMarker, StoreUnusable, find_unusable};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn sqlite_migration_resumes_after_any_interruption() {
    let data = tempfile::tempdir().unwrap();
    let data = data.path();
    create_installation(data).await;
    let before = in_files(data, "pd").await;
    let request = new_move(&stores("sqlite:pd.db"), &stores("sqlite:next/b.db"), data);
    for at in [(Phase::Copying, 0), (Phase::Copying, 100), (Phase::Copying, 640), (Phase::Checking, 50)] {
        if run_until(&request, |progress| progress.phase == at.0 && progress.done >= at.1).await.is_some() {
            panic!("{at:?} was passed");
        }
        assert!(matches!(read_marker(data, "next/b.db").await, Some(StoreUnusable::Unfinished(_))), "{at:?}");
        assert_eq!(read_marker(data, "pd.db").await, None, "{at:?}");
    }
    // Cancel the migration while the journals are being closed. From this point on, servers cannot use the source.
    // They also cannot use the destination until the migration completes.
    assert!(
        run_until(&request, |progress| progress.phase == Phase::Sealing && progress.done >= 2)
            .await
            .is_none()
    );
    assert!(matches!(read_marker(data, "pd.db").await, Some(StoreUnusable::Moved(_))));
    assert!(matches!(read_marker(data, "next/b.db").await, Some(StoreUnusable::Unfinished(_))));
    run(&request).await.unwrap();
    assert_eq!(in_files(&data.join("next"), "b").await, before);
    assert_eq!(in_files(data, "pd").await, before.sealed());
    for file in ["next/b.db", "next/b-doors.db"] {
        assert_eq!(read_marker(data, file).await, None, "{file}");
    }
    for file in ["pd.db", "pd-doors.db"] {
        let rejected = read_marker(data, file).await;
        assert!(
            matches!(&rejected, Some(StoreUnusable::Moved(note)) if note.stores.len() == 2),
            "{rejected:?}"
        );
    }
    let repeated = run(&request).await.unwrap_err();
    assert!(matches!(repeated, Error::Unusable { rejected: StoreUnusable::Moved(_), .. }), "{repeated}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn events_written_before_source_closes_are_migrated() {
    let data = tempfile::tempdir().unwrap();
    let data = data.path();
    create_installation(data).await;
    let request = new_move(&stores("sqlite:pd.db"), &stores("sqlite:b.db"), data);
    assert!(
        run_until(&request, |progress| progress.phase == Phase::Checking && progress.done >= 50)
            .await
            .is_none()
    );
    // Simulate a migration that was interrupted right after it wrote its marker to the source. One more event
    // arrived just before the marker was written.
    let late = log("door/aa/events");
    let source = open(data, "pd-doors.db");
    let target = open(data, "b-doors.db");
    let stages = open(data, "pd.db");
    let next = source.extent(&late).await.unwrap().next;
    source.append(&late, next, entry(9000)).await.unwrap();
    let Some(StoreUnusable::Unfinished(begun)) = find_unusable(&target).await.unwrap() else {
        panic!("not begun")
    };
    let names = ["b-doors.db", "b.db"].map(|file| format!("sqlite:{}", data.join(file).display()));
    let marker = StoreMarker { stores: names.to_vec(), at: begun.at, is_restore: false };
    for store in [&source, &stages] {
        marker.write(store, &JournalName::moved(), entry(1).id, entry(1).at).await.unwrap();
    }
    drop((source, target, stages));
    run(&request).await.unwrap();
    let from = in_files(data, "pd").await;
    let to = in_files(data, "b").await;
    assert_eq!(to.logs[&late].3.last(), Some(&entry(9000)));
    assert_eq!(to.sealed(), from);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn migration_rejects_destination_that_holds_unrelated_data() {
    let one = tempfile::tempdir().unwrap();
    let two = tempfile::tempdir().unwrap();
    create_installation(one.path()).await;
    create_installation(two.path()).await;
    let first = stores("sqlite:pd.db");
    let second = in_files(two.path(), "pd").await;
    let stores_in = |folder: &Path| stores(&format!("sqlite:{}", folder.join("pd.db").display()));
    let used = run(&new_move(&first, &stores_in(two.path()), one.path())).await.unwrap_err();
    assert!(matches!(used, Error::NotEmpty(_)), "{used}");
    let same = run(&new_move(&first, &first, one.path())).await.unwrap_err();
    assert!(same.to_string().contains("in use"), "{same}");
    let missing =
        run(&new_move(&stores("sqlite:none.db"), &stores("sqlite:c.db"), one.path())).await.unwrap_err();
    assert!(matches!(missing, Error::NoInstallation(_)), "{missing}");
    assert!(!one.path().join("none.db").exists());

    // A partial copy of one installation cannot be resumed from a different installation.
    let target = stores(&format!("sqlite:{}", one.path().join("b.db").display()));
    let begun = new_move(&first, &target, one.path());
    assert!(
        run_until(&begun, |progress| progress.phase == Phase::Checking && progress.done >= 9).await.is_none()
    );
    let other = run(&new_move(&stores_in(two.path()), &target, two.path())).await.unwrap_err();
    assert!(matches!(other, Error::ContentDiffers { .. }), "{other}");

    // Make one entry in the middle of the destination differ. Only the final comparison can detect this.
    let three = tempfile::tempdir().unwrap();
    let a = stores("sqlite:pd.db");
    let b = stores("sqlite:b.db");
    create_installation(three.path()).await;
    let destination = open(three.path(), "b.db");
    let marker = StoreMarker { stores: Vec::new(), at: String::new(), is_restore: false };
    marker.write(&destination, &JournalName::copying(), entry(1).id, entry(1).at).await.unwrap();
    let intakes = open(three.path(), "b-doors.db");
    let name = log("door/aa/commands");
    fill(&intakes, &name, 20).await;
    let altered = pd_store::journal::Entry { body: "odd".into(), ..entry(20) };
    intakes.append(&name, pd_store::journal::Seq(20), altered).await.unwrap();
    intakes.append(&name, pd_store::journal::Seq(21), entry(21)).await.unwrap();
    drop((destination, intakes));
    let differs = run(&new_move(&a, &b, three.path())).await.unwrap_err();
    assert!(
        matches!(&differs, Error::CopyDiffers(what) if what.contains("entry 20 of door/aa/commands")),
        "{differs}"
    );
    assert_eq!(in_files(two.path(), "pd").await, second);
}
