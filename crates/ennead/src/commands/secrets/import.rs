//! `ennead secret import`: sets the secrets of an application from an `.env` file.

use ennead_compose::{Assignment, read_env, shared_secret};
use ennead_deploy::find;
use ennead_host::{clock, input, terminal};
use ennead_model::AppName;
use ennead_platform::session::OperatorVault;
use ennead_spec::Spec;

use crate::error::{CommandError, OrExit as _};
use crate::exit_code::Exit;
use crate::ui;

pub(super) fn run(
    spec: &Spec,
    vault: &mut OperatorVault,
    name: &AppName,
) -> Result<(), CommandError> {
    let app = find(spec, name)?;

    let usage = format!("ennead secret import {name} < .env");
    if terminal::is_typed() {
        return Err(CommandError::usage("the file must come on standard input").hint(usage));
    }

    let text = input::piped(input::SETTINGS_MAX).or_exit(Exit::Usage)?;
    let refuse = |why| CommandError::usage(why).hint("nothing was changed");
    let variables = read_env(&text).map_err(refuse)?;

    let secret_of = |variable: &str| {
        let is_own = app.all_secrets().any(|it| it == variable);
        is_own.then(|| app.secret_name(variable)).or_else(|| shared_secret(app, variable))
    };
    for (_, line) in variables.iter().filter(|(variable, _)| secret_of(variable).is_some()) {
        if let Some(other) = line.references().find(|it| variables.contains_key(*it)) {
            return Err(refuse(format!(
                "line {} refers to {other}, which is not filled in: write the value out, or put \
                 it into single quotes if it really has a $",
                line.number
            )));
        }
    }

    let (mut set, mut skipped, mut empty) = (Vec::new(), Vec::new(), Vec::new());
    vault.change(|vault, _| {
        for (variable, Assignment { value, .. }) in &variables {
            match secret_of(variable) {
                Some(secret) if value.trim().is_empty() => empty.push((variable.as_str(), secret)),
                Some(secret) => {
                    vault.set_secret(&secret, &value.clone().into(), clock::now())?;
                    super::warn_of_strays(variable, value);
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

    let is_in_file = |name: &&str| variables.contains_key(*name);
    let missing: Vec<&str> =
        app.all_secrets().map(String::as_str).filter(|it| !is_in_file(it)).collect();
    if !missing.is_empty() {
        ui::say(format!("Not in the file, and unchanged: {}.", missing.join(", ")));
    }
    Ok(())
}
