//! Builds Debian packages and a plain archive, with which ennead can be installed without compiling
//! it.
//!
//! `ennead` is the binary with its documentation, completions and examples. `ennead-artifacts` has
//! the binaries for the nodes that Debian does not package, including ennead itself. The archive
//! has both, and needs neither root nor Debian. Builds are reproducible: one commit always gives
//! the same bytes.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::Context as _;
use ennead_components::artifact::{KUBE, LOGS, PACKAGE_DIR};
use ennead_terminal::pages::SITE;

use crate::release_parts::{components, control, parts_list};
use crate::{output, run, site};

/// Where the release is written. Its content is replaced.
const OUT: &str = "target/release-packages";
/// The file with the day of the release.
const RELEASED: &str = "crates/ennead/src/released";
/// Packages that every command needs to connect to servers. Those for the lab and deployments are
/// only recommended.
const DEPENDS: &str = "curl, openssh-client, procps";

/// Builds everything and writes the packages, their checksums and a software bill of materials.
pub(crate) fn run_release(is_untested: bool) -> anyhow::Result<()> {
    if !is_untested {
        crate::test::gate::require_passes()?;
    }

    let month =
        output(Command::new("git").args(["log", "-1", "--format=%cd", "--date=format:%Y-%m"]))?;
    anyhow::ensure!(
        is_untested || fs::read_to_string(RELEASED)?.starts_with(month.trim()),
        "`status` would take this release for an older one: write today's date into {RELEASED}"
    );

    let commit_time = output(Command::new("git").args(["log", "-1", "--format=%ct"]))?;
    let version = env!("CARGO_PKG_VERSION");
    let binary = build()?;

    let out = Path::new(OUT);
    if out.exists() {
        fs::remove_dir_all(out)?;
    }
    fs::create_dir_all(out)?;
    let staging = tempfile::tempdir()?;

    let root = staging.path().join("ennead");
    stage_ennead(&binary, &root)?;
    let depends = format!("{}, {DEPENDS}", libraries(&binary)?);
    let recommends = lab_packages()?;
    let text = "Highly available business platform on Hetzner Cloud, and a lab to try it in";
    let fields = [("Depends", depends.as_str()), ("Recommends", &recommends)];
    pack(&root, out, &control("ennead", version, &fields, text), &commit_time)?;

    let root = staging.path().join("ennead-artifacts");
    let artifacts = stage_artifacts(&binary, &root)?;
    let text = "Kubernetes and other programs that ennead installs on servers";
    let same_version = format!("ennead (= {version})");
    let fields = [("Depends", same_version.as_str())];
    pack(&root, out, &control("ennead-artifacts", version, &fields, text), &commit_time)?;

    let name = format!("ennead-{version}-x86_64-linux");
    archive(staging.path(), &name, out, &commit_time)?;

    let parts = parts_list(version, &components(&artifacts)?);
    fs::write(out.join("ennead.cdx.json"), serde_json::to_string_pretty(&parts)?)?;

    let sums = "cd \"$1\" && sha256sum -- * > SHA256SUMS && cat SHA256SUMS";
    run(Command::new("sh").args(["-ec", sums, "sh"]).arg(out))
}

/// Builds the binary, without including this machine's paths, and returns its path.
fn build() -> anyhow::Result<PathBuf> {
    let here = std::env::current_dir()?;
    let home = std::env::var_os("CARGO_HOME").map_or_else(
        || PathBuf::from(std::env::var_os("HOME").unwrap_or_default()).join(".cargo"),
        PathBuf::from,
    );
    let remap = [(here.as_path(), "/ennead"), (home.as_path(), "/cargo")]
        .map(|(from, to)| format!("--remap-path-prefix={}={to}", from.display()));

    let dir = here.join("target/packages");
    let mut cargo = crate::cargo();
    cargo.args(["build", "--release", "--locked", "--package", "ennead", "--target-dir"]);
    run(cargo.arg(&dir).env("RUSTFLAGS", remap.join(" ") + " --cfg ennead_release"))?;
    Ok(dir.join("release/ennead"))
}

fn stage_ennead(binary: &Path, root: &Path) -> anyhow::Result<()> {
    let manuals = root.join("usr/share/man/man1");
    let shared = root.join("usr/share/doc/ennead");
    fs::create_dir_all(&manuals)?;
    fs::create_dir_all(root.join("usr/bin"))?;
    fs::copy(binary, root.join("usr/bin/ennead"))?;

    run(Command::new(binary).arg("manual").arg(&manuals))?;
    run(Command::new("sh").args(["-ec", "gzip -9n -- \"$1\"/*", "sh"]).arg(&manuals))?;

    for (shell, path) in [
        ("bash", "usr/share/bash-completion/completions/ennead"),
        ("zsh", "usr/share/zsh/vendor-completions/_ennead"),
        ("fish", "usr/share/fish/vendor_completions.d/ennead.fish"),
    ] {
        let path = root.join(path);
        fs::create_dir_all(path.parent().context("a path without a directory")?)?;
        fs::write(path, output(Command::new(binary).args(["completions", shell]))?)?;
    }

    let book = Path::new("target/site");
    site::build(book)?;
    fs::create_dir_all(&shared)?;
    fs::copy("LICENSE", shared.join("copyright"))?;
    run(Command::new("cp").arg("-rT").args([&book.join("src"), &shared]))?;
    run(Command::new("cp").arg("-rT").args([book.join("book"), root.join("usr").join(SITE)]))?;

    // The pages link to only some of the examples, so the site lacks the others.
    let examples = r#"git ls-files -z examples apps ':!apps/crm' \
        | xargs -0 cp --parents --target-directory "$0""#;
    run(Command::new("sh").args(["-ec", examples]).arg(shared))
}

/// Builds missing artifacts, copies those of this version, and returns the paths of the Go
/// binaries.
fn stage_artifacts(binary: &Path, root: &Path) -> anyhow::Result<Vec<PathBuf>> {
    let target = root.join(PACKAGE_DIR.trim_start_matches('/'));
    run(Command::new(binary).arg("artifacts").arg(&target))?;

    let mut binaries = Vec::new();
    for artifact in [KUBE, LOGS] {
        for file in fs::read_dir(target.join(artifact.id))? {
            binaries.push(file?.path());
        }
    }
    binaries.sort();
    Ok(binaries)
}

/// Returns the packages of the binary's shared libraries, each with its minimum version.
fn libraries(binary: &Path) -> anyhow::Result<String> {
    let dir = tempfile::tempdir()?;
    fs::create_dir(dir.path().join("debian"))?;
    fs::write(
        dir.path().join("debian/control"),
        "Source: ennead\n\nPackage: ennead\nArchitecture: any\n",
    )?;

    // Debian's libraries first: another compiler's libgcc belongs to no package.
    let mut shlibdeps = Command::new("dpkg-shlibdeps");
    shlibdeps.arg("-l/lib/x86_64-linux-gnu");
    let printed = output(shlibdeps.current_dir(&dir).arg("-O").arg(binary))?;
    let depends = printed.lines().find_map(|line| line.strip_prefix("shlibs:Depends="));
    Ok(depends.context("dpkg-shlibdeps names no packages")?.to_owned())
}

/// Returns the packages that the lab and deployments need, for `Recommends`.
fn lab_packages() -> anyhow::Result<String> {
    let all = fs::read_to_string("scripts/apt-packages.txt")?;
    let mut names = Vec::new();
    for line in all.lines().filter(|line| !line.starts_with('#')) {
        if let [name, "lab" | "deploy", ..] = line.split_whitespace().collect::<Vec<_>>()[..] {
            names.push(name);
        }
    }
    names.push("ennead-artifacts");
    Ok(names.join(", "))
}

fn pack(root: &Path, out: &Path, control: &str, commit_time: &str) -> anyhow::Result<()> {
    fs::create_dir_all(root.join("DEBIAN"))?;
    fs::write(root.join("DEBIAN/control"), control)?;
    run(Command::new("chmod").args(["-R", "u=rwX,go=rX"]).arg(root))?;

    let mut deb = Command::new("dpkg-deb");
    deb.args(["--root-owner-group", "-Zzstd", "--build"]).arg(root).arg(out);
    run(deb.env("SOURCE_DATE_EPOCH", commit_time))
}

/// Writes `NAME.tar.gz`. Its directory `NAME` contains the `/usr` of both staged packages.
fn archive(staging: &Path, name: &str, out: &Path, commit_time: &str) -> anyhow::Result<()> {
    let script = r#"mkdir -m 755 "$1/$2"; cp -al "$1"/ennead/usr/* "$1"/ennead-artifacts/usr/* "$1/$2"
ln -f "$1/$2"/lib/ennead/artifacts/ennead-*/ennead "$1/$2/bin/ennead"
tar --create --directory "$1" --sort=name --mtime="@$4" --owner=0 --group=0 --numeric-owner \
    --use-compress-program='gzip -n' --file "$3/$2.tar.gz" "$2""#;
    run(Command::new("sh")
        .args(["-ec", script, "sh"])
        .arg(staging)
        .arg(name)
        .arg(out)
        .arg(commit_time))
}
