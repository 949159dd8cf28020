//! A mock OIDC identity provider that signs anyone in without a prompt, and issues the ID token that the test
//! specifies.

#![expect(clippy::unwrap_used, reason = "a test")]

use std::collections::BTreeMap;

use aws_lc_rs::rand::SystemRandom;
use aws_lc_rs::rsa::{KeyPair, KeySize};
use aws_lc_rs::signature::{KeyPair as _, RSA_PKCS1_SHA256};
use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use pd_base::clock::{Clock as _, SystemClock};
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};
use tokio::io::BufReader;
use tokio::net::TcpStream;

use super::http::{Request, read_request};
use super::json::write_json_response;
use super::server::{ServerThread, Shared};

pub const CLIENT_ID: &str = "pd";
pub const CLIENT_SECRET: &str = "the-secret";

/// The account that the next sign-in uses.
#[derive(Clone, Debug, Default)]
pub struct Account {
    /// ID token claims that add to or override the defaults. A null value removes a claim.
    pub claims: Value,
    /// The response from the UserInfo endpoint, or `None` to return only the subject.
    pub user_info: Option<Value>,
    pub signature: Signature,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Signature {
    #[default]
    Valid,
    /// Signed with a different key, but labeled with the valid key's ID.
    Forged,
    /// Signed with the key that the provider publishes for encryption only.
    ByEncryptionKey,
    ByClientSecret,
    None,
    Encrypted,
}

struct Record {
    issuer: String,
    account: Account,
    key: KeyPair,
    key_number: u32,
    /// A second key, which is published for encryption only.
    other_key: KeyPair,
    /// Maps each unused authorization code to the query parameters of its authorization request.
    codes: BTreeMap<String, BTreeMap<String, String>>,
    is_down: bool,
    scopes_supported: Option<Vec<String>>,
    last_query: BTreeMap<String, String>,
}

pub struct Server {
    _running: ServerThread,
    record: Shared<Record>,
}

impl Server {
    /// Starts the provider. `path` is the path component of its issuer URL.
    pub fn start(path: &str) -> Self {
        let record = Shared::new(Record {
            issuer: String::new(),
            account: Account::default(),
            key: new_key(),
            key_number: 1,
            other_key: new_key(),
            codes: BTreeMap::new(),
            is_down: false,
            scopes_supported: None,
            last_query: BTreeMap::new(),
        });
        let shared = record.clone();
        let running = ServerThread::start(move |stream| {
            let record = shared.clone();
            async move {
                let _disconnected = serve(stream, &record).await;
            }
        });
        record.with(|record| record.issuer = format!("http://{}{path}", running.address));
        Self { _running: running, record }
    }

    pub fn issuer(&self) -> String {
        self.record.with(|record| record.issuer.clone())
    }

    pub fn set_account(&self, account: Account) {
        self.record.with(|record| record.account = account);
    }

    pub fn publish_scopes(&self, scopes: &[&str]) {
        self.record
            .with(|record| record.scopes_supported = Some(scopes.iter().map(ToString::to_string).collect()));
    }

    /// Returns a query parameter from the latest authorization request.
    pub fn requested(&self, name: &str) -> Option<String> {
        self.record.with(|record| record.last_query.get(name).cloned())
    }

    pub fn replace_key(&self) {
        self.record.with(|record| (record.key, record.key_number) = (new_key(), record.key_number + 1));
    }

    /// Makes the provider respond to every further request with 503.
    pub fn go_down(&self) {
        self.record.with(|record| record.is_down = true);
    }
}

fn new_key() -> KeyPair {
    KeyPair::generate(KeySize::Rsa2048).unwrap()
}

async fn serve(stream: TcpStream, record: &Shared<Record>) -> std::io::Result<()> {
    let mut stream = BufReader::new(stream);
    while let Some(request) = read_request(&mut stream, 1).await? {
        let (status, headers, body) = record.with(|record| record.respond(&request));
        write_json_response(stream.get_mut(), status, &headers, &body).await?;
    }
    Ok(())
}

fn fields(text: &[u8]) -> BTreeMap<String, String> {
    url::form_urlencoded::parse(text).into_owned().collect()
}

impl Record {
    fn respond(&mut self, request: &Request) -> (u16, String, Value) {
        let (path, query) = request.path.split_once('?').unwrap_or((&request.path, ""));
        let base = self.issuer.trim_end_matches('/');
        let (status, body) = match path.rsplit('/').next().unwrap() {
            _ if self.is_down => (503, Value::Null),
            "openid-configuration" => (
                200,
                json!({
                    "issuer": self.issuer,
                    "authorization_endpoint": format!("{base}/authorize"),
                    "token_endpoint": format!("{base}/token"),
                    "userinfo_endpoint": format!("{base}/userinfo"),
                    "jwks_uri": format!("{base}/keys"),
                    "scopes_supported": self.scopes_supported,
                }),
            ),
            "keys" => {
                let keys = [
                    jwk(&self.other_key, "other", "enc"),
                    jwk(&self.key, &self.key_number.to_string(), "sig"),
                ];
                (200, json!({"keys": keys}))
            }
            "authorize" => {
                let query = fields(query.as_bytes());
                let code = format!("code-for-{}", query["nonce"]);
                let location =
                    format!("Location: {}?code={code}&state={}\r\n", query["redirect_uri"], query["state"]);
                self.last_query.clone_from(&query);
                self.codes.insert(code, query);
                return (302, location, Value::Null);
            }
            "token" => self.redeem(request),
            "userinfo" if request.header("authorization") == "Bearer access" => (
                200,
                self.account.user_info.clone().unwrap_or_else(|| json!({"sub": self.account.claims["sub"]})),
            ),
            _ => (404, Value::Null),
        };
        (status, String::new(), body)
    }

    fn redeem(&mut self, request: &Request) -> (u16, Value) {
        if request.header("authorization")
            != format!("Basic {}", STANDARD.encode(format!("{CLIENT_ID}:{CLIENT_SECRET}")))
        {
            return (401, json!({"error": "invalid_client"}));
        }
        let form = fields(&request.body);
        let challenge = URL_SAFE_NO_PAD.encode(Sha256::digest(&form["code_verifier"]));
        let authorization = self.codes.remove(&form["code"]);
        match authorization.filter(|query| {
            query["code_challenge"] == challenge && query["redirect_uri"] == form["redirect_uri"]
        }) {
            Some(query) => {
                (200, json!({"id_token": self.id_token(&query["nonce"]), "access_token": "access"}))
            }
            None => (400, json!({"error": "invalid_grant"})),
        }
    }

    fn id_token(&self, nonce: &str) -> String {
        let now = SystemClock::new().now().as_millis() / 1000;
        let mut claims =
            json!({"iss": self.issuer, "aud": CLIENT_ID, "iat": now, "exp": now + 3600, "nonce": nonce});
        claims.as_object_mut().unwrap().extend(self.account.claims.as_object().unwrap().clone());
        claims.as_object_mut().unwrap().retain(|_, value| !value.is_null());
        let unsigned = |algorithm: &str, key: &str| {
            let parts = [&json!({"alg": algorithm, "kid": key, "typ": "JWT"}), &claims];
            parts.map(|part| URL_SAFE_NO_PAD.encode(part.to_string())).join(".")
        };
        let signed = |id: &str, key: &KeyPair| {
            let text = unsigned("RS256", id);
            let mut signature = vec![0; key.public_modulus_len()];
            key.sign(&RSA_PKCS1_SHA256, &SystemRandom::new(), text.as_bytes(), &mut signature).unwrap();
            format!("{text}.{}", URL_SAFE_NO_PAD.encode(signature))
        };
        let id = self.key_number.to_string();
        match self.account.signature {
            Signature::Valid => signed(&id, &self.key),
            Signature::Forged => signed(&id, &self.other_key),
            Signature::ByEncryptionKey => signed("other", &self.other_key),
            Signature::ByClientSecret => {
                let key = aws_lc_rs::hmac::Key::new(aws_lc_rs::hmac::HMAC_SHA256, CLIENT_SECRET.as_bytes());
                let text = unsigned("HS256", &id);
                format!("{text}.{}", URL_SAFE_NO_PAD.encode(aws_lc_rs::hmac::sign(&key, text.as_bytes())))
            }
            Signature::None => unsigned("none", &id) + ".",
            Signature::Encrypted => "header.key.vector.text.tag".to_owned(),
        }
    }
}

/// Returns the public key as a JWK. It omits `alg`, as Microsoft Entra does.
fn jwk(key: &KeyPair, id: &str, purpose: &str) -> Value {
    // In DER, the 2,048-bit modulus starts after a nine-byte header.
    let modulus = URL_SAFE_NO_PAD.encode(&key.public_key().as_ref()[9..265]);
    json!({"kty": "RSA", "use": purpose, "kid": id, "n": modulus, "e": "AQAB"})
}
