use ennead_host::FakeHost;
use serde_json::json;

use super::*;

const CONFIG: &str = "[global]\nrepo1-path=/var/lib/pgbackrest/key-3/key-3\nrepo1-cipher-pass=c\n\
    repo1-retention-full=14\nrepo2-type=s3\nrepo2-path=/shop/key-3\nrepo2-cipher-pass=c\n\
    start-fast=y\n[shop]\npg1-path=/data\n";

/// The numbers of the first repository's generations, the newest first.
const KEYS: [usize; 3] = [1, 101, 102];

#[test]
fn each_generation_has_its_own_directory_and_passphrase() {
    let passphrases = Passphrase::list("c 3\na");
    let (text, parts) = derive(CONFIG, Some(2), &passphrases);
    assert_eq!(
        text,
        "[global]\nrepo2-type=s3\nrepo2-path=/shop/key-3\nrepo2-cipher-pass=c\n\
         repo101-type=s3\nrepo101-path=/shop\nrepo101-cipher-pass=a\n\
         start-fast=y\n[shop]\npg1-path=/data\n"
    );
    assert_eq!(parts[1], Part { key: 101, repository: 2, generation: 1 });

    let (text, _) = derive(CONFIG, None, &passphrases);
    assert!(text.contains("repo101-path=/var/lib/pgbackrest/key-3\n"), "a node's name: {text}");
}

/// Returns the generations that are removed, if the third, the second and the first have a backup
/// of these ages in days; and the oldest one that is in use before that.
async fn removed(ages: [Option<i64>; 3]) -> (Vec<usize>, u32) {
    let backup = |(age, key): (Option<i64>, usize)| {
        Some(json!({
            "label": "x", "type": "full", "archive": { "start": "" },
            "timestamp": { "stop": clock::now().as_second() - age? * 86_400 },
            "info": { "size": 1, "repository": { "delta": 1 } },
            "database": { "id": 1, "repo-key": key },
        }))
    };
    let repo = |(age, key): (Option<i64>, usize)| {
        let code = u8::from(age.is_none());
        json!({ "key": key, "status": { "code": code, "message": "" } })
    };
    let all = || ages.into_iter().zip(KEYS);
    let backups: Vec<_> = all().filter_map(backup).collect();
    let info =
        json!([{ "backup": backups, "db": [], "repo": all().map(repo).collect::<Vec<_>>() }]);

    let host = FakeHost::new("n1").answer("pgbackrest", 0, &info.to_string());
    let config = CONFIG.replace("repo2-", "# ");
    for (path, text) in [(Store::Disk.config(), &*config), (PASSPHRASES_PATH, "c 3\nb 2\na")] {
        let (owner, group) = ("root".to_owned(), "root".to_owned());
        let file = FileWrite { path: path.into(), content: text.into(), owner, group, mode: 0o640 };
        host.write(&file).await.unwrap();
    }
    expire(&host, "shop", Store::Disk).await.unwrap();

    let is_removed = |generation: &usize| {
        let removal = format!("--repo={} repo-rm --recurse backup", KEYS[3 - generation]);
        host.lines().iter().any(|line| line.contains(&removal))
    };
    let in_use = oldest_in_use(&host, "shop", Store::Disk, 14).await.unwrap();
    ((1..=3).filter(is_removed).collect(), in_use)
}

#[tokio::test]
async fn a_generation_goes_only_when_a_later_one_covers_the_whole_retention() {
    assert_eq!(removed([None, None, Some(90)]).await, (vec![], 1), "new backups fail");
    assert_eq!(removed([Some(1), Some(13), Some(20)]).await, (vec![], 1));
    assert_eq!(removed([Some(1), Some(15), Some(20)]).await, (vec![1], 1));
    assert_eq!(removed([Some(15), None, Some(20)]).await, (vec![1], 1));
    assert_eq!(removed([Some(1), Some(15), None]).await, (vec![], 2));
    assert_eq!(removed([Some(1), None, None]).await, (vec![], 0), "an intruder has deleted them");
}
