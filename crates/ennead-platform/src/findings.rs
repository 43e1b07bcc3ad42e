//! Prints findings.

use ennead_model::{Finding, Severity};
use ennead_terminal::ui::{self, Tone};

/// Prints findings of at least this severity to standard error, each with its hint.
pub fn say(findings: &[Finding], least: Severity) {
    lines(findings, least).iter().for_each(ui::say);
}

/// Returns the lines for findings of at least this severity, each with its hint.
pub fn lines(findings: &[Finding], least: Severity) -> Vec<String> {
    let mut lines = Vec::new();
    for finding in findings.iter().filter(|finding| finding.severity >= least) {
        let tone = match finding.severity {
            Severity::Error => Tone::Bad,
            Severity::Warning => Tone::Warn,
            Severity::Note => Tone::Quiet,
        };
        let severity = ui::paint(&finding.severity.to_string(), tone);
        let code = ui::paint(&format!("[{}]", finding.code), Tone::Quiet);
        lines.push(format!("{severity}: {}: {} {code}", finding.place, finding.message));

        if !finding.hint.is_empty() {
            let hint = ennead_terminal::pages::locate(&finding.hint);
            lines.push(format!("  {}: {hint}", ui::paint("hint", Tone::Good)));
        }
    }
    lines
}
