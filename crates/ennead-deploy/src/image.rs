//! Builds or pulls applications' images on this machine.

use std::collections::BTreeSet;

use camino::{Utf8Path, Utf8PathBuf};
use ennead_model::{App, AppSource, Build};
use ennead_platform::progress::{say_with_time, tell_while};
use ennead_platform::{Global, paths};
use ennead_spec::{Spec, is_fixed_supabase_image};
use ennead_terminal::error::CommandError;
use ennead_terminal::ui;
use ennead_vault::Vault;
use futures::{StreamExt as _, stream};

use super::build_paths::read_dockerfile;
use super::build_secrets::BuildSecrets;
use super::builder::{BuildJob, Builder, Facts, PLATFORM};
use super::dockerfile::bases;
use super::{base_images, buildah, built_in, docker, stand_ins};

/// Directories whose files may be lost when a replica ends.
const EPHEMERAL: [&str; 4] = ["/tmp", "/var/tmp", "/run", "/var/cache"];
/// How many sources are compared with their last images at once.
const CHECKS_AT_ONCE: usize = 4;

/// Returns the image of each application. Applications with the same source share one, unless its
/// build uses their secrets.
pub(crate) async fn make_all(
    global: &Global,
    spec: &Spec,
    apps: &[&App],
    vault: Option<&Vault>,
) -> Result<Vec<String>, CommandError> {
    if Builder::chosen()? == Builder::Docker && !apps.is_empty() {
        docker::require_engine().await?;
        if !Builder::is_requested() {
            ui::say(
                "Docker builds the images, without ennead's sandbox: see docs/guide/install.md#images",
            );
        }
    }

    let mut all_bases = BTreeSet::new();
    for app in apps {
        // The build reports errors, in the applications' order.
        if let AppSource::Build(source) = &app.source
            && let Ok(job) = job(global, spec, app, source, vault)
        {
            all_bases.extend(bases(&job.dockerfile, &source.args));
        }
    }
    base_images::refresh(Builder::chosen()?, all_bases).await?;

    let mut checks = Vec::new();
    for (index, app) in apps.iter().enumerate() {
        let is_shared = apps[..index].iter().any(|other| app.shares_image_with(other));
        checks.push(Box::pin(async move {
            if is_shared { None } else { unchanged(global, spec, app, vault).await }
        }));
    }
    let found: Vec<Option<String>> = stream::iter(checks).buffered(CHECKS_AT_ONCE).collect().await;

    // Builds go one after the other: each may need all the memory, and a failure ends the deploy.
    let mut images: Vec<String> = Vec::new();
    for (app, found) in apps.iter().zip(found) {
        let same = apps.iter().zip(&images).find(|(other, _)| app.shares_image_with(other));
        let image = match (same, found) {
            (Some((_, image)), _) => image.clone(),
            (None, Some(image)) => {
                say_with_time(&format!("{}: its source has not changed", app.name));
                image
            }
            (None, None) => make(global, spec, app, vault).await?,
        };
        images.push(image);
    }
    Ok(images)
}

/// Returns the local ID of an application's last image, if a build would give the same. Errors are
/// dropped, because [`make`] then meets them too, and reports them in the applications' order.
pub(crate) async fn unchanged(
    global: &Global,
    spec: &Spec,
    app: &App,
    vault: Option<&Vault>,
) -> Option<String> {
    let (Ok(Builder::Buildah), AppSource::Build(source)) = (Builder::chosen(), &app.source) else {
        return None;
    };

    let job = job(global, spec, app, source, vault).ok()?;
    let image = buildah::current(&job, &store(spec, &job)).await.ok()??;
    accept(global, spec, Builder::Buildah, app, &image).await.ok()
}

/// Builds or pulls the image of an application on this machine, and returns its local ID.
pub async fn make(
    global: &Global,
    spec: &Spec,
    app: &App,
    vault: Option<&Vault>,
) -> Result<String, CommandError> {
    let builder = Builder::chosen()?;
    let image = match &app.source {
        AppSource::Build(source) => {
            if source.dir == built_in::SOURCE {
                say_with_time(&format!("{}: building", app.name));
            } else {
                let directory = project(global).join(&source.dir);
                say_with_time(&format!("{}: building {directory}", app.name));
            }
            build(builder, &job(global, spec, app, source, vault)?, spec).await?
        }
        AppSource::Image(image) => {
            Box::pin(pull(builder, app, image, stand_ins::are_allowed(global, spec))).await?
        }
    };
    accept(global, spec, builder, app, &image).await
}

/// Pulls an image, unless this machine has it and it never changes. Returns a local name or ID.
async fn pull(
    builder: Builder,
    app: &App,
    image: &str,
    is_for_lab: bool,
) -> Result<String, CommandError> {
    let copy = async || match builder {
        Builder::Buildah => buildah::local(image).await,
        Builder::Docker => docker::inspect(image).await.ok().map(|_| image.to_owned()),
    };
    // Registries limit the number of requests, also those that download nothing.
    if (base_images::has_digest(image) || is_fixed_supabase_image(image))
        && let Some(copy) = copy().await
    {
        return Ok(copy);
    }

    let pulling = format!("{}: pulling {image}", app.name);
    say_with_time(&pulling);
    let (pulled, program) = match builder {
        Builder::Buildah => (tell_while(&pulling, buildah::download(image)).await, "buildah"),
        Builder::Docker => {
            let pulled = tell_while(&pulling, docker::download(image)).await;
            (pulled.map(|()| image.to_owned()), "docker")
        }
    };
    let error = match pulled {
        Ok(pulled) => return Ok(pulled),
        Err(error) => error,
    };

    let mut copy = copy().await;
    if copy.is_none() && is_for_lab && builder == Builder::Buildah {
        copy = buildah::stand_in(image).await;
    }
    let hint = format!("for a private registry or a rate limit, run `{program} login` first");
    let copy = copy.ok_or_else(|| error.hint(hint))?;
    say_with_time(&format!("{}: using this machine's copy of {image}", app.name));
    Ok(copy)
}

/// Returns the directory with a build's layers. Those for real clouds are apart, because the cache
/// would return an image with a stand-in's files if a later stage has not changed.
fn store(spec: &Spec, job: &BuildJob<'_>) -> Utf8PathBuf {
    let builders = if job.is_for_lab { "builders" } else { "cloud-builders" };
    paths::builder(builders, spec, job.app, &job.context)
}

/// Returns the local ID of an image, unless the application must not run it.
async fn accept(
    global: &Global,
    spec: &Spec,
    builder: Builder,
    app: &App,
    image: &str,
) -> Result<String, CommandError> {
    let facts = match builder {
        Builder::Buildah => buildah::inspect(image).await?,
        Builder::Docker => docker::inspect(image).await?,
    };
    refuse_foreign(app, &facts)?;
    refuse_volumes(app, &facts)?;
    stand_ins::refuse(global, spec, app, &facts)?;
    Ok(facts.id)
}

/// Returns the directory to which sources are relative.
fn project(global: &Global) -> &Utf8Path {
    global.spec.parent().unwrap_or(".".into())
}

fn job<'a>(
    global: &Global,
    spec: &Spec,
    app: &'a App,
    source: &'a Build,
    vault: Option<&Vault>,
) -> Result<BuildJob<'a>, CommandError> {
    let (context, dockerfile_path, dockerfile) = if source.dir == built_in::SOURCE {
        let source = Build { dir: ".".to_owned(), ..source.clone() };
        read_dockerfile(spec, app, &source, &built_in::unpack(global.build)?)?
    } else {
        read_dockerfile(spec, app, source, project(global))?
    };

    let name = format!("localhost/{}/{}", spec.platform, app.name);
    let secrets = BuildSecrets::read(app, vault)?;
    let is_for_lab = stand_ins::are_allowed(global, spec);
    Ok(BuildJob { app, source, name, context, dockerfile, dockerfile_path, secrets, is_for_lab })
}

async fn build(builder: Builder, job: &BuildJob<'_>, spec: &Spec) -> Result<String, CommandError> {
    match builder {
        Builder::Buildah => buildah::build(job, &store(spec, job)).await,
        Builder::Docker => docker::build(job).await,
    }
}

/// Refuses an image for another CPU architecture, and one that was built for another application.
fn refuse_foreign(app: &App, facts: &Facts) -> Result<(), CommandError> {
    if facts.platform != PLATFORM {
        let platform = facts.platform.escape_debug();
        let message =
            format!("{}: its image is for {platform}, but the nodes run {PLATFORM}", app.name);
        return Err(CommandError::usage(message)
            .hint(format!("use an image, and base images, that exist for {PLATFORM}")));
    }

    if let AppSource::Image(image) = &app.source
        && facts.config["Labels"]["ennead"].is_string()
    {
        let message = format!("{}: {image} was built for another application", app.name);
        return Err(
            CommandError::usage(message).hint("to run the same code, give it the same `source`")
        );
    }
    Ok(())
}

/// Refuses an image with a `VOLUME`, unless the spec backs it with a volume or allows losing its
/// files: otherwise they last only as long as the replica.
fn refuse_volumes(app: &App, facts: &Facts) -> Result<(), CommandError> {
    let volumes = facts.config["Volumes"].as_object().into_iter().flatten();
    let accepted = || app.ephemeral.iter().map(String::as_str);
    let may_be_lost = |path: &str| {
        EPHEMERAL.into_iter().chain(accepted()).any(|dir| Utf8Path::new(path) == Utf8Path::new(dir))
    };
    let is_on_volume =
        |path: &str| app.volumes.values().any(|it| Utf8Path::new(path).starts_with(&it.path));

    let paths = volumes.map(|(path, _)| path.as_str());
    let at_risk: Vec<&str> =
        paths.filter(|path| !may_be_lost(path) && !is_on_volume(path)).collect();
    if at_risk.is_empty() {
        return Ok(());
    }

    let message = format!(
        "{}: the image keeps files in {} (VOLUME), which a replica loses when it stops",
        app.name,
        at_risk.join(", ")
    );
    let example = format!("volumes = {{ {} = {:?} }}", app.name, at_risk[0]);
    let all: Vec<&str> = accepted().chain(at_risk).collect();
    Err(CommandError::usage(message)
        .hint(format!("to keep them, add a volume to [apps.{}]: {example}", app.name))
        .hint(format!("if they may be lost, add this line: ephemeral = {all:?}")))
}
