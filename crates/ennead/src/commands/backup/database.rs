//! `ennead restore --database`: checks the names, and asks before a database is replaced.

use ennead_backup::partial::order::{Names, Object};
use ennead_components::postgres;
use ennead_host::clock;
use ennead_model::{DatabaseName, NodeName};
use ennead_platform::database::exists;
use ennead_platform::import::refuse_unfinished;
use ennead_platform::session::Session;
use ennead_terminal::confirm::require_name;

use crate::cli::backup::RestoreArgs;
use crate::error::{CommandError, OrExit as _};
use crate::exit_code::Exit;
use crate::ui;

/// Returns what the operator has agreed to. `original` is the database's name in the copy.
pub(super) async fn confirmed(
    session: &Session,
    primary: &NodeName,
    original: &DatabaseName,
    args: &RestoreArgs,
) -> Result<Object, CommandError> {
    let name = args.new_name.as_ref().unwrap_or(original);
    if postgres::is_reserved(name.as_str()) && !(name == original && name.as_str() == postgres::APP)
    {
        let message = format!("{name} is reserved for PostgreSQL or for roles of the platform");
        return Err(CommandError::usage(message).hint("choose another name with --as"));
    }

    let replaces = exists(session, primary, name).await?;
    if replaces && args.new_name.is_some() {
        let message = format!("the database {name} already exists");
        return Err(CommandError::usage(message).hint("choose another name with --as"));
    }
    if replaces {
        refuse_unfinished(session, primary, name).await?;
        ui::say(format!(
            "This replaces the database {name}, and disconnects its clients for a moment. The \
             replaced database is kept under another name; only it will contain what was \
             written since that time."
        ));
        require_name(name.as_str(), args.confirm.as_deref())?;
    }

    let time = clock::now().strftime("before_%Y%m%d_%H%M%S").to_string();
    Ok(Object::Database(Names {
        original: original.clone(),
        unfinished: suffixed(name, "restoring")?,
        name: name.clone(),
        keep_as: replaces.then(|| suffixed(name, &time)).transpose()?,
    }))
}

/// Returns `NAME_SUFFIX`, with the name truncated to fit.
fn suffixed(name: &DatabaseName, suffix: &str) -> Result<DatabaseName, CommandError> {
    DatabaseName::new(format!("{name:.40}_{suffix}")).or_exit(Exit::Internal)
}
