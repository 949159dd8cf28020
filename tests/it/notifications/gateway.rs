//! End-to-end tests of replies to pages that are sent through a gateway.

use std::fs;

use pd_kit::mocks::gateway::{Provider, SECRET, Server};
use pd_kit::mocks::gateway_examples::{example, program};
use pd_kit::office::LIMIT;
use pd_kit::rig::Rig;
use pd_kit::rig::http::Connection;
use serde_json::{Value, json};
use url::form_urlencoded;

use super::paging::{outcomes, page_by, status};

/// Posts a form to `url` as the provider would, and returns the status and the response text.
fn call(rig: &Rig, url: &str, form: &[(&str, &str)]) -> (u16, String) {
    let path = url.strip_prefix(&rig.url()).unwrap_or(url);
    let body = form_urlencoded::Serializer::new(String::new()).extend_pairs(form).finish();
    let mut connection = Connection::open(&rig.context().address).unwrap();
    let response = connection.request("POST", path, "", Some(body.as_bytes())).unwrap();
    (response.status, response.to_string())
}

#[test]
fn gateway_supports_pages_replies_and_delivery_reports() {
    let server = Server::start(Provider::Elks);
    let mut rig = Rig::prepare("");
    let elks = example("46elks");
    let script = format!("cat > {}/page\necho done\n", rig.home().display());
    let reply_config = format!(
        "[deliver.gateway.own.answers]\nsecret_file = '{}/46elks-answers'\ntext = '{{{{ form.text }}}}'\nid = '{{{{ form.id }}}}'\n\
         undelivered = 'form.failed'\nreceipt = '{{{{ form.failed }}}}'",
        rig.home().display()
    );
    let own = program(rig.home(), &script, &reply_config);
    rig.configure(&format!("{}\n{own}", elks.config(&server.url(), rig.home())));
    rig.set_env("PD_LOG", "trace");
    rig.up();

    page_by(&rig, "sms_contact_method", "ann", "+46700000001", None);
    assert_eq!(rig.trigger("first").status, 202);
    rig.wait_until("it is sent", LIMIT, || {
        outcomes(&rig, "sms", 1) == [("success".to_owned(), elks.receipt.to_owned())]
    });
    let reply_path = format!("/answers/gateway?name=46elks&secret={SECRET}");
    let reply = [("id", "s1"), ("from", "+46700000001"), ("message", "4")];
    assert_eq!(call(&rig, &reply_path.replace(SECRET, "guess"), &reply).0, 403);
    let long = [("id", "s0"), ("from", "+46700000001"), ("message", &"#1 ".repeat(8000))];
    let early =
        [("id", "s2"), ("from", "+46700000001"), ("message", "6"), ("created", "2020-01-01T00:00:00")];
    let (code, body) = call(&rig, &reply_path, &long);
    assert!(code == 200 && body.contains("Nothing was done"), "{code} {body}");
    assert_eq!(call(&rig, &reply_path, &early).0, 200);
    assert_eq!(status(&rig, 1), "triggered");
    for _ in 0..2 {
        let (code, body) = call(&rig, &reply_path, &reply);
        assert!(code == 200 && body.contains("acknowledged by you"), "{code} {body}");
    }
    assert_eq!(status(&rig, 1), "acknowledged");

    // The provider reports a failed delivery to the callback URL that was in the request.
    page_by(&rig, "sms_contact_method", "bob", "+46700000002", None);
    assert_eq!(rig.trigger("second").status, 202);
    rig.wait_until("it is sent", LIMIT, || !outcomes(&rig, "sms", 2).is_empty());
    let request = server.requests().pop().unwrap();
    let form: Vec<(String, String)> = form_urlencoded::parse(&request.body).into_owned().collect();
    let report = form.into_iter().find(|(name, _)| name == "whendelivered").unwrap().1;
    assert!(report.starts_with(&rig.url()), "{report}");
    assert_eq!(call(&rig, &report, &[("id", "of a second part"), ("status", "failed")]).0, 200);
    assert_eq!(outcomes(&rig, "sms", 2).len(), 1);
    assert_eq!(call(&rig, &report, &[("id", elks.receipt), ("status", "failed")]).0, 200);
    rig.wait_until("the report is recorded", LIMIT, || {
        outcomes(&rig, "sms", 2).iter().any(|(status, _)| status == "undelivered")
    });

    page_by(&rig, "gateway_contact_method", "cid", "own:cids-pager", None);
    assert_eq!(rig.trigger("third").status, 202);
    rig.wait_until("it is sent", LIMIT, || {
        outcomes(&rig, "gateway", 3) == [("success".to_owned(), "done".to_owned())]
    });
    let page: Value = serde_json::from_slice(&fs::read(rig.home().join("page")).unwrap()).unwrap();
    assert_eq!((&page["to"], &page["number"]), (&json!("cids-pager"), &json!(3)));
    // The callback URL identifies the message, so the request does not need to include the sender's address.
    let callback = page["callback_url"].as_str().unwrap();
    assert_eq!(call(&rig, callback, &[("failed", "done")]).0, 200);
    rig.wait_until("the report is recorded", LIMIT, || {
        outcomes(&rig, "gateway", 3).iter().any(|(status, _)| status == "undelivered")
    });
    assert_eq!(call(&rig, callback, &[("id", "k1"), ("text", "ack, on my way")]).0, 200);
    assert_eq!(status(&rig, 3), "acknowledged");
    assert_eq!(rig.list("/incidents/3/notes", "notes")[0]["content"], "on my way");
    let about_first = server.accepted().iter().filter(|text| text.contains("disk of first")).count();
    assert_eq!(about_first, 1, "{:?}", server.accepted());
    let log = rig.output();
    assert_eq!(log.lines().find(|line| line.contains(SECRET)), None, "the secret is in the log");
}
