//! Users, how they are notified, and their credentials.

use pd_base::access::Access::{Administer, Configure, Observe};
use serde_json::Value;

use super::OWN_ACCOUNT;
use crate::endpoint::BodyLimit::{Document, SignIn};
use crate::endpoint::{Endpoint, Id, Ids, SelfService, extension, standard};
use crate::param::*;
use crate::rest::contact_card::ContactCard;
use crate::rest::contact_method::{ContactMethod, ContactMethodUpdate, Verification};
use crate::rest::envelope::{Many, One, Paged};
use crate::rest::preferences::Preferences;
use crate::rest::shifts::{Offboarding, OffboardingRequest};
use crate::rest::sign_in::{Invitation, Revocation, Session, SignInCode, TerminalLogin, TerminalRequest};
use crate::rest::token::{Token, TokenCreate};
use crate::rest::user::{
    DefaultUserRole, DefaultUserRoleUpdate, LastResort, LastResortUpdate, User, UserUpdate,
};

const OWN_PROFILE: SelfService =
    SelfService::OwnPath("the caller's own profile, except role and email address");
const OWN_TOKENS: SelfService = SelfService::CheckedByHandler("the caller's own tokens");
const OWN_SESSIONS: SelfService = SelfService::CheckedByHandler("the caller's own sessions");

pub static LIST_USERS: Endpoint<(), (), Paged<User>> =
    standard("GET /users", Observe, "List users").query(&[QUERY, TEAM_IDS, INCLUDE]);
pub static CREATE_USER: Endpoint<(), One<UserUpdate>, One<User>> =
    standard("POST /users", Administer, "Create a user").limit(Document).status(201);
pub static GET_CURRENT_USER: Endpoint<(), (), One<User>> =
    standard("GET /users/me", Observe, "Get the current user").query(&[INCLUDE]).fails_with::<Value>();
pub static GET_USER: Endpoint<Id, (), One<User>> =
    standard("GET /users/{id}", Observe, "Get a user").query(&[INCLUDE]);
/// Updates a user. Updating another user is restricted to admins, because the request can change the user's role.
pub static UPDATE_USER: Endpoint<Id, One<UserUpdate>, One<User>> =
    standard("PUT /users/{id}", Administer, "Update a user").limit(Document).or_self(OWN_PROFILE);
pub static DELETE_USER: Endpoint<Id, (), ()> = standard("DELETE /users/{id}", Administer, "Delete a user");
pub static OFFBOARD_USER: Endpoint<Id, One<OffboardingRequest>, One<Offboarding>> =
    extension("POST /users/{id}/offboarding", Administer, "Offboard a user").query(&[DRY_RUN]).slow();
pub static GET_PREFERENCES: Endpoint<Id, (), One<Preferences>> =
    extension("GET /users/{id}/preferences", Observe, "Get preferences");
pub static SET_PREFERENCES: Endpoint<Id, One<Preferences>, One<Preferences>> =
    extension("PUT /users/{id}/preferences", Administer, "Replace preferences").or_self(OWN_ACCOUNT);
pub static GET_LAST_RESORT: Endpoint<(), (), One<LastResort>> =
    extension("GET /last_resort", Observe, "Get the last resort");
pub static SET_LAST_RESORT: Endpoint<(), One<LastResortUpdate>, One<LastResort>> =
    extension("PUT /last_resort", Administer, "Set the last resort");
pub static GET_DEFAULT_USER_ROLE: Endpoint<(), (), One<DefaultUserRole>> =
    extension("GET /default_user_role", Observe, "Get the default role for new users");
pub static SET_DEFAULT_USER_ROLE: Endpoint<(), One<DefaultUserRoleUpdate>, One<DefaultUserRole>> =
    extension("PUT /default_user_role", Administer, "Set the default role for new users");
pub static RESET_DEFAULT_USER_ROLE: Endpoint<(), (), ()> =
    extension("DELETE /default_user_role", Administer, "Reset the default role for new users");

pub static LIST_CONTACT_METHODS: Endpoint<Id, (), Many<ContactMethod>> =
    standard("GET /users/{id}/contact_methods", Observe, "List contact methods");
pub static CREATE_CONTACT_METHOD: Endpoint<Id, One<ContactMethodUpdate>, One<ContactMethod>> =
    standard("POST /users/{id}/contact_methods", Administer, "Create a contact method")
        .status(201)
        .or_self(OWN_ACCOUNT);
pub static GET_CONTACT_METHOD: Endpoint<Ids, (), One<ContactMethod>> =
    standard("GET /users/{id}/contact_methods/{method_id}", Observe, "Get a contact method");
pub static UPDATE_CONTACT_METHOD: Endpoint<Ids, One<ContactMethodUpdate>, One<ContactMethod>> =
    standard("PUT /users/{id}/contact_methods/{method_id}", Administer, "Update a contact method")
        .or_self(OWN_ACCOUNT);
pub static DELETE_CONTACT_METHOD: Endpoint<Ids, (), ()> =
    standard("DELETE /users/{id}/contact_methods/{method_id}", Administer, "Delete a contact method")
        .or_self(OWN_ACCOUNT);
pub static VERIFY_CONTACT_METHOD: Endpoint<Id, One<Verification>, One<ContactMethod>> =
    extension("POST /users/{id}/verifications", Administer, "Verify a contact method").or_self(OWN_ACCOUNT);
pub static SEND_TEST_PAGE: Endpoint<Id, (), Many<ContactMethod>> =
    extension("POST /users/{id}/test_messages", Administer, "Send a test page").or_self(OWN_ACCOUNT);
pub static GET_CONTACT_CARD: Endpoint<(), (), One<ContactCard>> =
    extension("GET /contact_card", Observe, "Get the contact card");

pub static LIST_TOKENS: Endpoint<(), (), Paged<Token>> =
    extension("GET /tokens", Observe, "List API tokens").query(&[QUERY]);
pub static CREATE_TOKEN: Endpoint<(), One<TokenCreate>, One<Token>> =
    extension("POST /tokens", Administer, "Create an API token").status(201).or_self(OWN_TOKENS);
pub static GET_TOKEN: Endpoint<Id, (), One<Token>> =
    extension("GET /tokens/{id}", Observe, "Get an API token");
pub static DELETE_TOKEN: Endpoint<Id, (), ()> =
    extension("DELETE /tokens/{id}", Administer, "Revoke an API token").or_self(OWN_TOKENS);
pub static LIST_SESSIONS: Endpoint<(), (), Paged<Session>> =
    extension("GET /sessions", Observe, "List sessions");
pub static DELETE_SESSION: Endpoint<Id, (), ()> =
    extension("DELETE /sessions/{id}", Administer, "Revoke a session").or_self(OWN_SESSIONS);
pub static CREATE_SIGN_IN_CODE: Endpoint<Id, (), One<SignInCode>> =
    extension("POST /users/{id}/sign_in_codes", Administer, "Create a sign-in code")
        .status(201)
        .or_self(OWN_ACCOUNT);
pub static INVITE_USER: Endpoint<Id, (), One<SignInCode>> =
    extension("POST /users/{id}/invitations", Administer, "Invite a user").query(&[PRINT]).status(201);
/// Creates and invites a user. Callers other than admins must use a signed-in session, and can grant only roles
/// below manager. Their response does not include the invitation link, which is only sent by email.
pub static INVITE_NEW_USER: Endpoint<(), One<UserUpdate>, One<Invitation>> =
    extension("POST /invitations", Configure, "Create and invite a user").status(201);
pub static REVOKE_DEVICES: Endpoint<Id, (), One<Revocation>> =
    extension("POST /users/{id}/revocations", Administer, "Revoke all devices")
        .query(&[DRY_RUN])
        .or_self(OWN_ACCOUNT);
pub static UNLINK_SSO_ACCOUNT: Endpoint<Id, (), ()> =
    extension("DELETE /users/{id}/sso_account", Administer, "Unlink an SSO account").or_self(OWN_ACCOUNT);
pub static POLL_CLI_LOGIN: Endpoint<(), One<TerminalRequest>, One<TerminalLogin>> =
    extension("POST /login/token", Observe, "Poll a CLI login").public().limit(SignIn).repeatable();
