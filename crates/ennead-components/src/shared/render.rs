//! Renders templates and the configurations of ennead's daemons.

use askama::Template;
use ennead_model::RefKind;
use ennead_model::reference::references;
use serde::Serialize;

/// Returns a template's text, ending with a newline, which some programs require.
///
/// Rendering into memory cannot fail: no template uses a filter or a formatter that returns an
/// error.
pub(crate) fn render(template: &impl Template) -> String {
    let mut text = template.render().expect("writing to a string does not fail");
    if !text.ends_with('\n') {
        text.push('\n');
    }
    text
}

/// Returns a daemon's configuration as TOML. Its references are strings, and those to the cloud's
/// IDs lose their quotes, because the daemon reads numbers there.
pub(crate) fn to_toml(config: &impl Serialize) -> String {
    let mut text = toml::to_string(config).expect("a configuration is a table");
    // The executor reports a malformed reference.
    for reference in references(&text).unwrap_or_default() {
        if matches!(reference.kind, RefKind::ServerId | RefKind::FloatingIpId) {
            text = text.replace(&format!("\"{reference}\""), &reference.to_string());
        }
    }
    format!("# Written by ennead.\n{text}")
}
