//! Extracts the details of an incident's latest events for use in messages.

use pd_base::details::Details;
use pd_pipeline::notify::transport::AboutIncident;

/// Returns the details of an incident's events, truncated to a total of `bytes_left` bytes. Subtracts the bytes
/// used from `bytes_left`.
pub(super) fn event_details(about: &AboutIncident, bytes_left: &mut usize) -> Vec<Details> {
    let mut all = Vec::new();
    for event in &about.events {
        let details = Details::from_body(&event.body).truncated(*bytes_left);
        if !details.is_empty() {
            *bytes_left -= details.lines.iter().map(|line| line.len() + 1).sum::<usize>().min(*bytes_left);
            all.push(details);
        }
    }
    all
}

#[cfg(test)]
mod tests {
    use pd_domain::incident::StoredEvent;
    use pd_pipeline::notify::fixture;
    use serde_json::json;

    use super::*;

    #[test]
    fn events_share_one_byte_budget() {
        let mut about = fixture::about(7, "disk full");
        let event = |summary: &str, text: &str| StoredEvent {
            address: about.incident.alerts[0].latest,
            accepted_at: about.incident.created_at,
            body: json!({"payload": {"summary": summary, "custom_details": text}}).to_string().into(),
        };
        let events = vec![
            event("disk full", "one\ntwo"),
            event("disk full", ""),
            event("disk\nfuller", "three\nfour"),
        ];
        about.events = events;
        let render = |bytes: usize| {
            let mut left = bytes;
            let mut rendered = String::new();
            for details in event_details(&about, &mut left) {
                let heading = details.heading(&about.incident.title);
                rendered += &format!("[{heading}] {} +{}; ", details.lines.join(" "), details.left_out);
            }
            (rendered, left)
        };
        assert_eq!(render(100), ("[] one two +0; [disk fuller] three four +0; ".to_owned(), 81));
        assert_eq!(render(15), ("[] one two +0; [disk fuller] three +1; ".to_owned(), 1));
        assert_eq!(render(5), ("[] one +1; [disk fuller]  +2; ".to_owned(), 1));
    }
}
