//! What a platform may risk outside the lab: `accept_risks` and `drills` under `[platform]`.

use ennead_model::Finding;
use ennead_model::suggest::did_you_mean;

use crate::text::Section;

/// A way to lose or leak data, which a spec must avoid or accept by name.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Risk {
    /// Whoever can delete the servers can delete all backups.
    NoBucket,
    /// Whoever has the bucket's key can delete the backups in it.
    UnlockedBucket,
    /// Nobody learns of a failure, such as backups that have stopped.
    NoAlerts,
    UnencryptedDisks,
}

impl Risk {
    pub const ALL: [Self; 4] =
        [Self::NoBucket, Self::UnlockedBucket, Self::NoAlerts, Self::UnencryptedDisks];

    /// Returns its name in a spec, which is also the code of its finding.
    pub fn name(self) -> &'static str {
        match self {
            Self::NoBucket => "no-bucket",
            Self::UnlockedBucket => "unlocked-bucket",
            Self::NoAlerts => "no-alerts",
            Self::UnencryptedDisks => "unencrypted-disks",
        }
    }

    /// Returns the error for a spec that takes this risk without accepting it.
    pub fn refusal(self, place: &str, message: &str, remedy: &str) -> Finding {
        let hint =
            format!("{remedy}; or list {:?} in `accept_risks` under [platform]", self.name());
        Finding::error(self.name(), place, message).hint(hint)
    }
}

/// Where drills may break the platform.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Drills {
    Nowhere,
    InLab,
    Anywhere,
}

impl Drills {
    pub fn are_allowed(self, is_lab: bool) -> bool {
        self == Self::Anywhere || (self == Self::InLab && is_lab)
    }
}

pub(crate) fn read_risks(platform: &Section<'_, '_>) -> Vec<Risk> {
    let mut risks = Vec::new();
    for (place, word) in platform.texts("accept_risks") {
        if let Some(risk) = Risk::ALL.into_iter().find(|risk| risk.name() == word) {
            risks.push(risk);
        } else {
            let shown: String = word.chars().take(80).collect();
            let hint = did_you_mean(word, "risks", Risk::ALL.map(Risk::name));
            let message = format!("there is no risk {shown:?}");
            platform.note(Finding::error("unknown-risk", place, message).hint(hint));
        }
    }
    risks
}

pub(crate) fn read_drills(platform: &Section<'_, '_>) -> Drills {
    let Some(value) = platform.value("drills") else { return Drills::Nowhere };
    match (value.as_bool(), value.as_str()) {
        (Some(true), _) => Drills::Anywhere,
        (Some(false), _) => Drills::Nowhere,
        (_, Some("lab")) => Drills::InLab,
        _ => {
            let message = "must be \"lab\", true or false";
            let finding = Finding::error("wrong-type", platform.place("drills"), message);
            platform.note(finding.hint("\"lab\" allows drills in the lab only"));
            Drills::Nowhere
        }
    }
}
