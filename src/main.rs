//! Entry point: runs the command line and returns its exit code.

use std::process::ExitCode;

/// The stages often free memory that another thread allocated, which is slow with the system allocator.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    // Install the crypto provider before any TLS is used, because several providers may be compiled in. This can
    // only fail if one is already installed, which is not the case here.
    let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
    pd_cli::main(std::env::args_os())
}
