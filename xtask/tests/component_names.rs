//! Outside tests, components are named by the constants in `ennead_model::components`. With a
//! literal, a misspelt name would compile, and find nothing.
#![expect(
    clippy::unwrap_used,
    clippy::disallowed_methods,
    reason = "a test; helpers are outside its test functions"
)]

use std::path::Path;

/// The beginnings of expressions that take the names of components, and no other text.
const LOOK_UPS: [&str; 13] = [
    ".running(",
    ".observation(",
    ".is_late(",
    ".is_at_home(",
    ".is_away(",
    ".home_of(",
    ".leads(",
    "components.contains(",
    "components.get(",
    "Component::new(",
    "ComponentName::new(",
    " after: &[",
    "peers(&[",
];

/// Returns whether there is a string before the bracket that closes this code.
fn has_literal(code: &str) -> bool {
    let mut depth = 0;
    for character in code.chars() {
        match character {
            '"' => return true,
            '(' | '[' => depth += 1,
            ')' | ']' if depth == 0 => break,
            ')' | ']' => depth -= 1,
            _ => {}
        }
    }
    false
}

fn find_literals(dir: &Path, found: &mut Vec<String>) {
    for entry in std::fs::read_dir(dir).unwrap() {
        let path = entry.unwrap().path();
        let name = path.file_stem().unwrap().to_str().unwrap();
        if name.ends_with("tests") || name == "testing" {
            continue;
        }

        if path.is_dir() {
            find_literals(&path, found);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            let text = std::fs::read_to_string(&path).unwrap();
            let code = text.split("#[cfg(test)]\nmod tests {").next().unwrap();
            for look_up in LOOK_UPS {
                if code.split(look_up).skip(1).any(has_literal) {
                    found.push(format!("{}: {look_up}", path.display()));
                }
            }
        }
    }
}

#[test]
fn no_component_is_looked_up_by_a_literal() {
    assert!(has_literal(r#"node.as_str(), "etcd")"#));
    assert!(!has_literal(r#"node.as_str(), ETCD).expect("known")"#));

    let mut found = Vec::new();
    find_literals(&Path::new(env!("CARGO_MANIFEST_DIR")).join("../crates"), &mut found);
    assert!(found.is_empty(), "{found:#?}");
}
