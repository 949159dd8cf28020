//! Backup, restore, recovery and journal inspection on real stores, using the functions that the CLI calls.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use pd_base::clock::{SharedClock, SystemClock};
use pd_pipeline::incidents::Incidents;
use pd_pipeline::stage::Replica;
use pd_server::config::Config;
use pd_server::offline::{self, Error, Installation, JournalQuery, RESTORED};
use pd_store::archive::{Archive as _, Filter};
use pd_store::journal::{JournalName, JournalStore};
use pd_store::sqlite::archive::SqliteArchive;
use pd_store::sqlite::journal::{Options, SqliteStore, copy_file};
use serde_json::Value;

use pd_kit::purge_fixture::Fixture;

/// A configuration with all journals in one file.
const ONE_FILE: &str = "[store]\ndoors = \"sqlite:pd.db\"\n";

fn installation(data: &Path, config: &str) -> Installation {
    Installation { config: Config::parse("test.toml", config).unwrap(), data: data.to_owned() }
}

fn clock() -> SharedClock {
    Arc::new(SystemClock::new())
}

fn open(path: PathBuf) -> Arc<SqliteStore> {
    Arc::new(SqliteStore::open(path, Options::default(), clock()).unwrap())
}

/// Creates a new installation in one file, with an archive. The fixture keeps the stores open.
async fn new_installation(data: &Path) -> (Arc<SqliteStore>, Fixture) {
    let store = open(data.join("pd.db"));
    let journal = Arc::clone(&store) as Arc<dyn JournalStore>;
    let fixture = Fixture::new(Arc::clone(&journal), journal, &data.join("key")).await;
    (store, fixture)
}

async fn state_lines(journal: &dyn JournalStore) -> Vec<Vec<u8>> {
    let replica = Replica::<Incidents>::load(journal, &JournalName::incidents()).await.unwrap();
    replica.lines().collect()
}

fn folder() -> tempfile::TempDir {
    tempfile::tempdir().unwrap()
}

fn findings(installation: &Installation, apply: bool) -> Vec<(String, String)> {
    let found = offline::recover(installation, apply).unwrap();
    found.into_iter().map(|finding| (finding.log, finding.problem)).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn backup_under_load_is_point_in_time_snapshot() {
    let from = folder();
    let to = folder();
    let backups = folder();
    let (_store, mut fixture) = new_installation(from.path()).await;
    let archive = SqliteArchive::open(&from.path().join("pd-archive.db"), clock()).unwrap();
    let live = installation(from.path(), ONE_FILE);
    let backup = backups.path().join("backup");

    let source = live.clone();
    let target = backup.clone();
    let copying = tokio::task::spawn_blocking(move || offline::backup(&source, &target).unwrap());
    let mut states = vec![state_lines(&*fixture.env.incidents).await];
    while !copying.is_finished() {
        fixture.accept("trigger", &["a", &format!("k{}", states.len())]).await;
        fixture.consume().await;
        fixture.notify().await;
        states.push(fixture.incidents.lines().collect());
    }
    let summary = copying.await.unwrap();
    assert_eq!(summary.files, 4, "the backup should contain the stores, archive, key, and manifest");
    drop((fixture, archive, _store));

    let restored = installation(&to.path().join("data"), ONE_FILE);
    let summary = offline::restore(&restored, &backup, false).unwrap();
    assert_eq!(summary.path, restored.data);
    assert_eq!(fs::read(restored.data.join("key")).unwrap(), fs::read(from.path().join("key")).unwrap());
    assert!(restored.data.join(RESTORED).is_file());
    assert_eq!(findings(&restored, false), []);
    let store = open(restored.data.join("pd.db"));
    let state = state_lines(&*store).await;
    assert!(states.contains(&state), "the backup should match a single consistent state");
    let archive = SqliteArchive::open(&restored.data.join("pd-archive.db"), clock()).unwrap();
    assert_eq!(archive.count(&Filter::default()).await, Ok(0));
}

#[tokio::test(flavor = "multi_thread")]
async fn interrupted_backup_never_appears_under_final_name() {
    let from = folder();
    let backups = folder();
    let _running = new_installation(from.path()).await;
    let live = installation(from.path(), ONE_FILE);
    let (backup, partial) = (backups.path().join("backup/"), backups.path().join("backup.partial"));

    fs::create_dir(&partial).unwrap();
    let error = offline::backup_atomically(&live, &backup).unwrap_err();
    assert!(matches!(&error, Error::UnfinishedBackup(path) if *path == partial), "{error}");
    assert!(!backup.exists());

    fs::remove_dir(&partial).unwrap();
    assert_eq!(offline::backup_atomically(&live, &backup).unwrap().path, backup);
    assert!(backup.join("key").is_file() && !partial.exists());
}

#[tokio::test(flavor = "multi_thread")]
async fn backup_of_separate_stores_is_consistent() {
    const CONFIG: &str = "[store]\ndefault = \"sqlite:stages.db\"\ndoors = \"sqlite:doors.db\"";
    let from = folder();
    let backups = folder();
    let intakes = open(from.path().join("doors.db"));
    let stages = open(from.path().join("stages.db"));
    let mut fixture = Fixture::new(intakes, stages, &from.path().join("key")).await;
    let live = installation(from.path(), CONFIG);
    let backup = backups.path().join("backup");
    let source = live.clone();
    let target = backup.clone();
    let copying = tokio::task::spawn_blocking(move || offline::backup(&source, &target).unwrap());
    while !copying.is_finished() {
        fixture.accept("trigger", &["a"]).await;
        fixture.consume().await;
    }
    copying.await.unwrap();
    drop(fixture);
    let restored = installation(&backups.path().join("data"), CONFIG);
    offline::restore(&restored, &backup, false).unwrap();
    assert_eq!(findings(&restored, false), []);

    let other = installation(&backups.path().join("other"), ONE_FILE);
    let rejected = offline::restore(&other, &backup, false).unwrap_err();
    assert!(matches!(rejected, Error::StoresDiffer(_)), "{rejected}");
}

#[tokio::test(flavor = "multi_thread")]
async fn restore_overwrites_data_only_with_replace_flag_and_intact_backup() {
    let from = folder();
    let backups = folder();
    let (store, mut fixture) = new_installation(from.path()).await;
    let live = installation(from.path(), ONE_FILE);
    let backup = backups.path().join("backup");
    offline::backup(&live, &backup).unwrap();
    assert!(matches!(offline::backup(&live, &backup), Err(Error::BackupExists(_))));
    let backed_up = fixture.incidents.lines().collect::<Vec<_>>();
    fixture.accept("trigger", &["later"]).await;
    fixture.consume().await;

    let in_use = offline::restore(&live, &backup, true).unwrap_err();
    assert!(matches!(in_use, Error::InUse(_)), "{in_use}");
    drop((store, fixture));
    let exists = offline::restore(&live, &backup, false).unwrap_err();
    assert!(matches!(exists, Error::Exists(_)), "{exists}");
    assert!(!from.path().join(RESTORED).exists());

    let summary = offline::restore(&live, &backup, true).unwrap();
    let store = open(from.path().join("pd.db"));
    assert_eq!(state_lines(&*store).await, backed_up);
    drop(store);
    let replaced: Vec<_> = fs::read_dir(from.path())
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .filter(|path| path.file_name().unwrap().to_string_lossy().starts_with("replaced-"))
        .collect();
    assert_eq!(replaced, [summary.replaced.unwrap()]);
    let old = state_lines(&*open(replaced[0].join("pd.db"))).await;
    assert_ne!(old, backed_up, "the replaced file should be kept next to the new one");

    let key = backup.join("key");
    let original = fs::read(&key).unwrap();
    fs::write(&key, "other").unwrap();
    let damaged = offline::restore(&live, &backup, true).unwrap_err();
    assert_eq!(
        damaged.to_string(),
        format!("{} is not a complete backup: checksum mismatch in `key`", backup.display())
    );
    fs::write(&key, original).unwrap();
    fs::remove_file(backup.join("backup.json")).unwrap();
    assert!(matches!(offline::restore(&live, &backup, true), Err(Error::NotABackup { .. })));
    assert_eq!(
        state_lines(&*open(from.path().join("pd.db"))).await,
        backed_up,
        "the existing file should be unchanged"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn events_written_to_rolled_back_intake_store_are_processed_after_recovery() {
    const CONFIG: &str = "[store]\ndefault = \"sqlite:stages.db\"\ndoors = \"sqlite:doors.db\"";
    let data = folder();
    let path = |name: &str| data.path().join(name);
    let stages = open(path("stages.db"));
    let mut fixture =
        Fixture::new(open(path("doors.db")), Arc::clone(&stages) as Arc<dyn JournalStore>, &path("key"))
            .await;
    for key in ["a", "b", "c"] {
        fixture.accept("trigger", &[key]).await;
        fixture.consume().await;
        if key == "a" {
            copy_file(&path("doors.db"), &path("old.db")).unwrap();
        }
    }
    let live = installation(data.path(), CONFIG);
    assert_eq!(findings(&live, false), []);

    // The intake store is lost and replaced by an older copy, which lacks `b` and `c`. Then `d` arrives.
    fixture.env.intakes = Arc::new(pd_kit::memory::journal::MemoryStore::new().handle(0));
    for suffix in ["", "-wal", "-shm"] {
        drop(fs::remove_file(path(&format!("doors.db{suffix}"))));
    }
    fs::rename(path("old.db"), path("doors.db")).unwrap();
    fixture.env.intakes = open(path("doors.db"));
    fixture.clock.advance(Duration::from_secs(1));
    fixture.accept("trigger", &["d"]).await;
    fixture.env.intakes = Arc::new(pd_kit::memory::journal::MemoryStore::new().handle(0));

    let log = JournalName::intake_events(fixture.intake);
    let expected = vec![(
        "incidents".to_owned(),
        format!("{log} was read up to entry 3 but ends at entry 2: 1 entries are missing"),
    )];
    assert_eq!(findings(&live, false), expected);
    assert_eq!(findings(&live, false), expected, "a check without repair should not change the findings");
    assert!(!path(RESTORED).exists());
    let in_use = offline::recover(&live, true).unwrap_err();
    assert!(in_use.hint().is_some(), "{in_use}");

    fixture.env.incidents = Arc::new(pd_kit::memory::journal::MemoryStore::new().handle(0));
    fixture.env.notify = Arc::clone(&fixture.env.incidents);
    drop(stages);
    assert_eq!(findings(&live, true), expected);
    assert!(path(RESTORED).exists(), "the restore marker should exist so that a new epoch begins");
    assert_eq!(findings(&live, false), []);

    // The stage continues: `d` opens an incident, and nothing is read twice.
    let stages = open(path("stages.db"));
    fixture.env.intakes = open(path("doors.db"));
    fixture.env.incidents = Arc::clone(&stages) as Arc<dyn JournalStore>;
    let incidents = JournalName::incidents();
    fixture.incidents = Replica::load(&*stages, &incidents).await.unwrap();
    fixture.consume().await;
    let titles: Vec<_> =
        fixture.incidents.state.incidents.values().map(|i| i.alerts[0].dedup_key.to_string()).collect();
    assert_eq!(titles, ["a", "b", "c", "d"]);
    let events: u64 = fixture.incidents.state.incidents.values().map(|i| i.alerts[0].events).sum();
    assert_eq!(events, 4);
}

#[tokio::test(flavor = "multi_thread")]
async fn journals_can_be_printed_while_store_is_in_use() {
    let data = folder();
    let (_store, mut fixture) = new_installation(data.path()).await;
    fixture.accept("trigger", &["a", "b"]).await;
    fixture.consume().await;
    let live = installation(data.path(), ONE_FILE);
    let print = |log: Option<&str>, from, limit| -> Result<Vec<Value>, Error> {
        let query = JournalQuery { journal: log.map(str::to_owned), from, limit };
        let mut lines = Vec::new();
        offline::journal(&live, &query, &mut |line| {
            lines.push(line);
            Ok(())
        })?;
        Ok(lines)
    };
    let list = print(None, None, 100).unwrap();
    let events = JournalName::intake_events(fixture.intake).to_string();
    let names: Vec<_> = list.iter().map(|line| line["log"].as_str().unwrap()).collect();
    assert_eq!(names, [&*events, "door/index", "incidents"]);
    assert_eq!(list[0]["next"], 1);

    let entries = print(Some(&events), None, 100).unwrap();
    assert_eq!(entries.len(), 1);
    assert_eq!(entries[0]["events"][1]["body"]["dedup_key"], "b");
    let intakes = print(Some("door/index"), None, 100).unwrap();
    assert_eq!(intakes[0]["doors"][0]["node"], "here");
    let facts = print(Some("incidents"), Some(1), 100).unwrap();
    assert_eq!((facts.len(), &facts[0]["seq"]), (2, &Value::from(1)));
    assert!(facts[1]["cursors"][&events]["next"] == 1);
    assert!(facts[1]["facts"].to_string().contains("IncidentOpened"), "{}", facts[1]);
    assert_eq!(print(Some("incidents"), None, 1).unwrap().len(), 1);
    assert!(matches!(print(Some("nothing"), None, 1), Err(Error::NoJournal(_))));

    let nowhere = installation(&data.path().join("nowhere"), ONE_FILE);
    assert!(matches!(offline::recover(&nowhere, true), Err(Error::NoInstallation(_))));
    assert!(!nowhere.data.exists());
}
