"""Runs a virtual machine for each running server of a lab that boots none itself, until standard input closes.

    cloud.py LAB_FOLDER IMAGE FOLDER

The machines' network is a namespace of this process, so it disappears with it. This machine reaches only the servers'
public addresses, and they reach only the package mirror.
"""
import ipaddress, json, os, pathlib, select, subprocess, sys
import services
from services import background

lab, image, folder = map(pathlib.Path, sys.argv[1:])
public = ipaddress.ip_network(json.loads((lab / "lab.json").read_text())["public_prefix"])
# Servers get addresses from the beginning of the prefix.
operator, own = str(public[-2]), str(public[-3])

# Lacks erms and la57 on purpose: both are slow under emulation.
EMULATED = "-accel tcg,tb-size=1024 -cpu qemu64,+ssse3,+sse4.1,+sse4.2,+popcnt,+aes,+pclmulqdq,+rdrand"
KVM = "-accel kvm -cpu host"


def run(line):
    subprocess.run(line.split(), check=True, stdout=subprocess.DEVNULL)


def start(line):
    """Starts a program that ends with this one."""
    return subprocess.Popen(["setpriv", "--pdeathsig", "KILL", *line.split()], stdin=subprocess.DEVNULL)


def kvm_works():
    """Some machines have /dev/kvm, but cannot run a stock kernel with it. So this boots the image for a moment."""
    console = folder / "kvm.log"
    qemu = start(f"qemu-system-x86_64 -nodefaults -display none {KVM} -m 1024 -serial file:{console} -snapshot "
                 f"-drive if=virtio,format=raw,file={image}")
    try:
        for _ in range(40):
            if qemu.poll() is not None or select.select([sys.stdin], [], [], 0.5)[0]:
                break
            if console.exists() and b"root: clean" in console.read_bytes():
                return True
        return False
    finally:
        qemu.kill()
        qemu.wait()


def state():
    try:
        return json.loads((lab / "state.json").read_text())
    except FileNotFoundError:
        return {"servers": {}, "networks": {}}


def wire(tap, gateway, address, mtu, options):
    """Layer 3 only: a tap of its own, with the gateway's address and a route to the server."""
    run(f"ip tuntap add {tap} mode tap")
    run(f"ip link set {tap} mtu {mtu} up")
    run(f"ip address add {gateway}/32 dev {tap}")
    run(f"ip route add {address}/32 dev {tap}")
    background(services.dhcp, tap, address, options)


def create(server, networks):
    id, place = server["id"], server["attachments"][0]
    run(f"cp --sparse=always {image} {folder}/{id}.raw")
    run(f"truncate --size 30G {folder}/{id}.raw")
    prefix = networks[str(place["network"])]["ip_range"]
    gateway = str(ipaddress.ip_network(prefix)[1])
    wire(f"pub{id}", services.GATEWAY, server["ipv4"][1], 1500, services.public_options(own))
    wire(f"priv{id}", gateway, place["ip"], 1450, services.private_options(gateway, prefix))


def power_on(server):
    """Returns the processes of a machine. Its disk has a write cache, which loses what was not flushed when they die."""
    id, files = server["id"], folder / str(server["id"])
    for ending in (".nbd", ".pid"):
        files.with_suffix(ending).unlink(missing_ok=True)
    disk = start(f"nbdkit --foreground --unix {files}.nbd --pidfile {files}.pid --filter=cache file {files}.raw cache=writeback")
    while disk.poll() is None and not files.with_suffix(".pid").exists():
        select.select([], [], [], 0.05)
    # The interface on the seventh port is named enp7s0, as in the cloud.
    ports = " ".join(f"-device pcie-root-port,id=port{n},chassis={n},addr=2.{n - 1},multifunction=on" for n in range(1, 8))
    return disk, start(f"""qemu-system-x86_64 -nodefaults -display none -machine q35 {processor} -m 3800 {ports}
        -smbios type=1,manufacturer=Hetzner,product=vServer,serial={id}
        -chardev file,id=console,path={files}.log,append=on -serial chardev:console
        -device virtio-rng-pci,bus=port5 -device virtio-scsi-pci,bus=port6
        -drive if=none,id=root,format=raw,file=nbd+unix:///?socket={files}.nbd -device scsi-hd,drive=root,bootindex=0
        -netdev tap,id=public,ifname=pub{id},script=no,downscript=no
        -device virtio-net-pci,bus=port1,netdev=public,mac={services.public_mac(id)},romfile=
        -netdev tap,id=private,ifname=priv{id},script=no,downscript=no
        -device virtio-net-pci,bus=port7,netdev=private,mac={server["attachments"][0]["mac"]},romfile=""")


def cut_power(processes):
    for process in processes:
        process.kill()
    for process in processes:
        process.wait()


def follow(now):
    running = {it["id"]: it for it in now["servers"].values() if it["status"] == "running"}
    for id in machines.keys() - running.keys():
        cut_power(machines.pop(id))
    for id in running.keys() - machines.keys():
        if not (folder / f"{id}.raw").exists():
            create(running[id], now["networks"])
        machines[id] = power_on(running[id])


def connect():
    """Creates the machines' network, and this machine's link to it."""
    outside, link = open("/proc/self/ns/net"), f"lab-vm{os.getpid()}"
    there = f"nsenter --net=/proc/{os.getpid()}/fd/{outside.fileno()}"
    services.unshare()
    run(f"{there} ip link add {link} type veth peer name host netns {os.getpid()}")
    for line in ("link set lo up", "link set host up", f"address add {own}/32 dev lo", f"address add {services.METADATA}/32 dev lo",
                 f"route add {operator}/32 dev host"):
        run(f"ip {line}")
    for line in (f"address add {operator}/32 dev {link}", f"link set {link} up", f"route add {public} via {own} dev {link} onlink"):
        run(f"{there} ip {line}")
    run("sysctl -q net.ipv4.ip_forward=1")
    background(services.metadata, lambda ip: next(it for it in state()["servers"].values() if it["ipv4"][1] == ip))
    background(services.names, own)
    background(services.clock, own)
    background(services.forward, (own, 80), (pathlib.Path(f"{image}.mirror").read_text().strip(), 80), outside)


machines = {}
folder.mkdir()
processor = KVM if kvm_works() else EMULATED
connect()
print("with KVM" if processor == KVM else "emulated", flush=True)
try:
    while not select.select([sys.stdin], [], [], 0.2)[0]:
        follow(state())
finally:
    for processes in machines.values():
        cut_power(processes)
