//! Creates the overrides of an import: files do not hold them.

use std::collections::BTreeMap;

use http::Method;
use pd_base::kind::Kind;
use pd_base::time::Timestamp;
use pd_client::{Client, Request, pages};
use pd_import::ImportedOverride;
use serde_json::{Value, json};

use crate::loose::{items, text};
use crate::output::Bar;

/// Creates missing overrides. Returns how many it created, and how many existed.
pub(super) async fn import_overrides(
    client: &Client,
    covers: &[ImportedOverride],
    left: &mut Vec<String>,
    bar: &Bar,
) -> anyhow::Result<(usize, usize)> {
    if covers.is_empty() {
        return Ok((0, 0));
    }
    let schedules = ids_by_field(client, Kind::Schedule, "name").await?;
    let users = ids_by_field(client, Kind::User, "email").await?;
    let (mut made, mut there) = (0, 0);
    for (done, cover) in covers.iter().enumerate() {
        bar.show("overrides", done as u64, covers.len() as u64);
        let ids = (schedules.get(&cover.schedule.to_lowercase()), users.get(&cover.user.to_lowercase()));
        let (Some(schedule), Some(user)) = ids else {
            left.push(format!("an override of schedule `{}` for {}", cover.schedule, cover.user));
            continue;
        };
        let path = format!("/schedules/{schedule}/overrides");
        let range = Request::get(&path).with("since", &cover.start).with("until", &cover.end);
        let known: Value = client.send(&range.with("overflow", "true")).await?.json()?;
        let end = Timestamp::parse(&cover.end);
        let same = |it: &Value| text(&it["user"]["id"]) == user && Timestamp::parse(text(&it["end"])) == end;
        if items(&known["overrides"]).any(same) {
            there += 1;
            continue;
        }
        let reference = crate::loose::reference(Kind::User, user.as_str());
        let one = json!({"start": cover.start, "end": cover.end, "user": reference});
        let body = json!({ "overrides": [one] });
        let answer: Value = client
            .send(&Request::command(Method::POST, path, body).with_key(client.fresh_key()))
            .await?
            .json()?;
        match items(&answer).find(|it| it["status"].as_u64().is_some_and(|status| status >= 400)) {
            Some(it) => {
                let why = items(&it["errors"]).map(text).collect::<Vec<_>>().join(", ");
                left.push(format!("an override of schedule `{}`: {why}", cover.schedule));
            }
            None => made += 1,
        }
    }
    Ok((made, there))
}

/// The ids of all objects of a kind by the lowercase value of `field`.
pub(super) async fn ids_by_field(
    client: &Client,
    kind: Kind,
    field: &str,
) -> anyhow::Result<BTreeMap<String, String>> {
    let plural = kind.names().plural;
    let all = pages::all(client, &Request::get(format!("/{plural}")), plural).await?;
    Ok(all.iter().map(|it| (text(&it[field]).to_lowercase(), text(&it["id"]).to_owned())).collect())
}
