//! `/app/edit/COLLECTION`: creates and edits configuration objects.
//!
//! A form edits the object as `pd export` writes it, and the result is planned like a file for `pd apply`. The user
//! reviews that plan before saving. The server keeps nothing between requests: every button submits the whole form.

mod deletion;
mod field;
mod forms;
mod input;
mod offboarding;
mod problem;
mod renaming;
mod review;
mod source;
mod subject;
mod widget;

use std::sync::Arc;
use std::time::Duration;

use askama::Template;
use axum::extract::Path;
use http::StatusCode;
use pd_api::configuration::edit::PlannedEdit;
use pd_api::rest::error::{ApiResult, Error};
use pd_api::routes::Routes;
use pd_base::kind::Kind;
use pd_base::zone::Zone;
use pd_domain::access::Access::Configure;
use pd_domain::id::ScheduleId;
use pd_wire::endpoint::{BodyLimit, undocumented};
use serde_json::Value;
use strum::VariantArray as _;

use self::forms::preset::Preset;
use self::input::{Row, Submission, join};
use self::problem::Problem;
pub(crate) use self::source::SourceNotice;
pub(crate) use self::subject::Subject;
use self::widget::{Renderer, Widgets};
use crate::calendar::{DayGrid, Entries, Timeline};
use crate::context::AppContext;
use crate::frame::{Frame, SETUP, query};
use crate::on_call::weeks_from_today;
use crate::outcome::Outcome;
use crate::picker::Suggestions;
use crate::plan_view::PlanView;
use crate::prose::Prose;
use crate::sign_in::browser::render;

const PATH: &str = "/app/edit/{collection}";
const PREVIEW_WEEKS: u8 = 2;
const PROBLEMS_MAX: usize = 20;

pub(crate) fn routes() -> Routes {
    // There is no compute budget, because running out of it after saving would report a failure.
    let submission = undocumented("POST", PATH, Configure).limit(BodyLimit::Document).budget(Duration::MAX);
    Routes::default()
        .get(PATH, Configure, show)
        .add_raw(submission, submit)
        .merge(deletion::routes())
        .merge(offboarding::routes())
        .merge(source::routes())
}

struct Editor {
    cx: AppContext,
    subject: Subject,
    /// The subject as it is now, or the starting point for a new one. It is null if the subject is gone.
    object: Value,
    /// The form for `object`.
    stored: Row,
    typed: Row,
    /// The version of `stored` that the user started from.
    version: String,
    secret_version: String,
    status: StatusCode,
    problems: Vec<Problem>,
    focus: Option<String>,
}

#[derive(Template)]
#[template(path = "editor.html")]
struct EditorPage {
    frame: Frame,
    intro: &'static str,
    action: String,
    cancel: String,
    delete: Option<String>,
    version: String,
    secret_version: String,
    source: SourceNotice,
    /// Each problem, with the name of its input.
    problems: Vec<(String, Prose)>,
    widgets: Widgets,
    suggestions: Vec<Suggestions>,
    presets: &'static [Preset],
    preview: Option<Result<Preview, Prose>>,
    /// The plan and its digest, in the review step.
    review: Option<(PlanView, String)>,
}

struct Preview {
    zone: String,
    timeline: Timeline,
    grid: DayGrid,
}

async fn show(cx: AppContext, Path(collection): Path<String>) -> ApiResult {
    let editor = Editor::open(cx, &collection)?;
    if editor.object.is_null() {
        return Err(editor.subject.gone());
    }
    editor.show(None).await
}

async fn submit(cx: AppContext, Path(collection): Path<String>, body: String) -> ApiResult {
    let mut editor = Editor::open(cx, &collection)?;
    let submission = Submission::parse(&body);
    editor.typed = submission.read(&editor.subject.fields())?;
    editor.version = submission.get("version").to_owned();
    editor.secret_version = submission.get("secret_version").to_owned();
    if editor.object.is_null() {
        let noun = editor.subject.form().noun;
        let text =
            format!("someone else has deleted or renamed this {noun}. Copy what you need from this form");
        return editor.reject(StatusCode::CONFLICT, vec![Problem::new("", text)]).await;
    }
    match submission.get("op").split_once(':').unwrap_or_default() {
        ("review", _) => editor.review_or_save(None).await,
        ("save", digest) => editor.review_or_save(Some(digest)).await,
        (operation, argument) => {
            editor.focus = editor.rearrange(operation, argument);
            editor.show(None).await
        }
    }
}

impl Editor {
    fn open(mut cx: AppContext, collection: &str) -> Result<Self, Error> {
        // The form keeps the zone that it was opened in, even if the user changes theirs before saving.
        cx.use_requested_zone()?;
        let subject = Subject::requested(&cx, collection)?;
        let object = subject.find(&cx, &cx.cx.state)?.unwrap_or_default();
        let stored = Row::of(&cx, &subject.fields(), &object);
        Ok(Self {
            typed: stored.clone(),
            version: stored.version(),
            secret_version: subject.secret_version(&cx.cx.state),
            cx,
            subject,
            object,
            stored,
            status: StatusCode::OK,
            problems: Vec::new(),
            focus: None,
        })
    }

    /// Adds, removes or moves a row, or applies a preset. Returns what should get the focus.
    fn rearrange(&mut self, operation: &str, argument: &str) -> Option<String> {
        if operation == "preset" {
            argument.parse::<Preset>().ok()?.apply(&self.cx, &mut self.typed);
            return Some("layers.0".to_owned());
        }
        if operation == "add" {
            let list = self.typed.input_mut(argument)?;
            list.add_row(&self.cx);
            return Some(join(argument, list.rows.len().checked_sub(1)?));
        }
        let (name, index) = argument.rsplit_once('.')?;
        let rows = &mut self.typed.input_mut(name)?.rows;
        let index = index.parse().ok().filter(|index| *index < rows.len())?;
        if operation == "remove" {
            rows.remove(index);
            return Some(name.to_owned());
        }
        rows.swap(index, index.checked_sub(1)?);
        Some(join(name, index - 1))
    }

    /// Saves the edit if its plan is the one that the user has reviewed. Otherwise, shows the plan or the problems.
    async fn review_or_save(mut self, reviewed: Option<&str>) -> ApiResult {
        self.typed.remove_empty_rows();
        let secret_version = self.subject.secret_version(&self.cx.cx.state);
        if secret_version != self.secret_version
            && self.typed.input("secret").is_some_and(|input| !input.text.is_empty())
        {
            self.secret_version = secret_version;
            let conflict = Problem::new(
                "secret",
                "someone else changed it while you were editing. Clear this field to keep theirs",
            );
            return self.reject(StatusCode::CONFLICT, vec![conflict]).await;
        }
        let is_outdated = !self.subject.is_new() && self.version != self.stored.version();
        if is_outdated && let Err(conflicts) = self.merge_other_changes() {
            return self.reject(StatusCode::CONFLICT, conflicts).await;
        }
        let (planned, name) = match self.plan(&self.typed).await {
            Ok(planned) => planned,
            Err((status, problems)) => return self.reject(status, problems).await,
        };
        if planned.plan.changes.is_empty() {
            let notes = planned.plan.notes.iter().map(|note| Problem::from_message(note, &self.typed));
            let problems =
                [Problem::new("", "there are no changes to save")].into_iter().chain(notes).collect();
            return self.reject(StatusCode::OK, problems).await;
        }
        if !is_outdated && reviewed == Some(&planned.plan.digest) {
            return self.save(&planned, &name).await;
        }
        let saved = self.subject.saved_in(&self.cx.cx.state, &planned.state, &name);
        let before = (!self.subject.is_new()).then_some(&self.stored);
        let mut view = review::review(&self.cx, &planned, &saved, before, &self.typed).await?;
        if is_outdated || reviewed.is_some() {
            let text = "not saved yet: someone else made changes while you were editing. Their changes are kept. Check yours, and then save";
            view.warnings.insert(0, Prose::new(text));
            self.status = StatusCode::CONFLICT;
        }
        self.show(Some((view, planned.plan.digest))).await
    }

    fn merge_other_changes(&mut self) -> Result<(), Vec<Problem>> {
        let conflicts = self.typed.merge(&self.version, &self.stored);
        self.version = self.stored.version();
        let problems = Vec::from_iter(conflicts.iter().map(|theirs| {
            let change = if self.stored.applies(&theirs.field) {
                format!("changed this to “{}”", theirs.describe().join("; "))
            } else {
                "turned off the setting that this belongs to".to_owned()
            };
            let advice = "Add their change to yours, or cancel to keep theirs";
            Problem::new(theirs.field.key, format!("while you were editing, someone else {change}. {advice}"))
        }));
        if problems.is_empty() { Ok(()) } else { Err(problems) }
    }

    /// Returns the plan for a form, and the name that the subject would have.
    async fn plan(&self, form: &Row) -> Result<(PlannedEdit, String), (StatusCode, Vec<Problem>)> {
        let mut object = self.object.clone();
        let mut problems = Vec::new();
        form.write(&self.cx, "", &mut object, &mut problems);
        problems.extend((self.subject.form().to_file)(&self.cx, &mut object, &self.object).err());
        if !problems.is_empty() {
            return Err((StatusCode::BAD_REQUEST, problems));
        }
        let name = self.subject.name_in(&object).to_owned();
        let rejection = |error: Error| (error.status(), Problem::all_in(error, form));
        let edit = self.subject.saving(&self.cx, object).map_err(rejection)?;
        Ok((edit.plan(&self.cx.cx).await.map_err(rejection)?, name))
    }

    async fn save(mut self, planned: &PlannedEdit, name: &str) -> ApiResult {
        let before = Arc::clone(&self.cx.cx.state);
        match planned.apply(&mut self.cx.cx).await {
            Ok(()) => {}
            // The command may still be applied, so the form must not claim that nothing was saved.
            Err(error) if error.status().is_server_error() => return Err(error),
            Err(error) => {
                let status = error.status();
                let problems = Problem::all_in(error, &self.typed);
                return self.reject(status, problems).await;
            }
        }
        let saved = self.subject.saved_in(&before, &self.cx.cx.state, name);
        let verb = if self.subject.is_new() { "Created" } else { "Saved" };
        let outcome = Outcome::new(format!("{verb} {} {name}.", self.subject.form().noun));
        Ok(self.cx.done(&self.next_page(&saved), outcome))
    }

    /// Leads back to the setup guide if the user came from there.
    fn next_page(&self, subject: &Subject) -> String {
        if self.cx.cx.query.get("guide").is_none() {
            return subject.page();
        }
        let team = match subject {
            Subject::Object(Kind::Team, Some(id)) => id.as_str(),
            _ => self.cx.cx.query.get("team").unwrap_or_default(),
        };
        format!("/app/start{}", query(&[("team", team)]))
    }

    async fn reject(mut self, status: StatusCode, mut problems: Vec<Problem>) -> ApiResult {
        problems.truncate(PROBLEMS_MAX);
        self.status = status;
        self.problems = problems;
        self.show(None).await
    }

    /// Renders the schedule that the form describes, in that schedule's time zone.
    async fn preview(&mut self) -> Result<Preview, Prose> {
        let mut form = self.typed.clone();
        form.remove_empty_rows();
        if form.inputs[0].text.is_empty() {
            form.inputs[0].text = "(unnamed)".to_owned();
        }
        let (planned, name) = self.plan(&form).await.map_err(|(_, problems)| problems[0].describe(&form))?;
        let id =
            self.subject.saved_in(&self.cx.cx.state, &planned.state, &name).item().and_then(|item| item.id());
        let schedule = id.and_then(|id| planned.state.schedules.get(&ScheduleId::from(id)));
        let schedule = schedule.ok_or_else(|| Prose::new("the schedule no longer exists"))?;
        self.cx.reader.zone = Zone::named_or_utc(&schedule.time_zone);
        let entries =
            Entries::unsaved(&self.cx, &planned.state, schedule, weeks_from_today(&self.cx, PREVIEW_WEEKS));
        let entries = entries.ok_or_else(|| Prose::new("there are too many shifts to display"))?;
        Ok(Preview {
            zone: schedule.time_zone.to_string(),
            timeline: Timeline::with_layers(&entries),
            grid: DayGrid::new(&entries),
        })
    }

    async fn show(mut self, review: Option<(PlanView, String)>) -> ApiResult {
        let exists = !self.object.is_null();
        let is_schedule = exists && matches!(self.subject, Subject::Object(Kind::Schedule, _));
        let (widgets, suggestions) =
            Renderer::render(&self.cx, &self.typed, &self.problems, self.focus.take());
        let [team, guide] =
            ["team", "guide"].map(|name| (name, self.cx.cx.query.get(name).unwrap_or_default()));
        let mut page = EditorPage {
            frame: Frame { title: self.title()?, ..self.cx.frame(SETUP, "") },
            intro: self.subject.form().intro,
            action: self.subject.path("edit", &[team, guide, ("zone", self.cx.reader.zone.name())]),
            cancel: if exists { self.next_page(&self.subject) } else { self.subject.list_page() },
            delete: (exists && !self.subject.is_new()).then(|| self.subject.path("delete", &[])),
            version: self.version.clone(),
            secret_version: self.secret_version.clone(),
            source: SourceNotice::new(&self.cx, &self.subject),
            problems: self
                .problems
                .iter()
                .map(|problem| (problem.input.clone(), problem.describe(&self.typed)))
                .collect(),
            widgets,
            suggestions,
            presets: if is_schedule { Preset::VARIANTS } else { &[] },
            preview: None,
            review,
        };
        if is_schedule {
            page.preview = Some(self.preview().await);
        }
        Ok(render(self.status, &page))
    }

    fn title(&self) -> Result<String, Error> {
        let noun = self.subject.form().noun;
        let title = if self.subject.is_new() {
            format!("New {noun}")
        } else {
            format!("Edit {noun} {}", self.subject.name_in(&self.object))
        };
        Ok(match self.subject {
            Subject::Object(Kind::User, Some(id)) => format!("Edit user {}", self.cx.person(id.into())),
            Subject::Object(..) => title,
            Subject::Integration(service, _) | Subject::Rule(Some(service), _) => {
                format!("{title} for {}", self.cx.cx.view()?.name(service))
            }
            Subject::Rule(None, _) => format!("{title} for all services"),
        })
    }
}
