"""Shows how Patroni interprets Consul API responses.

The arguments are ports on 127.0.0.1, each with a server that returns one fixed response. For each
kind of request, prints per port what the Consul library returns or how Patroni treats its error.

It runs with Debian's own Python, for which Patroni and its Consul library are packaged.
"""
import json
import socket
import sys
from http.client import HTTPException

from consul import ConsulException, NotFound
from patroni.dcs.consul import ConsulClient, ConsulInternalError, InvalidSession, InvalidSessionTTL
from urllib3.exceptions import HTTPError

LEADER = 'service/shop/leader'

REQUESTS = {
    'acquire': lambda client: client.kv.put(LEADER, 'pg1', acquire='id'),
    'cas': lambda client: client.kv.put('service/shop/initialize', '1', cas=0),
    'put': lambda client: client.kv.put('service/shop/status', '1'),
    'delete': lambda client: client.kv.delete(LEADER, cas=1),
    'read': lambda client: client.kv.get('service/shop/', recurse=True),
    'watch': lambda client: client.kv.get(LEADER, index=1, wait='1s'),
    'create': lambda client: client.session.create(name='shop-pg1', checks=[], lock_delay=0.001, behavior='delete'),
    'renew': lambda client: client.session.renew('id'),
    'register': lambda client: client.agent.service.register('shop'),
}


def outcome(request, port):
    client = ConsulClient(host='127.0.0.1', port=port)
    client.http.set_ttl(15.0)
    try:
        return json.dumps(request(client), separators=(',', ':'))
    except (InvalidSession, InvalidSessionTTL, NotFound) as error:
        return type(error).__name__
    # The same list as `retry_exceptions` in Patroni.
    except (ConsulInternalError, HTTPException, HTTPError, socket.error):
        return 'asks again'
    except ConsulException:
        return 'refused'
    except Exception as error:
        return 'fails: ' + type(error).__name__


if __name__ == '__main__':
    print(json.dumps({name: [outcome(request, port) for port in sys.argv[1:]] for name, request in REQUESTS.items()}))
