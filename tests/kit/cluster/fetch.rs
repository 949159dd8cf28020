//! Finds Java and the Cassandra jars. Missing jars are downloaded once into a per-user cache.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// The tools needed to start a node.
pub struct Tools {
    /// The path of a Java 17 binary.
    pub java: PathBuf,
    pub jars: String,
}

/// Maximum number of download attempts, because the registry may be briefly unavailable.
const TRIES: usize = 3;
/// How long one attempt may take, in seconds.
const TRY_SECONDS: &str = "600";

/// Finds or downloads the tools. On failure, returns a one-line description of the missing tool.
pub fn tools() -> Result<Tools, String> {
    for program in ["bash", "flock", "setpriv"] {
        program_output(Path::new(program), "--version").ok_or_else(|| format!("{program} is missing"))?;
    }
    let java = java().ok_or("Java 17 is missing")?;
    let folder = jars_dir()?;
    if !folder.exists() {
        program_output(Path::new("mvn"), "--version").ok_or("Maven is missing")?;
        fetch(&folder)?;
    }
    let mut jars: Vec<String> = fs::read_dir(&folder)
        .map_err(|error| format!("{}: {error}", folder.display()))?
        .map(|entry| entry.unwrap().path().to_str().unwrap().to_owned())
        .collect();
    jars.sort();
    Ok(Tools { java, jars: jars.join(":") })
}

/// Returns the first Java 17 binary found in `JAVA_HOME`, on `PATH`, or among the system packages.
fn java() -> Option<PathBuf> {
    let from_java_home = std::env::var_os("JAVA_HOME").map(|home| Path::new(&home).join("bin/java"));
    let packages = fs::read_dir("/usr/lib/jvm").into_iter().flatten().flatten();
    let packaged = packages.map(|entry| entry.path().join("bin/java"));
    let all = from_java_home.into_iter().chain([PathBuf::from("java")]).chain(packaged);
    all.into_iter()
        .find(|java| program_output(java, "-version").is_some_and(|output| output.contains("version \"17")))
}

/// Runs a program with one argument and returns its output, or `None` if it cannot be run.
fn program_output(program: &Path, argument: &str) -> Option<String> {
    let output = Command::new(program).arg(argument).stdin(Stdio::null()).output().ok()?;
    Some(String::from_utf8_lossy(&output.stdout).into_owned() + &String::from_utf8_lossy(&output.stderr))
}

/// Returns the cache directory for the jars of the Cassandra version in `pom.xml`.
fn jars_dir() -> Result<PathBuf, String> {
    let cache = match (std::env::var_os("XDG_CACHE_HOME"), std::env::var_os("HOME")) {
        (Some(cache), _) if !cache.is_empty() => PathBuf::from(cache),
        (_, Some(home)) => Path::new(&home).join(".cache"),
        _ => return Err("neither XDG_CACHE_HOME nor HOME is set".to_owned()),
    };
    let pom = fs::read_to_string(super::template_dir().join("pom.xml")).unwrap();
    let version = pom.split_once("<artifactId>cassandra-all</artifactId>").expect("the artifact").1;
    let version = version.split_once("<version>").expect("its version").1;
    let version = version.split_once("</version>").expect("its end").0;
    Ok(cache.join("pd-ci/cassandra").join(version))
}

/// Downloads the jars into a temporary directory and then renames that directory to `folder`. This ensures that
/// `folder` never holds a partial download.
fn fetch(folder: &Path) -> Result<(), String> {
    let parent = folder.parent().expect("a folder in a cache");
    fs::create_dir_all(parent).map_err(|error| format!("{}: {error}", parent.display()))?;
    // Hold the lock until the download is complete, because another test run may also be downloading.
    let lock = File::create(parent.join("lock")).unwrap();
    lock.lock().unwrap();
    if folder.exists() {
        return Ok(());
    }
    let part = folder.with_extension("part");
    let mut last_error = String::new();
    for _ in 0..TRIES {
        let _ = fs::remove_dir_all(&part);
        let mut output = String::from("-DoutputDirectory=");
        output.push_str(part.to_str().expect("a cache folder in UTF-8"));
        let result = Command::new("timeout")
            .args([TRY_SECONDS, "mvn", "-q", "-B", "-f"])
            .arg(super::template_dir().join("pom.xml"))
            .args(["dependency:copy-dependencies", &output])
            .stdin(Stdio::null())
            .output()
            .map_err(|error| format!("mvn: {error}"))?;
        if result.status.success() {
            fs::rename(&part, folder).unwrap();
            return Ok(());
        }
        last_error = String::from_utf8_lossy(&result.stdout).trim().replace('\n', "; ");
    }
    Err(format!("Cassandra could not be fetched: {last_error}"))
}
