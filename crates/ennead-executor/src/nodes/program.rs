//! The ennead binary for nodes: read once on this machine, and copied to each node once per
//! version.

use std::os::unix::fs::MetadataExt as _;

use camino::{Utf8Path, Utf8PathBuf};
use ennead_host::{Command, Host as _, HostError, LocalHost, environment, files};
use ennead_model::{Finding, sha256_hex};
use memchr::memmem;
use tokio::sync::OnceCell;

use super::error::NodeError;

/// The version of glibc in the cloud's images. Source: Debian's package `libc6`.
const GLIBC_OF_IMAGES: [(&str, (u32, u32)); 2] = [("debian-12", (2, 36)), ("debian-13", (2, 41))];
/// The dynamic loader of every image. Source: the System V ABI for x86-64.
const LOADER: &str = "/lib64/ld-linux-x86-64.so.2";

/// Paths of the binary on a node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Directories {
    /// The directory with one file per version.
    pub versions: Utf8PathBuf,
    /// The link to the version that was installed last.
    pub link: Utf8PathBuf,
}

impl Default for Directories {
    fn default() -> Self {
        Self { versions: "/opt/ennead/bin".into(), link: ennead_host::agent::BINARY.into() }
    }
}

/// The binary to install on nodes.
#[derive(Debug)]
pub struct Program {
    pub(super) path: Utf8PathBuf,
    pub(super) sha256: String,
    needs: OnceCell<Needs>,
}

/// What a binary requires of the system.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Needs {
    /// The newest glibc version whose symbols it uses; `None` for a script or a static binary.
    pub(super) glibc: Option<(u32, u32)>,
    /// The CPU architecture, as printed by `uname -m`; `None` for a script, or if ennead does not
    /// know the architecture.
    pub(super) machine: Option<&'static str>,
}

impl Program {
    /// Reads the binary. Hashing it would take a third of a command's CPU time, so its digest is
    /// cached until the file changes or this machine reboots.
    pub async fn load(path: &Utf8Path) -> Result<Self, NodeError> {
        let cache = cache_about(path, "digest");
        let cached = cache.as_deref().and_then(|cache| files::read_text(cache).ok().flatten());
        let sha256 = if let Some(cached) = cached {
            cached
        } else {
            let sha256 = read(path, |bytes| sha256_hex(bytes)).await?;
            if let Some(Err(error)) = cache.map(|cache| files::write(&cache, &sha256)) {
                tracing::debug!(%error, "the binary's digest is not cached");
            }
            sha256
        };
        Ok(Self { path: path.to_owned(), sha256, needs: OnceCell::new() })
    }

    /// Returns its system requirements. Searches the whole file, once for all nodes.
    pub(super) async fn needs(&self) -> Result<Needs, NodeError> {
        let inspect = |bytes: &[u8]| Needs { glibc: newest_glibc(bytes), machine: machine(bytes) };
        self.needs.get_or_try_init(|| read(&self.path, inspect)).await.copied()
    }

    /// Returns the first 16 digits of its digest, which identify its version on nodes.
    pub fn digest16(&self) -> String {
        self.sha256.chars().take(16).collect()
    }

    /// Returns the binary's file name on nodes.
    pub(super) fn file_name(&self) -> String {
        format!("ennead-{}", self.digest16())
    }

    /// Returns the binary packed with `gzip -1`. Measured with a 9.4 MB build: packing takes 0.14 s
    /// once, unpacking takes 0.05 s per node, and 3.7 MB are sent instead of 9.4 MB. In the lab,
    /// this saves no time. Over a connection of 20 Mbit/s, it saves 20 s for nine nodes.
    pub(super) async fn packed(&self) -> Result<Vec<u8>, NodeError> {
        let gzip = Command::new("gzip").args(["-1", "-c", "--", self.path.as_str()]);
        let output = LocalHost::new("this machine").run_ok(&gzip).await;
        output.map(|output| output.stdout).map_err(|source| NodeError::Program { source })
    }
}

/// Returns the path at which a `fact` about a large file is cached. Every change of the file gives
/// another path.
pub fn cache_about(path: &Utf8Path, fact: &str) -> Option<Utf8PathBuf> {
    let file = path.metadata().ok()?;
    let directory = environment::runtime_directory().join("digests");
    files::make_private_directory(&directory).ok()?;

    let (changed_s, changed_ns) = (file.ctime(), file.ctime_nsec());
    let name = format!("{}-{}-{}-{changed_s}.{changed_ns}", file.dev(), file.ino(), file.len());
    Some(directory.join(format!("{name}-{fact}")))
}

/// Returns an error if a binary could not start on servers with this image.
///
/// # Errors
/// The binary cannot be read.
pub async fn check_program(path: &Utf8Path, image: &str) -> Result<Option<Finding>, NodeError> {
    let owned = image.to_owned();
    let lacking = read(path, move |bytes| lacking(bytes, &owned)).await?;
    Ok(lacking.map(|what| {
        let message = format!("the nodes' binary {path} needs {what}, unlike {image}");
        Finding::error("program-unfit", "cloud.image", message)
            .hint("use the ennead of a release, or build it on Debian 12 or 13 for x86-64")
    }))
}

/// Returns what a binary needs that servers with this image lack.
fn lacking(bytes: &[u8], image: &str) -> Option<String> {
    if machine(bytes) != Some("x86_64") {
        return Some("a system other than Linux on x86-64".to_owned());
    }
    if let Some(other) = loader(bytes).filter(|loader| *loader != LOADER) {
        return Some(format!("the loader {other}"));
    }

    let (_, has) = GLIBC_OF_IMAGES.into_iter().find(|(name, _)| *name == image)?;
    let (major, minor) = newest_glibc(bytes).filter(|needed| *needed > has)?;
    Some(format!("glibc {major}.{minor}"))
}

/// Returns the dynamic loader of a 64-bit ELF file, from its program header `PT_INTERP`; `None` if
/// it is static.
fn loader(bytes: &[u8]) -> Option<&str> {
    const PT_INTERP: usize = 3;
    let number = |at: usize, length: usize| {
        let digits = bytes.get(at..)?.get(..length)?.iter().rev();
        Some(digits.fold(0, |sum, byte| (sum << 8) | usize::from(*byte)))
    };

    let (first, size, count) = (number(32, 8)?, number(54, 2)?, number(56, 2)?);
    let mut headers = (0..count).map(|index| first + index * size);
    let header = headers.find(|header| number(*header, 4) == Some(PT_INTERP))?;
    let path = bytes.get(number(header + 8, 8)?..)?.split(|byte| *byte == 0).next()?;
    std::str::from_utf8(path).ok()
}

async fn read<T: Send + 'static>(
    path: &Utf8Path,
    inspect: impl FnOnce(&[u8]) -> T + Send + 'static,
) -> Result<T, NodeError> {
    let owned = path.to_owned();
    let failed = |source: std::io::Error| NodeError::Program {
        source: HostError::File {
            host: "this machine".to_owned(),
            verb: "read",
            path: path.to_owned(),
            source,
        },
    };

    let read = tokio::task::spawn_blocking(move || {
        files::read(&owned).map(|bytes| bytes.map(|bytes| inspect(&bytes)))
    });
    match read.await {
        Ok(Ok(Some(value))) => Ok(value),
        Ok(Ok(None)) => Err(failed(std::io::ErrorKind::NotFound.into())),
        Ok(Err(source)) => Err(NodeError::Program { source }),
        Err(error) => Err(failed(std::io::Error::other(error))),
    }
}

/// Returns the newest of the `GLIBC_` versions that an ELF file needs.
fn newest_glibc(bytes: &[u8]) -> Option<(u32, u32)> {
    const MARK: &[u8] = b"GLIBC_";
    if !bytes.starts_with(b"\x7fELF") {
        return None;
    }

    let versions = memmem::find_iter(bytes, MARK).filter_map(|at| {
        let rest = bytes.get(at + MARK.len()..at + MARK.len() + 12)?;
        let text = rest.split(|byte| !byte.is_ascii_digit() && *byte != b'.').next()?;
        parse_version(std::str::from_utf8(text).ok()?)
    });
    versions.max()
}

/// Returns the major and minor number of a version such as `2.36` or `2.36.1`.
pub(super) fn parse_version(text: &str) -> Option<(u32, u32)> {
    let mut parts = text.split('.');
    Some((parts.next()?.parse().ok()?, parts.next()?.parse().ok()?))
}

/// Returns the CPU architecture of an ELF file, from the field `e_machine` of its header.
fn machine(bytes: &[u8]) -> Option<&'static str> {
    if !bytes.starts_with(b"\x7fELF") {
        return None;
    }
    match bytes.get(18..20)? {
        [62, 0] => Some("x86_64"),
        [183, 0] => Some("aarch64"),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_newest_symbol_version_is_required() {
        let elf = b"\x7fELF....GLIBC_2.2.5\0GLIBC_2.34\0GLIBC_2.9\0GLIBC_PRIVATE\0GLIBC_";
        assert_eq!(newest_glibc(elf), Some((2, 34)));
        assert_eq!(newest_glibc(b"#!/bin/sh\n# GLIBC_2.99"), None);
    }

    #[test]
    fn a_program_from_another_system_is_found_before_there_are_servers() {
        let shell = files::read("/bin/sh".into()).unwrap().unwrap();
        let with = |old: &str, new: &[u8]| {
            let mut bytes = shell.clone();
            let at = memmem::find(&bytes, old.as_bytes()).unwrap();
            bytes[at..at + new.len()].copy_from_slice(new);
            lacking(&bytes, "debian-13")
        };

        assert_eq!(lacking(&shell, "debian-13"), None);
        assert_eq!(with("GLIBC_2.", b"GLIBC_2.42\0").unwrap(), "glibc 2.42");
        assert_eq!(with(LOADER, b"/nix/ld.so\0").unwrap(), "the loader /nix/ld.so");
        assert!(with("\x7fELF", b"\xcf\xfa\xed\xfe").unwrap().contains("other than Linux"));
    }

    #[tokio::test]
    async fn the_running_program_knows_its_needs() {
        let path = ennead_host::environment::executable().unwrap();
        let program = Program::load(&path).await.unwrap();
        let needs = program.needs().await.unwrap();
        assert!(needs.glibc.is_some_and(|version| version >= (2, 17)), "{needs:?}");
        assert!(needs.machine.is_some());
        assert_eq!(program.digest16().len(), 16);
    }
}
