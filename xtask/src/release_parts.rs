//! Generates a release's metadata: Debian control files, and the software bill of materials
//! (CycloneDX 1.6).

use std::path::PathBuf;
use std::process::Command;

use serde_json::{Value, json};

use crate::output;

/// Returns a package's control file.
pub(crate) fn control(name: &str, version: &str, fields: &[(&str, &str)], text: &str) -> String {
    let fields: Vec<String> =
        fields.iter().map(|(key, value)| format!("{key}: {value}\n")).collect();
    let fields = fields.concat();
    format!(
        "Package: {name}\nVersion: {version}\nArchitecture: amd64\nMaintainer: The ennead authors <ennead@localhost>\n\
         Section: admin\nPriority: optional\n{fields}Description: {text}\n"
    )
}

/// Returns the crates and Go modules in the binary and its artifacts.
pub(crate) fn components(artifacts: &[PathBuf]) -> anyhow::Result<Vec<Value>> {
    let mut tree = crate::cargo();
    tree.args(["tree", "--locked", "--package", "ennead", "--edges", "normal", "--prefix", "none"]);
    let crates = output(tree.args(["--format", "{p}\t{l}"]))?;
    let mut all: Vec<Value> = crates.lines().filter_map(parse_crate).collect();

    for binary in artifacts {
        let modules = Command::new("go").args(["version", "-m"]).arg(binary).output()?;
        all.extend(String::from_utf8_lossy(&modules.stdout).lines().filter_map(parse_module));
    }

    all.sort_by_key(|part| part["purl"].to_string());
    all.dedup();
    Ok(all)
}

/// Returns the software bill of materials.
pub(crate) fn parts_list(version: &str, components: &[Value]) -> Value {
    let subject = json!({ "type": "application", "name": "ennead", "version": version });
    json!({
        "bomFormat": "CycloneDX",
        "specVersion": "1.6",
        "version": 1,
        "metadata": { "component": subject },
        "components": components,
    })
}

/// Parses `name v1.2.3<TAB>licence`. Leaves out the workspace's own crates, which have a path.
fn parse_crate(line: &str) -> Option<Value> {
    // Cargo marks a crate that it has listed before.
    let (package, licence) = line.trim_end_matches(" (*)").split_once('\t')?;
    let (name, version) = package.split_once(" v")?;
    let version = version.trim_end_matches(" (proc-macro)");

    (!version.contains('(')).then(|| {
        json!({
            "type": "library",
            "name": name,
            "version": version,
            "licenses": [{ "expression": licence.replace('/', " OR ") }],
            "purl": format!("pkg:cargo/{name}@{version}"),
        })
    })
}

/// Parses `<TAB>dep<TAB>module<TAB>v1.2.3<TAB>checksum`.
fn parse_module(line: &str) -> Option<Value> {
    let mut words = line.split('\t').skip(1);
    if words.next()? != "dep" {
        return None;
    }

    let (name, version) = (words.next()?, words.next()?);
    let purl = format!("pkg:golang/{name}@{version}");
    Some(json!({ "type": "library", "name": name, "version": version, "purl": purl }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn crates_and_modules_are_read_and_own_ones_left_out() {
        let part = parse_crate("serde v1.0.2\tMIT/Apache-2.0").unwrap();
        assert_eq!(part["licenses"][0]["expression"], "MIT OR Apache-2.0");
        assert_eq!(parse_crate("serde v1.0.2\tMIT/Apache-2.0 (*)"), Some(part));
        assert!(parse_crate("ennead-host v0.1.0 (/src/crates/ennead-host)\tApache-2.0").is_none());

        let part = parse_module("\tdep\tgolang.org/x/net\tv0.30.0\th1:abc=").unwrap();
        assert_eq!(part["purl"], "pkg:golang/golang.org/x/net@v0.30.0");
        assert!(parse_module("\tbuild\t-trimpath=true").is_none());
    }
}
