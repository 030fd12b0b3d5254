"""Usage: driver.py URL COMMAND [ARGUMENT...]

Calls an agent through the generated client, and prints what that decoded as JSON.
"""

import importlib
import io
import json
import re
import sys

from murmuration_client import Client, models
from murmuration_client.types import File

client = Client(sys.argv[1], raise_on_unexpected_status=True)


def call(operation, *args, **parameters):
    name = re.sub("([A-Z])", r"_\1", operation).lower()
    module = importlib.import_module(f"murmuration_client.api.default.{name}")
    return module.sync(*args, client=client, **parameters)


def create(keyspace, mode):
    replication = models.CreateChangeReplication.from_dict({"dc1": 1})
    result = call("change", body=models.CreateChange("create", keyspace, replication, dry=mode == "dry"))
    return {"verdict": result.verdict} if isinstance(result, models.Preview) else {"ids": result.ids}


def pending():
    return {intent.id: intent.stamp for intent in call("moves").intents}


def lock(name, session):
    granted = call("lock", name, session=session)
    listed = call("locks", prefix=name)
    explained = call("explainLock", name)
    assert call("unlock", name, token=str(granted.token)) is None
    return [granted.token, listed.locks[0].token, explained.token]


def rows(keyspace, key, value):
    call("put", keyspace, key, timeout="30000", body=File(io.BytesIO(value.encode())))
    return call("get", keyspace, key, timeout="30000").value


def error(node):
    return call("explain", node).error.code


def reports(*operations):
    """Calls operations without parameters, and returns the errors by operation."""
    results = {operation: call(operation) for operation in operations}
    return {name: each.error.code for name, each in results.items() if isinstance(each, models.Error)}


commands = {each.__name__: each for each in (create, pending, lock, rows, error, reports)}
print(json.dumps(commands[sys.argv[2]](*sys.argv[3:])))
