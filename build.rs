//! Enables linker options that shrink the binary, if this machine's linker and loader support them.
//!
//! The options are not in `.cargo/config.toml`, because `cargo install --git` does not read that file.

use std::env;
use std::ffi::OsString;
use std::path::PathBuf;
use std::process::Command;

/// Identical code folding, string tail merging, and packed relative relocations.
const OPTIONS: [&str; 3] = ["-Wl,--icf=all", "-Wl,-O2", "-Wl,-z,pack-relative-relocs"];

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    let is_native = env::var_os("HOST") == env::var_os("TARGET");
    // These are ELF linker options. Apple's linker rejects or ignores them.
    let is_linux = env::var("CARGO_CFG_TARGET_OS").is_ok_and(|os| os == "linux");
    if is_native && is_linux {
        for option in OPTIONS.into_iter().filter(|option| is_portable(option) && works(option) == Some(true))
        {
            println!("cargo::rustc-link-arg-bins={option}");
        }
    }
}

/// Whether the option is safe with the configured linker. A custom linker may target a glibc older than this
/// machine's, and an old loader does not support packed relocations.
fn is_portable(option: &str) -> bool {
    env::var_os("RUSTC_LINKER").is_none() || !option.ends_with("pack-relative-relocs")
}

/// Whether an empty program links with this option and then runs, or `None` if the probe itself could not be run.
fn works(option: &str) -> Option<bool> {
    let directory = PathBuf::from(env::var_os("OUT_DIR")?);
    let source = directory.join("probe.rs");
    let program = directory.join("probe");
    std::fs::write(&source, "fn main() {}").ok()?;
    let mut rustc = Command::new(env::var_os("RUSTC")?);
    rustc.arg(source).arg("-o").arg(&program).arg(format!("-Clink-arg={option}"));
    rustc.args(env::var("CARGO_ENCODED_RUSTFLAGS").ok()?.split_terminator('\x1f'));
    if let Some(linker) = env::var_os("RUSTC_LINKER") {
        rustc.arg(OsString::from_iter(["-Clinker=".into(), linker]));
    }
    Some(rustc.output().ok()?.status.success() && Command::new(program).output().ok()?.status.success())
}
