//! The location of a lab on this machine.

use std::net::{Ipv4Addr, SocketAddr};

use camino::{Utf8Path, Utf8PathBuf};
use ennead_host::files;

use super::cause::Cause;
use super::names::LabNames;
use crate::state::{Prefix, PrefixExt as _};

/// A file that marks a directory as a lab's. Without it, nothing in the directory is removed.
pub(crate) const MARK: &str = "ennead-lab";

/// The directory for what all labs of this machine share until it reboots, such as locks.
pub(crate) const RUNTIME: &str = "/run/ennead-lab";

/// The settings of a real lab.
#[derive(Debug, Clone)]
pub struct LabPlace {
    /// The lab's name; the names of all its objects on this machine are derived from it.
    pub lab: String,
    /// Its directory, on a file system that supports overlays. Created if it does not exist.
    pub state: Utf8PathBuf,
    /// The root file system that servers start from, built by [`crate::image::ensure_image`].
    pub image: Utf8PathBuf,
    /// Its public addresses, for example `198.18.7.0/24`. No other lab may use them. The second one
    /// belongs to this machine, see [`LabPlace::operator_address`].
    pub public: Prefix,
}

impl LabPlace {
    /// Returns this machine's address, as the lab's servers see it.
    pub fn operator_address(&self) -> Ipv4Addr {
        self.public.gateway()
    }

    /// Returns the address of the lab's name server, for UDP and TCP. Its IP is the third address
    /// of the public prefix, which no server ever gets. Servers and this machine can reach it.
    pub fn name_server(&self) -> SocketAddr {
        name_server_of(self.public)
    }

    pub fn names(&self) -> LabNames {
        LabNames::new(&self.lab)
    }

    pub(crate) fn servers(&self) -> Utf8PathBuf {
        self.state.join("servers")
    }

    pub(crate) fn networks(&self) -> Utf8PathBuf {
        self.state.join("networks")
    }

    pub(crate) fn volumes(&self) -> Utf8PathBuf {
        self.state.join("volumes")
    }

    pub(crate) fn server(&self, server: u64) -> ServerPlace {
        ServerPlace { dir: self.servers().join(server.to_string()) }
    }

    /// Creates and marks its directory.
    pub(crate) fn prepare(&self) -> Result<(), Cause> {
        // These characters separate the options of an overlay mount or a container's bind mount.
        if self.state.as_str().contains([',', ':', ' ', '\\', '\n']) {
            return Err(Cause(format!(
                "{}: the path must not contain , : \\ or spaces",
                self.state
            )));
        }

        files::make_directory(&self.servers())?;
        files::make_directory(&self.networks())?;
        files::write(&self.state.join(MARK), format!("{}\n", self.lab))?;
        Ok(())
    }
}

/// Returns the name server's address for a lab with this public prefix.
pub(crate) fn name_server_of(public: Prefix) -> SocketAddr {
    (services_of(public), 53).into()
}

/// Returns the address of the name server, the API and the S3 server in the lab's internet.
pub(crate) fn services_of(public: Prefix) -> Ipv4Addr {
    Ipv4Addr::from_bits(public.gateway().to_bits().saturating_add(1))
}

/// A server's files.
#[derive(Debug, Clone)]
pub(crate) struct ServerPlace {
    pub(crate) dir: Utf8PathBuf,
}

impl ServerPlace {
    pub(crate) fn record(&self) -> Utf8PathBuf {
        self.dir.join("server.json")
    }

    /// The file that the container's starter writes: the machine's boot id, and the starter's own
    /// line of /proc/PID/stat.
    pub(crate) fn run(&self) -> Utf8PathBuf {
        self.dir.join("run")
    }

    /// The file for the exit status of its container and a newline. It is empty until the container
    /// has ended.
    pub(crate) fn exit(&self) -> Utf8PathBuf {
        self.dir.join("exit")
    }

    /// Settings for its systemd that last until it stops.
    pub(crate) fn drop_in(&self) -> Utf8PathBuf {
        self.dir.join("drop-in.conf")
    }

    /// A file that exists once the server's first start has been prepared.
    pub(crate) fn prepared(&self) -> Utf8PathBuf {
        self.dir.join("prepared")
    }

    pub(crate) fn console(&self) -> Utf8PathBuf {
        self.dir.join("console.log")
    }

    /// Its root, the overlay's mount point.
    pub(crate) fn root(&self) -> Utf8PathBuf {
        self.dir.join("root")
    }

    /// The file with its disk, if it has a separate one.
    pub(crate) fn own_disk(&self) -> Utf8PathBuf {
        self.dir.join("disk.img")
    }

    /// The mount point of its separate disk.
    pub(crate) fn own_mount(&self) -> Utf8PathBuf {
        self.dir.join("disk")
    }

    /// The directories that it writes to: on its separate disk, or beside its other files on this
    /// machine's disk.
    pub(crate) fn disk(&self, own: bool) -> DiskPlace {
        DiskPlace { dir: if own { self.own_mount() } else { self.dir.clone() } }
    }
}

/// A server's disk: everything that it has written on top of its image.
#[derive(Debug, Clone)]
pub(crate) struct DiskPlace {
    dir: Utf8PathBuf,
}

impl DiskPlace {
    pub(crate) fn upper(&self) -> Utf8PathBuf {
        self.dir.join("upper")
    }

    pub(crate) fn work(&self) -> Utf8PathBuf {
        self.dir.join("work")
    }

    /// Directories that are bind-mounted, because container engines cannot use an overlay on an
    /// overlay, and an overlay cannot encrypt.
    pub(crate) fn bound(&self) -> [(Utf8PathBuf, &'static str); 3] {
        [
            (self.dir.join("containerd"), "/var/lib/containerd"),
            (self.dir.join("kubelet"), "/var/lib/kubelet"),
            (self.dir.join("encrypted"), "/var/lib/ennead-disk"),
        ]
    }

    /// Creates its directories.
    pub(crate) fn prepare(&self) -> Result<(), Cause> {
        for dir in [self.upper(), self.work()] {
            files::make_directory(&dir)?;
        }
        for (dir, _) in self.bound() {
            files::make_directory(&dir)?;
        }
        Ok(())
    }
}

/// Returns the ids of all objects that have a directory or file named after their id.
pub(crate) fn ids(dir: &Utf8Path) -> Result<Vec<u64>, Cause> {
    let names = files::list(dir)?;
    let id = |name: &String| name.trim_end_matches(".json").parse().ok();
    Ok(names.iter().filter_map(id).collect())
}
