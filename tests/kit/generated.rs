//! Checks that the generated parts of the documentation are up to date.

use std::fs;

use crate::in_repository;

/// Asserts that the part of a page after its marker equals `generated`. If `PD_UPDATE_REFERENCE` is set, rewrites
/// the page instead.
pub fn check_generated(name: &str, generated: &str) {
    const MARKER: &str = "<!-- generated -->\n";
    let path = in_repository(name);
    let page = fs::read_to_string(&path).unwrap();
    let fresh = format!("{}{MARKER}{generated}", page.split_once(MARKER).unwrap().0);
    if std::env::var_os("PD_UPDATE_REFERENCE").is_some() {
        fs::write(&path, fresh).unwrap();
    } else {
        assert!(page == fresh, "{name} is stale: rerun with PD_UPDATE_REFERENCE=1 to regenerate it");
    }
}
