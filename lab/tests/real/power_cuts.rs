//! A power cut loses what was not synced, and nothing else.

use ennead_host::{Command, Host as _, LocalHost, files};
use ennead_lab::world::{Disks as _, VolumeSeed, VolumeUse, World as _, WorldEvent};

use crate::support::TestLab;

/// On the server's disk, in a directory that is bound to it, and on two volumes.
const DIRECTORIES: &str = "/root /var/lib/kubelet /mnt/HC_Volume_7 /mnt/HC_Volume_8";

fn in_each(script: &str) -> String {
    format!("for it in {DIRECTORIES}; do cd $it; {script}; done")
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cut_loses_unsynced_data_on_disks_and_volumes_and_a_shutdown_does_not() {
    TestLab::run("test-power-cut", 228, |lab| async move {
        let world = lab.open().await;
        world.set_own_disks(true);
        let seed = lab.seed(1, "ash", "us-east").await;
        world.create_server(&seed).await.unwrap();
        for (id, format) in [(7, "ext4"), (8, "xfs")] {
            let format = Some(format.to_owned());
            world.create_volume(&VolumeSeed { id, size_gb: 10, format }).await.unwrap();
            let usage = VolumeUse { volume: id, server: 1, automount: true };
            world.attach_volume(&usage).await.unwrap();
        }

        let start = async || {
            world.start(1).await.unwrap();
            lab.wait_for_ssh(1).await;
        };
        start().await;

        // The kernel would write the second file after half a minute at the earliest.
        let write =
            "mountpoint -q /mnt/HC_Volume_8 && echo synced > a && sync a . && echo lost > b";
        lab.ssh_ok(&seed, &in_each(write)).await;
        world.power_off(1).await.unwrap();
        start().await;
        assert_eq!(lab.ssh_ok(&seed, &in_each("cat a b; true")).await, "synced\n".repeat(4));

        lab.ssh_ok(&seed, &in_each("echo kept > b")).await;
        world.shutdown(1).await.unwrap();
        assert_eq!(world.next_event().await, WorldEvent::Stopped(1));
        start().await;
        assert_eq!(lab.ssh_ok(&seed, &in_each("cat b")).await, "kept\n".repeat(4));
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cut_never_stops_another_file_system_in_the_place_of_the_disk() {
    TestLab::run("test-power-guard", 229, |lab| async move {
        let world = lab.open().await;
        world.set_own_disks(true);
        world.create_server(&lab.seed(1, "ash", "us-east").await).await.unwrap();
        world.start(1).await.unwrap();

        // This stands in for the machine's own file system. The bind mount lets it outlive the
        // server.
        let script = "truncate -s 64M other.img; mkfs.ext4 -q other.img; mkdir other
                      mount -o loop other.img other; mount --bind other servers/1/disk";
        let script = format!("set -e; cd {}; {script}", lab.place.state);
        LocalHost::new("test").run_ok(&Command::new("sh").args(["-c", &script])).await.unwrap();

        let refused = world.power_off(1).await.unwrap_err();

        assert!(refused.why.contains("not on"), "{refused}");
        assert_eq!(world.running().await.unwrap(), [0; 0]);
        files::write(&lab.place.state.join("other/file"), "it still works").unwrap();
    })
    .await;
}
