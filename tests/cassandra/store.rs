//! Helpers that open stores on the test cluster. Tests share one keyspace unless they need to alter it. Each test
//! uses its own namespaces within the keyspace.

use std::ops::Deref;
use std::sync::atomic::{AtomicI32, Ordering};
use std::sync::{Arc, OnceLock};

use pd_base::clock::SystemClock;
use pd_base::config::{Cassandra, StoreUrl};
use pd_base::ids::SystemIds;
use pd_kit::cluster::{Datacenter, Shared, shared};
use pd_store::cassandra::{Access, Store, connect, default_replication, init};
use pd_store::shared::archive::SharedArchive;
use pd_store::shared::{Database, Namespace, SharedJournals};
use tokio::sync::{Semaphore, SemaphorePermit};

/// A store on the test cluster, together with a guard for non-exclusive access to the cluster.
pub(crate) struct OnCluster {
    pub(crate) store: Arc<Store>,
    _permit: SemaphorePermit<'static>,
    _cluster: Option<Shared>,
}

impl Deref for OnCluster {
    type Target = Arc<Store>;

    fn deref(&self) -> &Arc<Store> {
        &self.store
    }
}

/// Limits how many tests use the cluster concurrently, because its nodes share the machine's few cores.
static CONCURRENT_TESTS: Semaphore = Semaphore::const_new(2);

/// Opens a store in the shared keyspace.
pub(crate) async fn store() -> OnCluster {
    static KEYSPACE: OnceLock<String> = OnceLock::new();
    let permit = CONCURRENT_TESTS.acquire().await.unwrap();
    let (cluster, url) = find_cluster(Datacenter::One);
    let name = KEYSPACE.get_or_init(|| {
        let name = keyspace_name(cluster.as_ref());
        let access = access(&url(&name));
        std::thread::spawn(move || {
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
            runtime.block_on(async {
                let session = connect(&access).await.unwrap();
                init(&session, &access.url.keyspace, &default_replication(&session)).await.unwrap();
            });
        })
        .join()
        .unwrap();
        name
    });
    let store = open(&access(&url(name))).await.unwrap();
    OnCluster { store, _permit: permit, _cluster: cluster }
}

type Url = Box<dyn Fn(&str) -> String + Send>;

fn find_cluster(datacenter: Datacenter) -> (Option<Shared>, Url) {
    if let Ok(hosts) = std::env::var("PD_TEST_CASSANDRA") {
        return (None, Box::new(move |name| format!("cassandra://{hosts}/{name}")));
    }
    let cluster = shared();
    let url = cluster.url("KEYSPACE", datacenter);
    (Some(cluster), Box::new(move |name| url.replace("KEYSPACE", name)))
}

fn keyspace_name(cluster: Option<&Shared>) -> String {
    match cluster {
        Some(cluster) => cluster.keyspace_name(),
        None => format!("pd_t{}", std::process::id()),
    }
}

/// Returns the access settings for the keyspace in `url`.
pub(crate) fn access(url: &str) -> Access {
    let StoreUrl::Cassandra(url) = url.parse().unwrap() else { panic!("{url} is no cluster") };
    Access { url, cassandra: Cassandra::default() }
}

pub(crate) async fn open(access: &Access) -> Result<Arc<Store>, pd_store::cassandra::OpenError> {
    Store::open(access, Arc::new(SystemClock::new()), Arc::new(SystemIds)).await
}

/// Returns an unused namespace.
pub(crate) fn namespace() -> Namespace {
    static NEXT: AtomicI32 = AtomicI32::new(100);
    Namespace(NEXT.fetch_add(1, Ordering::Relaxed))
}

pub(crate) async fn journal(store: &Arc<Store>, namespace: Namespace) -> Arc<dyn SharedJournals> {
    Database::Cassandra(Arc::clone(store)).journals(namespace).await.unwrap()
}

pub(crate) async fn archive(store: &Arc<Store>, namespace: Namespace) -> SharedArchive {
    Database::Cassandra(Arc::clone(store)).archive(namespace).await.unwrap()
}

/// Opens a second session on the same keyspace, as another process would.
pub(crate) async fn another_session(store: &Arc<Store>) -> Arc<Store> {
    open(&access(store.name())).await.unwrap()
}
