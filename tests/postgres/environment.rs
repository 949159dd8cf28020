//! Runs the real binary against different PostgreSQL setups: a connection pooler, TLS and passwords, resource
//! limits, and unsafe settings.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;

use pd_kit::postgres::{PORT, Server, find_program, new_address, shared, url};
use pd_kit::rig::{Rig, poll};
use pd_store::journal::{AppendResult, Error, Seq};

use super::{
    TIMEOUT, configuration, create, journals, offline, open, open_incident, retry_while_unavailable,
    triggered,
};
use pd_kit::certificate_authority::Authority;
use pd_kit::conformance::stores::{entry, journal_name};
use pd_kit::rig::disk::Disk;

/// Runs a command with this configuration.
fn with_configuration(rig: &Rig, configuration: &str, arguments: &[&str]) -> (i32, String) {
    fs::write(rig.home().join("pd.toml"), configuration).unwrap();
    offline(rig, arguments)
}

#[test]
fn server_runs_behind_pgbouncer_in_transaction_mode() {
    let server = shared();
    let pgbouncer = find_program("pgbouncer");
    let address = new_address();
    let settings = format!(
        "[databases]\npd = host={} port={PORT} user=pd\n[pgbouncer]\nlisten_addr = {address}\nlisten_port = {PORT}\n\
         unix_socket_dir =\nauth_type = any\npool_mode = transaction\ndefault_pool_size = 2\n",
        server.address
    );
    fs::write(server.machine.path("pgbouncer.ini"), settings).unwrap();
    let pooler = server.machine.spawn("pgbouncer", &format!("{} pgbouncer.ini", pgbouncer.display()));
    let url = url(&[address], &server.new_schema());
    let mut rig = Rig::prepare(&configuration(&url));
    assert!(
        poll(TIMEOUT, || rig.pd(&["store", "init", &url]).status.success()),
        "{}",
        server.machine.output("pgbouncer")
    );
    rig.up();
    (0..10).for_each(|number| open_incident(&rig, &format!("host-{number}")));
    let (code, output) = offline(&rig, &["backup", rig.home().join("backup").to_str().unwrap()]);
    assert_eq!(code, 0, "{output}");
    assert!(!rig.output().contains("disconnecting from the database"), "{}", rig.output());
    pooler.kill();
}

#[test]
fn server_connects_with_verified_tls_and_password_file() {
    let server = Server::start();
    let authority = Authority::generate();
    let rig = Rig::prepare("");
    let install = |name: &str, text: &str| {
        fs::write(server.machine.path("new"), text).unwrap();
        server.machine.run(&format!("install -m 600 new primary/{name}"));
    };
    let serve_certificate = |authority: &Authority, name: &str| {
        let (certificate, key) = authority.sign(name);
        install("server.crt", &certificate);
        install("server.key", &key);
        server.crash();
        server.up();
    };
    let url = server.new_url();
    let ca = rig.secret_file("ca.pem", &authority.pem());
    let settings = |ca: &str, password: &str| {
        let password = rig.secret_file("password", &format!("{password}\n"));
        format!("{}ca = {ca:?}\npassword_file = {password:?}\n", configuration(&url))
    };
    let assert_rejected = |settings: &str, reason: &str| {
        let (code, message) = with_configuration(&rig, settings, &["store", "init"]);
        assert!(code == 1 && message.contains(reason), "{reason}: {message}");
    };
    assert_rejected(&settings(&ca, "s3cret"), "does not support TLS");
    server.sql("ALTER ROLE pd PASSWORD 's3cret'");
    server.sql("ALTER SYSTEM SET ssl = on");
    install("ca.crt", &authority.pem());
    server.sql("ALTER SYSTEM SET ssl_ca_file = 'ca.crt'");
    install(
        "pg_hba.conf",
        "host all postgres 127.0.0.0/8 trust\nhostssl all pd 127.0.0.0/8 scram-sha-256 clientcert=verify-ca\n",
    );
    serve_certificate(&authority, "other.example");
    assert_rejected(&settings(&ca, "s3cret"), "not valid for name");
    serve_certificate(&authority, &server.address.to_string());
    assert_rejected(
        &settings(&rig.secret_file("other.pem", &Authority::generate().pem()), "s3cret"),
        "invalid peer certificate",
    );
    assert_rejected(&configuration(&format!("{url}&sslmode=require")), "invalid peer certificate");
    assert_rejected(&configuration(&url), "no encryption");
    assert_rejected(&settings(&ca, "s3cret"), "client certificate");
    let (certificate, key) = authority.sign("pd");
    let identity = format!(
        "cert = {:?}\nkey = {:?}\n",
        rig.secret_file("pd.pem", &certificate),
        rig.secret_file("pd.key", &key)
    );
    assert_rejected(&(settings(&ca, "wrong") + &identity), "password authentication failed");

    let settings = settings(&ca, "s3cret") + &identity;
    assert_eq!(with_configuration(&rig, &settings, &["store", "init"]).0, 0);
    let serving = Rig::start_with(&settings);
    open_incident(&serving, "secure");
    assert!(!(serving.output() + &serving.ok(&["status"])).contains("s3cret"));

    // Rotate the CA, the certificates and the password while the server is running.
    let renewed = Authority::generate();
    let (certificate, key) = renewed.sign("pd");
    for (name, text) in
        [("ca.pem", &*renewed.pem()), ("pd.pem", &certificate), ("pd.key", &key), ("password", "new")]
    {
        rig.secret_file(name, text);
    }
    server.sql("ALTER ROLE pd PASSWORD 'new'");
    install("ca.crt", &renewed.pem());
    serve_certificate(&renewed, &server.address.to_string());
    open_incident(&serving, "rotated");

    let assert_connects = |settings: &str| {
        let (code, output) = with_configuration(&rig, settings, &["store", "init"]);
        assert_eq!(code, 0, "{output}");
    };
    assert_connects(&settings.replace(&url, &format!("{url}&channel_binding=require")));
    serve_certificate(&renewed, "other.example");
    let verify_ca = settings.replace(&url, &format!("{url}&sslmode=verify-ca"));
    assert_connects(&verify_ca);
    assert_rejected(&format!("{verify_ca}tls_verify = 'full'"), "not valid for name");
    assert_rejected(&settings.replace(&url, &format!("{url}&sslmode=require")), "tls_verify");
    assert_connects(&format!("{settings}tls_verify = 'ca'"));
    serve_certificate(&authority, "other.example");
    assert_rejected(&format!("{settings}tls_verify = 'ca'"), "invalid peer certificate");
    assert_rejected(&verify_ca, "invalid peer certificate");
    assert_connects(&format!("{settings}tls_verify = 'none'"));
}

#[test]
fn x509_v1_certificate_is_rejected_with_a_fix_that_works() {
    let server = Server::start();
    let url = format!("{}&sslmode=require", server.new_url());
    let rig = Rig::prepare("");
    server.sql("ALTER SYSTEM SET ssl = on");
    let init_with_certificate = |options: &str| {
        server.machine.run(&format!(
            "openssl req -config /dev/null -newkey rsa:2048 -nodes -subj /CN=db {options} \
             -keyout primary/server.key -out primary/server.crt"
        ));
        server.crash();
        server.up();
        with_configuration(&rig, &format!("{}tls_verify = 'none'", configuration(&url)), &["store", "init"])
    };
    // Before OpenSSL had this option, every certificate without extensions was version 1.
    let has_option = rig.shell("openssl req -help 2>&1 | grep x509v1").status.success();
    let (code, output) = init_with_certificate(if has_option { "-x509v1" } else { "-x509" });
    assert!(code == 1 && output.contains("subjectAltName") && !output.contains("relax"), "{output}");
    let (code, output) = init_with_certificate("-x509 -addext subjectAltName=DNS:db");
    assert_eq!(code, 0, "{output}");
}

#[test]
fn server_connects_through_unix_socket_with_libpq_parameters() {
    let server = Server::start();
    fs::write(
        server.data().join("pg_hba.conf"),
        "local all all trust\nhost all postgres 127.0.0.0/8 trust\n",
    )
    .unwrap();
    server.sql("CREATE ROLE \"pd@ops\" LOGIN; CREATE SCHEMA pd AUTHORIZATION \"pd@ops\"");
    // Changing a setting also makes the server reload `pg_hba.conf`.
    server.set("fsync", "off");
    let parameters = "application_name=pager&connect_timeout=10&target_session_attrs=read-write";
    let url =
        format!("postgres://pd%40ops@/pd?host={}&port={PORT}&{parameters}", server.socket_dir().display());
    let mut rig = Rig::prepare(&configuration(&url).replace("\"none\"", "'storage'"));
    rig.add_arguments(&["--init"]);
    rig.up();
    open_incident(&rig, "local");
    assert_eq!(
        server.sql("SELECT DISTINCT usename FROM pg_stat_activity WHERE application_name = 'pager'"),
        "pd@ops"
    );
    let (code, output) = offline(&rig, &["store", "check"]);
    assert!(code == 0 && output.contains("`fsync` is off"), "{output}");
}

#[test]
fn documented_setup_sql_works_without_a_superuser() {
    let guide = include_str!("../../docs/operations/postgres.md");
    let (setup, _) = guide.split_once("```sql").unwrap().1.split_once("```").unwrap();
    let server = Server::start();
    server.sql("DROP ROLE pd; CREATE ROLE operator CREATEROLE; ALTER DATABASE pd OWNER TO operator");
    server.sql(&format!("SET SESSION AUTHORIZATION operator; {}", setup.replace('…', "s3cret")));
    Rig::prepare("").ok(&["store", "init", &url(&[server.address], "pd")]);
}

#[test]
fn unsafe_database_setup_is_rejected_with_suggested_fix() {
    let server = Server::start();
    let no_schema = url(&[server.address], "missing");
    let mut rig = Rig::prepare(&configuration(&no_schema));
    assert!(rig.try_up().unwrap_err().contains("run `pd store init`"));
    let (code, output) = offline(&rig, &["store", "init"]);
    assert!(code == 1 && output.contains("CREATE SCHEMA missing AUTHORIZATION \"pd\""), "{output}");
    server.sql("ALTER DATABASE pd OWNER TO pd");
    assert!(offline(&rig, &["store", "init"]).1.contains("created 10 tables"));
    assert!(offline(&rig, &["store", "init"]).1.contains("already initialized"));
    let (code, check_output) = offline(&rig, &["store", "check"]);
    assert!(code == 0 && check_output.contains("but not losing the database host"), "{check_output}");
    let undeclared = rig.pd(&["store", "check", &no_schema]);
    assert!(
        !undeclared.status.success()
            && String::from_utf8_lossy(&undeclared.stdout).contains("no synchronous standby")
    );

    server.set("fsync", "off");
    assert!(rig.try_up().unwrap_err().contains("`fsync` is off"));
    assert_eq!(offline(&rig, &["store", "check"]).0, 1);
    server.set("fsync", "on");
    server.sql("UPDATE missing.installation SET version = 2");
    assert!(rig.try_up().unwrap_err().contains("a newer release"));
}

#[test]
fn server_needs_one_database_connection_and_reports_when_it_has_none() {
    let server = Server::start();
    let url = server.new_url();
    let mut rig = Rig::prepare(&configuration(&url));
    rig.ok(&["store", "init", &url]);
    server.sql("ALTER ROLE pd CONNECTION LIMIT 1");
    rig.up();
    (0..5).for_each(|number| open_incident(&rig, &format!("host-{number}")));

    // Commit the limit before terminating connections, or `pd` would simply reconnect. Terminate repeatedly,
    // because a connection that is being opened at that moment escapes both the limit and the first termination.
    server.sql("ALTER ROLE pd CONNECTION LIMIT 0");
    let reports_reason = || {
        server.sql("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'pd'");
        String::from_utf8_lossy(&rig.get("/health").body).contains("too many connections")
    };
    rig.wait_until("the health check reports too many connections", TIMEOUT, reports_reason);
    assert_eq!(rig.trigger("refused").status, 503);
    server.sql("ALTER ROLE pd CONNECTION LIMIT -1");
    open_incident(&rig, "later");
    assert!(!triggered(&rig).contains("refused"));
}

#[tokio::test]
async fn append_to_full_disk_is_rejected_without_data_loss() {
    let disk = Disk::mount();
    let server = Server::start();
    for directory in [disk.path().parent().unwrap(), &disk.path()] {
        fs::set_permissions(directory, fs::Permissions::from_mode(0o777)).unwrap();
    }
    let space = disk.path().join("space").display().to_string();
    server.machine.run(&format!("mkdir {space}"));
    server.sql(&format!("CREATE TABLESPACE small OWNER pd LOCATION '{space}'"));
    server.sql("ALTER ROLE pd SET default_tablespace = small");
    let url = server.new_url();
    create(&url).await;
    let store = journals(&open(&url).await).await;
    let log = journal_name("a");
    assert_eq!(store.append(&log, Seq(0), entry(0, 100_000)).await, Ok(AppendResult::Appended));
    disk.fill();
    let rejected = store.append(&log, Seq(1), entry(1, 100_000)).await;
    assert!(matches!(rejected, Err(Error::NoSpace { .. })), "{rejected:?}");
    assert_eq!(store.entry(&log, Seq(0)).await, Ok(Some(entry(0, 100_000))));
    disk.free_space();
    assert_eq!(
        retry_while_unavailable(async || store.append(&log, Seq(1), entry(2, 100_000)).await).await,
        AppendResult::Appended
    );
}
