//! The commands by task, for `--help` and the reference. clap itself can only list them.

use std::fmt::Write as _;

/// Each task with its commands, in the order in which an operator meets them.
const GROUPS: [(&str, &[&str]); 8] = [
    ("Build a platform", &["init", "check", "plan", "up", "down", "lab"]),
    ("Run applications", &["deploy", "app"]),
    (
        "Work with data",
        &["psql", "database", "backup", "restore", "volume", "redis-cli", "supabase"],
    ),
    ("Monitor", &["status", "console", "events", "logs", "alerts"]),
    ("Maintain and rehearse", &["node", "site", "drill"]),
    ("Control access", &["people", "secret", "cert", "vpn", "audit"]),
    ("Troubleshoot", &["diagnose", "ssh", "kubectl"]),
    ("Set up your shell", &["completions"]),
];

/// Returns each task with its commands.
pub(crate) fn groups(root: &clap::Command) -> Vec<(&'static str, Vec<&clap::Command>)> {
    let find =
        |names: &[&str]| names.iter().filter_map(|name| root.find_subcommand(name)).collect();
    GROUPS.into_iter().map(|(task, names)| (task, find(names))).collect()
}

/// Returns clap's template for the help of the root command.
pub(super) fn help_template(root: &clap::Command) -> String {
    let (header, literal) = (root.get_styles().get_header(), root.get_styles().get_literal());
    let width = root.get_subcommands().map(|command| command.get_name().len()).max().unwrap_or(0);

    let mut text = "{about-with-newline}\n{usage-heading} {usage}\n".to_owned();
    for (task, commands) in groups(root) {
        // Writing to a String cannot fail.
        let _ = writeln!(text, "\n{header}{task}:{header:#}");
        for command in commands {
            let (name, about) =
                (command.get_name(), command.get_about().cloned().unwrap_or_default());
            let _ = writeln!(text, "  {literal}{name:width$}{literal:#}  {about}");
        }
    }

    format!("{text}\n{header}Options:{header:#}\n{{options}}{{after-help}}")
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory as _;

    use crate::cli::{Cli, command_line};

    #[test]
    fn the_help_lists_every_command_once() {
        let mut root = command_line(Cli::command());
        let help = root.render_help().to_string();
        for command in root.get_subcommands() {
            let line = format!("\n  {} ", command.get_name());
            let expected = usize::from(!command.is_hide_set());
            assert_eq!(help.matches(&line).count(), expected, "{line} in {help}");
        }

        let listed = root.get_subcommands().filter(|command| !command.is_hide_set()).count();
        assert!(listed <= 32, "{listed} commands: add a verb to a noun instead");
    }
}
