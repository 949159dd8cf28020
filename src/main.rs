//! Entry point: runs the command line and returns its exit code.

use std::process::ExitCode;

/// The stages free on one thread what another has allocated, at which the system's allocator is slow.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    // Before any TLS, since several providers may be compiled in. It fails only if a provider was installed before, and
    // none was.
    let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
    pd_cli::main(std::env::args_os())
}
