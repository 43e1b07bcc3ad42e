//! Follows the links from code to the documentation. `cargo xtask site` checks those in pages.
#![expect(clippy::disallowed_methods, reason = "a test that reads the repository")]

use std::path::Path;
use std::process::Command;

const LINK: &str = r"(lab/)?docs/[a-z0-9/-]+\.md(#[A-Za-z0-9_-]+)?";
/// Pages have relative links, and the data in JSON cites other projects' pages.
const EXCLUDED: [&str; 2] = [":!*.md", ":!*.json"];

/// Returns the anchors of a page's headings, as GitHub and mdBook derive them.
fn anchors(page: &str) -> Vec<String> {
    let lines = page.split("```").step_by(2).flat_map(str::lines);
    let headings = lines.filter(|line| line.starts_with('#'));
    let anchor = |heading: &str| {
        let mut text = heading.trim_start_matches('#').trim().to_lowercase().replace(' ', "-");
        text.retain(|it| it.is_alphanumeric() || it == '-' || it == '_');
        text
    };
    headings.map(anchor).collect()
}

#[test]
fn hints_alerts_and_scripts_link_to_pages_and_headings_that_exist() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap();
    let mut grep = Command::new(root.join("scripts/git"));
    grep.current_dir(root).args(["grep", "-InoE", LINK, "--"]).args(EXCLUDED);
    let found = String::from_utf8(grep.output().unwrap().stdout).unwrap();
    assert!(found.lines().count() > 50, "too few links were found:\n{found}");

    let mut broken = Vec::new();
    for line in found.lines() {
        let link = line.rsplit(':').next().unwrap();
        let (path, anchor) = link.split_once('#').unwrap_or((link, ""));
        let has_anchor =
            |page: String| anchor.is_empty() || anchors(&page).iter().any(|it| it == anchor);
        if !std::fs::read_to_string(root.join(path)).is_ok_and(has_anchor) {
            broken.push(line);
        }
    }
    assert!(broken.is_empty(), "these links lead nowhere:\n{}", broken.join("\n"));
}
