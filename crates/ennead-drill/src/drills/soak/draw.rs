//! Draws the steps of a soak. Pure: a seed gives the same steps, whatever the platform does.

use std::time::Duration;

use ennead_planner::survive::{Layout, Servers, lose, part};
use rand::rngs::StdRng;
use rand::seq::{IndexedRandom as _, IteratorRandom as _};
use rand::{RngExt as _, SeedableRng as _};

use crate::drills::gray::Gray;

/// What to draw from. Power fails twice as often as the rest.
pub(super) const KINDS: [Kind; 16] = [
    Kind::PowerLoss,
    Kind::PowerLoss,
    Kind::Freeze,
    Kind::Partition,
    Kind::Maintenance,
    Kind::Switchover,
    Kind::Deploy,
    Kind::Backup,
    Kind::CutInDeploy,
    Kind::CutInBackup,
    Kind::Gray(Gray::PrivateCut),
    Kind::Gray(Gray::PublicCut),
    Kind::Gray(Gray::OneWay),
    Kind::Gray(Gray::Loss),
    Kind::Gray(Gray::StalledDisk),
    Kind::Gray(Gray::FrozenHaproxy),
];
/// How long a fault lasts, in seconds: from less than a failover to more than the primary's lease.
const LASTS_S: std::ops::RangeInclusive<u64> = 1..=40;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    PowerLoss,
    Freeze,
    Partition,
    Maintenance,
    Switchover,
    Deploy,
    Backup,
    CutInDeploy,
    CutInBackup,
    Gray(Gray),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Step {
    pub(super) kind: Kind,
    /// The servers that it takes away or cuts off; `None` for the current primary.
    pub(super) away: Option<Servers>,
    pub(super) lasts: Duration,
    /// Whether it may begin before the last step has healed.
    pub(super) hurries: bool,
}

/// Returns an endless sequence of steps. No step takes `spared` away, or more servers than the
/// layout can lose.
pub(super) fn steps(
    seed: u64,
    layout: &Layout,
    kinds: &[Kind],
    spared: Servers,
) -> impl Iterator<Item = Step> {
    let survives = |lost: &Servers| lose(layout, *lost).keeps(layout);
    let servers: Vec<Servers> =
        layout.all.minus(spared).iter().map(Servers::one).filter(survives).collect();
    let survives_primary =
        layout.members.iter().all(|member| servers.contains(&Servers::one(member)));

    let partitions = layout.partitions().into_iter().map(|(_, servers)| servers);
    let smaller_sides: Vec<Servers> = partitions
        .filter(|sides| sides.len() == 2 && part(layout, sides).keeps(layout))
        .filter_map(|sides| sides.into_iter().min_by_key(|side| side.len()))
        .collect();

    let (mut random, mut last) = (StdRng::seed_from_u64(seed), None);
    let draw = move || {
        let kind = *kinds.choose(&mut random)?;
        let away = match (kind, (0..5).choose(&mut random)) {
            (Kind::Switchover | Kind::Deploy | Kind::Backup, _) => Some(Servers::NONE),
            (Kind::Partition, _) => Some(*smaller_sides.choose(&mut random)?),
            (_, Some(0 | 1)) if survives_primary => None,
            // A server that has only just come back is the most likely to go wrong.
            (_, Some(2)) if last.is_some() => last,
            _ => {
                last = Some(*servers.choose(&mut random)?);
                last
            }
        };

        let lasts = Duration::from_secs(random.random_range(LASTS_S));
        // A server counts as half dead only while the others are well.
        let hurries = random.random::<bool>() && !matches!(kind, Kind::Gray(_));
        Some(Step { kind, away, lasts, hurries })
    };
    std::iter::repeat_with(draw).flatten()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_seed_repeats_its_steps_and_they_stay_within_the_promises() {
        let text = include_str!("../../../../../examples/quickstart.toml");
        let spec = ennead_spec::parse_spec(text, ennead_model::Catalogue::embedded()).spec.unwrap();
        let layout = ennead_platform::survival::layout(&spec).unwrap();
        let (kinds, spared) = ([Kind::PowerLoss, Kind::Partition, Kind::Deploy], Servers::one(0));
        let drawn = |seed| steps(seed, &layout, &kinds, spared).take(200).collect::<Vec<_>>();

        assert!(drawn(1) == drawn(1) && drawn(1) != drawn(2));
        // The scenario `far` has time for two steps, and relies on these.
        let first = steps(6253, &layout, &KINDS, spared).take(2).map(|step| step.kind);
        assert!(first.eq([Kind::Gray(Gray::FrozenHaproxy), Kind::CutInBackup]));
        for away in drawn(1).iter().filter_map(|step| step.away) {
            assert!(lose(&layout, away).keeps(&layout), "{}", layout.list(away));
            assert!(!spared.within(away), "{}", layout.list(away));
        }
    }
}
