//! Tests of the terminal UI, which run the real binary on a pseudo-terminal against a real server.

mod doc_screens;
mod major_incident;
mod screens;
mod session;
