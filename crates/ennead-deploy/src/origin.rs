//! Asks Git what is being deployed.

use camino::Utf8Path;
use ennead_components::kubernetes::apps::Origin;
use ennead_host::{Command, Host as _, LocalHost, PrivateDirectory, environment};
use ennead_model::{App, AppSource};

use crate::ancestry::{ANCESTORS_MAX, HASH_DIGITS};

/// Returns the origin of an application's source on this machine. Its commit is empty if Git knows
/// none.
pub(crate) async fn of(spec: &Utf8Path, app: &App) -> Origin {
    let by = environment::person();
    let AppSource::Build(source) = &app.source else { return Origin { by, ..Origin::default() } };
    let dir = spec.parent().unwrap_or(".".into()).join(&source.dir);
    Origin { by, ..ask_git(&dir).await.unwrap_or_default() }
}

async fn ask_git(dir: &Utf8Path) -> Option<Origin> {
    let scratch = PrivateDirectory::create().ok()?;
    let command = git_command(dir, scratch.path());
    let answer = LocalHost::new("this machine").run_ok(&command).await.ok()?.stdout_text();

    let mut lines = answer.lines();
    let (commit, subject) = lines.next()?.split_once(' ')?;
    let subject = subject.chars().filter(|letter| !letter.is_control()).take(200).collect();
    let mut ancestors = Vec::new();
    for hash in lines.next()?.split_whitespace().map(|it| format!("{it:.HASH_DIGITS$}")) {
        if !ancestors.contains(&hash) {
            ancestors.push(hash);
        }
    }
    let (commit, has_changes) = (commit.to_owned(), lines.next().is_some());
    Some(Origin { commit, subject, has_changes, by: String::new(), ancestors })
}

fn git_command(dir: &Utf8Path, scratch: &Utf8Path) -> Command {
    let script = include_str!("origin.sh");
    let arguments = ["-c", script, "sh", dir.as_str(), scratch.as_str()];
    Command::new("sh").args(arguments).arg(ANCESTORS_MAX.to_string())
}

#[cfg(test)]
mod tests {
    use ennead_host::files;

    use super::*;

    /// Makes a repository in which `git status` runs a program: through its own settings, a filter,
    /// a submodule, and a committed directory that looks like a repository.
    const HOSTILE: &str = r#"set -e; cd "$0"; export GIT_CONFIG_GLOBAL=/dev/null
        commit() { git -C "$1" add .; git -C "$1" -c user.name=a -c user.email=a@example.com commit -qm 'first one'; }
        git init -q; git init -q module; touch module/file; commit module
        mkdir -p app/objects app/refs; touch app/objects/keep app/refs/keep; echo 'ref: refs/heads/main' > app/HEAD
        printf '[core]\nrepositoryformatversion = 0\nbare = false\nworktree = .\nfsmonitor = "touch %s/ran; false"\n' "$0" > app/config
        echo 'text filter=evil' > .gitattributes; echo ran > .gitignore; echo a > text; commit .
        for folder in . module; do git -C $folder config core.fsmonitor "touch $0/ran; false"; done
        git config filter.evil.clean "touch $0/ran; cat"; touch -d yesterday text
        for folder in app .; do git -C $folder status > /dev/null; rm ran; done; touch text"#;

    async fn make_hostile(dir: &Utf8Path) {
        let host = LocalHost::new("test");
        let has_git = host.run_ok(&Command::new("git").arg("--version")).await.is_ok();
        assert!(has_git, "NOT RUN: the package git is missing");
        host.run_ok(&Command::new("sh").args(["-c", HOSTILE, dir.as_str()])).await.unwrap();
    }

    #[tokio::test]
    async fn a_repository_runs_no_program() {
        let dir = PrivateDirectory::create().unwrap();
        make_hostile(dir.path()).await;

        ask_git(&dir.path().join("app")).await;
        let origin = ask_git(dir.path()).await.unwrap();
        assert_eq!((origin.subject.as_str(), origin.has_changes), ("first one", false));

        files::write(&dir.path().join("text"), "b").unwrap();
        assert!(ask_git(dir.path()).await.unwrap().has_changes);
        assert!(!files::exists(&dir.path().join("ran")).unwrap());
    }

    #[tokio::test]
    async fn a_shallow_clone_knows_its_parent() {
        const CLONE: &str = r#"set -e; cd "$0"; export GIT_CONFIG_GLOBAL=/dev/null; git init -q whole
            for n in 1 2 3; do git -C whole -c user.name=a -c user.email=a@example.com commit -qm $n --allow-empty; done
            git clone -q --depth 1 "file://$0/whole" shallow"#;
        let dir = PrivateDirectory::create().unwrap();
        let clone = Command::new("sh").args(["-c", CLONE, dir.path().as_str()]);
        LocalHost::new("test").run_ok(&clone).await.unwrap();

        let whole = ask_git(&dir.path().join("whole")).await.unwrap().ancestors;
        let shallow = ask_git(&dir.path().join("shallow")).await.unwrap().ancestors;
        assert_eq!((whole.len(), shallow.as_slice()), (2, &whole[..1]));
    }

    #[tokio::test]
    async fn a_repository_starts_no_filter_of_the_operator() {
        let [dir, scratch] = [(); 2].map(|()| PrivateDirectory::create().unwrap());
        let (dir, host) = (dir.path(), LocalHost::new("test"));
        make_hostile(dir).await;

        let (settings, ignored) = (scratch.path().join("config"), scratch.path().join("ignored"));
        let filter = format!("[filter \"evil\"]\nclean = \"touch {dir}/ran; cat\"\n");
        files::write(&settings, format!("{filter}[core]\nexcludesFile = {ignored}\n")).unwrap();
        files::write(&ignored, "notes\n").unwrap();
        files::write(&dir.join("notes"), "").unwrap();

        let command = git_command(dir, scratch.path())
            .env("GIT_CONFIG_GLOBAL", settings.as_str())
            .env("GIT_CONFIG_SYSTEM", settings.as_str());
        let answer = host.run_ok(&command).await.unwrap().stdout_text();
        assert!(!files::exists(&dir.join("ran")).unwrap());
        assert!(answer.trim_end().ends_with("first one"), "{answer}");
    }
}
