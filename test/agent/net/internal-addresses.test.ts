/** Tests which address an agent uses for a member, as simulated nodes publish, move and leave. */
import { expect, test } from '@jest/globals'
import type { VirtualHost } from '../../../simulations/host.js'
import { World } from '../../../simulations/world.js'
import { configurationOf } from '../../../src/agent/configuration/configuration.js'
import { resolveInternalAddress } from '../../../src/agent/net/advertised-address.js'
import { EndpointParser } from '../../../src/agent/net/endpoints.js'
import { InternalAddresses } from '../../../src/agent/net/internal-addresses.js'
import { INTERNAL_ADDRESS_METADATA_KEY } from '../../../src/base/metadata-keys.js'

const INTERNAL = '192.168.0.2:7000'

function createCluster() {
  const world = new World({ seed: 1 })
  const self = world.add('self', { dc: 'dc1' })
  const endpoints = new EndpointParser(4)
  const addresses = new InternalAddresses('dc1', endpoints)
  world.onTold = ({ by, event }) => {
    if (by === self.name && self.node) addresses.handleEvent(event, self.node.table)
  }
  world.start(self)
  const start = (host: VirtualHost, internal?: string): VirtualHost => {
    world.start(host, [self.address])
    const value = internal === undefined ? null : Buffer.from(internal)
    world.tell(host, { kind: 'publish', key: INTERNAL_ADDRESS_METADATA_KEY, value })
    world.run(3000)
    return host
  }
  return { world, endpoints, start }
}

test('an internal address is used only within its datacenter', () => {
  const { world, endpoints, start } = createCluster()
  const local = start(world.add('local', { dc: 'dc1' }), INTERNAL)
  const remote = start(world.add('remote', { dc: 'dc2' }), INTERNAL)
  expect(endpoints.getEndpoint(local.address)).toEqual({ host: '192.168.0.2', port: 7000 })
  expect(endpoints.getRoute(remote.address)).toBe(remote.address)
})

test.each([undefined, 'not an address', '[fd00::2]:7000'])(
  'an IPv4 agent uses the advertised address of a member that restarts with the internal address %s',
  (internal) => {
    const { world, endpoints, start } = createCluster()
    const member = start(world.add('member', { dc: 'dc1' }), INTERNAL)
    world.crash(member)
    world.run(10_000)
    expect(endpoints.getRoute(member.address)).toBe(INTERNAL)
    start(member, internal)
    expect(endpoints.getRoute(member.address)).toBe(member.address)
  },
)

test('the internal address of a member that leaves is forgotten', () => {
  const { world, endpoints, start } = createCluster()
  const member = start(world.add('member', { dc: 'dc1' }), INTERNAL)
  world.tell(member, { kind: 'leave' })
  world.run(3000)
  expect(endpoints.getRoute(member.address)).toBe(member.address)
})

test('port 0 of an internal address means the bound port', async () => {
  const configuration = configurationOf({ advertiseInternal: '192.168.0.2:0' })
  expect(await resolveInternalAddress(configuration, { port: 7000, version: 4 })).toBe(INTERNAL)
})

test.each(['0.0.0.0:7946', '[::]:7946', '192.168.0.2'])(
  'the internal address %s is rejected',
  (advertiseInternal) => {
    expect(() => configurationOf({ advertiseInternal })).toThrow(RangeError)
  },
)
