#!/usr/bin/env python3
"""Takes real agents in three zones through a cold start, a partition, and the loss and return of a zone.

    python3 bench/fleet.py murmur|serf [--per-zone 7] [--events N] [--checkout FOLDER] [--keep]

For each event it prints the time until every running agent has the right list of members, the CPU time of all agents
meanwhile, and how often an agent logged a member as down that was running and reachable. The last line has the same
as JSON. It stops at an event that does not end in time, since the later ones would start from a wrong state.
It needs root, `ip` and `unshare`, and runs in network and mount namespaces of its own.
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

from agent_process import AgentProcess, stop_all
from lab.adapters import serf

ZONES = (1, 2, 3)
SEEDS = [f"10.9.0.{zone}:7000" for zone in ZONES]
# A starting agent logs only its first 100 members singly.
MAX_PER_ZONE = 33
# On two cores, each agent then has just under the supported minimum of a tenth of a core.
DEFAULT_PER_ZONE = 7
EVENT_LIMIT_S = 150
RING_LIMIT_S = 300
POLL_INTERVAL_S = 0.25
PAUSE_AFTER_START_S = 20


class Agent(AgentProcess):
    """An agent in a zone, and its list of members as its log shows it."""

    def __init__(self, zone, index, folder):
        super().__init__(f"z{zone}n{index}", f"z{zone}", f"10.9.0.{zone}:{7000 + index}", folder)
        self.zone = zone
        self.index = index
        self.members = set()


class Murmur:
    has_ring = True

    def __init__(self, checkout):
        self.executable = ["node", os.path.join(checkout, "dist/murmur.js")]

    def command(self, agent, count):
        return [*self.executable, *agent.list_arguments(SEEDS, count), "--encryption", "off"]

    def parse(self, line):
        entry = json.loads(line) if line.startswith("{") else {}
        return entry.get("event"), entry.get("node")

    def create_keyspace(self, agent):
        words = ["keyspace", "create", "shop", "--replication", "3", "--wait", "--api", agent.api]
        subprocess.run([*self.executable, *words], stdout=subprocess.DEVNULL, check=True)


class Serf:
    has_ring = False

    def command(self, agent, count):
        return [
            "serf", "agent", f"-node={agent.name}", f"-bind={agent.address}", f"-rpc-addr=127.0.0.1:{8000 + agent.index}",
            "-retry-interval=1s", *(f"-retry-join={seed}" for seed in SEEDS),
        ]

    def parse(self, line):
        status, member = serf.parse(line) or (None, None)
        return {"alive": "member.up", "failed": "member.down"}.get(status), member


class Fleet:
    def __init__(self, system, per_zone, folder):
        self.system = system
        self.agents = [Agent(zone, index, folder) for zone in ZONES for index in range(per_zone)]
        self.last_zone = [agent for agent in self.agents if agent.zone == ZONES[-1]]
        self.running = set()
        self.is_cut = False
        self.false_downs = 0
        self.results = {}

    def start(self, agents):
        for agent in agents:
            agent.start(["ip", "netns", "exec", f"z{agent.zone}", *self.system.command(agent, len(self.agents))])
        self.running.update(agents)

    def kill(self, agents):
        stop_all(agents, signal.SIGKILL)
        for agent in agents:
            agent.read_new_lines()
            agent.members.clear()
        self.running.difference_update(agents)

    def set_cut(self, is_cut):
        """Detaches the link. A firewall rule would make sends fail, which no real partition does."""
        self.is_cut = is_cut
        shell(f"ip link set vz{ZONES[-1]} {'nomaster' if is_cut else 'master sw0'}")

    def list_reachable(self, agent):
        def side(each):
            return self.is_cut and each.zone == ZONES[-1]

        return {other.name for other in self.running if side(other) == side(agent)}

    def follow_logs(self):
        for agent in self.running:
            for event, member in map(self.system.parse, agent.read_new_lines()):
                if event == "ring.changed":
                    agent.has_ring = True
                elif event == "member.up":
                    agent.members.add(member)
                elif event == "member.down":
                    agent.members.discard(member)
                    self.false_downs += member in self.list_reachable(agent)

    def are_lists_right(self):
        return all(agent.members | {agent.name} == self.list_reachable(agent) for agent in self.running)

    def has_ring(self):
        return all(agent.has_ring for agent in self.agents)

    def cpu_seconds(self):
        return sum(agent.cpu_seconds() for agent in self.agents if agent.is_running())

    def begin(self, act):
        """Causes an event, and returns the clock and the CPU time at its start."""
        self.false_downs = 0
        cpu_before, began = self.cpu_seconds(), time.monotonic()
        act()
        # Killed agents no longer count.
        return began, min(cpu_before, self.cpu_seconds())

    def measure(self, title, start, is_done, aftermath_s=10, limit_s=EVENT_LIMIT_S):
        """Waits for `is_done`. False down events are counted for `aftermath_s` longer."""
        began, cpu_before = start
        self.follow_logs()
        while not is_done() and time.monotonic() - began < limit_s:
            time.sleep(POLL_INTERVAL_S)
            self.follow_logs()
        seconds = round(time.monotonic() - began, 1) if is_done() else None
        cpu_seconds = round(self.cpu_seconds() - cpu_before, 2)
        time.sleep(aftermath_s)
        self.follow_logs()
        self.results[title] = {"seconds": seconds, "cpuSeconds": cpu_seconds, "falseDowns": self.false_downs, "staysRight": is_done()}
        outcome = f"not within {limit_s} s" if seconds is None else f"{seconds} s{'' if is_done() else ', but wrong again later'}"
        print(f"{title}: {outcome}, {cpu_seconds} CPU s, {self.false_downs} false down events", flush=True)

    def start_cold(self):
        start = self.begin(lambda: self.start(self.agents))
        self.measure("cold start", start, self.are_lists_right, aftermath_s=0)
        if self.system.has_ring:
            self.measure("every agent has the ring", start, self.has_ring, aftermath_s=0, limit_s=RING_LIMIT_S)

    def prepare_events(self):
        if self.system.has_ring:
            self.system.create_keyspace(self.agents[1])
        time.sleep(PAUSE_AFTER_START_S)

    def list_steps(self):
        def event(title, act, **options):
            return lambda: self.measure(title, self.begin(act), self.are_lists_right, **options)

        return [
            self.start_cold,
            self.prepare_events,
            event("a zone is cut off", lambda: self.set_cut(True)),
            event("the partition heals", lambda: self.set_cut(False)),
            event("a zone is killed", lambda: self.kill(self.last_zone), aftermath_s=5),
            event("the zone returns", lambda: self.start(self.last_zone)),
        ]


def shell(script):
    subprocess.run(["sh", "-ec", script], check=True)


def create_network():
    """Gives each zone a network namespace, with one link to a bridge."""
    shell("""
        mkdir -p /run/netns
        mount -t tmpfs none /run/netns
        ip link set lo up
        ip link add sw0 type bridge
        ip link set sw0 up
    """)
    for zone in ZONES:
        shell(f"""
            ip netns add z{zone}
            ip link add vz{zone} type veth peer name eth0 netns z{zone}
            ip link set vz{zone} master sw0 up
            ip -n z{zone} addr add 10.9.0.{zone}/24 dev eth0
            ip -n z{zone} link set eth0 up
            ip -n z{zone} link set lo up
        """)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("system", choices=["murmur", "serf"])
    parser.add_argument("--per-zone", type=int, default=DEFAULT_PER_ZONE, choices=range(1, MAX_PER_ZONE + 1), metavar="N")
    parser.add_argument("--events", type=int, choices=range(1, 7), help="stop after this many; 1 is the cold start")
    parser.add_argument("--checkout", default=os.path.join(os.path.dirname(__file__), ".."), help="a built checkout to measure")
    parser.add_argument("--keep", action="store_true", help="keep the agents' logs")
    parser.add_argument("--in-namespaces", action="store_true", help=argparse.SUPPRESS)
    options = parser.parse_args()
    if not options.in_namespaces:
        os.execvp("unshare", ["unshare", "--net", "--mount", sys.executable, *sys.argv, "--in-namespaces"])

    create_network()
    # An exit, unlike the default action, stops the agents.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    version = {"version": serf.version()} if options.system == "serf" else {}
    folder = tempfile.mkdtemp(prefix="murmur-fleet-")
    system = Serf() if options.system == "serf" else Murmur(os.path.abspath(options.checkout))
    fleet = Fleet(system, options.per_zone, folder)
    try:
        for step in fleet.list_steps()[: options.events]:
            step()
            if any(result["seconds"] is None for result in fleet.results.values()):
                break
    finally:
        fleet.kill([agent for agent in fleet.agents if agent.process is not None])
        print(json.dumps({"kind": "fleet", "system": options.system, **version, "agents": len(fleet.agents), "cores": len(os.sched_getaffinity(0)), "events": fleet.results}), flush=True)
        if options.keep:
            print(f"The logs are in {folder}.", file=sys.stderr)
        else:
            shutil.rmtree(folder)


if __name__ == "__main__":
    main()
