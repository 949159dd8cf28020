//! An installation with three servers, one in each datacenter, and the users that it pages.

use std::fs;
use std::time::Duration;

use pd_base::clock::{Clock as _, SystemClock};
use pd_base::config::{Cassandra, StoreUrl};
use pd_base::time::Timestamp;
use pd_store::cassandra::{Access, connect, default_replication, init};
use pd_wire::status::Status;
use rustix::process::Signal;
use serde_json::{Value, json};

use crate::cluster::{Cluster, DATACENTERS, Datacenter};
use crate::mocks::{http, smtp};
use crate::rig::{Context, Host, Rig, poll};

/// A generous timeout for every wait, because the machine may be busy with other tests.
const TIMEOUT: Duration = Duration::from_secs(180);
/// Number of users who are notified by email. Emails are bundled, so each user receives only a few messages.
const EMAIL_USERS: usize = 4;

/// The servers, and the mock receivers for their notifications.
pub struct Installation {
    /// One server per datacenter, in datacenter order.
    pub servers: Vec<Rig>,
    pub email: smtp::Server,
    pub hook: http::Server,
    /// The Cassandra keyspace, or an empty string on PostgreSQL.
    pub keyspace: String,
}

impl Installation {
    /// Starts a new installation in a new keyspace, and waits until each of its servers is ready.
    pub fn start(cluster: &Cluster) -> Self {
        Self::start_with(cluster, &DATACENTERS, EMAIL_USERS)
    }

    /// Starts an installation with servers only in the given datacenters, and with the given number of email users.
    pub fn start_with(cluster: &Cluster, datacenters: &[Datacenter], email_users: usize) -> Self {
        Self::start_with_options(cluster, datacenters, email_users, (&[], ""))
    }

    /// Like `start_with`, but passes extra arguments and configuration lines to the servers.
    pub fn start_with_options(
        cluster: &Cluster,
        datacenters: &[Datacenter],
        email_users: usize,
        (arguments, extra_config): (&[&str], &str),
    ) -> Self {
        Self::start_adjusted(cluster, datacenters, email_users, extra_config, &|rig| {
            rig.add_arguments(arguments)
        })
    }

    /// Like [`Self::start`], but with extra configuration lines.
    pub fn start_configured(cluster: &Cluster, extra_config: &str) -> Self {
        Self::start_with_options(cluster, &DATACENTERS, EMAIL_USERS, (&[], extra_config))
    }

    /// Like [`Self::start`], but runs the binary from another release.
    pub fn start_with_binary(cluster: &Cluster, program: &str) -> Self {
        Self::start_adjusted(cluster, &DATACENTERS, EMAIL_USERS, "", &|rig| rig.set_program(program))
    }

    pub(super) fn start_adjusted(
        cluster: &Cluster,
        datacenters: &[Datacenter],
        email_users: usize,
        extra_config: &str,
        adjust: &dyn Fn(&mut Rig),
    ) -> Self {
        let keyspace = cluster.keyspace_name();
        create_keyspace(&cluster.url(&keyspace, Datacenter::One));
        let email = smtp::Server::start_at(cluster.tests());
        let hook = http::Server::start_at(cluster.tests());
        let prepared = |home: &Datacenter| {
            let mut rig = prepare(cluster, &keyspace, *home, &email, extra_config);
            adjust(&mut rig);
            rig
        };
        let servers: Vec<_> = datacenters.iter().map(prepared).collect();
        Self { servers, email, hook, keyspace }.set_up(email_users)
    }

    /// Starts two servers on an empty PostgreSQL schema, with extra configuration lines.
    pub fn on_postgres(url: &str, extra_config: &str) -> Self {
        let email = smtp::Server::start();
        let hook = http::Server::start();
        let prepared = |home| {
            Rig::prepare(&(configuration(home, &format!("default = \"{url}\""), &email) + extra_config))
        };
        let servers = vec![prepared(Datacenter::One), prepared(Datacenter::Two)];
        servers[0].ok(&["store", "init", url]);
        Self { servers, email, hook, keyspace: String::new() }.set_up(EMAIL_USERS)
    }

    fn set_up(mut self, email_users: usize) -> Self {
        self.bootstrap();
        self.create_users(email_users);
        self.wait_ready();
        self
    }

    /// Starts the servers. The first server creates the installation, and the others get a copy of its key.
    fn bootstrap(&mut self) {
        let (first, others) = self.servers.split_first_mut().expect("at least one server");
        first.up();
        let wait_for_login = |rig: &Rig| poll(TIMEOUT, || responds_ok(rig, "/users/me"));
        assert!(wait_for_login(first), "the installation was not created\n{}", first.output());
        for other in others {
            other.create_data_dir();
            fs::copy(first.data().join("key"), other.data().join("key")).unwrap();
            other.use_credentials_of(first.context());
            other.up();
            assert!(wait_for_login(other), "a server does not know the installation\n{}", other.output());
        }
    }

    /// Creates one webhook user and the given number of email users. Every incident pages all of them
    /// simultaneously.
    fn create_users(&self, email_users: usize) {
        let rig = &self.servers[0];
        let mut users = vec![create_user(rig, "hook", "webhook_contact_method", &self.hook.url())];
        for number in 1..=email_users {
            let name = format!("mail{number}");
            users.push(create_user(rig, &name, "email_contact_method", &format!("{name}@example.com")));
        }
        let targets: Vec<Value> =
            users.iter().map(|id| json!({"id": id, "type": "user_reference"})).collect();
        let policy = rig.list("/escalation_policies", "escalation_policies")[0]["id"].clone();
        let rules = json!([{"escalation_delay_in_minutes": 30, "targets": targets}]);
        let change = json!({"escalation_policy": {"type": "escalation_policy", "escalation_rules": rules}});
        rig.rest("PUT", &format!("/escalation_policies/{}", policy.as_str().unwrap()), Some(&change));
    }

    /// Creates `count` services, each of which pages its own webhook user. Returns their routing keys.
    pub(super) fn create_services(&self, count: usize) -> Vec<String> {
        let rig = &self.servers[0];
        let make = |path: &str, name: &str, body: Value| {
            rig.rest("POST", path, Some(&json!({ name: body })))[name].clone()
        };
        let service = |number| {
            let name = format!("crowd {number}");
            let user =
                create_user(rig, &format!("crowd{number}"), "webhook_contact_method", &self.hook.url());
            let rules = json!([{"escalation_delay_in_minutes": 30, "targets": [{"id": user, "type": "user_reference"}]}]);
            let policy = json!({"type": "escalation_policy", "name": name, "escalation_rules": rules});
            let policy = make("/escalation_policies", "escalation_policy", policy);
            let policy = json!({"id": policy["id"], "type": "escalation_policy_reference"});
            let service = make(
                "/services",
                "service",
                json!({"type": "service", "name": name, "escalation_policy": policy}),
            );
            let path = format!("/services/{}/integrations", service["id"].as_str().unwrap());
            let integration = json!({"type": "events_api_v2_inbound_integration", "name": "Events API v2"});
            make(&path, "integration", integration)["integration_key"].as_str().unwrap().to_owned()
        };
        (0..count).map(service).collect()
    }

    /// Waits until every server accepts events, has loaded the installation, and appears in the other servers'
    /// status.
    pub fn wait_ready(&self) {
        for rig in &self.servers {
            let mut seen = String::new();
            let ready = poll(TIMEOUT, || {
                let status = status(rig);
                seen = format!("{status:?}");
                responds_ok(rig, "/health")
                    && status.is_some_and(|status| status.processes.len() == self.servers.len())
            });
            assert!(ready, "a server is not ready: {seen}\n{}", rig.output());
        }
    }

    pub(super) fn has_buffer(&self) -> bool {
        status(&self.servers[0])
            .is_some_and(|status| status.process.buffer.is_some_and(|buffer| buffer.enabled))
    }

    /// Returns the index of the server that runs the incidents stage, or 0 if no server reports running it.
    pub(super) fn worker(&self) -> usize {
        let runs_incidents = |rig: &Rig| work_of(rig).iter().any(|(stage, _)| stage == "incidents");
        let found = poll(Duration::from_secs(5), || self.servers.iter().any(runs_incidents));
        if found { self.servers.iter().position(runs_incidents).unwrap_or(0) } else { 0 }
    }

    /// Returns the index of the server that runs both stages and sends the webhooks, or `None` if that work is
    /// split across servers.
    pub(super) fn sole_worker(&self) -> Option<usize> {
        self.servers.iter().position(does_all_work)
    }

    /// Moves all work to one server by suspending the other servers. This ensures that the server that fails has
    /// all of the work. Otherwise, the measured failover time would be too low.
    pub(super) fn concentrate_work(&self) {
        let worker = self.worker();
        let others =
            || self.servers.iter().enumerate().filter(|(index, _)| *index != worker).map(|(_, rig)| rig);
        others().for_each(|rig| rig.signal(Signal::STOP));
        let clock = SystemClock::new();
        let has_all_work = poll(TIMEOUT, || {
            self.servers[worker].trigger(&format!("concentrate-{}", clock.now().as_millis()));
            std::thread::sleep(Duration::from_millis(200));
            does_all_work(&self.servers[worker])
        });
        others().for_each(|rig| rig.signal(Signal::CONT));
        assert!(has_all_work, "the only running server did not take over\n{}", self.output());
        self.wait_ready();
    }

    /// Returns the takeovers that the servers have logged since the given time, in chronological order.
    pub(super) fn takeovers_since(&self, since: Timestamp) -> Vec<Takeover> {
        let mut takeovers = Vec::new();
        for (server, rig) in self.servers.iter().enumerate() {
            takeovers.extend(rig.output().lines().filter_map(|line| Takeover::parse(server, line, since)));
        }
        takeovers.sort_by_key(|takeover| takeover.after);
        takeovers
    }

    pub(super) fn context(&self) -> &Context {
        self.servers[0].context()
    }

    pub fn addresses(&self) -> Vec<String> {
        self.servers.iter().map(|rig| rig.context().address.clone()).collect()
    }

    /// Returns the combined output of all servers.
    pub fn output(&self) -> String {
        let servers = self.servers.iter().zip(DATACENTERS);
        servers.map(|(rig, home)| format!("== server beside {}\n{}\n", home.name(), rig.output())).collect()
    }
}

/// A server's log line about taking over work.
pub(super) struct Takeover {
    pub(super) server: usize,
    /// The stage and the kind of work.
    pub(super) work: String,
    /// Time since the failure.
    pub(super) after: Duration,
}

impl Takeover {
    fn parse(server: usize, line: &str, since: Timestamp) -> Option<Self> {
        let (_, fields) = line.split_once("taking over work ")?;
        let at: jiff::Timestamp = line.split_whitespace().next()?.parse().ok()?;
        let at = Timestamp::from_millis(at.as_millisecond());
        let field = |name: &str| fields.split_whitespace().find_map(|field| field.strip_prefix(name));
        let work = format!("{} {}", field("stage=")?, field("duty=")?);
        (at >= since).then(|| Self { server, work, after: at.since(since) })
    }
}

/// Returns the work that a server is doing, as pairs of stage name and kind of work.
fn work_of(rig: &Rig) -> Vec<(String, String)> {
    let mut work = Vec::new();
    for stage in status(rig).map(|status| status.process.stages).unwrap_or_default() {
        work.extend(stage.works_on.unwrap_or_default().into_iter().map(|kind| (stage.name.clone(), kind)));
    }
    work
}

fn does_all_work(rig: &Rig) -> bool {
    let work = work_of(rig);
    [("incidents", "consuming"), ("notify", "consuming"), ("notify", "sending webhook")]
        .iter()
        .all(|(stage, kind)| work.contains(&((*stage).to_owned(), (*kind).to_owned())))
}

/// Creates the keyspace named in a store URL, along with its tables.
pub(crate) fn create_keyspace(url: &str) {
    let StoreUrl::Cassandra(url) = url.parse().unwrap() else { panic!("{url} is no cluster") };
    let access = Access { url, cassandra: Cassandra::default() };
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let mut last_error = String::new();
    // On a busy machine, freshly started nodes may not reach schema agreement before `pd` times out, so retry.
    let created = poll(TIMEOUT * 2, || {
        let result = runtime.block_on(async {
            let session = connect(&access).await.map_err(|error| error.to_string())?;
            let replication = default_replication(&session);
            init(&session, &access.url.keyspace, &replication).await.map_err(|error| error.to_string())
        });
        result.map_err(|error| last_error = error).is_ok()
    });
    assert!(created, "the keyspace was not created: {last_error}");
}

fn prepare(
    cluster: &Cluster,
    keyspace: &str,
    home: Datacenter,
    email: &smtp::Server,
    extra_config: &str,
) -> Rig {
    let store = format!("default = \"{}\"", cluster.url(keyspace, home));
    let mut rig = Rig::prepare(&format!("{}{extra_config}", configuration(home, &store, email)));
    let place = cluster.place(home);
    rig.set_host(Host { address: place.address, command: Box::new(move |program| place.command(program)) });
    rig
}

pub fn configuration(home: Datacenter, stores: &str, email: &smtp::Server) -> String {
    format!(
        "node = \"beside-{}\"\n[store]\n{stores}\n\
         [deliver.email]\nrelays = [\"smtp://{}\"]\nfrom = \"pd@example.com\"\ntimeout = \"3s\"\n\
         [deliver.webhook]\nallow = [\"127.0.0.0/8\", \"198.18.0.0/15\"]\ntimeout = \"3s\"\n",
        home.name(),
        email.address(),
    )
}

/// Creates a user with a single contact method that is notified immediately. Returns the user's ID.
fn create_user(rig: &Rig, name: &str, kind: &str, address: &str) -> String {
    let user = json!({"user": {"type": "user", "name": name, "email": format!("{name}@example.com")}});
    let created = rig.rest("POST", "/users", Some(&user));
    let user = created["user"]["id"].as_str().unwrap().to_owned();
    for list in ["notification_rules", "contact_methods"] {
        for item in rig.list(&format!("/users/{user}/{list}"), list) {
            rig.rest("DELETE", &format!("/users/{user}/{list}/{}", item["id"].as_str().unwrap()), None);
        }
    }
    let method = json!({"contact_method": {"type": kind, "address": address, "label": kind}});
    let created = rig.rest("POST", &format!("/users/{user}/contact_methods"), Some(&method));
    let rule = json!({"notification_rule": {
        "type": "assignment_notification_rule",
        "start_delay_in_minutes": 0,
        "urgency": "high",
        "contact_method": {"id": created["contact_method"]["id"], "type": kind},
    }});
    rig.rest("POST", &format!("/users/{user}/notification_rules"), Some(&rule));
    user
}

fn responds_ok(rig: &Rig, path: &str) -> bool {
    rig.request("GET", path, None).is_ok_and(|response| response.status == 200)
}

/// Returns the status that a server reports, or `None` if the request fails.
pub fn status(rig: &Rig) -> Option<Status> {
    let response = rig.request("GET", "/status", None).ok().filter(|response| response.status == 200)?;
    serde_json::from_value(response.json()["status"].clone()).ok()
}
