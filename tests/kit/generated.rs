//! Compares the generated parts of the manual with what the code produces today.

use std::fs;

use crate::in_repository;

/// Compares the part of a page after its marker.
pub fn check_generated(name: &str, generated: &str) {
    const MARKER: &str = "<!-- generated -->\n";
    let path = in_repository(name);
    let page = fs::read_to_string(&path).unwrap();
    let fresh = format!("{}{MARKER}{generated}", page.split_once(MARKER).unwrap().0);
    if std::env::var_os("PD_UPDATE_REFERENCE").is_some() {
        fs::write(&path, fresh).unwrap();
    } else {
        assert!(page == fresh, "{name} is stale: PD_UPDATE_REFERENCE=1 writes it");
    }
}
