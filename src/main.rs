//! Entry point: runs the command line and returns its exit code.

use std::process::ExitCode;

/// Replaces the system allocator, which is slow to free memory that another thread allocated. The stages often free
/// memory that way.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    // Several crypto providers may be compiled in, so select one before TLS is first used. This fails only if a
    // provider is already installed, which cannot be the case yet.
    let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
    pd_cli::main(std::env::args_os())
}
