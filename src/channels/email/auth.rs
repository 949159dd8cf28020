//! SMTP authentication (RFC 4954): PLAIN or LOGIN with a password, and XOAUTH2 with an access token.

use std::net::IpAddr;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;

use super::connection::{Connection, Failure, Reply};
use super::rejection::Remedy;
use super::relay::Password;

/// The longest command, in bytes, that RFC 5321 requires a relay to accept. Excludes the line ending.
const COMMAND_BYTES_MAX: usize = 510;
/// The reply code with which a relay asks for the next line of the authentication exchange.
const CHALLENGE: u16 = 334;

pub(super) async fn with_password(
    connection: &mut Connection,
    user: &str,
    password: &Password,
) -> Result<(), Failure> {
    let password = password.reveal();
    let reply = if offers(connection, "PLAIN") {
        let credentials = STANDARD.encode(format!("\0{user}\0{password}"));
        connection.command(&format!("AUTH PLAIN {credentials}")).await?
    } else if offers(connection, "LOGIN") {
        connection.command("AUTH LOGIN").await?;
        connection.command(&STANDARD.encode(user)).await?;
        connection.command(&STANDARD.encode(password)).await?
    } else {
        let remedy = if offers(connection, "XOAUTH2") { Remedy::UseOAuth } else { Remedy::Login };
        return Err(unsupported(connection, "PLAIN or LOGIN", remedy));
    };
    expect_success(&reply)
}

pub(super) async fn with_token(connection: &mut Connection, user: &str, token: &str) -> Result<(), Failure> {
    if !offers(connection, "XOAUTH2") {
        return Err(unsupported(connection, "XOAUTH2", Remedy::Settings));
    }
    let credentials = STANDARD.encode(format!("user={user}\x01auth=Bearer {token}\x01\x01"));
    let command = format!("AUTH XOAUTH2 {credentials}");
    let mut reply = if command.len() <= COMMAND_BYTES_MAX {
        connection.command(&command).await?
    } else {
        // Microsoft's tokens are several kilobytes long, so they must be sent on a separate line.
        connection.command("AUTH XOAUTH2").await?;
        connection.command(&credentials).await?
    };
    // Google sends its error details as a challenge. The actual rejection follows once the client replies with an
    // empty line.
    if reply.code == CHALLENGE {
        reply = connection.command("").await?;
    }
    expect_success(&reply)
}

/// Whether `host` is a loopback host. Only such hosts may be sent credentials unencrypted.
pub(super) fn is_loopback(host: &str) -> bool {
    host == "localhost"
        || host.trim_matches(['[', ']']).parse().is_ok_and(|address: IpAddr| address.is_loopback())
}

fn offers(connection: &Connection, mechanism: &str) -> bool {
    connection.extensions.auth.iter().any(|offered| offered == mechanism)
}

fn unsupported(connection: &Connection, mechanism: &str, remedy: Remedy) -> Failure {
    let reason = match connection.extensions.auth.as_slice() {
        [] => "the relay does not offer authentication on this connection".to_owned(),
        others => {
            format!("the relay does not support {mechanism} authentication, only {}", others.join(", "))
        }
    };
    Failure::LoginUnsupported(reason, remedy)
}

fn expect_success(reply: &Reply) -> Result<(), Failure> {
    if reply.code < 300 {
        Ok(())
    } else {
        Err(Failure::InvalidReply(format!("unexpected response {} to AUTH", reply.code)))
    }
}
