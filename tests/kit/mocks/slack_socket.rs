//! The server side of Slack's Socket Mode: a WebSocket that delivers user interactions to the app and records the
//! app's acknowledgments.
#![expect(clippy::unwrap_used, reason = "a test")]

use std::time::Duration;

use aws_lc_rs::digest::{SHA1_FOR_LEGACY_USE_ONLY, digest};
use data_encoding::BASE64;
use serde_json::{Value, json};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, BufReader};
use tokio::net::TcpStream;

use super::http::Request;
use super::server::Shared;
use super::slack::Record;

const PAUSE: Duration = Duration::from_millis(20);

pub(super) async fn serve(
    mut stream: BufReader<TcpStream>,
    request: &Request,
    record: &Shared<Record>,
) -> std::io::Result<()> {
    assert_eq!((request.header("upgrade"), request.header("sec-websocket-version")), ("websocket", "13"));
    let key = format!("{}258EAFA5-E914-47DA-95CA-C5AB0DC85B11", request.header("sec-websocket-key"));
    let accept = BASE64.encode(digest(&SHA1_FOR_LEGACY_USE_ONLY, key.as_bytes()).as_ref());
    let head = format!(
        "HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n\
         Sec-WebSocket-Accept: {accept}\r\n\r\n"
    );
    stream.write_all(head.as_bytes()).await?;
    record.with(|record| record.sockets += 1);
    let (reader, writer) = tokio::io::split(stream);
    tokio::select! {
        ended = read(reader, record) => ended,
        ended = write(writer, record) => ended,
    }
}

async fn write(mut stream: impl AsyncWrite + Unpin, record: &Shared<Record>) -> std::io::Result<()> {
    let mut next = Some(json!({"type": "hello", "num_connections": 1}));
    loop {
        if let Some(message) = next {
            let text = message.to_string().into_bytes();
            let mut frame = vec![0x81];
            match u8::try_from(text.len()) {
                Ok(length @ 0..=125) => frame.push(length),
                _ => {
                    frame.push(126);
                    frame.extend(u16::try_from(text.len()).unwrap().to_be_bytes());
                }
            }
            frame.extend(text);
            stream.write_all(&frame).await?;
            stream.flush().await?;
            if message["type"] == "disconnect" {
                return Ok(());
            }
        }
        tokio::time::sleep(PAUSE).await;
        next = record.with(|record| {
            if record.has_too_many_sockets {
                return Some(json!({"type": "disconnect", "reason": "too_many_websockets"}));
            }
            record.outgoing.pop_front()
        });
    }
}

/// Reads acknowledgments, and the replies that they carry.
async fn read(mut stream: impl AsyncRead + Unpin, record: &Shared<Record>) -> std::io::Result<()> {
    loop {
        let (kind, length) = (stream.read_u8().await?, stream.read_u8().await?);
        assert!(length & 0x80 != 0, "WebSocket client frames must be masked");
        let length = match length & 0x7f {
            126 => stream.read_u16().await?,
            short => short.into(),
        };
        let mask = stream.read_u32().await?.to_be_bytes();
        let mut text = vec![0; usize::from(length)];
        stream.read_exact(&mut text).await?;
        text.iter_mut().zip(mask.iter().cycle()).for_each(|(byte, mask)| *byte ^= mask);
        if kind == 0x81 {
            let confirmed: Value = serde_json::from_slice(&text).unwrap();
            let id = confirmed["envelope_id"].as_str().unwrap().to_owned();
            record.with(|record| {
                record.replies.extend(confirmed.get("payload").cloned());
                record.confirmed.push(id);
            });
        }
    }
}
