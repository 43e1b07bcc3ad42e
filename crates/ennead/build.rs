//! Computes `ENNEAD_SOURCE`, a digest of the code. It is the same on every system, so that an
//! operator's binary can recognize the matching binary for the nodes.
#![expect(clippy::disallowed_methods, reason = "a build script has no host")]

use std::path::{Path, PathBuf};
use std::{fs, io};

/// The 64-bit FNV-1a hash. It only has to notice mistakes.
const OFFSET_BASIS: u64 = 0xcbf2_9ce4_8422_2325;
const PRIME: u64 = 0x0100_0000_01b3;

fn main() -> io::Result<()> {
    let mut paths = vec![PathBuf::from("../../Cargo.lock")];
    for package in fs::read_dir("..")? {
        let package = package?.path();
        collect(&package.join("src"), &mut paths)?;
        collect(&package.join("data"), &mut paths)?;
    }
    paths.sort();

    let mut digest = OFFSET_BASIS;
    for path in paths {
        println!("cargo::rerun-if-changed={}", path.display());
        for byte in fs::read(path)? {
            digest = (digest ^ u64::from(byte)).wrapping_mul(PRIME);
        }
    }
    println!("cargo::rustc-env=ENNEAD_SOURCE={digest:016x}");
    println!(
        "cargo::rustc-env=ENNEAD_OPT_LEVEL={}",
        std::env::var("OPT_LEVEL").unwrap_or_default()
    );
    Ok(())
}

/// Adds the files below a directory, without pages, snapshots and hidden files.
fn collect(directory: &Path, paths: &mut Vec<PathBuf>) -> io::Result<()> {
    if !directory.is_dir() {
        return Ok(());
    }

    for entry in fs::read_dir(directory)? {
        let path = entry?.path();
        let is_hidden = path.file_name().is_some_and(|it| it.as_encoded_bytes().starts_with(b"."));
        let is_code = path.extension().is_none_or(|it| it != "md" && it != "snap" && it != "new");
        if path.is_dir() {
            collect(&path, paths)?;
        } else if is_code && !is_hidden {
            paths.push(path);
        }
    }
    Ok(())
}
