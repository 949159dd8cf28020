//! A minimal browser without JavaScript. It stores cookies, follows redirects and links, and submits forms.

use std::collections::BTreeMap;

use url::{Position, Url, form_urlencoded};

use super::http::Connection;

const REDIRECTS_MAX: usize = 10;

#[derive(Clone, Debug, Default)]
pub struct Browser {
    /// One cookie jar, shared by all hosts.
    pub cookies: BTreeMap<String, String>,
    /// Extra header lines to send with every request.
    pub headers: String,
}

#[derive(Clone, Debug)]
pub struct Page {
    pub url: Url,
    pub status: u16,
    pub html: String,
}

/// What one button of a form would send.
#[derive(Clone, Debug)]
pub struct Submission {
    pub label: String,
    pub is_post: bool,
    pub target: Url,
    /// The button's own name and value, if it has them.
    pub button: Option<(String, String)>,
    pub fields: BTreeMap<String, String>,
    /// The names of the fields that take any text.
    pub free_text: Vec<String>,
    origin: String,
}

impl Page {
    pub fn links(&self) -> Vec<Url> {
        tags(&self.html, "a").filter_map(|link| self.url.join(&attribute(link, "href")?).ok()).collect()
    }

    /// Returns a submission for each button of each form.
    pub fn submissions(&self) -> Vec<Submission> {
        let mut submissions = Vec::new();
        for form in self.html.split("<form").skip(1).map(|form| form.split("</form>").next().unwrap()) {
            let is_plain = |input: &&str| {
                attribute(input, "list").is_none()
                    && attribute(input, "type").is_none_or(|kind| kind == "search")
            };
            let free_text = tags(form, "input").filter(is_plain).chain(tags(form, "textarea"));
            let free_text = Vec::from_iter(free_text.filter_map(|input| attribute(input, "name")));
            let initial = initial_values(form);
            for tag in tags(form, "button") {
                let button =
                    attribute(tag, "name").map(|name| (name, attribute(tag, "value").unwrap_or_default()));
                let mut fields = initial.clone();
                fields.extend(button.clone());
                submissions.push(Submission {
                    label: tag.split_once('>').unwrap().1.to_owned(),
                    is_post: attribute(form, "method").is_some(),
                    target: self.url.join(&attribute(form, "action").unwrap_or_default()).unwrap(),
                    button,
                    fields,
                    free_text: free_text.clone(),
                    origin: self.url.origin().ascii_serialization(),
                });
            }
        }
        submissions
    }

    /// Asserts that the page has this status and that its text contains all of `parts`.
    #[track_caller]
    pub fn shows(&self, status: u16, parts: &[&str]) -> &Self {
        let text = self.text();
        assert!(
            self.status == status && parts.iter().all(|part| text.contains(part)),
            "{} {}: {text}",
            self.status,
            self.url
        );
        self
    }

    pub fn text(&self) -> String {
        let body = self.html.rsplit("</style>").next().unwrap();
        unescape(
            &body
                .split('<')
                .map(|part| part.split_once('>').map_or(part, |(_, text)| text))
                .collect::<String>(),
        )
    }
}

impl Browser {
    pub fn open(&mut self, url: &str) -> Page {
        self.load(url.parse().unwrap(), None)
    }

    #[track_caller]
    pub fn follow(&mut self, page: &Page, label: &str) -> Page {
        let html = page.html.replace("<bdi>", "");
        let link = element(&html, "a", label).unwrap_or_else(|| panic!("no link {label}: {}", page.text()));
        self.load(page.url.join(&attribute(link, "href").unwrap()).unwrap(), None)
    }

    /// Fills in the named fields, and presses the first button whose label starts with `label`.
    #[track_caller]
    pub fn press(&mut self, page: &Page, label: &str, typed: &[(&str, &str)]) -> Page {
        let found = page.submissions().into_iter().find(|submission| submission.label.starts_with(label));
        let mut submission = found.unwrap_or_else(|| panic!("no button {label}: {}", page.text()));
        for (name, text) in typed {
            let old = submission.fields.insert((*name).to_owned(), (*text).to_owned());
            assert!(old.is_some(), "the form has no field {name}: {:?}", submission.fields);
        }
        self.submit(submission)
    }

    pub fn submit(&mut self, submission: Submission) -> Page {
        let Submission { is_post, target, fields, origin, .. } = submission;
        let body = form_urlencoded::Serializer::new(String::new()).extend_pairs(fields).finish();
        if is_post {
            self.load(target, Some((origin, body)))
        } else {
            self.load(target.join(&format!("?{body}")).unwrap(), None)
        }
    }

    /// Loads a URL, following redirects. To submit a form, set `form` to the origin of the form's page and the
    /// encoded fields.
    fn load(&mut self, mut url: Url, mut form: Option<(String, String)>) -> Page {
        for _ in 0..REDIRECTS_MAX {
            let host = &url[Position::BeforeHost..Position::AfterPort];
            let path = &url[Position::BeforePath..];
            let cookies =
                Vec::from_iter(self.cookies.iter().map(|(name, value)| format!("{name}={value}"))).join("; ");
            let head = format!("{path} HTTP/1.1\r\nhost: {host}\r\ncookie: {cookies}\r\n{}", self.headers);
            let (head, body) = match form.take() {
                None => (format!("GET {head}"), String::new()),
                Some((origin, body)) => {
                    let kind = "content-type: application/x-www-form-urlencoded";
                    (
                        format!(
                            "POST {head}origin: {origin}\r\n{kind}\r\ncontent-length: {}\r\n",
                            body.len()
                        ),
                        body,
                    )
                }
            };
            let response = Connection::open(host).unwrap().send(&head, body.as_bytes()).unwrap();
            for cookie in response.header("set-cookie").lines() {
                let (name, value) = cookie.split(';').next().unwrap().split_once('=').unwrap();
                self.cookies.insert(name.to_owned(), value.to_owned());
            }
            self.cookies.retain(|_, value| !value.is_empty());
            if !(301..=303).contains(&response.status) {
                return Page {
                    url,
                    status: response.status,
                    html: String::from_utf8(response.body).unwrap(),
                };
            }
            url = url.join(response.header("location")).unwrap();
        }
        panic!("too many redirects, at last to {url}");
    }
}

/// Returns the value of each field in a form. The checked boxes that share a name are joined with commas.
fn initial_values(form: &str) -> BTreeMap<String, String> {
    let mut values: BTreeMap<String, Vec<String>> = BTreeMap::new();
    let has = |tag: &str, flag: &str| tag.split('>').next().unwrap().split(' ').any(|word| word == flag);
    for input in tags(form, "input") {
        let is_unchecked = matches!(attribute(input, "type").as_deref(), Some("checkbox" | "radio"))
            && !has(input, "checked");
        let value = attribute(input, "value").filter(|_| !is_unchecked);
        values.entry(attribute(input, "name").unwrap()).or_default().extend(value);
    }
    for area in tags(form, "textarea") {
        values.insert(attribute(area, "name").unwrap(), vec![unescape(area.split_once('>').unwrap().1)]);
    }
    for select in form.split("<select").skip(1).map(|rest| rest.split("</select>").next().unwrap()) {
        let option = tags(select, "option").min_by_key(|option| !has(option, "selected"));
        values.insert(
            attribute(select, "name").unwrap(),
            Vec::from_iter(option.and_then(|option| attribute(option, "value"))),
        );
    }
    values.into_iter().map(|(name, all)| (name, all.join(","))).collect()
}

/// Finds every tag with this name, and returns the text that follows the name in each.
fn tags<'a>(html: &'a str, name: &'a str) -> impl Iterator<Item = &'a str> {
    html.split('<').filter_map(move |tag| tag.strip_prefix(name).filter(|rest| rest.starts_with([' ', '>'])))
}

fn element<'a>(html: &'a str, name: &'a str, label: &str) -> Option<&'a str> {
    tags(html, name).find(|tag| tag.split_once('>').is_some_and(|(_, text)| text.starts_with(label)))
}

fn attribute(tag: &str, name: &str) -> Option<String> {
    let (_, rest) = tag.split('>').next()?.split_once(&format!(" {name}=\""))?;
    rest.split('"').next().map(unescape)
}

fn unescape(html: &str) -> String {
    let entities =
        [("&#34;", "\""), ("&#39;", "'"), ("&#60;", "<"), ("&#62;", ">"), ("&#38;", "&"), ("&amp;", "&")];
    entities.into_iter().fold(html.to_owned(), |text, (entity, character)| text.replace(entity, character))
}
