//! Tests project rules that can be checked automatically.
#![expect(
    clippy::unwrap_used,
    clippy::disallowed_methods,
    reason = "a test; helpers are outside its test functions"
)]

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

/// Maximum length of a file, in lines. Source: ARCHITECTURE.md.
const FILE_LINES_MAX: usize = 600;

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap().to_owned()
}

fn files(under: &str, extension: &str) -> Vec<PathBuf> {
    let mut found = Vec::new();
    let mut folders = vec![root().join(under)];
    while let Some(folder) = folders.pop() {
        for entry in std::fs::read_dir(&folder).unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() {
                folders.push(path);
            } else if path.extension().is_some_and(|found| found == extension) {
                found.push(path);
            }
        }
    }
    found.sort();
    found
}

fn sources() -> Vec<(PathBuf, String)> {
    let mut paths = files("crates", "rs");
    paths.extend(files("lab", "rs"));
    paths.extend(files("xtask", "rs"));
    paths.into_iter().map(|path| (path.clone(), std::fs::read_to_string(path).unwrap())).collect()
}

#[test]
fn no_file_is_too_long() {
    for (path, text) in sources() {
        let lines = text.lines().count();
        assert!(lines <= FILE_LINES_MAX, "{}: {lines} lines", path.display());
    }
}

#[test]
fn every_component_has_the_same_shape() {
    let folder = root().join("crates/ennead-components/src");
    let list = std::fs::read_to_string(folder.join("lib.rs")).unwrap();
    for entry in std::fs::read_dir(&folder).unwrap() {
        let path = entry.unwrap().path();
        if !path.is_dir() {
            continue;
        }
        let name = path.file_name().unwrap().to_str().unwrap();
        assert!(
            list.contains(&format!("    {name},\n")),
            "{name} is not in the list of components"
        );
        for part in ["README.md", "mod.rs"] {
            assert!(path.join(part).exists(), "component {name} lacks {part}");
        }
    }
}

#[test]
fn architecture_is_short_and_names_every_crate() {
    let text = std::fs::read_to_string(root().join("ARCHITECTURE.md")).unwrap();
    assert!(text.lines().count() <= 200, "ARCHITECTURE.md is too long");
    for entry in std::fs::read_dir(root().join("crates")).unwrap() {
        let name = entry.unwrap().file_name().into_string().unwrap();
        assert!(text.contains(&name), "ARCHITECTURE.md does not name {name}");
    }
}

#[test]
fn forbidden_words_stay_out() {
    // The words are split, so that this file does not contain them.
    let words = [
        concat!("/wor", "k/"),
        concat!("todo", "!("),
        concat!("FIX", "ME"),
        concat!("#[ign", "ore"),
    ];
    for (path, text) in sources() {
        for word in words {
            assert!(!text.contains(word), "{}: contains {word}", path.display());
        }
    }
}

/// Whatever two commands share belongs beside `commands/`, so that no circle can form.
#[test]
fn commands_are_nobodys_library() {
    let program = root().join("crates/ennead/src");
    for path in files("crates/ennead/src", "rs") {
        let text = std::fs::read_to_string(&path).unwrap();
        let code = text.split("#[cfg(test)]\nmod tests").next().unwrap();
        assert!(!code.contains("crate::commands"), "{} imports a command", path.display());
        let module = if path.ends_with("mod.rs") { path.parent().unwrap() } else { &path };
        let is_command = module.parent() == Some(&program.join("commands"));
        let outside = if is_command { "super::" } else { "super::super::" };
        let is_inside = path.starts_with(program.join("commands"));
        assert!(!(is_inside && code.contains(outside)), "{} imports a command", path.display());
    }
}

/// Returns the paths that the code after `crate::` or `super::` names: `a::{b, c::d};` has `a::b` and `a::c::d`.
fn paths(code: &str) -> Vec<Vec<&str>> {
    let (mut found, mut path, mut groups) = (Vec::new(), Vec::new(), Vec::new());
    for piece in code.split_inclusive(|c: char| !c.is_alphanumeric() && c != '_') {
        let word = piece.trim_end_matches(|c: char| !c.is_alphanumeric() && c != '_');
        path.extend((!word.is_empty()).then_some(word));
        match (&piece[word.len()..], groups.last().copied()) {
            (":", _) | (" " | "\n", Some(_)) => {}
            ("{", _) => groups.push(path.len()),
            (end @ ("," | "}"), Some(length)) => {
                found.push(path.clone());
                path.truncate(length);
                groups.truncate(groups.len() - usize::from(end == "}"));
            }
            _ => break,
        }
    }
    found.push(path);
    found
}

/// No modules of one folder use each other, directly or through others. A module may use its parent.
#[test]
fn the_programs_modules_form_no_circle() {
    let program = root().join("crates/ennead/src");
    let mut uses = BTreeSet::new();
    for file in files("crates/ennead/src", "rs") {
        let name = file.strip_prefix(&program).unwrap().to_str().unwrap();
        let module: Vec<&str> =
            name.trim_end_matches(".rs").split('/').filter(|it| *it != "mod").collect();
        let text = std::fs::read_to_string(&file).unwrap();
        let code = text.split("#[cfg(test)]\nmod tests {").next().unwrap();
        for (start, base) in [("crate::", &module[..0]), ("super::", &module[..module.len() - 1])] {
            for path in code.split(start).skip(1).flat_map(paths) {
                let used = [base, &path].concat();
                if let Some(at) = module.iter().zip(&used).position(|(own, other)| own != other) {
                    uses.insert((module[..=at].join("/"), used[..=at].join("/")));
                }
            }
        }
    }
    assert!(uses.contains(&("apps".to_owned(), "session".to_owned())));
    // What is left without the ends of chains belongs to a circle.
    loop {
        let before = uses.clone();
        uses.retain(|(user, used)| {
            before.iter().any(|(next, _)| next == used)
                && before.iter().any(|(_, last)| last == user)
        });
        if uses == before {
            break;
        }
    }
    assert!(uses.is_empty(), "{uses:#?}");
}
