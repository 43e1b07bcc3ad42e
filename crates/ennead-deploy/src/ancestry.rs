//! Keeps a deploy from replacing a descendant of its own commit.
//!
//! The checkout of the older commit may never have seen the newer one. So each version carries the
//! hashes of its ancestors.

use ennead_terminal::error::CommandError;

use crate::objects::Objects;
use crate::release::Version;

/// How many ancestors a version remembers.
pub(crate) const ANCESTORS_MAX: usize = 200;
/// The length of their hashes.
pub(crate) const HASH_DIGITS: usize = 12;

/// Fails if the application's running version descends from this one, unless that is permitted.
/// Lets this version inherit the ancestors that a shallow clone does not know.
pub(crate) fn succeed(version: &mut Version, running: &Objects) -> Result<(), CommandError> {
    let (name, own) = (&version.settings.app.name, &mut version.origin);
    let Some(workload) = running.workloads().find(|it| it.app() == Some(name.as_str())) else {
        return Ok(());
    };
    let running = workload.lineage();

    if has(&running.ancestors, &own.commit) && !version.permits.older {
        let message = format!(
            "{name} runs the commit {} of {}, which is newer than {}",
            running.commit, running.by, own.commit
        );
        return Err(CommandError::blocked(message).hint(format!(
            "pull the newer commit, and deploy again; to go back, run `ennead app rollback {name}`, \
             or add --allow-older"
        )));
    }

    if has(&own.ancestors, &running.commit) || own.commit == running.commit {
        for ancestor in running.ancestors {
            if own.ancestors.len() < ANCESTORS_MAX && !own.ancestors.contains(&ancestor) {
                own.ancestors.push(ancestor);
            }
        }
    }
    Ok(())
}

/// Git abbreviates a hash to different lengths in different clones.
fn has(ancestors: &[String], commit: &str) -> bool {
    !commit.is_empty()
        && ancestors.iter().any(|it| it.starts_with(commit) || commit.starts_with(it))
}

#[cfg(test)]
mod tests {
    use ennead_components::kubernetes::apps::{ORIGIN, Origin};
    use serde_json::json;

    use super::*;
    use crate::objects::Kind;
    use crate::release::Permits;
    use crate::tests::{objects, settings_of, spec};

    fn origin(commit: &str, ancestors: &[&str]) -> Origin {
        let ancestors = ancestors.iter().map(|it| (*it).to_owned()).collect();
        Origin { commit: commit.to_owned(), ancestors, ..Origin::default() }
    }

    fn deploy(origin: Origin, over: &Origin, older: bool) -> Option<Origin> {
        let settings = settings_of(&spec("").fleet.apps["shop"]);
        let permits = Permits { older, ..Permits::default() };
        let mut version = Version { settings, image: String::new(), origin, permits };

        let annotations = json!({ ORIGIN: json!(over).to_string() });
        let metadata = json!({ "labels": { "app": "shop" }, "annotations": annotations });
        let running = objects([(Kind::Deployment, json!([{ "metadata": metadata }]))]);
        succeed(&mut version, &running).ok().map(|()| version.origin)
    }

    #[test]
    fn an_ancestor_replaces_nothing_even_after_deploys_from_shallow_clones() {
        let second = origin("bbbbbbb", &["aaaaaaa00000"]);
        let third = deploy(origin("ccccccc", &["bbbbbbb00000"]), &second, false).unwrap();

        for older in ["aaaaaaa", "bbbbbbb0"] {
            assert!(deploy(origin(older, &[]), &third, false).is_none(), "{older}");
            assert!(deploy(origin(older, &[]), &third, true).is_some(), "{older}");
        }
        for other in ["ccccccc", "ddddddd", ""] {
            assert!(deploy(origin(other, &[]), &third, false).is_some(), "{other}");
        }
    }
}
