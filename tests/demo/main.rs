//! The entry point for `cargo demo`. It is a test target because Cargo builds the `pd` binary for test targets.
#![allow(clippy::print_stderr, reason = "a command")]

use std::process::ExitCode;

fn main() -> ExitCode {
    match pd_kit::datacenter::demo::run() {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: {error}");
            ExitCode::FAILURE
        }
    }
}
