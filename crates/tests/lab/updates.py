"""Only Debian's own repositories can stop the search for updates."""
from pathlib import Path

from support import files_of, install, run

SOURCES = Path("/etc/apt/sources.list.d")


def refresh():
    return run("sh", "/etc/ennead/updates", "--refresh", user="root", check=False)


install("entry", "/etc/ennead/updates")
Path("/var/lib/ennead").mkdir(exist_ok=True)
for path in [Path("/etc/apt/sources.list"), *SOURCES.iterdir()]:
    path.unlink(missing_ok=True)
Path("/srv/Packages").touch()
(SOURCES / "debian.list").write_text("deb [trusted=yes] file:/srv ./\n")
done = refresh()
assert (done.returncode, done.stdout) == (0, ""), done

# Its key is missing, like its packages.
vendor = files_of("entry")[f"{SOURCES}/grafana.sources"].replace("https://", "file:/")
(SOURCES / "grafana.sources").write_text(vendor)
old_list = Path("/var/lib/apt/lists/_apt.grafana.com_dists_stable_main_binary-amd64_Packages")
old_list.touch()
done = refresh()
assert done.returncode == 0 and "no updates from /etc/apt/sources.list.d/grafana.sources" in done.stdout, done
assert not old_list.exists(), "the upgrade would still use the vendor's repository"

(SOURCES / "debian.list").write_text("deb [trusted=yes] file:/nowhere ./\n")
assert refresh().returncode != 0
(SOURCES / "grafana.sources").unlink()
assert refresh().returncode != 0
