"""A job that goes on after SIGTERM, until the test creates /tmp/done."""
import os
import signal
import socket
import time

signal.signal(signal.SIGTERM, signal.SIG_IGN)
print(socket.gethostname(), "prints plainly")
while not os.path.exists("/tmp/done"):
    time.sleep(1)
