//! Model-based testing for archives. For any random sequence of writes, expirations and queries, a store must
//! return the same results as the in-memory model.

use crate::archived::{Closed, at, event, key, service, user};
use crate::memory::archive::MemoryArchive;
use pd_domain::id::IncidentNumber;
use pd_domain::user::Urgency;
use pd_store::archive::{Archive, Filter, Sort, SortBy};
use pd_store::shared::archive::SharedArchive;
use pd_store::shared::{Database, Namespace};
use proptest::collection::vec;
use proptest::option;
use proptest::prelude::*;
use proptest::sample::subsequence;

#[derive(Clone, Debug)]
pub enum Step {
    Put(Vec<Closed>),
    Events(Vec<(u128, u64, u32, i64)>),
    Expire(i64, usize),
    Query(Filter, Sort, usize),
    Reopen,
}

fn urgency() -> impl Strategy<Value = Urgency> {
    prop_oneof![Just(Urgency::High), Just(Urgency::Low)]
}

fn text() -> impl Strategy<Value = String> {
    prop_oneof![Just("a"), Just("b"), Just("ü"), Just("nul\0nul"), Just("")].prop_map(str::to_owned)
}

fn closed() -> impl Strategy<Value = Closed> {
    // These incident numbers fall into three different chunks of the archive's index.
    let number = prop_oneof![1u64..30, 1015u64..1035, 5000u64..5004];
    let users = (subsequence(vec![1u16, 2, 3], 0..=3), option::of(1u16..5));
    (
        (number, 1u32..4, 1u16..5, urgency()),
        (0i64..50, 0i64..50),
        users,
        option::of(text()),
        option::of(text()),
    )
        .prop_map(
            |(
                (number, revision, service, urgency),
                (created_at, duration),
                users,
                incident_key,
                dedup_key,
            )| {
                let resolved_at = created_at + duration;
                let (assigned, resolved_by) = users;
                Closed {
                    number,
                    revision,
                    service,
                    urgency,
                    created_at,
                    resolved_at,
                    assigned,
                    resolved_by,
                    incident_key,
                    dedup_key,
                }
            },
        )
}

fn filter() -> impl Strategy<Value = Filter> {
    (
        prop_oneof![2 => Just(vec![]), 3 => vec(1u16..6, 1..3)],
        prop_oneof![2 => Just(vec![]), 3 => vec(urgency(), 1..3)],
        prop_oneof![2 => Just(vec![]), 3 => vec(1u16..6, 1..3)],
        option::weighted(0.2, text()),
        option::of(0i64..50),
        option::of(0i64..60),
    )
        .prop_map(|(services, urgencies, users, text, since, until)| Filter {
            services: services.into_iter().map(service).collect(),
            urgencies,
            key: text.as_deref().map(key),
            users: users.into_iter().map(user).collect(),
            since: since.map(at),
            until: until.map(at),
        })
}

fn sort() -> impl Strategy<Value = Sort> {
    let by = prop_oneof![Just(SortBy::Number), Just(SortBy::ResolvedAt), Just(SortBy::Urgency)];
    let field = (by, any::<bool>());
    (field.clone(), proptest::option::of(field)).prop_map(|((by, descending), then)| Sort {
        by,
        descending,
        then,
    })
}

pub fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        4 => vec(closed(), 1..20).prop_map(Step::Put),
        1 => vec((1u128..3, 0u64..3, 0u32..3, 0i64..100), 1..6).prop_map(Step::Events),
        1 => (0i64..100, 0usize..8).prop_map(|(before, max)| Step::Expire(before, max)),
        6 => (filter(), sort(), 0usize..30).prop_map(|(filter, sort, max)| Step::Query(filter, sort, max)),
        1 => Just(Step::Reopen),
    ]
}

/// An archive that can be closed and reopened.
#[expect(async_fn_in_trait, reason = "tests do not send these futures to other threads")]
pub trait TestedArchive {
    fn archive(&self) -> &dyn Archive;
    async fn reopen(self) -> Self;
}

pub struct Shared(SharedArchive, Database, Namespace);

impl Shared {
    pub async fn open(database: Database, namespace: Namespace) -> Self {
        Self(database.archive(namespace).await.unwrap(), database, namespace)
    }
}

impl TestedArchive for Shared {
    fn archive(&self) -> &dyn Archive {
        &self.0
    }

    async fn reopen(self) -> Self {
        Self::open(self.1, self.2).await
    }
}

pub async fn play(mut subject: impl TestedArchive, steps: Vec<Step>) -> Result<(), TestCaseError> {
    let model = MemoryArchive::new();
    for step in steps {
        let archive = subject.archive();
        match step {
            Step::Put(incidents) => {
                let incidents: Vec<_> = incidents.iter().map(Closed::build).collect();
                model.put(incidents.clone()).await.unwrap();
                archive.put(incidents).await.unwrap();
            }
            Step::Events(events) => {
                let events: Vec<_> = events.into_iter().map(|(d, s, i, t)| event(d, s, i, t)).collect();
                model.put_events(events.clone()).await.unwrap();
                archive.put_events(events).await.unwrap();
            }
            Step::Expire(before, max) => {
                let removed = archive.expire(at(before), max).await.unwrap();
                prop_assert_eq!(removed, model.expire(at(before), max).await.unwrap());
            }
            Step::Query(filter, sort, max) => compare_lists(archive, &model, &filter, sort, max).await?,
            Step::Reopen => subject = subject.reopen().await,
        }
    }
    subject = subject.reopen().await;
    compare_content(subject.archive(), &model).await
}

async fn compare_lists(
    archive: &dyn Archive,
    model: &dyn Archive,
    filter: &Filter,
    sort: Sort,
    max: usize,
) -> Result<(), TestCaseError> {
    let rows = archive.rows(filter, sort, max).await.unwrap();
    prop_assert_eq!(rows, model.rows(filter, sort, max).await.unwrap());
    prop_assert_eq!(archive.count(filter).await.unwrap(), model.count(filter).await.unwrap());
    let services = &filter.services;
    prop_assert_eq!(archive.latest(services).await.unwrap(), model.latest(services).await.unwrap());
    Ok(())
}

/// Compares the results for every number, key and address that the generated steps can use.
async fn compare_content(archive: &dyn Archive, model: &dyn Archive) -> Result<(), TestCaseError> {
    compare_lists(archive, model, &Filter::default(), Sort::default(), 1000).await?;
    for number in (1..30).chain(1015..1035).chain(5000..5004).map(IncidentNumber::new) {
        prop_assert_eq!(archive.get(number).await.unwrap(), model.get(number).await.unwrap());
    }
    for text in ["a", "b", "ü", "nul\0nul", "", "c"] {
        let key = key(text);
        let max = 5;
        prop_assert_eq!(archive.by_key(&key, max).await.unwrap(), model.by_key(&key, max).await.unwrap());
    }
    for (intake, seq, index) in (1..3).flat_map(|d| (0..3).flat_map(move |s| (0..3).map(move |i| (d, s, i))))
    {
        let address = event(intake, seq, index, 0).address;
        prop_assert_eq!(archive.event(address).await.unwrap(), model.event(address).await.unwrap());
    }
    Ok(())
}
