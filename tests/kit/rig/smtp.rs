//! A small SMTP client.

use std::io::{BufRead as _, BufReader, Read, Write};
use std::net::TcpStream;
use std::time::Duration;

use super::Rig;

pub const CONFIG: &str = "[smtp]\nlisten = \"127.0.0.1:0\"\n";

pub struct Client<S = TcpStream>(pub BufReader<S>);

impl Client {
    /// Connects to the rig's SMTP listener. Returns the client and the server's greeting.
    pub fn connect(rig: &Rig) -> (Self, String) {
        let output = rig.output();
        // Older releases log "taking mail on" instead.
        let logged =
            output.split_once("accepting email on ").or_else(|| output.split_once("taking mail on "));
        let stream = TcpStream::connect(logged.unwrap().1.lines().next().unwrap().trim()).unwrap();
        stream.set_nodelay(true).unwrap();
        stream.set_read_timeout(Some(Duration::from_secs(90))).unwrap();
        let mut client = Self(BufReader::new(stream));
        let greeting = client.reply();
        (client, greeting)
    }
}

impl<S: Read + Write> Client<S> {
    /// Reads the next reply, or returns an empty string if the server has closed the connection.
    pub fn reply(&mut self) -> String {
        let mut reply = String::new();
        loop {
            let start = reply.len();
            if self.0.read_line(&mut reply).is_err() || reply.as_bytes().get(start + 3) != Some(&b'-') {
                return reply;
            }
        }
    }

    pub fn command(&mut self, line: impl AsRef<[u8]>) -> String {
        self.0.get_mut().write_all(&[line.as_ref(), b"\r\n"].concat()).unwrap();
        self.reply()
    }

    /// Sends an email. Returns the server's first rejection or, if there is none, its reply to the message body.
    pub fn send(&mut self, to: &str, email: impl AsRef<[u8]>) -> String {
        let recipients = to.split(',').map(|recipient| format!("RCPT TO:<{recipient}>"));
        for line in std::iter::once("MAIL FROM:<ups@example.org>".to_owned())
            .chain(recipients)
            .chain(["DATA".to_owned()])
        {
            let reply = self.command(line);
            if !reply.starts_with(['2', '3']) {
                return reply;
            }
        }
        self.0.get_mut().write_all(email.as_ref()).unwrap();
        self.command("\r\n.")
    }
}
