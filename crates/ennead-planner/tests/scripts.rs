//! Runs scenarios in a simulated world with the real components. Each file in `scripts/` is a list
//! of commands. Its output is compared with the snapshot next to it.

mod simulation;
mod storyteller;

use std::fmt::Write as _;

use camino::Utf8Path;
use storyteller::Storyteller;

#[expect(clippy::needless_pass_by_value, reason = "the harness gives the text by value")]
fn run_script(path: &Utf8Path, script: String) -> datatest_stable::Result<()> {
    let mut storyteller = Storyteller::default();
    let mut output = String::new();
    for line in script.lines() {
        if line.is_empty() || line.starts_with('#') {
            writeln!(output, "{line}")?;
        } else {
            writeln!(output, "> {line}")?;
            output.push_str(&storyteller.execute(line)?);
        }
    }

    let output = output.replace(ennead_planner::version::OWN, "THIS");
    let lines = output.lines().count();
    assert!(lines <= 300, "{lines} lines are too many to review");

    let name = path.file_stem().unwrap_or_default().to_owned();
    let mut settings = insta::Settings::clone_current();
    settings.set_snapshot_path("scripts");
    settings.set_prepend_module_to_snapshot(false);
    settings.set_omit_expression(true);
    settings.bind(|| insta::assert_snapshot!(name, output));
    Ok(())
}

datatest_stable::harness! {
    { test = run_script, root = "tests/scripts", pattern = r"^.*\.txt$" },
}
