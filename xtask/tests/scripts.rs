//! Tests `./quickstart` and `./test` from outside, as far as that needs no build.
#![expect(clippy::disallowed_methods, reason = "a test that runs the scripts from outside")]

use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Command;

#[test]
fn the_readme_offers_both_commands_before_anything_else() {
    let first_section = include_str!("../../README.md").split("\n## ").nth(1).unwrap();
    for command in ["./quickstart", "./test"] {
        assert!(first_section.contains(&format!("```sh\n{command}\n```")), "no {command}");
    }
}

#[test]
fn a_mac_gets_advice_before_anything_that_only_linux_has() {
    // Only these programs exist, so one of GNU's or a compiler would be an error.
    let bin = tempfile::tempdir().unwrap();
    for name in ["bash", "dirname", "id"] {
        std::os::unix::fs::symlink(format!("/usr/bin/{name}"), bin.path().join(name)).unwrap();
    }
    let uname = bin.path().join("uname");
    std::fs::write(&uname, "#!/bin/sh\necho Darwin\n").unwrap();
    std::fs::set_permissions(&uname, std::fs::Permissions::from_mode(0o755)).unwrap();

    for script in ["quickstart", "test"] {
        let mut command =
            Command::new(Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(script));
        let output = command.env_clear().env("HOME", bin.path()).env("PATH", bin.path()).output();
        let output = output.unwrap();

        let said = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(1), "{output:?}");
        assert!(said.starts_with("error: the lab needs Linux"), "{said}");
        assert!(said.lines().skip(1).all(|line| line.starts_with("hint: ")), "{said}");
    }
}
