"""Prints what another node hears if it uses a connection that this node has forgotten, and if it knocks on a closed port.

Needs a network namespace of its own. The argument is the template of the rules.
"""
import pathlib
import socket
import subprocess
import sys

TCP_REPAIR = 19


def outcome(attempt):
    try:
        attempt()
    except OSError as error:
        return type(error).__name__
    return "no error"


subprocess.run("ip link set lo up", shell=True, check=True)
listener = socket.create_server(("127.0.0.2", 8432))
client = socket.create_connection(("127.0.0.2", 8432), source_address=("127.0.0.3", 0))
session, _ = listener.accept()
# In this mode, a socket closes without a word, as in a power loss.
client.setsockopt(socket.IPPROTO_TCP, TCP_REPAIR, 1)
client.close()

# The client's node boots, and loads its rules without those for its components.
template = pathlib.Path(sys.argv[1]).read_text()
lines = template.split("chain nodes {")[1].split("\n\t}")[0].splitlines()
nodes = "\n".join(line for line in lines if "{%" not in line and "{{" not in line)
rules = f"""table inet t {{
counter dropped {{}}
set fleet {{ type ipv4_addr; elements = {{ 127.0.0.2 }}; }}
chain nodes {{ {nodes}
}}
chain input {{ type filter hook input priority 0
ip daddr != 127.0.0.3 accept
ct state vmap {{ established : accept, related : accept, invalid : drop }}
goto nodes
}}
}}
"""
subprocess.run(["nft", "-f", "-"], input=rules, text=True, check=True)

session.settimeout(10)
session.send(b"an answer")
print(outcome(lambda: session.recv(1)))
print(outcome(lambda: socket.create_connection(("127.0.0.3", 5432), 0.2, ("127.0.0.2", 0))))
