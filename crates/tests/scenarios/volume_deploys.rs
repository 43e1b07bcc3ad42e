//! A deploy of an application with a volume fails.

use super::lab::TestLab;
use super::volumes::get;
use ennead_tests::Exit;

/// Deploys a version that exits. The first request after the command must succeed.
pub(super) fn fail(lab: &TestLab) {
    let spec = lab.place.spec();
    lab.place.edit_spec("[apps.notebook]\n", "[apps.notebook]\ncommand = \"false\"\n");
    let deployed = lab.run("deploy notebook");
    let answer = get(lab, "first");
    // The very same text would count as an older spec.
    lab.place.put("ennead.toml", &(spec + "# The command is gone.\n"));

    println!("{}", deployed.err);
    let deployed = deployed.fails_with(Exit::ApplyFailed).expect_error("it ended with status 1");
    deployed.expect_hint("the previous version runs again; notebook was down for at most");
    assert_eq!(answer, "a file");
}
