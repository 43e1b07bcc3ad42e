//! Where backups are stored: on the nodes without a database that list the component, and in a
//! bucket. If there is either, every database node gets the component too, to send its WAL.

use std::collections::BTreeMap;

use ennead_model::{Bucket, Fleet, Node, NodeName, Ref, RefKind, components};

use super::disk_or_bucket::Store;
use super::{NAME, Options, PASSPHRASE};
use crate::wal_archive::{is_repository, repository_nodes};

/// The directory of the repositories, each in a subdirectory with its node's name.
pub const REPOSITORY_DIRECTORY: &str = "/var/lib/pgbackrest";

#[derive(Debug, Clone)]
pub struct Repository<'a> {
    /// The repository's number in pgBackRest's settings. It is the same on every node, because both
    /// ends of a connection refer to repositories by number.
    pub number: usize,
    /// Its node's name, or `S3`, which is not a valid node name.
    pub name: &'a str,
    /// The first node that makes the backups in this repository.
    pub node: &'a Node,
    /// All nodes that make them, beginning with `node`. Only a bucket has several.
    pub makers: Vec<&'a Node>,
    /// Where its data is stored.
    pub store: Store,
    /// The bucket, if its data is stored there.
    pub(crate) s3: Option<&'a Bucket>,
}

impl Repository<'_> {
    /// Returns the path of its current generation, with a reference.
    pub(crate) fn path(&self, stanza: &str) -> String {
        let generation = Ref::new(RefKind::GenerationDirectory, PASSPHRASE);
        match self.store {
            Store::Disk => format!("{REPOSITORY_DIRECTORY}/{}{generation}", self.name),
            Store::S3 => format!("/{stanza}{generation}"),
        }
    }

    /// Returns whether a node makes backups in this repository.
    pub fn is_made_by(&self, node: &Node) -> bool {
        self.makers.iter().any(|maker| maker.name == node.name)
    }
}

/// Returns all repositories in the order of their numbers. The repository nodes also make the
/// backups in the bucket. Unless there are two of them, so do the database nodes.
pub fn repositories<'a>(fleet: &'a Fleet, options: &'a Options) -> Vec<Repository<'a>> {
    let nodes = repository_nodes(fleet);
    let databases = fleet.running(NAME).filter(|node| nodes.len() < 2 && !is_repository(node));
    let makers: Vec<&Node> = nodes.iter().copied().chain(databases).collect();

    let on_disk = nodes.iter().map(|node| (node.name.as_str(), vec![*node], Store::Disk, None));
    let in_bucket = options.bucket_in(fleet).map(|s3| ("S3", makers, Store::S3, Some(s3)));
    let all = on_disk.chain(in_bucket).enumerate();
    all.filter_map(|(index, (name, makers, store, s3))| {
        let node = *makers.first()?;
        Some(Repository { number: index + 1, name, node, makers, store, s3 })
    })
    .collect()
}

/// Adds the component to every database node if any node has it, or there is a bucket for backups.
pub(crate) fn place_beside_databases(options: &Options, nodes: &mut BTreeMap<NodeName, Node>) {
    let backup = NAME.clone();
    if options.bucket.is_some() || nodes.values().any(|node| node.components.contains(NAME)) {
        let databases =
            nodes.values_mut().filter(|node| node.components.contains(components::POSTGRES));
        databases.for_each(|node| node.components.extend([backup.clone()]));
    }
}
