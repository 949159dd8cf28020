//! Mocks of the services that `pd` imports from, with generated accounts of any size. The Opsgenie and Grafana
//! OnCall mocks compute shifts hour by hour without using `pd`'s code, so the import is verified against an
//! independent implementation.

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

/// Hours in a week.
pub const WEEK: usize = 168;

/// Responses keyed by path. The key includes the query string if the response depends on it.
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
    /// If set, every connection breaks after this many successful responses.
    pub breaks_after: Option<usize>,
}

/// A mock service to import from. In every 2,000 requests, one is rate limited, one gets a server error, and one
/// has its connection broken.
pub struct Source {
    pub url: String,
    pub traffic: Arc<Mutex<Traffic>>,
}

impl Source {
    fn start(authorization: &'static str, retry_header: &'static str, responses: Responses) -> Self {
        Self::start_with(authorization, retry_header, move |target| {
            responses.get(target).or_else(|| responses.get(target.split('?').next()?)).cloned()
        })
    }

    /// Starts a mock service. `respond` is called with each request's path and query string, and returns the
    /// response.
    fn start_with(
        authorization: &'static str,
        retry_header: &'static str,
        respond: impl Fn(&str) -> Option<Value> + Send + 'static,
    ) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let traffic = Arc::<Mutex<Traffic>>::default();
        let source =
            Self { url: format!("http://{}", listener.local_addr().unwrap()), traffic: Arc::clone(&traffic) };
        let handle_request = move |mut stream: &TcpStream| {
            let head: Vec<_> = BufReader::new(stream)
                .lines()
                .map_while(Result::ok)
                .take_while(|line| !line.is_empty())
                .collect();
            let target = head.first()?.strip_prefix("GET ")?.split(' ').next()?;
            let found = respond(target);
            let mut traffic = traffic.lock().unwrap();
            traffic.requests += 1;
            let is_broken = traffic.requests % 2_000 == 7
                || traffic.breaks_after.is_some_and(|limit| traffic.served.len() >= limit);
            let (status, body) = match (traffic.requests % 2_000, found) {
                _ if !head.contains(&format!("authorization: {authorization}")) => (401, "{}".to_owned()),
                (3, _) => (429, "{}".to_owned()),
                (5, _) => (503, "<html>".to_owned()),
                (_, None) => (404, "{}".to_owned()),
                (_, Some(body)) => (200, body.to_string()),
            };
            if status == 200 && !is_broken {
                traffic.served.push(target.to_owned());
            }
            let length = body.len() + usize::from(is_broken);
            stream.write_all(format!("HTTP/1.1 {status} Said\r\n{retry_header}: 1\r\ncontent-length: {length}\r\n\r\n{body}").as_bytes()).ok().filter(|()| !is_broken)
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

/// The start times of consecutive hours, beginning on Monday of last week. Each is paired with the number of local
/// wall-clock hours since the start of that Monday.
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

    /// Merges consecutive hours for which `on_call` returns the same value. Returns the start, end and value of
    /// each shift.
    fn shifts<T: PartialEq>(&self, on_call: impl Fn(usize) -> Option<T>) -> Vec<(String, String, T)> {
        let runs = self.0[24..].chunk_by(|a, b| on_call(a.1) == on_call(b.1));
        runs.filter_map(|run| {
            Some((
                run[0].0.to_string(),
                (run[run.len() - 1].0 + SignedDuration::from_hours(1)).to_string(),
                on_call(run[0].1)?,
            ))
        })
        .collect()
    }
}
