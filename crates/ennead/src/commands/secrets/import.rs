//! `ennead secret import`: sets the secrets of an application from an `.env` file.

use ennead_compose::{read_env, shared_secret};
use ennead_deploy::find;
use ennead_host::{clock, terminal};
use ennead_model::AppName;
use ennead_platform::Global;
use ennead_platform::session::{OperatorVault, check_spec};
use secrecy::ExposeSecret as _;

use crate::error::{CommandError, OrExit as _};
use crate::exit_code::Exit;
use crate::ui;

pub(super) fn run(
    global: &Global,
    vault: &mut OperatorVault,
    name: &AppName,
) -> Result<(), CommandError> {
    let (spec, _) = check_spec(&global.spec)?.accepted()?;
    let app = find(&spec, name)?;

    let usage = format!("ennead secret import {name} < .env");
    if terminal::is_typed() {
        return Err(CommandError::usage("the file must come on standard input").hint(usage));
    }

    let text = terminal::read_piped().or_exit(Exit::Usage)?;
    let variables = read_env(text.expose_secret())
        .map_err(|why| CommandError::usage(why).hint("nothing was changed"))?;

    let secret_of = |variable: &str| {
        let is_own = app.all_secrets().any(|it| it == variable);
        is_own.then(|| app.secret_name(variable)).or_else(|| shared_secret(app, variable))
    };
    let (mut set, mut skipped, mut empty) = (Vec::new(), Vec::new(), Vec::new());
    vault.change(|vault, _| {
        for (variable, value) in &variables {
            match secret_of(variable) {
                Some(secret) if value.trim().is_empty() => empty.push((variable.as_str(), secret)),
                Some(secret) => {
                    vault.set_secret(&secret, &value.clone().into(), clock::now())?;
                    set.push(variable.as_str());
                }
                None => skipped.push(variable.as_str()),
            }
        }
        Ok(())
    })?;

    if !set.is_empty() {
        ui::say(format!("Set: {}. Run `ennead deploy {name}` next.", set.join(", ")));
    }
    if !skipped.is_empty() {
        ui::say(format!(
            "Left out, because they are not in `secrets` of [apps.{name}]: {}.",
            skipped.join(", ")
        ));
    }

    for (variable, secret) in &empty {
        ui::say(format!(
            "{variable} is empty in the file, so it keeps its value, which is random if it was \
             never set. If it should be empty, run `ennead secret set {secret} --empty`."
        ));
    }

    let is_in_file = |name: &&str| variables.iter().any(|(variable, _)| variable == name);
    let missing: Vec<&str> =
        app.all_secrets().map(String::as_str).filter(|it| !is_in_file(it)).collect();
    if !missing.is_empty() {
        ui::say(format!("Not in the file, and unchanged: {}.", missing.join(", ")));
    }
    Ok(())
}
