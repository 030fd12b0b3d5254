"""A storage engine in a separate process: SQLite, using only the standard library of Python 3.15.

    python3 engine.py rows.sqlite engine.sock
    murmur agent --kv --storage unix:engine.sock

Every call crosses a socket, which costs some speed, and there is one more process to supervise.
While the engine is down the node rejects row requests; it catches up when the engine returns.

Other tools may read the file at any time. Keep it on a local disk, together with its `-wal` file,
which holds the latest writes until the engine stops cleanly.
"""

import os
import signal
import socket
import sqlite3
import struct
import sys
from contextlib import closing

# A `scan` response ends after this many bytes. The agent then continues after the last row.
PAGE_BYTES = 256 * 1024


def read(stream):
    """Returns the next message's fields (None for a null field), or None at end of stream."""
    head = stream.read(4)
    if len(head) < 4:
        return None
    (size,) = struct.unpack(">I", head)
    message, fields, at = stream.read(size), [], 0
    if len(message) < size:
        return None  # The connection closed in the middle of a request.
    while at < len(message):
        (length,) = struct.unpack_from(">i", message, at)
        fields.append(None if length < 0 else message[at + 4 : at + 4 + length])
        at += 4 + max(0, length)
    return fields


def write(stream, *fields):
    parts = [struct.pack(">i", -1 if f is None else len(f)) + (f or b"") for f in fields]
    message = b"".join(parts)
    stream.write(struct.pack(">I", len(message)) + message)
    stream.flush()


def select_range(start, end):
    """Returns a range's condition. One with OR for both cases would read to the end of the table."""
    return ("key >= ?", [start]) if end is None else ("key >= ? AND key < ?", [start, end])


def handle_call(db, call, *fields):
    if call == b"get":
        row = db.execute("SELECT value FROM rows WHERE key = ?", fields).fetchone()
        return row or [None]
    if call == b"write":
        with db:  # One transaction: the batch is atomic.
            for key, value in zip(fields[::2], fields[1::2]):
                if value is None:
                    db.execute("DELETE FROM rows WHERE key = ?", [key])
                else:
                    db.execute("REPLACE INTO rows VALUES (?, ?)", [key, value])
        return []
    if call == b"scan":
        where, bounds = select_range(*fields)
        found, size = [], 0
        # An unfinished query would keep the log from being emptied.
        with closing(db.execute(f"SELECT key, value FROM rows WHERE {where} ORDER BY key", bounds)) as rows:
            for key, value in rows:
                found += key, value
                size += len(value) + 100  # Count a fixed overhead, so that small rows also fill the page.
                if size >= PAGE_BYTES:
                    break
        return found
    if call == b"drop":
        where, bounds = select_range(*fields)
        with db:
            db.execute(f"DELETE FROM rows WHERE {where}", bounds)
        return []
    raise ValueError(f"unknown call {call}")


def close_and_exit(db):
    """Closing moves the log into the file, so that a copy of that file alone has all rows."""
    db.close()
    os._exit(0)  # A normal exit could wait for the agent's socket.


def main(file, path):
    db = sqlite3.connect(file)
    for number in signal.SIGTERM, signal.SIGINT:
        signal.signal(number, lambda *_: close_and_exit(db))
    # With a write-ahead log, readers never block a write.
    db.execute("PRAGMA journal_mode = WAL")
    db.execute("PRAGMA synchronous = FULL")
    db.execute("CREATE TABLE IF NOT EXISTS rows (key BLOB PRIMARY KEY, value BLOB NOT NULL) WITHOUT ROWID")
    if os.path.exists(path):
        os.remove(path)
    server = socket.socket(socket.AF_UNIX)
    os.umask(0o077)  # Only this user may connect.
    server.bind(path)
    server.listen()
    while True:
        # Serve one connection at a time, so that a broken connection's requests finish before new
        # ones.
        connection, _ = server.accept()
        try:
            with connection, connection.makefile("rwb") as stream:
                while (fields := read(stream)) is not None:
                    try:
                        write(stream, b"ok", *handle_call(db, *fields))
                    except (sqlite3.Error, ValueError) as error:
                        write(stream, b"failed", str(error).encode())
        except OSError:
            pass  # The agent disconnected.


main(*sys.argv[1:])
