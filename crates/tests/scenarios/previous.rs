//! The binary of the previous release, whose commit is in the file `previous-release`.

use std::path::Path;

use ennead_hcloud::lab::ARTIFACT_CACHE;

use super::lab::in_repository;
use ennead_tests::{as_user, make_users_directory};

/// Builds the commit `$1` in the directory `$2`. Cargo must not mix this code with the checkout's,
/// so it gets directories of its own.
const BUILD: &str = r#"git -c 'safe.directory=*' archive --output "$2/source.tar" "$1"
cd "$2"; tar -xf source.tar
CARGO_TARGET_DIR=$2/target CARGO_BUILD_BUILD_DIR=$2/target cargo build --locked --package ennead"#;

/// Returns the binary's path. The first call on a machine builds it, which takes minutes.
pub(super) fn binary() -> String {
    let commit = include_str!("previous-release").trim();
    let directory = Path::new(ARTIFACT_CACHE).with_file_name("releases").join(&commit[..8]);
    let binary = directory.join("ennead");

    if !binary.exists() {
        std::fs::create_dir_all(&directory).unwrap();
        let scratch = tempfile::tempdir_in(&directory).unwrap();
        make_users_directory(scratch.path());
        let mut build = as_user("sh");
        build.current_dir(in_repository(".")).args(["-ec", BUILD, "sh", commit]);
        let built = build.arg(scratch.path()).status().unwrap();
        assert!(
            built.success(),
            "cannot build {commit}; that needs a clone with all of its history"
        );

        // The binary gets its name only when it is whole, and root's.
        let copy = scratch.path().join("ennead");
        std::fs::copy(scratch.path().join("target/debug/ennead"), &copy).unwrap();
        std::fs::rename(copy, &binary).unwrap();
    }
    binary.to_str().unwrap().to_owned()
}
