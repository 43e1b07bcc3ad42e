//! Builds the documentation into a site with mdBook.
//!
//! The site has README.md and everything that is reachable from it by links, at the same paths as
//! in the repository. So the same links work in both.

mod links;

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::Context as _;

use crate::{git, output, run};

const MDBOOK: [&str; 2] = ["mdbook", "0.5.2"];
/// The page whose headings and links become the sidebar.
const INDEX: &str = "docs/README.md";
const FRONT_PAGE: &str = "README.md";

/// Writes the pages and their files to `directory/src`, and the site to `directory/book`. Fails if
/// a link in them, or a hint in the code, leads nowhere.
pub(crate) fn build(directory: &Path) -> anyhow::Result<()> {
    if directory.exists() {
        fs::remove_dir_all(directory)?;
    }

    let (source, site) = (directory.join("src"), directory.join("book"));

    let pages = collect(&source)?;
    fs::write(source.join("SUMMARY.md"), summary(&source, &pages)?)?;
    fs::copy("docs/book.toml", directory.join("book.toml"))?;
    run(Command::new("scripts/tool").args(MDBOOK).arg("build").arg(directory))?;
    fs::remove_file(source.join("SUMMARY.md"))?;

    let mut broken = links::broken_in_pages(&site, &pages)?;
    broken.extend(links::broken_in_code(&site)?);
    anyhow::ensure!(broken.is_empty(), "these links lead nowhere:\n{}", broken.join("\n"));
    Ok(())
}

/// Copies all files that are reachable from the front page. Returns the paths of the pages among
/// them.
fn collect(source: &Path) -> anyhow::Result<BTreeSet<PathBuf>> {
    let (mut copied, mut waiting) = (BTreeSet::new(), vec![PathBuf::from(FRONT_PAGE)]);
    while let Some(path) = waiting.pop() {
        if !copied.insert(path.clone()) {
            continue;
        }

        let (parent, target) = (path.parent().unwrap_or(&path), source.join(&path));
        fs::create_dir_all(source.join(parent))?;

        if !is_page(&path) {
            // A missing file is left to the link check, which names the page that links to it.
            if path.exists() {
                fs::copy(&path, target)?;
            }
            continue;
        }

        let mut text = page_or_listing(&path)?;
        for link in links::in_markdown(&text) {
            let mut linked = links::resolve(&path, &link);
            if linked.is_dir() {
                text = text.replace(&format!("]({link})"), &format!("]({link}/README.md)"));
                linked.push("README.md");
            }
            waiting.push(linked);
        }
        fs::write(target, text)?;
    }

    copied.retain(|path| is_page(path));
    Ok(copied)
}

/// Reads a page. A directory without a README gets a list of its files.
fn page_or_listing(path: &Path) -> anyhow::Result<String> {
    let directory = path.parent().unwrap_or(path);
    if path.exists() || !path.ends_with("README.md") || !directory.is_dir() {
        return fs::read_to_string(path).with_context(|| format!("read {}", path.display()));
    }

    let files = output(git().arg("-C").arg(directory).arg("ls-files"))?;
    let items: Vec<String> = files.lines().map(|file| format!("- [{file}]({file})\n")).collect();
    Ok(format!("# {}\n\n{}", directory.display(), items.concat()))
}

/// Returns the sidebar: the pages of [`INDEX`] under its headings, and then all others.
fn summary(source: &Path, pages: &BTreeSet<PathBuf>) -> anyhow::Result<String> {
    let entry = |page: &Path| -> anyhow::Result<String> {
        let text = fs::read_to_string(source.join(page))?;
        let title = text.lines().find_map(|line| line.strip_prefix("# "));
        let title = title.with_context(|| format!("{} has no title", page.display()))?;
        Ok(format!("[{title}]({})", page.display()))
    };

    let mut unlisted = pages.clone();
    let mut summary = String::new();
    for page in [FRONT_PAGE, INDEX].map(Path::new) {
        unlisted.remove(page);
        writeln!(summary, "{}", entry(page)?)?;
    }

    for line in fs::read_to_string(source.join(INDEX))?.lines() {
        if let Some(heading) = line.strip_prefix("## ") {
            writeln!(summary, "\n# {heading}\n")?;
        }

        // A link to a section says nothing about where its page belongs.
        for link in links::in_markdown(line).iter().filter(|it| !line.contains(&format!("{it}#"))) {
            let page = links::resolve(Path::new(INDEX), link);
            if unlisted.remove(&page) {
                writeln!(summary, "- {}", entry(&page)?)?;
            }
        }
    }

    writeln!(summary, "\n# More\n")?;
    for page in &unlisted {
        writeln!(summary, "- {}", entry(page)?)?;
    }
    Ok(summary)
}

fn is_page(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == "md")
}
