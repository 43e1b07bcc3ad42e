//! `ennead check`: shows findings about the spec, the losses that it survives, or its cost. Uses
//! the network only with `--live`.

mod cost;
mod survive;

use ennead_model::Severity;
use ennead_platform::progress::tell_while;
use ennead_platform::supabase::migrations::Migrations;
use ennead_platform::{Global, findings, session};
use ennead_spec::Spec;

use crate::cli::CheckArgs;
use crate::error::CommandError;
use crate::exit_code::Exit;
use crate::output::print_findings;
use crate::{prerequisites, ui};

/// Prints the findings, or the requested report. Errors among the findings determine the exit code.
pub(crate) async fn run(global: &Global, args: &CheckArgs) -> Result<Exit, CommandError> {
    let mut checked = if args.live {
        session::check_spec_live(global).await?
    } else {
        session::check_spec(&global.spec)?
    };

    if !args.survive && !args.cost {
        checked.findings.extend(session::certificate_findings(global));
        let migrations = checked.spec().map(|spec| project_findings(global, spec));
        checked.findings.extend(migrations.unwrap_or_default());
        let shares = checked.spec().map(|spec| session::share_findings(global, spec));
        checked.findings.extend(shares.unwrap_or_default());
        checked.findings.sort_by_key(|finding| std::cmp::Reverse(finding.severity));

        if args.live
            && let Some(spec) = checked.spec()
        {
            let cloud = tell_while("asking the cloud", session::check_cloud(global, spec)).await?;
            let own = Box::pin(prerequisites::check(global, spec)).await;
            checked.findings.extend(cloud.into_iter().chain(own));
        }

        show_findings(global, args, &checked);
        return Ok(exit_of(&checked));
    }

    // With errors, the spec's layout may not be the intended one.
    findings::say(&checked.findings, Severity::Error);
    let Some(spec) = checked.spec() else { return Ok(Exit::Findings) };

    if args.survive {
        show_survival(spec, args)?;
    } else {
        show_cost(spec, global, args).await?;
    }
    Ok(exit_of(&checked))
}

fn project_findings(global: &Global, spec: &Spec) -> Vec<ennead_model::Finding> {
    let mut findings = match Migrations::of(spec, &global.spec) {
        Ok(all) => all.findings(spec, &all.for_empty_database()),
        Err(unreadable) => vec![unreadable],
    };
    findings.extend(ennead_spec::Project::runtime_findings(&spec.fleet, &global.spec));
    findings.extend(ennead_platform::supabase::access_findings(global, spec));
    findings
}

fn exit_of(checked: &session::Checked) -> Exit {
    if checked.has_errors() { Exit::Findings } else { Exit::Done }
}

fn show_findings(global: &Global, args: &CheckArgs, checked: &session::Checked) {
    if args.json {
        return ui::json(&checked.findings);
    }

    print_findings(&checked.findings);
    let count = |severity, word| {
        let count = checked.findings.iter().filter(|f| f.severity == severity).count();
        format!("{count} {word}{}", if count == 1 { "" } else { "s" })
    };
    ui::say(format!(
        "{}: {}, {}, {}.",
        global.spec,
        count(Severity::Error, "error"),
        count(Severity::Warning, "warning"),
        count(Severity::Note, "note")
    ));
}

fn show_survival(spec: &Spec, args: &CheckArgs) -> Result<(), CommandError> {
    let survival = survive::compute(spec)?;
    if args.json {
        ui::json(&survival);
    } else {
        survive::print(spec, &survival);
    }
    Ok(())
}

async fn show_cost(spec: &Spec, global: &Global, args: &CheckArgs) -> Result<(), CommandError> {
    let report = cost::compute(global, spec, args.live).await?;
    if args.json {
        ui::json(&report);
    } else {
        cost::print(&report);
    }
    Ok(())
}
