//! The terminal UI: the real binary on a pseudo-terminal, with a real server.

mod doc_screens;
mod major_incident;
mod screens;
mod session;
