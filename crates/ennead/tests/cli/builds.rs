//! What `ennead deploy` refuses before it starts a build.

use std::os::unix::fs::symlink;

use ennead_tests::{Answer, Exit, Place, preset};

/// Returns a place with a stranger's repository in `guest`.
fn place() -> Place {
    let place = Place::new("builds", "");
    let mut make = place.program("mkdir", &["-p", "guest/real", "guest/plain", ".config/ennead"]);
    assert!(make.status().is_ok_and(|status| status.success()));

    // No builder accepts this file, so even if a refusal is missing, no image is left on this
    // machine.
    for name in ["Dockerfile", "guest/Dockerfile", "guest/real/Dockerfile"] {
        place.put(name, "NONSENSE\n");
    }
    place
}

fn build(place: &Place, keys: &str) -> Answer {
    place.put("ennead.toml", &format!("{}[apps.web]\n{keys}\n", preset("compact")));
    place.run("deploy web --build-only")
}

#[test]
fn no_link_is_followed_to_a_context_or_a_dockerfile() {
    let place = place();
    for (link, target) in [("up", ".."), ("near", "real"), ("plain/Dockerfile", "../Dockerfile")] {
        symlink(target, place.path().join("guest").join(link)).unwrap();
    }

    for source in ["up", "up/", "up/.", "up/guest/real", "near", "near/.."] {
        build(&place, &format!("source = \"guest/{source}\""))
            .fails_with(Exit::Usage)
            .expect_error("web: the path of `source` has the symbolic link")
            .expect_hint("write that path in `source`");
    }

    for keys in ["source = \"guest/plain\"", "source = \"guest\"\ndockerfile = \"up/Dockerfile\""] {
        build(&place, keys)
            .fails_with(Exit::Usage)
            .expect_error("`dockerfile` has the symbolic link");
    }
}

#[test]
fn a_context_must_not_contain_the_key_to_the_secrets() {
    let place = place();
    place.put(".config/ennead/identity.txt", "key");

    for keys in
        ["source = \".\"", "source = \"guest\"\ndockerfile = \"../.config/ennead/identity.txt\""]
    {
        build(&place, keys)
            .fails_with(Exit::Usage)
            .expect_error("web could read the key to the secrets");
    }
}

#[test]
fn no_link_is_followed_to_a_supabase_project() {
    let place = place();
    symlink("real", place.path().join("guest/supabase")).unwrap();
    let table = "[supabase]\nhost = \"api.example.com\"\nproject = \"guest/supabase\"\n";
    place.put("ennead.toml", &[preset("compact"), table].concat());

    let answer = place.run("check");
    let is_named = format!("{answer:?}").contains("guest/supabase is a link");
    assert!(answer.code != 0 && is_named, "{answer:?}");
}
