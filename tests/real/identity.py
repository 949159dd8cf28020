"""Signing in at real identity providers: npm's oidc-provider, and Keycloak."""

import html
import json
import re
from http.cookiejar import DefaultCookiePolicy
from urllib.parse import urljoin

import requests
from rig import CLIENTS, Rig, until

PD = "http://127.0.0.1:7440"
CALLBACK = f"{PD}/login/oidc/callback"
PROVIDER = "http://127.0.0.1:7441"
SECRET = "a secret: with + signs"

# Its ID tokens have neither address nor groups.
OIDC_PROVIDER = f"""
import Provider from "{CLIENTS}/oidc/node_modules/oidc-provider/lib/index.js";
const groups = {{ ann: ["ops", "leads"], bob: ["ops"], eve: [] }};
const claims = (sub) => ({{ sub, email: sub + "@example.org", email_verified: true, name: sub, groups: groups[sub] }});
new Provider("{PROVIDER}", {{
  clients: [{{ client_id: "pd", client_secret: "{SECRET}", redirect_uris: ["{CALLBACK}"] }}],
  pkce: {{ required: () => true }},
  claims: {{ email: ["email", "email_verified"], profile: ["name", "groups"] }},
  findAccount: (_, sub) => ({{ accountId: sub, claims: () => claims(sub) }}),
}}).listen(7441, "127.0.0.1");
"""

GROUPS = {"ann": ["ops", "leads"], "bob": ["ops"], "eve": []}
GROUP_MAPPER = {
    "name": "groups",
    "protocol": "openid-connect",
    "protocolMapper": "oidc-group-membership-mapper",
    "config": {"claim.name": "groups", "full.path": "true", "id.token.claim": "true", "userinfo.token.claim": "true"},
}
REALM = {
    "realm": "pd",
    "enabled": True,
    "groups": [{"name": "ops"}, {"name": "leads"}],
    "clients": [{"clientId": "pd", "secret": SECRET, "redirectUris": [CALLBACK], "protocolMappers": [GROUP_MAPPER]}],
    "users": [
        {
            "username": name,
            "enabled": True,
            "email": f"{name}@example.org",
            "firstName": name,
            "lastName": "Example",
            "groups": groups,
            "credentials": [{"type": "password", "value": "x"}],
        }
        for name, groups in GROUPS.items()
    ],
}


def oidc_provider(rig: Rig) -> None:
    (rig.home / "provider.mjs").write_text(OIDC_PROVIDER)
    rig.start("node provider.mjs")
    try_out(rig, PROVIDER, "")


def keycloak(rig: Rig) -> None:
    imports = CLIENTS / "keycloak/data/import"
    rig.sh(f"rm -rf {imports.parent}; mkdir -p {imports}")
    (imports / "pd-realm.json").write_text(json.dumps(REALM))
    rig.start(
        f"{CLIENTS}/keycloak/bin/kc.sh start-dev --http-host=127.0.0.1 --http-port=7441 --import-realm",
        KC_BOOTSTRAP_ADMIN_USERNAME="admin",
        KC_BOOTSTRAP_ADMIN_PASSWORD="admin",
    )
    try_out(rig, f"{PROVIDER}/realms/pd", "trust_email = true")
    login = {"grant_type": "password", "client_id": "admin-cli", "username": "admin", "password": "admin"}
    token = requests.post(f"{PROVIDER}/realms/master/protocol/openid-connect/token", login, timeout=60).json()
    key = {
        "name": "newer",
        "providerId": "rsa-generated",
        "providerType": "org.keycloak.keys.KeyProvider",
        "config": {"priority": ["200"]},
    }
    headers = {"Authorization": f"Bearer {token['access_token']}"}
    requests.post(f"{PROVIDER}/admin/realms/pd/components", json=key, headers=headers, timeout=60).raise_for_status()
    rig.call("sign in after the key has changed", lambda: sign_in("ann").url, lambda url: url == f"{PD}/app/")


def try_out(rig: Rig, issuer: str, settings: str) -> None:
    home = rig.home / "company"
    home.mkdir()
    (home / "secret").write_text(SECRET)
    (home / "pd.toml").write_text(
        f'listen = "127.0.0.1:7440"\npublic_url = "{PD}"\n[oidc]\nissuer = "{issuer}"\nclient_id = "pd"\n'
        f'client_secret_file = "{home}/secret"\n{settings}\n[oidc.roles]\nadmin = ["leads"]\nuser = ["ops"]\n'
    )
    # The rig names a log after the program.
    (rig.home / "pd-company").symlink_to("pd")
    rig.start("./pd-company serve --config company/pd.toml --data company/data", HOME=str(home))

    def pd(command: str) -> str:
        return rig.sh(f"pd {command}", HOME=str(home))

    until(lambda: pd("user create bob@example.org --role observer"))
    until(lambda: requests.get(f"{issuer}/.well-known/openid-configuration", timeout=60).raise_for_status(), 900)
    for name, role in [("ann", "admin"), ("bob", "user")]:
        rig.call(f"{name} signs in", lambda name=name: sign_in(name).text, lambda page: "Page someone" in page)
        rig.call(f"{name} is {role}", lambda name=name: pd(f"user show {name}@example.org --jq .role"), role.__eq__)
    rig.call("no group, no entry", lambda: sign_in("eve").text, lambda page: "none of the groups in [oidc.roles]" in page)
    rig.call("a used code is refused", lambda: use_code_again(sign_in("bob")), lambda page: "invalid_grant" in page)
    rig.call("three sessions", lambda: len(pd("session list -q").splitlines()), (3).__eq__)


def sign_in(name: str) -> requests.Response:
    """Fills in the provider's forms, and returns the page of `pd` to which that leads."""
    browser = requests.Session()
    # Keycloak marks its cookies as secure on plain HTTP, too.
    browser.cookies.set_policy(DefaultCookiePolicy(secure_protocols=("http", "https")))
    page = browser.get(f"{PD}/login/oidc")
    for _ in range(3):
        if page.url.startswith(PD):
            return page
        action = html.unescape(re.findall(r'<form[^>]* action="(.*?)"', page.text)[0])
        fields = dict(re.findall(r'<input type="hidden" name="(\w+)" value="(.*?)"', page.text))
        fields |= {"login": name, "username": name, "password": "x"}
        cookies = {cookie.name: cookie.value for cookie in browser.cookies}
        page = browser.post(urljoin(page.url, action), fields, cookies=cookies)
    raise AssertionError(page.text)


def use_code_again(page: requests.Response) -> str:
    callback = next(step.request for step in page.history if step.url.startswith(CALLBACK))
    return requests.Session().send(callback).text
