//! `ennead supabase`: prints settings for clients, runs tests, compares grants, and imports a
//! project.

mod import;

use std::time::Duration;

use ennead_components::kubernetes::apps;
use ennead_components::supabase::{REST, api_keys, key};
use ennead_host::environment::state_directory;
use ennead_host::{Command, Host as _, LocalHost, files};
use ennead_model::{Ref, RefKind, RefResolver as _};
use ennead_platform::Global;
use ennead_platform::progress::tell_while;
use ennead_platform::session::Session;
use ennead_platform::supabase::wider_grants;

use crate::cli::apps::SupabaseCommand;
use crate::error::{CommandError, OrExit as _};
use crate::exit_code::Exit;
use crate::ui;

/// The tests of `ennead supabase test`.
const SUITE: [(&str, &str); 5] = [
    ("package.json", include_str!("../../../tests/supabase/package.json")),
    ("package-lock.json", include_str!("../../../tests/supabase/package-lock.json")),
    ("clients.mjs", include_str!("../../../tests/supabase/clients.mjs")),
    ("realtime.mjs", include_str!("../../../tests/supabase/realtime.mjs")),
    ("suite.mjs", include_str!("../../../tests/supabase/suite.mjs")),
];
const TEST_MAX: Duration = Duration::from_mins(15);

/// Prints the settings for clients, or runs the tests.
pub(crate) async fn run(global: &Global, command: &SupabaseCommand) -> Result<Exit, CommandError> {
    let session = Session::open_to_change(global).await?;
    let rest = session.spec().fleet.apps.get(REST).ok_or_else(|| {
        CommandError::usage("the spec has no Supabase")
            .hint("add [supabase] with `host`; see docs/guide/supabase.md")
    })?;

    let json = match command {
        SupabaseCommand::Test => return test(global, &session).await,
        SupabaseCommand::Grants => return Box::pin(grants(&session)).await,
        SupabaseCommand::Import { confirm, allow_more_open } => {
            return Box::pin(import::run(&session, confirm.as_deref(), *allow_more_open)).await;
        }
        SupabaseCommand::Keys { json } => *json,
    };

    let url = format!("https://{}", apps::host(&session.spec().context(), rest));
    // These are the variables of Supabase's examples.
    let jwks = format!("{url}/auth/v1/.well-known/jwks.json");
    let mut variables =
        vec![("SUPABASE_URL".to_owned(), url), ("SUPABASE_JWKS_URL".to_owned(), jwks)];
    for name in api_keys() {
        let key = session.vault().resolve(&key(name)).or_exit(Exit::Internal)?;
        variables.push((format!("SUPABASE_{}_KEY", name.to_uppercase()), key));
    }
    if json {
        ui::json(&std::collections::BTreeMap::from_iter(variables));
    } else {
        for (name, value) in variables {
            ui::line(format!("{name}={value}"));
        }
    }

    ui::say(
        "SUPABASE_PUBLISHABLE_KEY and SUPABASE_ANON_KEY may be used in frontends. The other two \
         keys can read and change everything: keep them on servers.",
    );
    Ok(Exit::Done)
}

/// Prints the SQL that narrows the database's grants to those of the project.
async fn grants(session: &Session) -> Result<Exit, CommandError> {
    if session.spec().supabase_access.exposes_new_tables != Some(false) {
        return Err(CommandError::usage("the project may rely on grants that no migration makes")
            .hint("if it does not, set `auto_expose_new_tables = false` in [api] of its config.toml; see docs/guide/supabase.md#grants"));
    }

    let wider = wider_grants(session).await?;
    if wider.statements.is_empty() {
        for file in &wider.unclear_files {
            ui::say(format!(
                "{file} could not be followed: check its objects with `\\dp` in `ennead psql -d supabase`."
            ));
        }
        if wider.unclear_files.is_empty() {
            ui::say("In the schema public, clients have only what the migrations grant.");
        }
        return Ok(Exit::Done);
    }

    for file in &wider.unclear_files {
        ui::line(format!(
            "-- {file} has a GRANT that could not be followed: check that no line below undoes it."
        ));
    }
    for statement in &wider.statements {
        ui::line(statement.replace(char::is_control, "?"));
    }
    ui::say(
        "Nothing was changed. Read this SQL, save it as a new migration, and run `ennead deploy`.",
    );
    Ok(Exit::Done)
}

/// Unpacks the tests, and returns the command that installs their packages and runs them. They can
/// call ennead, and reach the platform's API.
async fn suite(global: &Global, session: &Session) -> Result<Command, CommandError> {
    let dir = state_directory().join("supabase-test");
    files::make_directory(&dir).or_exit(Exit::Internal)?;
    for (name, text) in SUITE {
        files::write(&dir.join(name), text).or_exit(Exit::Internal)?;
    }

    let ca = Ref::new(RefKind::Ca, "platform");
    let ca = session.vault().resolve(&ca).or_exit(Exit::Internal)?;
    files::write(&dir.join("ca.pem"), ca).or_exit(Exit::Internal)?;

    let binary = std::env::current_exe().or_exit(Exit::Internal)?;
    let spec = std::path::absolute(&global.spec).or_exit(Exit::Internal)?;
    let script = r#"cd "$1"; command -v npm > /dev/null || { echo "npm is missing: install Node.js 26" >&2; exit 1; }
        npm ci --silent; exec node --test --test-reporter spec suite.mjs"#;
    let mut run = Command::new("sh")
        .args(["-ec", script, "sh", dir.as_str()])
        .env("ENNEAD", binary.to_string_lossy())
        .env("ENNEAD_SPEC", spec.to_string_lossy())
        .env("ENNEAD_LAB", &global.lab)
        .env("NODE_EXTRA_CA_CERTS", dir.join("ca.pem"));
    if session.is_lab() {
        // Only the lab's own name server knows its names.
        run = run.env("ADDRESS", session.public_address().await?.to_string());
    }
    Ok(run)
}

/// Runs the tests, which are embedded in this binary, and prints their output.
async fn test(global: &Global, session: &Session) -> Result<Exit, CommandError> {
    let run = suite(global, session).await?.deadline(TEST_MAX);
    let ran = tell_while("testing Supabase", LocalHost::new("this machine").run(&run)).await;
    let output = ran.or_exit(Exit::Internal)?;

    ui::line(output.stdout_text().trim_end());
    if output.success() {
        return Ok(Exit::Done);
    }
    let message = format!("Supabase's tests failed: {}", output.stderr_tail());
    Err(CommandError::new(Exit::Findings, message.trim_end_matches([':', ' ']).to_owned())
        .hint("see `ennead app list` and `ennead logs supabase-rest`"))
}
