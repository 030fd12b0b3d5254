"""Adapter for hashicorp/memberlist with its LAN defaults, for the experiment `validate`.

MEMBERLIST names the program that bench/size/memberlist builds.
"""
import os
import re
import subprocess

PROGRAM = os.environ.get("MEMBERLIST", "memberlist")
READY = re.compile(r"^ready")


def version():
    build = subprocess.run(["go", "version", "-m", PROGRAM], capture_output=True, text=True).stdout
    return re.search(r"hashicorp/memberlist\s+v(\S+)", build)[1]


def command(index, name, addr, join, folder, opts):
    return [PROGRAM, "member", name, addr, *([join] if join else [])]


def parse(line):
    """The program prints each event as a status and a member's name."""
    status, _, member = line.partition(" ")
    return (status, member) if status in ("alive", "failed", "updated") else None
