//! Finds links, and checks them in the finished site.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Component, Path, PathBuf};

use crate::output;

/// Returns the local files that Markdown links to, without their anchors.
pub(super) fn in_markdown(text: &str) -> Vec<String> {
    let outside_blocks = text.split("```").step_by(2);
    let targets = outside_blocks.flat_map(|prose| between(prose, "](", ')'));
    let files = targets.filter(|it| is_local(it)).filter_map(|target| target.split('#').next());
    files.filter(|file| !file.is_empty()).map(str::to_owned).collect()
}

/// Returns where a link in a page leads, relative to the root.
pub(super) fn resolve(page: &Path, link: &str) -> PathBuf {
    let mut path = page.parent().unwrap_or(page).to_owned();
    for part in Path::new(link).components() {
        match part {
            Component::ParentDir if path.pop() => {}
            Component::CurDir => {}
            other => path.push(other),
        }
    }
    path
}

/// Returns a line for each link or image in the pages whose file or heading is missing.
pub(super) fn broken_in_pages(
    site: &Path,
    pages: &BTreeSet<PathBuf>,
) -> anyhow::Result<Vec<String>> {
    let mut broken = Vec::new();
    for page in pages {
        let path = page.with_extension("html");
        let html = fs::read_to_string(site.join(&path))?;
        let content = html.split("<main>").nth(1).and_then(|it| it.split("</main>").next());
        let content = content.unwrap_or(&html);

        let links = between(content, "<a href=\"", '"').chain(between(content, " src=\"", '"'));
        for link in links.filter(|link| is_local(link)) {
            let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
            let target = if file.is_empty() { path.clone() } else { resolve(&path, file) };
            if !exists(&site.join(target), anchor) {
                broken.push(format!("{}: {link}", page.display()));
            }
        }
    }
    Ok(broken)
}

/// Returns a line for each page that the code mentions, for example in a hint, but that the site
/// lacks.
pub(super) fn broken_in_code(site: &Path) -> anyhow::Result<Vec<String>> {
    let pattern = r"\bdocs/[a-z/-]+\.md(#[a-z0-9-]+)?";
    let paths = ["crates/*.rs", "examples", "apps", ":!apps/crm"];
    let mentions = output(crate::git().args(["grep", "-oE", pattern, "--"]).args(paths))?;

    let is_broken = |line: &&str| {
        let link = line.rsplit(':').next().unwrap_or_default();
        let (page, anchor) = link.split_once('#').unwrap_or((link, ""));
        !exists(&site.join(page).with_extension("html"), anchor)
    };
    Ok(mentions.lines().filter(is_broken).map(str::to_owned).collect())
}

fn exists(file: &Path, anchor: &str) -> bool {
    let has_anchor = |html: String| html.contains(&format!(" id=\"{anchor}\""));
    file.is_file() && (anchor.is_empty() || fs::read_to_string(file).is_ok_and(has_anchor))
}

fn is_local(link: &str) -> bool {
    !link.contains(':')
}

fn between<'t>(text: &'t str, start: &'t str, end: char) -> impl Iterator<Item = &'t str> {
    text.split(start).skip(1).filter_map(move |rest| Some(rest.split_once(end)?.0))
}
