//! Tests guessed names, the rule for confirmation, and options that must not be ignored.

use ennead_tests::{Answer, Exit, Place};

/// Runs a command line without a spec, so that only a mistake in the line itself is reported.
fn refused(line: &str) -> Answer {
    let words: Vec<&str> = line.split(' ').collect();
    let answer = Place::new("cli", "").ennead(&words).fails_with(Exit::Usage);
    assert!(!answer.err.contains("ennead.toml"), "{line} was accepted: {answer:?}");
    answer
}

#[test]
fn a_guessed_command_fails_with_the_whole_right_command_line() {
    for (old, new) in [
        ("destroy", "down"),
        ("rollback shop", "app rollback shop"),
        ("backup restore --yes", "restore --confirm NAME"),
        ("node drain db-1", "node maintenance db-1"),
        ("destroy --yes", "down --confirm NAME"),
        ("-v node ssh db-1 -- ls --yes *", "-v ssh db-1 -- ls --yes '*'"),
    ] {
        let answer = refused(old);
        assert!(answer.err.ends_with(&format!("use: ennead {new}\n")), "{answer:?}");
    }

    refused("apply -f a").expect_error("`up`").expect_hint("cli.");
    refused("node reboot db-1").expect_hint("node maintenance NODE --end");
    assert!(refused("backup lsit").err.contains("'list'"));
}

#[test]
fn yes_does_not_confirm_the_loss_of_data() {
    for command in [
        "down",
        "restore",
        "restore --database shop",
        "restore --table public.orders",
        "restore --volume media",
        "database drop shop",
        "database promote db-1",
        "node recover-etcd db-1",
        "secret remove shop-key",
        "supabase import",
        "volume move media --power-off",
    ] {
        refused(&format!("{command} --yes")).expect_error("--confirm");
    }

    // These have `--yes` for purchases. Everywhere, `--confirm` needs a name.
    for command in ["up", "node replace db-1", "down", "restore", "database drop shop"] {
        refused(&format!("{command} --confirm"));
        refused(&format!("{command} --yes db-1"));
    }
}

#[test]
fn options_for_volumes_and_for_databases_do_not_mix() {
    let for_databases =
        ["--database a", "--as a", "--table a.b", "--superuser", "--dry-run", "--into-copy"];
    for for_volumes in ["--volume media", "--id 1", "--path a", "--skip"] {
        for option in for_databases {
            refused(&format!("restore {for_volumes} {option}"));
        }
    }

    for line in [
        "restore media",
        "restore --volume",
        "restore --id 1",
        "restore --path a",
        "restore --skip",
        "restore --as a --table a.b",
        "restore --into-copy --table a.b",
        "restore --stop --table a.b",
        "restore --stop --volume media",
        "backup create media",
        "backup create --full --volume media",
        "backup create --full --all-volumes",
        "backup list --all",
        "backup verify --volume media",
        "backup test --volume media",
        "backup repair --volume media",
    ] {
        refused(line);
    }
}

#[test]
fn a_noun_without_a_verb_prints_its_help() {
    for noun in ["app", "node", "backup", "secret", "app deploy-key"] {
        assert!(refused(noun).err.contains("Commands:"), "{noun}");
    }
}

#[test]
fn the_agent_runs_but_is_not_advertised() {
    let place = Place::new("cli", "");
    place.run("node serve-key --help").succeeds();

    assert!(!place.run("completions bash").succeeds().out.contains("serve-key"));
    assert!(!refused("node").err.contains("serve-key"));
    assert!(!refused("node serve-kei").err.contains("serve-key"));
}
