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
/// Maximum length of a comment's line. Source: rustfmt.toml.
const COLUMNS_MAX: usize = 100;
/// The binary, and the libraries that carry out its commands on the operator's machine.
const OPERATORS_CRATES: [&str; 6] = [
    "ennead",
    "ennead-access",
    "ennead-deploy",
    "ennead-drill",
    "ennead-platform",
    "ennead-reports",
];

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap().to_owned()
}

fn files(under: &str, extension: &str) -> Vec<PathBuf> {
    let mut found = all_files(under);
    found.retain(|path| path.extension().is_some_and(|found| found == extension));
    found
}

fn all_files(under: &str) -> Vec<PathBuf> {
    let mut found = Vec::new();
    let mut dirs = vec![root().join(under)];
    while let Some(dir) = dirs.pop() {
        for entry in std::fs::read_dir(&dir).unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() {
                dirs.push(path);
            } else {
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
    let dir = root().join("crates/ennead-components/src");
    let list = std::fs::read_to_string(dir.join("lib.rs")).unwrap();
    for entry in std::fs::read_dir(&dir).unwrap() {
        let path = entry.unwrap().path();
        if !path.is_dir() || path.ends_with("shared") {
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
        concat!("#[ign", "ore]"),
    ];
    for (path, text) in sources() {
        for word in words {
            assert!(!text.contains(word), "{}: contains {word}", path.display());
        }
    }
}

/// Returns whether the statement that ends in the last of these lines assigns or returns its value.
fn uses_its_value(lines: &[&str]) -> bool {
    let mut indent = usize::MAX;
    for (index, line) in lines.iter().enumerate().rev() {
        let code = line.trim_start();
        if code.is_empty() || code.starts_with("//") || line.len() - code.len() > indent {
            continue;
        }
        indent = line.len() - code.len();

        let is_continuation = code.starts_with(['.', ')', ']', '}', '+', '|', '&']);
        if !is_continuation {
            let before_strings = code.split('"').next().unwrap();
            return code.starts_with("return ")
                || before_strings.contains("= ")
                || lines[index - 1].ends_with('=');
        }
    }
    false
}

/// An error is handled, logged, or ignored openly: with `let _ =` and a comment that says why.
#[test]
fn no_error_is_dropped_in_disguise() {
    for (path, text) in sources() {
        // There, `ok` is a method of the API's answers, and asserts success.
        let has_own_ok = path.starts_with(root().join("lab/tests/api"));
        let lines: Vec<&str> = text.lines().collect();
        for (index, line) in lines.iter().enumerate() {
            let hides_error = line.ends_with(".unwrap_or_default();")
                || (line.ends_with(".ok();") && !has_own_ok);
            assert!(
                !hides_error || uses_its_value(&lines[..=index]),
                "{}:{}: handle the error, log it, or ignore it with `let _ =`",
                path.display(),
                index + 1
            );
        }
    }
}

/// `one_off` passes on an application's output.
#[test]
fn only_commands_print_results() {
    let commands = ["ennead/src/commands", "ennead/src/output.rs", "ennead-deploy/src/one_off.rs"];
    let may_print = commands.map(|name| root().join("crates").join(name));

    for path in files("crates", "rs") {
        let text = std::fs::read_to_string(&path).unwrap();
        let uses = |names: &[&str]| names.iter().any(|name| text.contains(name));

        let prints = uses(&["ui::line", "ui::json", "ui::table", "crate::output::print"]);
        let is_command = may_print.iter().any(|allowed| path.starts_with(allowed));
        assert!(is_command || !prints, "{} prints a result", path.display());

        let is_in = |name: &str| path.starts_with(root().join("crates").join(name));
        let may_say = is_in("ennead-terminal") || OPERATORS_CRATES.into_iter().any(is_in);
        assert!(may_say || !uses(&["ui::say"]), "{} prints", path.display());
    }
}

/// rustfmt leaves comments as they are. A single word, such as a URL, cannot be wrapped.
#[test]
fn comments_wrap_like_the_code() {
    for (path, text) in sources() {
        for (index, line) in text.lines().enumerate() {
            let can_wrap =
                line.trim_start().starts_with("//") && line.split_whitespace().count() > 2;
            let is_long = line.chars().count() > COLUMNS_MAX;
            assert!(!(can_wrap && is_long), "{}:{}: wrap the comment", path.display(), index + 1);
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

/// Returns the paths that the code after `crate::` or `super::` names: `a::{b, c::d};` has `a::b`
/// and `a::c::d`.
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

/// No modules of one directory use each other, directly or through others. A module may use its
/// parent.
#[test]
fn the_programs_modules_form_no_circle() {
    for name in OPERATORS_CRATES {
        assert_no_circle(&format!("crates/{name}/src"));
    }
}

fn assert_no_circle(source: &str) {
    let program = root().join(source);
    let mut uses = BTreeSet::new();
    for file in files(source, "rs") {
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
    assert!(!uses.is_empty(), "no imports were found in {source}");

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

/// In `ennead-components`, every directory but `shared` is a component.
/// If those used a component, every component would depend on it, and on all that it uses.
#[test]
fn shared_parts_know_no_component() {
    // These modules may use components, so nothing may use them.
    const ABOVE_COMPONENTS: [&str; 1] = ["orders"];

    let source = root().join("crates/ennead-components/src");
    let lib = std::fs::read_to_string(source.join("lib.rs")).unwrap();
    let exports: Vec<Vec<&str>> = lib.split("pub use ").skip(1).flat_map(paths).collect();
    let is_component = |name: &str| name != "shared" && source.join(name).is_dir();

    for file in files("crates/ennead-components/src", "rs") {
        let name = file.strip_prefix(&source).unwrap().to_str().unwrap().trim_end_matches(".rs");
        if name == "lib" || name.ends_with("tests") || ABOVE_COMPONENTS.contains(&name) {
            continue;
        }
        let text = std::fs::read_to_string(&file).unwrap();
        let code = text.split("#[cfg(test)]\nmod tests {").next().unwrap();
        let is_shared = name.starts_with("shared/");

        // A shared part also reaches a component as its sibling, and through its options.
        let starts = if is_shared { &["crate::", "super::", "options."][..] } else { &["crate::"] };
        for path in starts.iter().flat_map(|start| code.split(*start).skip(1)).flat_map(paths) {
            let Some(first) = path.first() else { continue };
            let export = exports.iter().find(|export| export.last() == Some(first));
            let module = export.map_or(*first, |export| export[0]);
            assert!(!ABOVE_COMPONENTS.contains(&module), "{name} uses {module}, which is above it");
            assert!(!(is_shared && is_component(module)), "{name} uses the component {module}");
        }
    }
}

/// The items and modules that a component offers to other components. It may itself use only those
/// in earlier rows, so no circle can form. A component without a row offers nothing.
#[rustfmt::skip]
const OFFERED: &[(&str, &str)] = &[
    ("home", "LOCK_PATH Return STAY_PATH of_app"),
    ("wireguard", "IN_USE SITE_MTU uses_port"),
    ("vpn", "gateways"),
    ("disks", "HELPER_PORT data_stays database_volume database_volume_name encrypts_nothing \
               key_generation volume_id"),
    ("etcd", "DATABASE KUBERNETES KUBERNETES_COMPONENT Options client client_urls"),
    ("postgres", "APP APP_SECRET BACKUP COUNTED_PORT Limits PATRONI PLATFORM POOLER PORT \
                  REST_PORT SOCKET_DIRECTORY Shares TUNNEL_PORT USER WalLimits add_software \
                  data_directory request shares"),
    ("pgbouncer", "Renewal memory_mib"),
    ("haproxy", "CUT_SESSIONS DIRECT_PORT PAUSE_CHECKS PODS_PATH PUBLIC_PATH PUBLIC_SOCKET \
                 PUBLIC_UNIT READ_PORT SOCKET STEER_READS WRITE_PORT \
                 entries gate public_names route_ports"),
    ("pooler", "PLAIN_PORT PLAIN_READ_PORT PORT READ_SESSIONS_PORT SESSIONS_PORT host"),
    ("valkey", "Cache PROBE_SECRET cache_secret caches host replicas_least variables"),
    ("metrics", "drop_in restart_always"),
    ("registry", "HOST LOCK_PATH PORT PUSHER_NAME"),
    ("kubernetes", "API_PORT Login NODE_PORTS cluster_prefix deploy_keys is_k3s k3s placement \
                    pod_volumes program"),
    ("kubelet", "KUBELET METRICS_PORT"),
    ("backup", "Options PASSPHRASE Passphrase is_on_volume repositories"),
    ("volume_backup", "room_gb"),
    ("volumes", "PORT watchers"),
    ("logs", "PORT"),
];

/// Returns the paths from the crate's root that a file names, also through a module that it
/// imports. A template sees the imports of its code, so there, any component may be one.
fn paths_from_root(code: &str, is_template: bool) -> Vec<Vec<&str>> {
    let mut found: Vec<Vec<&str>> = code.split("crate::").skip(1).flat_map(paths).collect();
    let mut modules: Vec<&str> = Vec::new();
    for path in &found {
        if let [module] | [module, "self"] = path[..] {
            modules.push(module);
        }
    }

    let is_in_path = |c: char| c.is_alphanumeric() || c == '_' || c == ':';
    for word in code.split(|c| !is_in_path(c)) {
        let path: Vec<&str> = word.split("::").collect();
        if is_template || modules.contains(&path[0]) {
            found.push(path);
        }
    }
    found
}

/// Names of components are in `ennead-model`, and all options are in the context, so neither is a
/// use. What two components must agree on in both directions belongs in a shared part.
#[test]
fn components_use_only_what_earlier_ones_offer() {
    let source = root().join("crates/ennead-components/src");
    let row = |component: &str| OFFERED.iter().position(|(name, _)| *name == component);
    let mut unused = BTreeSet::new();
    for (component, items) in OFFERED {
        unused.extend(items.split(' ').map(|item| format!("{component}::{item}")));
    }

    for file in all_files("crates/ennead-components/src") {
        let name = file.strip_prefix(&source).unwrap().to_str().unwrap();
        let Some((user, part)) = name.split_once('/') else { continue };
        let is_template = part.starts_with("templates/");
        let is_code = file.extension().is_some_and(|it| it == "rs") && !part.ends_with("tests.rs");
        if !is_template && !is_code {
            continue;
        }

        let text = std::fs::read_to_string(&file).unwrap();
        let lines = text.split("#[cfg(test)]\nmod tests {").next().unwrap().lines();
        let code: Vec<&str> = lines.filter(|line| !line.trim_start().starts_with("//")).collect();
        for path in paths_from_root(&code.join("\n"), is_template) {
            let [used, item, ..] = path[..] else { continue };
            if used.is_empty() || used == user || item == "self" || !source.join(used).is_dir() {
                continue;
            }

            let offering = row(used).filter(|row| OFFERED[*row].1.split(' ').any(|it| it == item));
            let offering = offering.unwrap_or_else(|| panic!("{name}: {used} offers no {item}"));
            assert!(row(user).is_none_or(|own| offering < own), "{name}: {used} is above {user}");
            unused.remove(&format!("{used}::{item}"));
        }
    }
    assert!(unused.is_empty(), "no component uses these any more: {unused:?}");
}

/// Whoever can move an action's tag could change a release.
#[test]
fn actions_are_named_by_commit() {
    for path in [files(".github", "yml"), vec![root().join("examples/github-actions.yml")]].concat()
    {
        let text = std::fs::read_to_string(&path).unwrap();
        for (_, action) in text.lines().filter_map(|line| line.split_once("uses: ")) {
            let commit = action.split(['@', ' ']).nth(1).unwrap_or_default();
            let is_commit = commit.len() == 40 && commit.chars().all(|it| it.is_ascii_hexdigit());
            assert!(is_commit, "{}: name {action} by its commit", path.display());
        }
    }
}
