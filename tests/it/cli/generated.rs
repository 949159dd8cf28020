//! Checks that `man/` and `completions/` match what the binary generates.

use std::collections::BTreeMap;
use std::path::Path;

use super::machine::Machine;

fn content(folder: &Path) -> BTreeMap<String, String> {
    std::fs::read_dir(folder)
        .unwrap()
        .map(|file| file.unwrap())
        .map(|file| (file.file_name().into_string().unwrap(), std::fs::read_to_string(file.path()).unwrap()))
        .collect()
}

async fn check(name: &str) {
    let machine = Machine::new();
    let result = machine.pd(&format!("{name} --dir fresh")).await;
    assert_eq!(result.code, 0, "{}", result.stderr);
    let fresh = content(&machine.path().join("fresh"));
    let checked_in = content(&Path::new(env!("CARGO_MANIFEST_DIR")).join(name));
    let regenerate = format!("stale: run `rm -r {name}; cargo run -- {name} --dir {name}`");
    assert_eq!(fresh.keys().collect::<Vec<_>>(), checked_in.keys().collect::<Vec<_>>(), "{regenerate}");
    for (file, text) in fresh {
        assert!(text == checked_in[&file], "{name}/{file} is {regenerate}");
    }
}

#[tokio::test]
async fn man_pages_are_up_to_date() {
    check("man").await;
}

#[tokio::test]
async fn shell_completion_scripts_are_up_to_date() {
    check("completions").await;
}

#[tokio::test]
async fn single_man_page_or_completion_script_can_be_printed() {
    let machine = Machine::new();
    let page = machine.pd("man context add").await.stdout;
    assert!(page.contains(".TH pd-context-add 1"), "{page}");
    assert_eq!(machine.pd("man nothing").await.code, 2);
    assert!(machine.pd("man pd.toml").await.stdout.contains(".TH pd.toml 5"));
    assert!(machine.pd("man concepts").await.stdout.contains(".TH pd-concepts 7"));
    for shell in ["bash", "zsh", "fish"] {
        let line = machine.pd(&format!("completions {shell}")).await.stdout;
        assert!(line.contains(&format!("COMPLETE={shell} pd")), "{line}");
    }
}
