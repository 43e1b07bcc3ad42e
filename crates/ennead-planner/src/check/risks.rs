//! Checks for ways to lose or leak data that a platform outside the lab must avoid, or accept by
//! name.

use ennead_model::{Finding, components};
use ennead_spec::{Risk, Spec};

/// Returns an error for each risk that the spec takes and does not accept, whatever its cloud is.
pub fn unaccepted_risks(spec: &Spec) -> Vec<Finding> {
    let (fleet, options) = (&spec.fleet, &spec.options);
    let runs = |component| fleet.running(component).next().is_some();
    let mut findings = Vec::new();
    let mut refuse = |risk: Risk, place: &str, message: &str, remedy: &str| {
        if !spec.accepted_risks.contains(&risk) {
            findings.push(risk.refusal(place, message, remedy));
        }
    };

    if runs(components::POSTGRES) && options.backup.bucket_in(fleet).is_none() {
        refuse(
            Risk::NoBucket,
            "components.backup",
            "no backup is in a bucket, so one leaked token or closed account destroys all data",
            "set `bucket`: see docs/guide/restore.md#keep-backups-in-a-bucket",
        );
    }

    if !runs(components::PROMETHEUS) || !options.prometheus.has_receiver() {
        let remedy = if runs(components::PROMETHEUS) {
            "set `email`, `slack`, `webhooks` or `pagerduty`"
        } else {
            "list prometheus on a node, and set `email`, `slack`, `webhooks` or `pagerduty`"
        };
        let message = "nobody is notified of alerts, not even of backups that fail";
        refuse(Risk::NoAlerts, "components.prometheus", message, remedy);
    }

    if !options.disks.encrypted {
        refuse(
            Risk::UnencryptedDisks,
            "components.disks",
            "data, logs and keys are on the disks in the clear",
            "set `encrypted = true`",
        );
    }
    findings
}

#[cfg(test)]
mod tests {
    use ennead_model::Catalogue;
    use ennead_spec::{PRESETS, parse_spec};

    use crate::check::{check, must_stop_any_command};

    fn errors(text: &str) -> Vec<String> {
        let found = check(&parse_spec(text, Catalogue::embedded()));
        let errors = found.into_iter().filter(|it| it.severity == ennead_model::Severity::Error);
        errors.filter(|it| !must_stop_any_command(it)).map(|it| it.code).collect()
    }

    #[test]
    fn outside_the_lab_each_risk_is_avoided_or_accepted() {
        for preset in PRESETS {
            assert_eq!(errors(preset.text), Vec::<String>::new(), "{}", preset.name);

            let real = preset.text.replace("endpoint = \"lab\"", "endpoint = \"https://cloud/v1\"");
            let open = real.replace("encrypted = true", "encrypted = false");
            assert_eq!(errors(&open), ["no-bucket", "unencrypted-disks", "no-alerts"]);

            let accepts = "[platform]\naccept_risks = [\"no-bucket\", \"unencrypted-disks\"]\n";
            assert_eq!(errors(&open.replace("[platform]\n", accepts)), ["no-alerts"]);
        }
    }

    #[test]
    fn each_preset_shows_what_to_fill_in() {
        for preset in PRESETS.iter().filter(|it| it.text.contains("\"prometheus\"")) {
            let mut real = preset.text.replace("endpoint = \"lab\"", "endpoint = \"https://c/v1\"");
            for start in ["# [components.backup]", "# [components.prometheus]"] {
                let (before, rest) = real.split_once(start).expect(preset.name);
                let (block, after) = rest.split_once("\n\n").expect(preset.name);
                let block = block.replace("\n# ", "\n").replace("\n#", "\n");
                real = format!("{before}{}{block}\n\n{after}", &start[2..]);
            }
            assert!(parse_spec(&real, Catalogue::embedded()).spec.is_some(), "{}", preset.name);
            assert_eq!(errors(&real), Vec::<String>::new(), "{}", preset.name);
        }
    }
}
