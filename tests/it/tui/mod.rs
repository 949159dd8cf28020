//! Tests of the terminal UI. They run the real binary in a pseudo-terminal, connected to a real server.

mod doc_screens;
mod major_incident;
mod screens;
mod session;
