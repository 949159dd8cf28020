//! Moves between stores: what is copied, what stays, where interrupted moves continue, and what is refused.

use std::path::Path;

use crate::move_helpers::{new_move, run, run_until};
use pd_kit::conformance::content::{create_installation, entry, fill, in_files, log, stores};
use pd_kit::conformance::moves::{open, read_marker};
use pd_server::offline::{Error, Phase};
use pd_store::journal::{JournalName, JournalStore as _, StoreMarker, StoreUnusable, find_unusable};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_move_between_files_goes_on_wherever_it_was_cut_off() {
    let data = tempfile::tempdir().unwrap();
    let data = data.path();
    create_installation(data).await;
    let before = in_files(data, "pd").await;
    let of = new_move(&stores("sqlite:pd.db"), &stores("sqlite:next/b.db"), data);
    for at in [(Phase::Copying, 0), (Phase::Copying, 100), (Phase::Copying, 640), (Phase::Checking, 50)] {
        if run_until(&of, |progress| progress.phase == at.0 && progress.done >= at.1).await.is_some() {
            panic!("{at:?} was passed");
        }
        assert!(matches!(read_marker(data, "next/b.db").await, Some(StoreUnusable::Unfinished(_))), "{at:?}");
        assert_eq!(read_marker(data, "pd.db").await, None, "{at:?}");
    }
    // Cancelled while journals are being closed: from here on the source is not served any more, nor is the destination
    // before the end of the move.
    assert!(
        run_until(&of, |progress| progress.phase == Phase::Sealing && progress.done >= 2).await.is_none()
    );
    assert!(matches!(read_marker(data, "pd.db").await, Some(StoreUnusable::Moved(_))));
    assert!(matches!(read_marker(data, "next/b.db").await, Some(StoreUnusable::Unfinished(_))));
    run(&of).await.unwrap();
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
    let again = run(&of).await.unwrap_err();
    assert!(matches!(again, Error::Unusable { rejected: StoreUnusable::Moved(_), .. }), "{again}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn what_came_until_the_source_was_closed_goes_along() {
    let data = tempfile::tempdir().unwrap();
    let data = data.path();
    create_installation(data).await;
    let of = new_move(&stores("sqlite:pd.db"), &stores("sqlite:b.db"), data);
    assert!(
        run_until(&of, |progress| progress.phase == Phase::Checking && progress.done >= 50).await.is_none()
    );
    // As if the move had been interrupted right after it marked the source, and an event had arrived before that.
    let late = log("door/aa/events");
    let (source, target) = (open(data, "pd-doors.db"), open(data, "b-doors.db"));
    let stages = open(data, "pd.db");
    let next = source.extent(&late).await.unwrap().next;
    source.append(&late, next, entry(9000)).await.unwrap();
    let Some(StoreUnusable::Unfinished(begun)) = find_unusable(&target).await.unwrap() else {
        panic!("not begun")
    };
    let names = ["b-doors.db", "b.db"].map(|file| format!("sqlite:{}", data.join(file).display()));
    let note = StoreMarker { stores: names.to_vec(), at: begun.at, is_restore: false };
    for store in [&source, &stages] {
        note.write(store, &JournalName::moved(), entry(1).id, entry(1).at).await.unwrap();
    }
    drop((source, target, stages));
    run(&of).await.unwrap();
    let (from, to) = (in_files(data, "pd").await, in_files(data, "b").await);
    assert_eq!(to.logs[&late].3.last(), Some(&entry(9000)));
    assert_eq!(to.sealed(), from);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_destination_that_holds_something_else_is_refused() {
    let (one, two) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    create_installation(one.path()).await;
    create_installation(two.path()).await;
    let (first, second) = (stores("sqlite:pd.db"), in_files(two.path(), "pd").await);
    let at = |folder: &Path| stores(&format!("sqlite:{}", folder.join("pd.db").display()));
    let used = run(&new_move(&first, &at(two.path()), one.path())).await.unwrap_err();
    assert!(matches!(used, Error::NotEmpty(_)), "{used}");
    let same = run(&new_move(&first, &first, one.path())).await.unwrap_err();
    assert!(same.to_string().contains("in use"), "{same}");
    let nothing =
        run(&new_move(&stores("sqlite:none.db"), &stores("sqlite:c.db"), one.path())).await.unwrap_err();
    assert!(matches!(nothing, Error::NoInstallation(_)), "{nothing}");
    assert!(!one.path().join("none.db").exists());

    // A copy of one installation cannot continue with another one.
    let target = stores(&format!("sqlite:{}", one.path().join("b.db").display()));
    let begun = new_move(&first, &target, one.path());
    assert!(
        run_until(&begun, |progress| progress.phase == Phase::Checking && progress.done >= 9).await.is_none()
    );
    let other = run(&new_move(&at(two.path()), &target, two.path())).await.unwrap_err();
    assert!(matches!(other, Error::ContentDiffers { .. }), "{other}");

    // One entry in the middle differs, which only the final comparison detects.
    let three = tempfile::tempdir().unwrap();
    let (a, b) = (stores("sqlite:pd.db"), stores("sqlite:b.db"));
    create_installation(three.path()).await;
    let doubtful = open(three.path(), "b.db");
    let note = StoreMarker { stores: Vec::new(), at: String::new(), is_restore: false };
    note.write(&doubtful, &JournalName::copying(), entry(1).id, entry(1).at).await.unwrap();
    let intakes = open(three.path(), "b-doors.db");
    let name = log("door/aa/commands");
    fill(&intakes, &name, 20).await;
    let odd = pd_store::journal::Entry { body: "odd".into(), ..entry(20) };
    intakes.append(&name, pd_store::journal::Seq(20), odd).await.unwrap();
    intakes.append(&name, pd_store::journal::Seq(21), entry(21)).await.unwrap();
    drop((doubtful, intakes));
    let differs = run(&new_move(&a, &b, three.path())).await.unwrap_err();
    assert!(
        matches!(&differs, Error::CopyDiffers(what) if what.contains("entry 20 of door/aa/commands")),
        "{differs}"
    );
    assert_eq!(in_files(two.path(), "pd").await, second);
}
