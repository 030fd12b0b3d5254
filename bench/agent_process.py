"""One agent of a large cluster, observed through its log file and the kernel. Neither costs the agent any CPU time."""
import os
import subprocess
import time


class AgentProcess:
    def __init__(self, name, rack, address, folder):
        self.name = name
        self.rack = rack
        self.address = address
        self.path = os.path.join(folder, name)
        self.api = f"unix:{self.path}.sock"
        self.process = None
        self.started_at = None
        self.log_offset = 0
        self.has_ring = False

    def list_arguments(self, seeds, count):
        """The arguments of `murmur` for a member with a store, in a ring of `count` members."""
        return [
            "agent", "--name", self.name, "--rack", self.rack, "--bind", self.address, "--api", self.api,
            "--seeds", ",".join(seeds), "--expect", str(count), "--data-dir", self.path, "--log-format", "json", "--kv",
        ]

    def start(self, command, **options):
        with open(f"{self.path}.log", "ab") as log:
            self.process = subprocess.Popen(command, stdout=log, stderr=log, **options)
        self.started_at = time.monotonic()

    def is_running(self):
        return self.process is not None and self.process.poll() is None

    def read_new_lines(self):
        with open(f"{self.path}.log", "rb") as log:
            log.seek(self.log_offset)
            complete, newline, _ = log.read().rpartition(b"\n")
        self.log_offset += len(complete) + len(newline)
        return [line.decode(errors="replace") for line in complete.splitlines()]

    def cpu_seconds(self):
        """Reads the clock that clock_getcpuclockid(3) names. /proc counts in ticks, and Serf starts in less than one."""
        return time.clock_gettime(~self.process.pid << 3 | 2)

    def proportional_mib(self):
        with open(f"/proc/{self.process.pid}/smaps_rollup") as lines:
            return sum(int(line.split()[1]) for line in lines if line.startswith("Pss:")) / 1024


def stop_all(agents, signal):
    for agent in agents:
        agent.process.send_signal(signal)
    for agent in agents:
        agent.process.wait()
