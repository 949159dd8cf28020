//! `/tags`, and the tags of users, teams and escalation policies.

use pd_base::kind::Kind;
use pd_domain::command::Operation;
use pd_domain::id::{ObjectId, PolicyId, TeamId, UserId};
use pd_domain::object::tag::{Tag, TagChange};
use pd_domain::on_call::policy::EscalationPolicy;
use pd_domain::state::tables::InState;
use pd_domain::user::User;
use pd_domain::user::team::Team;
use pd_wire::endpoints;
use pd_wire::rest::envelope::{Many, Paged};
use pd_wire::rest::reference::Reference;
use pd_wire::rest::tag::{self as wire, TagChanges, TagCreate, TaggedPolicy, TaggedTeam, TaggedUser};

use crate::rest::context::RequestContext;
use crate::rest::error::{ApiResult, Error};
use crate::rest::fields::{contains, ids_of};
use crate::rest::listing::Filter;
use crate::rest::resource::{self, Editable, Resource};
use crate::routes::Routes;
use crate::view::{Referable, View};

pub(super) fn routes() -> Routes {
    Routes::default()
        .add(endpoints::LIST_TAGS, resource::list::<Tag>)
        .add(endpoints::CREATE_TAG, resource::create::<Tag>)
        .add(endpoints::GET_TAG, resource::get::<Tag>)
        .add(endpoints::DELETE_TAG, resource::delete::<Tag>)
        .add(endpoints::LIST_TAGGED_USERS, |cx, id| tagged::<UserId, _>(cx, id, TaggedUser))
        .add(endpoints::LIST_TAGGED_TEAMS, |cx, id| tagged::<TeamId, _>(cx, id, TaggedTeam))
        .add(endpoints::LIST_TAGGED_POLICIES, |cx, id| tagged::<PolicyId, _>(cx, id, TaggedPolicy))
        .add(endpoints::LIST_USER_TAGS, list::<User>)
        .add(endpoints::LIST_TEAM_TAGS, list::<Team>)
        .add(endpoints::LIST_POLICY_TAGS, list::<EscalationPolicy>)
        .add(endpoints::CHANGE_USER_TAGS, change::<User>)
        .add(endpoints::CHANGE_TEAM_TAGS, change::<Team>)
        .add(endpoints::CHANGE_POLICY_TAGS, change::<EscalationPolicy>)
}

impl Resource for Tag {
    type Shown = wire::Tag;
    const DELETE: fn(ObjectId) -> Operation = |id| Operation::Delete { kind: Kind::Tag, id };

    fn show(&self, view: &View<'_>) -> Result<wire::Tag, Error> {
        Ok(wire::Tag { head: Reference { html_url: None, ..view.head(self) }, label: self.label.to_string() })
    }

    fn filter(cx: &RequestContext) -> Result<Filter<'_, Self>, Error> {
        let query = cx.query.get("query").unwrap_or("");
        Ok(Some(Box::new(move |tag| contains(&tag.label, query))))
    }
}

impl Editable for Tag {
    type Body = TagCreate;

    /// Always creates a new tag, because tags cannot be updated.
    fn edit(_: &RequestContext, _: Option<&Self>, body: TagCreate) -> Result<Operation, Error> {
        Ok(Operation::Save { id: None, object: Self::labeled(&body.label).stored() })
    }
}

async fn tagged<I: Referable, T>(
    cx: RequestContext,
    id: String,
    wrap: fn(Reference) -> T,
) -> ApiResult<Paged<T>> {
    let tag = cx.object::<Tag>(&id)?;
    let table = <I::Object>::table(&cx.state);
    let entities = tag.entities.iter().map(|id| I::from(*id)).filter(|id| table.contains_key(id));
    let (entities, page) = cx.query.page()?.take_page(entities);
    let view = cx.view()?;
    Ok(Paged::new(entities.into_iter().map(|id| wrap(view.reference(id))).collect(), page))
}

async fn list<T: InState>(cx: RequestContext, id: String) -> ApiResult<Paged<wire::Tag>> {
    let entity = cx.object::<T>(&id)?.id().into();
    let (tags, page) = cx.query.page()?.take_page(tags_of(&cx, entity)?);
    Ok(Paged::new(tags, page))
}

/// Adds and removes an object's tags, and returns the resulting tags.
async fn change<T: InState>(
    mut cx: RequestContext,
    id: String,
    changes: TagChanges,
) -> ApiResult<Many<wire::Tag>> {
    let entity: ObjectId = cx.object::<T>(&id)?.id().into();
    let remove = ids_of("remove", changes.remove.unwrap_or_default().iter())?;
    let mut change = TagChange { entity, add: Vec::new(), add_labels: Vec::new(), remove };
    for (index, tag) in changes.add.into_iter().flatten().enumerate() {
        match (tag.id.filter(|id| !id.is_empty()), tag.label) {
            (Some(id), _) => {
                change
                    .add
                    .push(id.parse().map_err(|error| Error::invalid(format!("add[{index}].id: {error}")))?);
            }
            (None, Some(label)) => change.add_labels.push(label.into()),
            (None, None) => return Err(Error::invalid(format!("add[{index}]: expected `id` or `label`"))),
        }
    }
    cx.submit(Operation::ChangeTags(Box::new(change)), Some(&id)).await?;
    Ok(Many(tags_of(&cx, entity)?))
}

fn tags_of(cx: &RequestContext, entity: ObjectId) -> Result<Vec<wire::Tag>, Error> {
    let view = cx.view()?;
    cx.state.tags.referrers(entity).map(|tag| tag.show(&view)).collect()
}
