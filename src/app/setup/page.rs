//! The layout of an object's page.

use askama::Template;
use pd_api::rest::error::ApiResult;
use pd_api::view::View;
use pd_base::details::capitalized;
use pd_base::text::some_of;
use pd_domain::id::ObjectId;
use pd_domain::object::{Object, Table};

use super::facts::Facts;
use crate::calendar::Calendar;
use crate::context::AppContext;
use crate::editor::{SourceNotice, Subject};
use crate::frame::{self, Frame, SETUP};
use crate::row::Row;

pub(super) const ROWS_MAX: usize = 10;
const LINKS_MAX: usize = 100;

#[derive(Template)]
#[template(path = "object.html")]
pub(super) struct ObjectPage {
    pub(super) frame: Frame,
    pub(super) kind: String,
    pub(super) buttons: Vec<Link>,
    /// Buttons that act immediately.
    pub(super) actions: Vec<Link>,
    source: SourceNotice,
    pub(super) facts: Facts,
    /// How to configure the tool that sends alerts or pings.
    pub(super) instructions: Option<String>,
    /// An integration's latest events, as (time, summary, result).
    pub(super) events: Option<Vec<(String, String, String)>>,
    pub(super) calendar: Option<Calendar>,
    pub(super) incidents: Vec<Row>,
    related: Vec<Related>,
}

struct Related {
    heading: &'static str,
    links: Vec<Link>,
    add: Option<Link>,
}

pub(super) struct Link {
    /// The link target, or an empty string if there is none.
    pub(super) href: String,
    pub(super) name: String,
    pub(super) note: String,
}

impl Link {
    pub(super) fn new(name: impl Into<String>, href: impl Into<String>) -> Self {
        Self { href: href.into(), name: name.into(), note: String::new() }
    }

    pub(super) fn to<T: Object>(object: &T) -> Self {
        let id: ObjectId = object.id().into();
        let name = if object.name().is_empty() { id.as_str() } else { object.name() };
        Self::new(name, format!("/app/{}/{id}", T::KIND.names().plural))
    }

    /// Links to the subject's form, if the user may use it.
    pub(super) fn to_form(
        cx: &AppContext,
        label: &str,
        subject: &Subject,
        context: &[(&str, &str)],
    ) -> Option<Self> {
        subject.is_editable(cx).then(|| Self::new(label, subject.path("edit", context)))
    }
}

impl ObjectPage {
    pub(super) fn read_only<T: Object>(cx: &AppContext, object: &T, facts: Facts) -> Self {
        let Link { name: title, href: here, .. } = Link::to(object);
        Self {
            frame: Frame { title, here, ..cx.frame(SETUP, "") },
            kind: capitalized(T::KIND.names().label),
            buttons: Vec::new(),
            actions: Vec::new(),
            source: SourceNotice::default(),
            facts,
            instructions: None,
            events: None,
            calendar: None,
            incidents: Vec::new(),
            related: Vec::new(),
        }
    }

    pub(super) fn new<T: Object>(cx: &AppContext, object: &T, facts: Facts) -> Self {
        Self::read_only(cx, object, facts).editing(cx, &Subject::Object(T::KIND, Some(object.id().into())))
    }

    pub(super) fn editing(mut self, cx: &AppContext, subject: &Subject) -> Self {
        self.buttons.extend(Link::to_form(cx, "Edit", subject, &[]));
        Self { source: SourceNotice::clearable(cx, subject), ..self }
    }

    pub(super) fn add_fact(&mut self, name: &str, value: Option<&str>) {
        self.facts.push((name.to_owned(), value.unwrap_or_default().to_owned()));
    }

    pub(super) fn add_tags(&mut self, view: &View<'_>, id: impl Into<ObjectId>) {
        self.add_fact("Tags", Some(&some_of(view.state.tags.referrers(id).map(|tag| &tag.label), LINKS_MAX)));
    }

    pub(super) fn add_links(&mut self, heading: &'static str, links: Vec<Link>) {
        self.add_children(heading, links, None);
    }

    /// Adds a list with a button that creates another item, for users who may edit this object.
    pub(super) fn add_children(&mut self, heading: &'static str, links: Vec<Link>, add: Option<Link>) {
        let add = add.filter(|_| !self.buttons.is_empty());
        if add.is_some() || !links.is_empty() {
            self.related.push(Related { heading, links, add });
        }
    }

    pub(super) fn show(mut self) -> ApiResult {
        self.facts.retain(|(_, value)| !value.is_empty());
        frame::show(&self)
    }
}

/// Returns a link for each object, skipping IDs that are not in the table.
pub(super) fn links<T: Object>(table: &Table<T>, ids: impl IntoIterator<Item = T::Id>) -> Vec<Link> {
    ids.into_iter().filter_map(|id| table.get(&id)).map(|object| Link::to(&**object)).collect()
}

pub(super) fn referrers<T: Object>(table: &Table<T>, id: impl Into<ObjectId>) -> Vec<Link> {
    table.referrers(id).map(|object| Link::to(&**object)).collect()
}
