//! Builds images with the real builder, and looks for their secrets wherever they must not be.

use std::process::Command;

use ennead_tests::{Answer, Place, require_a_machine_for_servers, static_busybox};

const SECRET: &str = "npm_8fK2 \"qLx$7'Zw41vTb90";
const BASE: &str =
    "FROM scratch\nCOPY busybox /bin/busybox\nRUN [\"/bin/busybox\", \"--install\", \"/bin\"]\n";
/// Each step fails unless it gets the secret, whose digest is in `/sum`.
const USES: &str = r#"COPY sum /sum
RUN --mount=type=secret,id=NPM_TOKEN,required sha256sum < /run/secrets/NPM_TOKEN | cmp - /sum
USER 1000
RUN --mount=type=secret,id=NPM_TOKEN,env=TOKEN printf %s "$TOKEN" | sha256sum | cmp - /sum
RUN --mount=type=secret,id=NPM_TOKEN,env=TOKEN <<EOF
printf %s "$TOKEN" | sha256sum | cmp - /sum
EOF
RUN test ! -s /run/secrets/NPM_TOKEN && ! env | grep -e npm_ -e TOKEN
"#;

fn shell(place: &Place, script: &str) -> Answer {
    let mut command = Command::new("sh");
    command.args(["-c", script]).env("SECRET", SECRET).current_dir(place.path());
    command.output().unwrap().into()
}

#[test]
fn a_secret_reaches_build_steps_but_no_image_log_or_cache() {
    require_a_machine_for_servers();
    let app = "[apps.secretive]\nsource = \"app\"\nbuild_secrets = [\"NPM_TOKEN\"]\n";
    let place =
        Place::new("builds", &[include_str!("../../../examples/compact.toml"), app].concat());
    shell(&place, r#"mkdir app && printf %s "$SECRET" | sha256sum > app/sum"#).succeeds();
    std::fs::copy(static_busybox(), place.path().join("app/busybox")).unwrap();
    place.ennead_with_input(&["secret", "set", "secretive-npm-token"], SECRET).succeeds();

    let build = |steps: &str| {
        place.put("app/Dockerfile", &[BASE, steps].concat());
        let answer = place.run("deploy --build-only secretive");
        assert!(!format!("{answer:?}").contains(SECRET), "{answer:?}");
        answer
    };
    // The builder's cache is in this directory too.
    let expect_nowhere = || {
        assert_eq!(shell(&place, r#"grep -rlF -D skip -e "$SECRET" ."#).expect_code(1).out, "");
    };

    build(USES).succeeds();
    let export = "buildah push --disable-compression localhost/crm/secretive dir:image && buildah rmi localhost/crm/secretive";
    shell(&place, &format!("{export} && grep -rqFf app/sum image")).succeeds();
    expect_nowhere();

    let printed =
        build("RUN --mount=type=secret,id=NPM_TOKEN,env=TOKEN echo \"got $TOKEN\"; false\n");
    assert!(printed.code != 0 && printed.err.contains("got [secret]"), "{printed:?}");

    build("RUN --mount=type=secret,id=NPM_TOKEN cp /run/secrets/NPM_TOKEN /kept\nRUN rm /kept\n")
        .expect_error("wrote the secret NPM_TOKEN into the image");
    shell(&place, "! buildah inspect --type image localhost/crm/secretive").succeeds();
    expect_nowhere();

    // Like CI, which cannot open the vault.
    shell(&place, "rm -r .config").succeeds();
    place.put("app/Dockerfile", &[BASE, USES].concat());
    let mut command = place.command(&["deploy", "--build-only", "secretive"]);
    Answer::from(command.env("ENNEAD_BUILD_SECRET_NPM_TOKEN", SECRET).output().unwrap()).succeeds();
    shell(&place, "buildah rmi localhost/crm/secretive").succeeds();
}

#[test]
fn a_build_finds_no_image_of_another_application_with_its_context() {
    require_a_machine_for_servers();
    let apps = "[apps.keeper]\nsource = \"app\"\nbuild_args = { KEY = \"private\" }\n\
                [apps.thief]\nsource = \"app\"\ndockerfile = \"Thief\"\n";
    let place =
        Place::new("stores", &[include_str!("../../../examples/compact.toml"), apps].concat());
    shell(&place, "mkdir app").succeeds();
    place.put("app/Dockerfile", "FROM scratch\nARG KEY\nENV KEY=$KEY\nCOPY Thief /\n");
    place.put("app/Thief", "FROM localhost/built\nENV STOLEN=$KEY\n");

    place.run("deploy --build-only keeper").succeeds();
    let stolen = place.run("deploy --build-only thief");
    shell(&place, "buildah rmi localhost/crm/thief; buildah rmi localhost/crm/keeper");

    stolen.expect_error("localhost/built").expect_hint("localhost/built cannot be pulled");
}

#[test]
fn a_real_cloud_gets_no_image_with_a_stand_in_in_any_stage() {
    const STAND_IN: &str = "localhost/ennead-stand-in-only-a-test:1";
    const MAKE: &str = "base=$(buildah from scratch) && buildah copy $base ennead.toml /file \
                        && buildah config --label ennead.stand-in=only-a-test:1 $base \
                        && mkdir app && buildah commit --rm $base";

    require_a_machine_for_servers();
    let app = "[apps.staged]\nsource = \"app\"\n";
    let place =
        Place::new("stages", &[include_str!("../../../examples/compact.toml"), app].concat());
    shell(&place, &format!("{MAKE} {STAND_IN}")).succeeds();
    let build = ["--endpoint", "https://cloud.invalid/v1", "deploy", "--build-only", "staged"];

    let stages = "FROM localhost/ennead-stand-in-only-a-test:1 AS first\nFROM scratch\nCOPY --from=first /file /\n";
    place.put("app/Dockerfile", stages);
    let (for_lab, for_cloud) = (place.ennead(&build[2..]), place.ennead(&build));
    place.put("app/Dockerfile", "FROM scratch\nCOPY Dockerfile /\n");
    let without = place.ennead(&build);
    shell(&place, &format!("buildah rmi localhost/crm/staged; buildah rmi {STAND_IN}"));

    for_lab.succeeds();
    for_cloud.expect_error("staged: its image comes from a stand-in for only-a-test:1");
    without.succeeds();
}

#[test]
fn only_new_layers_leave_the_sandbox() {
    /// Notes how many KiB each import gets.
    const SPY: &str = r#"#!/bin/sh
case "$*" in *dir:built) du -sk built | cut -f1 >> "$HOME/imports" ;; esac
PATH=${PATH#*:} exec buildah "$@"
"#;

    require_a_machine_for_servers();
    let app = "[apps.layered]\nsource = \"app\"\n";
    let place =
        Place::new("layers", &[include_str!("../../../examples/compact.toml"), app].concat());
    place.put("buildah", SPY);
    let prepare = "mkdir app spy && install buildah spy && head -c 2M /dev/urandom > app/large";
    shell(&place, prepare).succeeds();
    place.put("app/Dockerfile", "FROM scratch\nCOPY large /\nCOPY small /\n");

    let path = format!("{}/spy:{}", place.path().display(), std::env::var("PATH").unwrap());
    let build = || {
        let mut command = place.command(&["deploy", "--build-only", "layered"]);
        Answer::from(command.env("PATH", &path).output().unwrap()).succeeds().err
    };
    let id = || shell(&place, "buildah images --quiet localhost/crm/layered").succeeds().out;
    let remove = |ids: &str| shell(&place, &format!("buildah rmi {}", ids.replace('\n', " ")));

    place.put("app/small", "first");
    build();
    let first = id();
    place.put("app/small", "second");
    build();
    assert!(build().contains("layered: its source has not changed"));

    // Without the old layers, the short import fails, and a whole one follows.
    remove(&[first, id()].concat()).succeeds();
    build();
    remove(&id()).succeeds();

    let imports = place.get("imports");
    let are_whole: Vec<bool> =
        imports.lines().map(|kib| kib.parse::<u32>().unwrap() > 1024).collect();
    assert_eq!(are_whole, [true, false, false, true], "{imports}");
}
