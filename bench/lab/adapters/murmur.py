"""Adapter for Murmuration: one `murmur agent` per node, observed through its JSON log.

MURMUR names the command (default: `murmur` on the PATH; for a checkout, use `node dist/murmur.js`).
"""
import json
import os
import shlex
import subprocess

MURMUR = shlex.split(os.environ.get("MURMUR", "murmur"))
KIND = {"member.up": "alive", "member.down": "failed", "member.left": "left", "member.removed": "gone"}


class READY:
    """Matches the log line after which other agents may join."""

    @staticmethod
    def search(line):
        return '"agent.ready"' in line


def version():
    return subprocess.run([*MURMUR, "version"], capture_output=True, text=True).stdout.strip()


def command(index, name, addr, join, folder, opts):
    """The argv of one agent. opts: n=N makes N agents form a ring with a store; rest=... is passed on."""
    argv = [*MURMUR, "agent", "--name", name, "--bind", f"{addr}:7946", "--api", f"{addr}:7980",
            "--data-dir", f"{folder}/data", "--cluster", "lab", "--log-format", "json", "--api-open"]
    if join:
        argv += ["--seeds", f"{join}:7946"]
    if "n" in opts:
        argv += ["--expect", str(opts["n"]), "--kv"]
    rest = opts.get("rest", "").split()
    return argv + rest + ([] if "--keyring" in rest else ["--encryption", "off"])


def list_setup_steps(addrs):
    """Creates a keyspace, and completes its first repair, which would otherwise count as idling.

    Each step is an argv, and a test of its output."""
    def step(addr, *words, is_done=lambda _: True):
        return [*MURMUR, *words, "--api", f"{addr}:7980"], is_done

    return [step(addrs[0], "keyspace", "create", "lab", "--replication", "3", "--wait"),
            step(addrs[0], "repair", "now"),
            *(step(addr, "repair", "status", "--json", is_done=is_repaired) for addr in addrs)]


def is_repaired(output):
    """Whether `murmur repair status --json` shows that the first repair has ended.

    Ask every agent, because each leaves out the reports that its peers still hold back."""
    keyspaces = json.loads(output or "{}").get("keyspaces", [])
    return bool(keyspaces) and all(each["provedTo"] for each in keyspaces)


def parse(line):
    """One log line -> (status, member name), or None. status: alive, left, failed, gone, updated."""
    if '"member.' not in line:
        return None
    try:
        said = json.loads(line)
    except ValueError:
        return None
    if said.get("event") == "member.facts" and "lab" in said["keys"]:  # logged at the level debug
        return "updated", said["node"]
    kind = KIND.get(said.get("event"))
    return (kind, said.get("node")) if kind else None
