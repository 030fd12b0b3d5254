"""Records which nodes went down, in a row that other clients also write to.

    python3 notes.py 127.0.0.1:7980 10.0.0.2:7980

Needs Python 3.15 and no packages. If agents require an API token, it is read as `murmur` reads it:
from the file named by MURMUR_TOKEN_FILE, or else from ~/.murmur/token.
"""

import contextlib
import http.client
import json
import os
import pathlib
import sys
import time
from urllib.parse import quote

KEYSPACE, KEY, LOCK = "notes", "log", "notes"
TOKEN = pathlib.Path(os.environ.get("MURMUR_TOKEN_FILE") or "~/.murmur/token").expanduser()
HEADERS = {"Authorization": f"Bearer {TOKEN.read_text().strip()}"} if TOKEN.exists() else {}


class ApiError(Exception):
    """An error response from an agent."""

    def __init__(self, status, error):
        super().__init__(f"{error['message']} {error['next']}".strip())
        self.status, self.code = status, error["code"]


# Raised if an agent rejects a request, for example while stopping, or cannot be reached.
RETRYABLE_ERRORS = (ApiError, OSError, http.client.HTTPException)


def call(agent, method, path, body=None, headers=None, timeout=5):
    """Sends a request to one agent and returns the unread response."""
    connection = http.client.HTTPConnection(agent, timeout=timeout)
    connection.request(method, path, body, {**HEADERS, **(headers or {})})
    response = connection.getresponse()
    if response.status >= 400:
        raise ApiError(response.status, json.load(response)["error"])
    return response


def events(agents, types):
    """Yields new events. If an agent fails, switches to the next one, which may repeat some."""
    last = {}
    for agent in cycle(agents):
        try:
            # A live agent sends something every 15 s, so a 40 s timeout detects a dead host.
            headers = {"Last-Event-ID": last[agent]} if agent in last else {}
            lines = call(agent, "GET", f"/v1/events?types={types}", None, headers, 40)
            print(f"listening to {agent}", flush=True)
            for line in lines:
                field, _, value = line.decode().rstrip("\n").partition(": ")
                if field == "id":
                    last[agent] = value
                if field == "data":
                    yield agent, json.loads(value)
        except RETRYABLE_ERRORS as error:
            print(f"{agent} is unavailable: {error}", flush=True)


def cycle(agents):
    """Yields the agents round-robin forever, with a short delay between them."""
    while True:
        for agent in agents:
            yield agent
            time.sleep(0.2)


@contextlib.contextmanager
def lock(agent, name):
    """Waits for a lock, holds it for the `with` block, and yields its fencing token."""
    path = f"/v1/locks/{quote(name, safe='')}"
    with call(agent, "POST", f"{path}?note=notes.py") as lines:
        for line in lines:
            message = json.loads(line)
            if message["event"] == "granted":
                break
        else:
            raise ConnectionError("the stream ended before the lock was granted")
        try:
            yield message["token"]
        finally:
            # Release explicitly: if the stream only closes, the lock stays held for two more
            # seconds.
            with contextlib.suppress(*RETRYABLE_ERRORS):
                call(agent, "DELETE", f"{path}?token={message['token']}").read()


def append_note(agent, text):
    """Adds a line to the row. The lock excludes other writers, and the row rejects stale tokens."""
    row = f"/v1/kv/{KEYSPACE}/{KEY}"
    with lock(agent, LOCK) as token:
        fence = f"?fence={LOCK}:{token}"
        before = json.load(call(agent, "GET", row + fence))["value"] or ""
        # The line is already there if an earlier attempt succeeded but its response was lost.
        if text not in before:
            call(agent, "PUT", row + fence, f"{before}{text}\n".encode()).read()


def main(agents):
    for agent, event in events(agents, "member.down"):
        if event["event"] != "member.down":
            continue
        text = f"{event['time']} {event['node']} went down, says Python"
        # Retry, because locks and rows can be briefly unavailable while a node is failing.
        for other in cycle([agent, *agents]):
            try:
                append_note(other, text)
                break
            except RETRYABLE_ERRORS as error:
                print(f"write failed, retrying: {error}", flush=True)
        print(text, flush=True)


if __name__ == "__main__":
    with contextlib.suppress(KeyboardInterrupt):
        main(sys.argv[1:] or ["127.0.0.1:7980"])
