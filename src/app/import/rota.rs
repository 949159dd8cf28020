//! Imports shifts as overrides.

use pd_api::rest::error::Error;
use pd_base::text::count_of;
use pd_base::zone::Zone;
use pd_import::spreadsheet::rota::{self, Account, KnownUser, Rota};
use pd_import::spreadsheet::{DateOrder, EndDate, RowLength, parse_time_of_day};
use pd_wire::endpoints;
use pd_wire::param::DRY_RUN;
use pd_wire::rest::envelope::One;
use pd_wire::rest::shift_import::ShiftImport;

use super::{Step, Upload};
use crate::context::AppContext;
use crate::outcome::Outcome;
use crate::plan_view::PlanView;
use crate::prose::Prose;

pub(super) async fn import(cx: &AppContext, upload: &Upload) -> Result<Step, Error> {
    let options = options(upload)?;
    let account = account(cx, options.zone.as_ref().unwrap_or(&cx.reader.zone));
    let rota = rota::read(&upload.file, &account, &options, cx.now)
        .map_err(|problems| Error::invalid_all(problems.lines()))?;
    let request = endpoints::IMPORT_SHIFTS.send(One(rota.to_request()));
    let One(plan) = cx.call(request.clone().with(DRY_RUN, true)).await?;
    let token = upload.token(&format!("{:?}", plan.schedules));
    if upload.confirmed.as_ref() != Some(&token) {
        return Ok(Step::Review(describe(cx, &rota, &plan), (!plan.effect.unchanged).then_some(token)));
    }
    let One(applied) = cx.call(request).await?;
    let created: usize = applied.schedules.iter().map(|schedule| schedule.overrides_created).sum();
    let removed: usize = applied.schedules.iter().map(|schedule| schedule.overrides_removed).sum();
    let outcome =
        Outcome::new(format!("{} created, {removed} removed or shortened.", count_of(created, "override")));
    Ok(Step::Done(outcome, "/app/schedules"))
}

fn options(upload: &Upload) -> Result<rota::Options, Error> {
    let hours = |text: &str| text.split(',').map(|hours| rota::parse_hours(hours.trim()).ok()).collect();
    Ok(rota::Options {
        table: upload.table_options()?,
        schedule: upload.get("schedule").map(str::to_owned),
        zone: upload.zone()?,
        date_order: choice(
            upload,
            "date-order",
            [("dmy", DateOrder::DayFirst), ("mdy", DateOrder::MonthFirst), ("ymd", DateOrder::YearFirst)],
        )?,
        handoff: upload.parse("at", "a time such as 09:00", parse_time_of_day)?,
        row_length: choice(upload, "per", [("day", RowLength::Day), ("week", RowLength::Week)])?,
        end_date: choice(
            upload,
            "end-date",
            [("included", EndDate::Included), ("excluded", EndDate::Excluded)],
        )?,
        year: upload.parse("year", "a year such as 2027", |text| {
            text.parse().ok().filter(|year| (2000..=2099).contains(year))
        })?,
        hours: upload
            .parse("hours", "hours such as `09:00-17:00` or `Night=8pm-8am`", hours)?
            .unwrap_or_default(),
        title_filter: upload.get("match").map(str::to_owned),
    })
}

fn choice<T: Copy, const N: usize>(
    upload: &Upload,
    name: &str,
    options: [(&str, T); N],
) -> Result<Option<T>, Error> {
    let expected = options.map(|(word, _)| word).join(" or ");
    upload.parse(name, &expected, |text| {
        options.iter().find(|(word, _)| *word == text).map(|(_, value)| *value)
    })
}

fn account(cx: &AppContext, default_zone: &Zone) -> Account {
    let state = &cx.cx.state;
    let users = state.users.values().map(|user| KnownUser {
        id: user.id.to_string(),
        name: user.name.to_string(),
        email: cx.cx.open_or_empty(user, &user.email),
    });
    let schedules = state
        .schedules
        .values()
        .map(|schedule| (schedule.name.to_string(), Zone::named_or_utc(&schedule.time_zone)));
    Account { users: users.collect(), schedules: schedules.collect(), default_zone: default_zone.clone() }
}

fn describe(cx: &AppContext, rota: &Rota, plan: &ShiftImport) -> PlanView {
    let mut view = PlanView::default();
    view.warnings.extend(rota.notes.iter().chain(&plan.effect.warnings).map(Prose::of_warning));
    if rota.ended > 0 {
        view.warn(format!("skipped {} that already ended", count_of(rota.ended, "shift")));
    }
    let examples = rota.examples.iter().map(|example| {
        let shifts = example.shifts.iter().map(|shift| {
            let user = shift.user.as_ref().map_or("nobody (the layers decide)", |user| &user.name);
            format!(
                "{}: {user} from {} to {}",
                shift.schedule,
                shift.zone.format(shift.start),
                shift.zone.format_with_zone(shift.end)
            )
        });
        (format!("{}: {}", example.place, example.text), Vec::from_iter(shifts).join("\n"))
    });
    view.add_section("How the first rows were read", examples);
    let schedules = plan.schedules.iter().map(|schedule| {
        let verb = if schedule.created { "Create" } else { "Update" };
        let created = count_of(schedule.overrides_created, "override");
        (
            format!("{verb} schedule {}", schedule.name),
            format!("{created} to create, {} to remove or shorten", schedule.overrides_removed),
        )
    });
    view.add_section("Changes", schedules);
    view.add_shifts(cx, &plan.effect.moves);
    view
}
