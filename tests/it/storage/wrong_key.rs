//! A server on SQLite that starts with the wrong key file.

use pd_kit::mocks::http::Server;
use pd_kit::office::{LIMIT, assert_contains_all};
use pd_kit::rig::Rig;

use crate::support::shell::{run, run_expecting};

const WRONG_KEY: &[u8] = b"AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=\n";
const ALLOW_WEBHOOKS: &str = "[deliver.webhook]\nallow = ['127.0.0.0/8']\n";

fn restart_with_key(rig: &mut Rig, key: &[u8]) {
    rig.keep_address();
    assert_eq!(rig.term(), Some(0));
    std::fs::write(rig.data().join("key"), key).unwrap();
    rig.listen().unwrap();
}

/// Creates a user, and returns the webhook receiver that pages them.
fn add_user(rig: &Rig, name: &str) -> Server {
    let phone = Server::start();
    let url = phone.url();
    run(
        rig,
        &format!(
            "pd user create {name}@example.org
             pd user contact add {name} webhook {url}; pd user rule add {name} webhook"
        ),
    );
    phone
}

fn wait_for_page(rig: &Rig, phone: &Server, title: &str) {
    rig.wait_until("the page arrives", LIMIT, || {
        phone.requests().iter().any(|request| request.json().to_string().contains(title))
    });
}

#[test]
fn escalation_is_delivered_once_the_right_key_is_back() {
    let mut rig = Rig::start_alone(ALLOW_WEBHOOKS);
    let [bob, cleo] = ["bob", "cleo"].map(|name| add_user(&rig, name));
    run(&rig, "pd policy create ops bob cleo; pd service create shop --policy ops");
    run(&rig, "pd trigger 'checkout is down' --service shop --dedup-key checkout");
    wait_for_page(&rig, &bob, "checkout is down");
    let right_key = std::fs::read(rig.data().join("key")).unwrap();

    restart_with_key(&mut rig, WRONG_KEY);
    run(&rig, "pd escalate checkout");
    restart_with_key(&mut rig, &right_key);

    wait_for_page(&rig, &cleo, "checkout is down");
    let log = run(&rig, "pd log checkout");
    assert!(!log.contains("cannot decrypt"), "{log}");
}

#[test]
fn commands_that_need_the_key_are_rejected() {
    let mut rig = Rig::start_alone(ALLOW_WEBHOOKS);
    restart_with_key(&mut rig, WRONG_KEY);
    for command in ["pd webhook create http://127.0.0.1:1", "pd user test me", "pd export"] {
        let output = run_expecting(&rig, 6, command);
        assert_contains_all(&output, &["wrong key", "restore the key"]);
    }
}

#[test]
fn backup_without_a_key_says_where_to_find_one() {
    let rig = Rig::start_alone("");
    std::fs::remove_file(rig.data().join("key")).unwrap();
    assert_contains_all(&run_expecting(&rig, 1, "pd backup --data data saved"), &["from a working server"]);
}

#[test]
fn wrong_key_is_reported_by_the_server_its_backup_and_a_restore() {
    let mut rig = Rig::start_alone("");
    restart_with_key(&mut rig, WRONG_KEY);
    assert_contains_all(&run_expecting(&rig, 1, "pd status"), &["not ready", "wrong key", "or a backup"]);

    assert_contains_all(&run(&rig, "pd backup --data data saved"), &["warning: wrong key"]);
    assert_contains_all(
        &run_expecting(&rig, 1, "pd backup --data data - > saved.tar"),
        &["wrong key", "from a working server"],
    );
    assert_contains_all(
        &run(&rig, "pd restore --data typo --replace saved"),
        &["key file cannot decrypt", "there was no data to replace"],
    );
    assert_contains_all(
        &run(&rig, "pd restore --data typo --replace saved"),
        &["the previous key file may be the right one", "replaced-"],
    );
}
