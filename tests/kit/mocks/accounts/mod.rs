//! Doubles of the sources of imports, with made-up accounts of any size. Those of Opsgenie and Grafana OnCall work out their
//! shifts hour by hour, in their own way, so that an import's proof means something.

pub mod grafana;
pub mod opsgenie;
pub mod pagerduty;

use std::collections::BTreeMap;
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, Mutex};

use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp};
use pd_base::clock::{Clock as _, SystemClock};
use serde_json::Value;

pub const WEEK: usize = 168;

/// Responses by path, with the query where it matters.
pub type Responses = BTreeMap<String, Value>;

#[derive(Clone, Copy)]
pub struct Size {
    pub users: usize,
    pub schedules: usize,
    pub services: usize,
}

#[derive(Default)]
pub struct Traffic {
    requests: usize,
    pub served: Vec<String>,
    /// After so many answers, every connection breaks.
    pub breaks_after: Option<usize>,
}

/// Of each 2,000 requests, one meets a rate limit, one an error, and one a broken connection.
pub struct Source {
    pub url: String,
    pub traffic: Arc<Mutex<Traffic>>,
}

impl Source {
    fn start(authorization: &'static str, pause_header: &'static str, responses: Responses) -> Self {
        Self::start_with(authorization, pause_header, move |target| {
            responses.get(target).or_else(|| responses.get(target.split('?').next()?)).cloned()
        })
    }

    /// `respond` gets the path with its query.
    fn start_with(
        authorization: &'static str,
        pause_header: &'static str,
        respond: impl Fn(&str) -> Option<Value> + Send + 'static,
    ) -> Self {
        let (listener, traffic) =
            (TcpListener::bind("127.0.0.1:0").unwrap(), Arc::<Mutex<Traffic>>::default());
        let source =
            Self { url: format!("http://{}", listener.local_addr().unwrap()), traffic: Arc::clone(&traffic) };
        let handle_request = move |mut stream: &TcpStream| {
            let head: Vec<_> = BufReader::new(stream)
                .lines()
                .map_while(Result::ok)
                .take_while(|it| !it.is_empty())
                .collect();
            let target = head.first()?.strip_prefix("GET ")?.split(' ').next()?;
            let found = respond(target);
            let mut traffic = traffic.lock().unwrap();
            traffic.requests += 1;
            let is_broken = traffic.requests % 2_000 == 7
                || traffic.breaks_after.is_some_and(|it| traffic.served.len() >= it);
            let (status, body) = match (traffic.requests % 2_000, found) {
                _ if !head.contains(&format!("authorization: {authorization}")) => (401, "{}".to_owned()),
                (3, _) => (429, "{}".to_owned()),
                (5, _) => (503, "<html>".to_owned()),
                (_, None) => (404, "{}".to_owned()),
                (_, Some(body)) => (200, body.to_string()),
            };
            traffic.served.extend((status == 200 && !is_broken).then(|| target.to_owned()));
            let length = body.len() + usize::from(is_broken);
            stream.write_all(format!("HTTP/1.1 {status} Said\r\n{pause_header}: 1\r\ncontent-length: {length}\r\n\r\n{body}").as_bytes()).ok().filter(|()| !is_broken)
        };
        std::thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                while handle_request(&stream).is_some() {}
            }
        });
        source
    }
}

pub fn email(user: usize) -> String {
    format!("user{user}@example.org")
}

/// The hours from the Monday of last week on, each with its number by the local clock.
pub struct Hours(Vec<(Timestamp, usize)>);

impl Hours {
    pub fn in_zone(zone: &str) -> Self {
        Self::of_weeks(zone, 20)
    }

    fn of_weeks(zone: &str, weeks: i64) -> Self {
        let zone = TimeZone::get(zone).unwrap();
        let now = Timestamp::from_millisecond(SystemClock::new().now().as_millis()).unwrap();
        let monday = zone
            .to_datetime(now)
            .date()
            .tomorrow()
            .unwrap()
            .nth_weekday(-2, jiff::civil::Weekday::Monday)
            .unwrap();
        let first = zone.to_timestamp(monday.into()).unwrap();
        let all = (0..weeks * WEEK as i64).map(|n| first + SignedDuration::from_hours(n));
        Self(
            all.map(|at| (at, zone.to_datetime(at).duration_since(monday.into()).as_hours() as usize))
                .collect(),
        )
    }

    pub fn at(&self, hour: usize) -> String {
        self.0.iter().find(|(_, number)| *number >= hour).or(self.0.last()).unwrap().0.to_string()
    }

    /// Joins the hours for which `who` says the same: start, end, and that.
    fn shifts<T: PartialEq>(&self, who: impl Fn(usize) -> Option<T>) -> Vec<(String, String, T)> {
        let runs = self.0[24..].chunk_by(|a, b| who(a.1) == who(b.1));
        runs.filter_map(|run| {
            Some((
                run[0].0.to_string(),
                (run[run.len() - 1].0 + SignedDuration::from_hours(1)).to_string(),
                who(run[0].1)?,
            ))
        })
        .collect()
    }
}
