//! The `[oidc]` section of the server's configuration.

use std::collections::BTreeSet;
use std::path::PathBuf;

use pd_base::config::{Section, non_empty, path};
use pd_domain::access::team_sync::{TeamGroups, contains_group};
use pd_domain::object::fold_name;
use pd_domain::user::Role;
use pd_domain::user::team::TeamRole;
use url::{Host, Url};

pub(super) const GOOGLE: &str = "https://accounts.google.com";
/// The roles that groups can be mapped to, from most to least privileged.
const ROLES: [(&str, Role); 4] = [
    ("admin", Role::Admin),
    ("user", Role::User),
    ("limited_user", Role::LimitedUser),
    ("observer", Role::Observer),
];
const TEAM_ROLES: [(&str, TeamRole); 3] =
    [("manager", TeamRole::Manager), ("responder", TeamRole::Responder), ("observer", TeamRole::Observer)];

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Settings {
    /// The issuer URL, exactly as configured. A trailing slash is significant.
    pub issuer: String,
    pub client_id: String,
    /// The file that contains the client secret, or `None` for a public client.
    pub client_secret_file: Option<PathBuf>,
    /// The provider's name on the sign-in button.
    pub name: String,
    pub scopes: Vec<String>,
    pub groups_claim: String,
    /// Whether to trust email addresses that the provider does not mark as verified.
    pub trust_email: bool,
    /// The required value of the `hd` claim, which Google sets for an organization's accounts.
    pub domain: Option<String>,
    /// Maps groups to roles, most privileged first. If empty, roles are managed in `pd`.
    pub roles: Vec<(String, Role)>,
    /// The teams whose members follow groups. Other teams are managed in `pd`.
    pub teams: Vec<TeamGroups>,
}

impl Settings {
    /// Reads the settings, or returns `None` if the section is absent or invalid. Errors are reported through
    /// `section`.
    pub fn read(section: &mut Section<'_, '_>, public_url: Option<&Url>) -> Option<Self> {
        let issuer = section.text("issuer", issuer);
        let client_id = section.text("client_id", non_empty);
        let client_secret_file = section.text("client_secret_file", path);
        let name = section.text("name", non_empty);
        let domain = section.text("domain", non_empty);
        let scopes = section
            .texts("scopes", non_empty)
            .unwrap_or_else(|| vec!["email".to_owned(), "profile".to_owned()]);
        let groups_claim = section.text("groups_claim", non_empty).unwrap_or_else(|| "groups".to_owned());
        let trust_email = section.boolean("trust_email").unwrap_or(false);
        let mut groups = section.section("roles");
        let mut roles = Vec::new();
        for (key, role) in ROLES {
            roles.extend(groups.texts(key, non_empty).into_iter().flatten().map(|group| (group, role)));
        }
        groups.finish();
        let teams = read_teams(section);
        section.finish();
        if section.is_present()
            && !(section.has("issuer") && section.has("client_id") && public_url.is_some())
        {
            section.report_key(
                "issuer",
                "[oidc] is incomplete",
                "expected `issuer`, `client_id`, and a top-level `public_url`",
            );
        }
        if issuer.as_deref() == Some(GOOGLE) && domain.is_none() {
            section.report_key(
                "issuer",
                "anyone with a Google account could sign in",
                "set `domain` to your organization's domain",
            );
        }
        let name = name.or_else(|| Some(Url::parse(issuer.as_ref()?).ok()?.host_str()?.to_owned()))?;
        Some(Self {
            issuer: issuer?,
            client_id: client_id?,
            client_secret_file,
            name,
            scopes,
            groups_claim,
            trust_email,
            domain,
            roles,
            teams,
        })
    }

    /// Returns the most privileged role that these groups map to.
    pub(super) fn role_of(&self, groups: &[String]) -> Option<Role> {
        self.roles.iter().find(|(group, _)| contains_group(groups, group)).map(|(_, role)| *role)
    }

    pub(super) fn uses_groups(&self) -> bool {
        !self.roles.is_empty() || !self.teams.is_empty()
    }
}

fn read_teams(oidc: &mut Section<'_, '_>) -> Vec<TeamGroups> {
    let mut teams = Vec::new();
    let mut names = BTreeSet::new();
    for (name, mut section) in oidc.named("teams") {
        let mut groups = Vec::new();
        for (key, role) in TEAM_ROLES {
            groups.extend(section.texts(key, non_empty).into_iter().flatten().map(|group| (group, role)));
        }
        section.finish();
        if section.is_present() && groups.is_empty() {
            oidc.report_key(
                "teams",
                format!("team `{name}` has no groups, so signing in would remove its members"),
                "list groups under `manager`, `responder` or `observer`, or remove the table",
            );
        }
        if !names.insert(fold_name(&name)) {
            oidc.report_key(
                "teams",
                format!("team `{name}` is mapped twice"),
                "team names ignore case; merge the two tables",
            );
        }
        teams.push(TeamGroups { team: name.into(), groups });
    }
    teams
}

/// Whether it is safe to send secrets to this URL. It must use HTTPS or point to a loopback address.
pub(super) fn is_safe(url: &Url) -> bool {
    let is_local = match url.host() {
        Some(Host::Ipv4(address)) => address.is_loopback(),
        Some(Host::Ipv6(address)) => address.is_loopback(),
        host => host == Some(Host::Domain("localhost")),
    };
    url.scheme() == "https" || (url.scheme() == "http" && is_local)
}

fn issuer(text: &str) -> Result<String, String> {
    let url = Url::parse(text)
        .ok()
        .filter(|url| is_safe(url) && url.query().is_none() && !url.path().contains("/.well-known/"));
    let url = url.ok_or("expected the provider's issuer, an https URL without `.well-known`")?;
    if url.host_str() == Some("login.microsoftonline.com")
        && ["/common", "/organizations"].iter().any(|prefix| url.path().starts_with(prefix))
    {
        return Err(
            "expected a tenant-specific issuer: https://login.microsoftonline.com/TENANT_ID/v2.0".to_owned()
        );
    }
    Ok(text.to_owned())
}
