#!/usr/bin/env python3
"""Takes a ring of real agents with rows through an operator's routine: a start, an import, a rolling restart, growth,
shrinking and a power cut.

    python3 bench/operations.py [AGENTS] [--steps N] [--encrypted] [--checkout FOLDER] [--keep]

For each step it prints the time, the CPU time of all agents above idling until they are calm again, how often an agent
logged a running member as down, and whether all rows can be read afterwards. The last line has the same as JSON. It exits
with 1 if a step does not end or a row is not read. It needs root, `ip` and `unshare`, and runs in a network namespace of its own.
"""
import argparse
import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from typing import NamedTuple

from agent_process import AgentProcess, stop_all
from lab.adapters.murmur import is_repaired

SEEDS = [f"127.0.0.1:{7000 + index}" for index in range(3)]
ROWS = 20_000
ROW_BYTES = 200
RESTARTS = 8
STEP_LIMIT_S = 400
# Two of the periods after which agents send the reports that they have held back.
IDLE_WINDOW_S = 130
# Longer than the delay of the cleanup that follows each step, so that the pause before it does not count as calm.
CALM_WINDOW_S = 12
# Calm agents use less than this share of the cores,
CALM_SHARE_OF_CORES = 0.5
# and less than this multiple of their idle CPU time. It leaves room for the routine repair that follows a step for minutes.
CALM_FACTOR = 3
# Until idling has been measured, their use must instead have fallen by less than this factor since the last window.
FALLING_FACTOR = 1.5
# The commands that observe the agents must not starve with them.
OBSERVER_PRIORITY = 15


def create_agent(index, folder):
    return AgentProcess(f"n{index}", f"z{index % 3}", f"127.0.0.1:{7000 + index}", folder)


def wait_until(is_done, interval_s=2):
    deadline = time.monotonic() + STEP_LIMIT_S
    while not is_done():
        if time.monotonic() > deadline:
            return False
        time.sleep(interval_s)
    return True


def count_loopback_bytes():
    with open("/proc/net/dev") as lines:
        return next(int(line.split()[1]) for line in lines if line.split()[0] == "lo:")


class Usage(NamedTuple):
    """What all agents have used since the routine began, or between two readings."""

    seconds: float
    cpu_seconds: float
    # The sum of their running times.
    agent_seconds: float

    def since(self, earlier):
        return Usage(*(now - then for now, then in zip(self, earlier)))

    @property
    def cores_per_agent(self):
        return self.cpu_seconds / self.agent_seconds


class Routine:
    def __init__(self, executable, count, folder, flags):
        self.executable = executable
        self.flags = flags
        self.members = [create_agent(index, folder) for index in range(count)]
        self.joiners = [create_agent(index, folder) for index in range(count, count + count // 5)]
        self.rows_file = os.path.join(folder, "rows.csv")
        self.has_rows = False
        # The last reading of each process, which outlives it.
        self.usage_by_process = {}
        self.idle_cores_per_agent = None
        # What each step has used until the agents were calm, idling included.
        self.usage_by_step = {}
        self.reported_down = []
        self.results = {}
        self.idle_cost = None

    def list_started(self):
        return [agent for agent in self.members + self.joiners if agent.process is not None]

    def start(self, agents):
        for agent in agents:
            command = [*self.executable, *agent.list_arguments(SEEDS, len(self.members)), *self.flags]
            agent.start(command, preexec_fn=lambda: os.nice(OBSERVER_PRIORITY))

    def stop(self, agents, how):
        self.read_usage()
        stop_all(agents, how)

    def run_command(self, *words, agent=None):
        """Runs the CLI. A command that does not end in time has the return code None."""
        command = [*self.executable, *words, "--api", (agent or self.members[1]).api]
        try:
            return subprocess.run(command, capture_output=True, text=True, check=False, timeout=STEP_LIMIT_S)
        except subprocess.TimeoutExpired:
            return subprocess.CompletedProcess(command, returncode=None, stdout="", stderr="it did not end in time")

    def run_required(self, *words, agent=None):
        """Runs a command that the routine depends on, prints its output if it fails, and returns its return code."""
        result = self.run_command(*words, agent=agent)
        if result.returncode != 0:
            print(f"murmur {words[0]} failed: {result.stdout}{result.stderr}", file=sys.stderr, flush=True)
        return result.returncode

    def succeeds(self, *words, agent=None):
        return self.run_required(*words, agent=agent) == 0

    def verify_rows(self):
        """Returns whether all rows can be read, or None if the check does not end in time."""
        code = self.run_required("kv", "verify", "shop", self.rows_file)
        return None if code is None else code == 0

    def read_usage(self):
        now = time.monotonic()
        for agent in filter(AgentProcess.is_running, self.list_started()):
            self.usage_by_process[agent.process.pid] = (agent.cpu_seconds(), now - agent.started_at)
        readings = self.usage_by_process.values()
        return Usage(now, sum(cpu for cpu, _ in readings), sum(lifetime for _, lifetime in readings))

    def measure_window(self, seconds):
        before = self.read_usage()
        time.sleep(seconds)
        return self.read_usage().since(before)

    def follow_logs(self):
        for agent in self.list_started():
            for entry in (json.loads(line) for line in agent.read_new_lines() if line.startswith("{")):
                agent.has_ring |= entry.get("event") == "ring.changed"
                if entry.get("event") == "member.down":
                    self.reported_down.append(entry["node"])

    def has_ring(self):
        self.follow_logs()
        return all(agent.has_ring for agent in self.members)

    def wait_until_calm(self):
        """Returns the usage at the start of the first calm window, or None if there is none in time."""
        deadline = time.monotonic() + STEP_LIMIT_S
        previous = None
        while time.monotonic() < deadline:
            start = self.read_usage()
            window = self.measure_window(CALM_WINDOW_S)
            if self.is_calm(window, previous):
                return start
            previous = window
        return None

    def is_calm(self, window, previous):
        if window.cpu_seconds >= CALM_SHARE_OF_CORES * window.seconds * len(os.sched_getaffinity(0)):
            return False
        if self.idle_cores_per_agent is not None:
            return window.cores_per_agent < CALM_FACTOR * self.idle_cores_per_agent
        return previous is not None and previous.cores_per_agent < FALLING_FACTOR * window.cores_per_agent

    def is_settled(self, count):
        """Whether three agents each list this many nodes, all up and none joining or leaving."""
        def is_settled_at(agent):
            listed = json.loads(self.run_command("status", "--json", agent=agent).stdout or "{}").get("nodes", [])
            nodes = [node for node in listed if node["state"] != "left"]
            return len(nodes) == count and all((node["liveness"], node["state"]) == ("up", "normal") for node in nodes)

        self.read_usage()
        return all(map(is_settled_at, self.members[1:4]))

    def wait_until_settled(self):
        return wait_until(lambda: self.is_settled(len(self.members)))

    def measure(self, title, act, stopped=()):
        """Runs a step, and waits until the agents are calm. The agents in `stopped` are rightly reported as down."""
        self.follow_logs()
        self.reported_down.clear()
        before = self.read_usage()
        is_done, seconds, calm_at = False, None, None
        try:
            is_done = act()
            seconds = round(time.monotonic() - before.seconds)
            calm_at = self.wait_until_calm() if is_done else None
        finally:
            # An interrupted step has a result too.
            usage = self.usage_by_step[title] = (calm_at or self.read_usage()).since(before)
            self.follow_logs()
            stopped_names = {agent.name for agent in stopped}
            false_downs = sum(name not in stopped_names for name in self.reported_down)
            result = self.results[title] = {
                "seconds": seconds if is_done else None,
                "secondsUntilCalm": round(usage.seconds) if calm_at else None,
                "secondsObserved": round(usage.seconds),
                "cpuSeconds": round(usage.cpu_seconds),
                "cpuSecondsAboveIdle": self.subtract_idling(usage),
                "falseDowns": false_downs,
                "hasAllRows": None,
            }
        has_all_rows = result["hasAllRows"] = not self.has_rows or self.verify_rows()
        parts = [
            f"{seconds} s" if is_done else f"not done after {seconds} s",
            f"calm after {result['secondsUntilCalm']} s" if calm_at else "not calm",
            f"{result['cpuSeconds']} CPU s with idling" if result["cpuSecondsAboveIdle"] is None else f"{result['cpuSecondsAboveIdle']} CPU s above idle",
            f"{false_downs} false down events",
            *{True: [], False: ["NOT ALL ROWS WERE READ"], None: ["THE CHECK OF THE ROWS TIMED OUT"]}[has_all_rows],
        ]
        print(f"{title}: {', '.join(parts)}", flush=True)
        return calm_at is not None and has_all_rows

    def subtract_idling(self, usage):
        """Returns None until idling has been measured."""
        if self.idle_cores_per_agent is None:
            return None
        return round(usage.cpu_seconds - self.idle_cores_per_agent * usage.agent_seconds, 1)

    def start_cold(self):
        self.start(self.members)
        return wait_until(self.has_ring, 1) and self.wait_until_settled()

    def import_rows(self):
        if not self.succeeds("keyspace", "create", "shop", "--replication", "3", "--wait"):
            return False
        with open(self.rows_file, "w") as rows:
            rows.writelines(f"k{index},{'v' * ROW_BYTES}\n" for index in range(ROWS))
        self.has_rows = True
        # The new keyspace is no part of the import.
        return self.wait_until_calm() is not None and self.measure("import", lambda: self.succeeds("kv", "import", "shop", self.rows_file))

    def complete_first_repair(self):
        def wait_for(agent):
            return wait_until(lambda: is_repaired(self.run_command("repair", "status", "--json", agent=agent).stdout))

        return self.succeeds("repair", "now") and all(map(wait_for, self.members))

    def measure_idle(self):
        # The first repair and the check of the rows are no part of idling.
        if not self.complete_first_repair() or self.wait_until_calm() is None:
            print("idle: the agents did not become idle", flush=True)
            return False
        bytes_before = count_loopback_bytes()
        window = self.measure_window(IDLE_WINDOW_S)
        self.idle_cores_per_agent = window.cores_per_agent
        cpu_ms = round(window.cores_per_agent * 1000, 1)
        traffic = round((count_loopback_bytes() - bytes_before) / window.agent_seconds)
        memory = round(sum(agent.proportional_mib() for agent in self.members) / len(self.members))
        self.idle_cost = {"cpuMsPerSecond": cpu_ms, "bytesPerSecond": traffic, "proportionalMiB": memory}
        print(f"idle: {cpu_ms} CPU ms/s, {traffic} B/s and {memory} MiB per agent", flush=True)
        for title, usage in self.usage_by_step.items():
            self.results[title]["cpuSecondsAboveIdle"] = self.subtract_idling(usage)
            print(f"{title}: {self.subtract_idling(usage)} CPU s above idle", flush=True)
        return True

    def restart(self, agent):
        if not self.succeeds("drain", "--check", "--wait", "120", agent=agent):
            return False
        self.stop([agent], signal.SIGTERM)
        self.start([agent])
        return wait_until(lambda: self.run_command("health", agent=agent).returncode == 0, 0.5)

    def join(self):
        self.start(self.joiners)
        return wait_until(lambda: self.is_settled(len(self.members) + len(self.joiners)))

    def decommission(self):
        names = [agent.name for agent in self.joiners]
        return self.succeeds("decommission", *names, "--wait") and wait_until(lambda: self.is_settled(len(self.members)))

    def cut_power(self):
        self.stop(self.members, signal.SIGKILL)
        self.start(self.members)
        return self.wait_until_settled()

    def list_steps(self):
        restarted = self.members[4 : 4 + RESTARTS]
        return [
            lambda: self.measure("cold start", self.start_cold),
            self.import_rows,
            self.measure_idle,
            lambda: self.measure("graceful restarts", lambda: all(map(self.restart, restarted)), restarted),
            lambda: self.measure("join", self.join),
            lambda: self.measure("decommission", self.decommission, self.joiners),
            lambda: self.measure("power cut", self.cut_power),
        ]


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("agents", type=int, nargs="?", default=20, choices=range(5, 501), metavar="AGENTS")
    parser.add_argument("--steps", type=int, choices=range(1, 8), help="stop after this many; 1 is the cold start, 3 the idle cost")
    parser.add_argument("--encrypted", action="store_true", help="give the agents a keyring")
    parser.add_argument("--checkout", default=os.path.join(os.path.dirname(__file__), ".."), help="a built checkout to measure")
    parser.add_argument("--keep", action="store_true", help="keep the agents' logs")
    parser.add_argument("--in-namespace", action="store_true", help=argparse.SUPPRESS)
    options = parser.parse_args()
    if not options.in_namespace:
        os.execvp("unshare", ["unshare", "--net", sys.executable, *sys.argv, "--in-namespace"])

    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    os.nice(-OBSERVER_PRIORITY)
    # An exit, unlike the default action, stops the agents.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    folder = tempfile.mkdtemp(prefix="murmur-operations-")
    executable = ["node", os.path.join(os.path.abspath(options.checkout), "dist/murmur.js")]
    # Agents watch the keyring's directory. Beside the logs, each line of any agent would wake all of them.
    keyring = os.path.join(folder, "keys", "keyring")
    routine = Routine(executable, options.agents, folder, ["--keyring", keyring] if options.encrypted else ["--encryption", "off"])
    try:
        if options.encrypted:
            os.mkdir(os.path.dirname(keyring))
            subprocess.run([*executable, "key", "new", keyring], stdout=subprocess.DEVNULL, check=True)
        return 0 if all(step() for step in routine.list_steps()[: options.steps]) else 1
    finally:
        routine.stop(routine.list_started(), signal.SIGKILL)
        setup = {"agents": options.agents, "encrypted": options.encrypted, "cores": len(os.sched_getaffinity(0))}
        print(json.dumps({"kind": "operations", **setup, "steps": routine.results, "idle": routine.idle_cost}), flush=True)
        if options.keep:
            print(f"The logs are in {folder}.", file=sys.stderr)
        else:
            shutil.rmtree(folder)


if __name__ == "__main__":
    sys.exit(main())
