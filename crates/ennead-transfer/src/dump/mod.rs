//! Reads a file of `pg_dump`: first as text, for what it takes to load it, then in a scratch
//! instance.

pub mod archive;
mod outline;

use std::ops::ControlFlow;

use ennead_database::Error;
use ennead_database::lexer::{Kind, Statements};
use ennead_host::{Command, files, local};
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _};

pub(crate) use self::outline::Outline;

/// The dump's name in the job's directory.
pub const FILE: &str = "dump";

/// The prefixes of statements that an import leaves out. These are allowed to fail in a scratch
/// instance.
const LEFT_OUT: [&str; 8] = [
    "GRANT ",
    "REVOKE ",
    "DROP ",
    "REFRESH ",
    "CREATE DATABASE ",
    "CREATE SCHEMA public;",
    "SET default_tablespace ",
    "ALTER DEFAULT PRIVILEGES ",
];

/// Reads the dump as text, to find what must be prepared. Changes nothing.
pub(crate) async fn skim() -> Result<Outline, Error> {
    let unreadable = |error| Error::new(format!("cannot read the dump: {error}"));
    let mut file = files::open_to_stream(FILE.into()).await.map_err(unreadable)?;
    let beginning = file.fill_buf().await.map_err(unreadable)?;

    let mut outline = Outline { is_archive: beginning.starts_with(b"PGDMP"), ..Outline::default() };
    let mut statements = Statements::default();

    if outline.is_archive {
        let schema =
            Command::new("pg_restore").args(["--create", "--schema-only", "--file=-", FILE]);
        let printed = local::read_lines(&schema, |line| {
            statements.read(line, |statement| outline.add(statement));
            ControlFlow::Continue(())
        });
        archive::require_success("the dump cannot be read", &printed.await?)?;
        return Ok(outline);
    }

    require_plain(beginning)?;

    let (mut line, mut is_complete) = (Vec::new(), false);
    while (&mut file)
        .take(local::LINE_BYTES_MAX)
        .read_until(b'\n', &mut line)
        .await
        .map_err(unreadable)?
        > 0
    {
        // A second, truncated dump may follow, so any later statement resets the flag. A command
        // of psql does not: pg_dump ends with `\unrestrict`.
        is_complete |=
            statements.is_between() && line.starts_with(b"-- PostgreSQL database dump complete");
        statements.read(&line, |statement| {
            is_complete &= matches!(statement, [only] if only.kind == Kind::Command);
            outline.add(statement);
        });
        line.clear();
    }

    // psql loads a truncated plain dump without an error, whereas pg_restore notices a truncated
    // archive.
    if !(is_complete && statements.is_between()) {
        return Err(Error::new(
            "the dump is cut off: it does not end with 'PostgreSQL database dump complete'; run pg_dump again",
        ));
    }
    Ok(outline)
}

fn require_plain(beginning: &[u8]) -> Result<(), Error> {
    let text = String::from_utf8_lossy(beginning.get(..200).unwrap_or(beginning));
    if !text.contains("PostgreSQL database dump") {
        return Err(Error::new(
            "the file is neither a plain nor a custom dump of pg_dump; unpack it if it is compressed",
        ));
    }
    if text.contains('\r') {
        return Err(Error::new(
            "the dump's lines end with CRLF, which would change values that have line breaks; \
             run pg_dump again with --file, or without a terminal: `docker exec` without -t",
        ));
    }
    Ok(())
}

/// Returns the first error that matters in the output of `psql --echo-errors`.
pub(crate) fn first_error(output: &[u8]) -> Option<String> {
    let output = String::from_utf8_lossy(output);
    let mut error = None;
    for line in output.lines() {
        // psql:FILE:LINE: LEVEL:  TEXT
        let Some((place, message)) = line.strip_prefix("psql:").and_then(|it| it.split_once(": "))
        else {
            continue;
        };

        let number = place.rsplit(':').next().unwrap_or_default();
        match message.split_once(":  ") {
            Some(("ERROR", text)) if error.is_none() => {
                error = Some(format!("line {number}: {text}"));
            }
            Some(("STATEMENT", statement)) if is_left_out(statement) => error = None,
            Some(("ERROR" | "STATEMENT", _)) if error.is_some() => break,
            _ => {}
        }
    }
    error
}

fn is_left_out(statement: &str) -> bool {
    let alters = |part| statement.starts_with("ALTER ") && statement.contains(part);
    LEFT_OUT.iter().any(|start| statement.starts_with(start))
        || alters(" OWNER TO ")
        || alters(" DROP ")
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn only_statements_that_are_left_out_may_fail() {
        let harmless = "psql:dump:7: ERROR:  role \"x\" does not exist\n\
                        psql:dump:7: STATEMENT:  GRANT ALL ON t TO x;\n";
        let harmful =
            "psql:dump:9: ERROR:  bad byte\npsql:dump:9: STATEMENT:  COPY t FROM stdin;\n";

        assert_eq!(first_error(harmless.as_bytes()), None);
        let all = [harmless, harmful, harmless].concat();
        assert_eq!(first_error(all.as_bytes()).unwrap(), "line 9: bad byte");
    }

    proptest! {
        #[test]
        fn any_bytes_can_be_read(
            pieces in prop::collection::vec(
                prop_oneof![
                    prop::collection::vec(any::<u8>(), 0..8),
                    prop::sample::select(&[
                        "CREATE DATABASE ", "CREATE EXTENSION ", "CREATE POLICY ", "COPY ", " FROM stdin",
                        "ALTER ", " OWNER TO ", " TO ", "LOCALE = ", "'", "\"", "$a$", "$", "E'", "\\", ";",
                        "\n", "--", "/*", "*/", "\\.", "psql:dump:1: ERROR:  ", "1; 2 3 SCHEMA - ",
                    ][..]).prop_map(|piece| piece.as_bytes().to_vec()),
                ],
                0..40,
            ),
        ) {
            let text = pieces.concat();
            let (mut statements, mut outline) = (Statements::default(), Outline::default());
            let mut rows = archive::Rows::default();

            for line in text.split_inclusive(|byte| *byte == b'\n') {
                statements.read(line, |statement| outline.add(statement));
                rows.read(line);
            }

            first_error(&text);
            archive::choose(&text, |_| true);
        }
    }
}
