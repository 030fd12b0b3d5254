"""Runs the life cycle of a service with python-consul, and prints what it observes as JSON.

The arguments are the ports of the API and the service, and the length of a quiet watch.
"""
import json
import sys

import consul

api_port, port, quiet_wait = int(sys.argv[1]), int(sys.argv[2]), sys.argv[3]
client = consul.Consul(host='127.0.0.1', port=api_port)


def watch(count):
    """Blocks until the service has the given number of passing instances."""
    index = None
    while True:
        index, entries = client.health.service('web_1', index=index, passing=True, tag='blue')
        if len(entries) == count:
            return index, entries


http_check = consul.Check.http(f'http://localhost:{port}/200', '1s', timeout='30s', deregister='10m')
client.agent.service.register('web_1', port=port, tags=['blue'], check=http_check)
client.agent.check.register('alive', consul.Check.ttl('10m'), service_id='web_1')
client.agent.check.ttl_pass('alive')
index, [found] = watch(1)
later_index, _ = client.health.service('web_1', index=index, wait=quiet_wait)
client.agent.service.maintenance('web_1', 'true', reason='upgrade')
watch(0)
client.agent.service.deregister('web_1')
print(json.dumps({
    'port': found['Service']['Port'],
    'stayedQuiet': later_index == index,
    'remaining': len(client.agent.services()),
}))
