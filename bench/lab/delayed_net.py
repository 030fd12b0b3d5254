"""A network with delay: one namespace per node, whose TUN devices a thread of this process connects.

It works in user space, and therefore also on kernels without netem.
"""
import collections
import ctypes
import fcntl
import os
import random
import selectors
import socket
import struct
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

CLONE_NEWNET = 0x40000000
TUNSETIFF, IFF_TUN, IFF_NO_PI = 0x400454CA, 0x1, 0x1000
ETHERNET_HEADER = 14  # A TUN device has none, but the simulator and the other experiments count it.


def open_tun():
    device = os.open("/dev/net/tun", os.O_RDWR)
    fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH22x", b"lab", IFF_TUN | IFF_NO_PI))
    return device


class DelayedNet:
    """Has the interface of lab.Net, for up to 254 nodes."""

    def __init__(self, delay):
        self.delay, self.loss, self.names = delay, 0, []
        self.devices = {}  # by packed IPv4 address
        self.unplugged = set()  # packed addresses
        self.total = [0, 0, 0]  # bytes, packets, and the bytes of TCP
        self.lateness = []  # seconds by which each packet exceeded the delay
        self.selector = selectors.DefaultSelector()
        self.running = True
        sys.setswitchinterval(0.0005)  # Otherwise another thread could hold up a packet for 5 ms.
        self.thread = threading.Thread(target=self._forward, daemon=True)
        self.thread.start()

    def place(self, i):
        name, addr = f"lab{os.getpid()}n{i}", f"10.77.0.{1 + i}"
        subprocess.run(["ip", "netns", "add", name], check=True)
        self.names.append(name)
        device = self.devices[socket.inet_aton(addr)] = self.call_inside(name, open_tun)
        commands = f"link set lo up\naddr add {addr}/24 dev lab\nlink set lab up\n"
        subprocess.run(["ip", "-n", name, "-batch", "-"], input=commands, text=True, check=True)
        self.selector.register(device, selectors.EVENT_READ)
        return name, addr

    def call_inside(self, name, function):
        """Call a function in a thread of its own that has entered the namespace."""
        def enter_and_call():
            with open(f"/run/netns/{name}") as namespace:
                if ctypes.CDLL(None, use_errno=True).setns(namespace.fileno(), CLONE_NEWNET):
                    raise OSError(ctypes.get_errno(), f"cannot enter {name}")
            return function()
        with ThreadPoolExecutor(1) as pool:
            return pool.submit(enter_and_call).result()

    def _forward(self):
        in_flight = collections.deque()
        while self.running:
            timeout = max(0, in_flight[0][0] - time.monotonic()) if in_flight else 0.2
            for key, _ in self.selector.select(timeout):
                packet = os.read(key.fd, 2048)
                source, target = packet[12:16], packet[16:20]
                if packet[0] >> 4 != 4 or target not in self.devices or source in self.unplugged:
                    continue
                size = len(packet) + ETHERNET_HEADER
                self.total[0] += size
                self.total[1] += 1
                self.total[2] += size if packet[9] == socket.IPPROTO_TCP else 0
                if target not in self.unplugged and random.random() >= self.loss:
                    in_flight.append((time.monotonic() + self.delay, self.devices[target], packet))
            while in_flight and in_flight[0][0] <= time.monotonic():
                due, device, packet = in_flight.popleft()
                os.write(device, packet)
                self.lateness.append(time.monotonic() - due)

    def lose(self, percent):
        self.loss = percent / 100

    def unplug(self, addr):
        """Drop all packets from and to a host, so that not even its kernel responds."""
        self.unplugged.add(socket.inet_aton(addr))

    def heal(self):
        self.loss = 0
        self.unplugged.clear()

    def sent(self):
        return list(self.total)

    def close(self):
        self.running = False
        self.thread.join()
        for device in self.devices.values():
            os.close(device)
        for name in self.names:
            subprocess.run(["ip", "netns", "del", name])
