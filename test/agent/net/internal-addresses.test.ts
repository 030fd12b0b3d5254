/** Tests which address an agent uses for a member, as simulated nodes publish, move and leave. */
import { expect, test } from '@jest/globals'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import { World } from '../../../simulations/engine/world.ts'
import { configurationOf } from '../../../src/agent/configuration/configuration.ts'
import { resolveInternalAddress } from '../../../src/agent/net/advertised-address.ts'
import { EndpointParser } from '../../../src/agent/net/endpoints.ts'
import { InternalAddresses } from '../../../src/agent/net/internal-addresses.ts'
import { INTERNAL_ADDRESS_METADATA_KEY } from '../../../src/base/metadata-keys.ts'
import { checkUnstableMembers, type MemberObservations } from '../../../src/reports/suspected.ts'
import {
  findEvents,
  getGossipView,
  getObservedState,
  nth,
} from '../../gossip/simulated/cluster-helpers.ts'
import { waitForRingRecord } from '../../cluster/simulated/ring-helpers.ts'
import { diagnoseAt } from '../../cluster/simulated/doctor-helpers.ts'

const ADVERTISED = '203.0.113.5:7000'
const INTERNAL = '192.168.0.2:7000'
const BOUND = { port: 7000, version: 4 } as const

function createCluster() {
  const world = new World({ seed: 1 })
  const self = world.add('self', { dc: 'dc1' })
  const endpoints = new EndpointParser(4)
  const addresses = new InternalAddresses('dc1', endpoints)
  world.onEvent = ({ by, event }) => {
    if (by === self.name && self.node) addresses.handleEvent(event, self.node.table)
  }
  world.start(self)
  const start = (host: VirtualHost, internal?: string): VirtualHost => {
    world.start(host, [self.address])
    const value = internal === undefined ? null : Buffer.from(internal)
    world.sendCommand(host, { kind: 'publish', key: INTERNAL_ADDRESS_METADATA_KEY, value })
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
  world.sendCommand(member, { kind: 'leave' })
  world.run(3000)
  expect(endpoints.getRoute(member.address)).toBe(member.address)
})

test('a down member does not take the route of the live member that now has its address', () => {
  const world = new World({ seed: 2 })
  const seed = world.add('seed')
  const old = world.add('old')
  const start = (host: VirtualHost, internal: string): void => {
    world.start(host, [seed.address])
    const value = Buffer.from(internal)
    world.sendCommand(host, { kind: 'publish', key: INTERNAL_ADDRESS_METADATA_KEY, value })
  }
  world.start(seed)
  start(old, '192.168.0.9:7000')
  world.run(3000)
  world.crash(old)
  world.run(20_000)
  const successor = world.add('successor')
  const { address } = old
  world.move(old, successor.address)
  world.move(successor, address)
  start(successor, INTERNAL)
  world.run(3000)

  // A new node learns of the successor first, and of the down member by anti-entropy.
  const self = world.add('self')
  const endpoints = new EndpointParser(4)
  const addresses = new InternalAddresses('dc1', endpoints)
  world.onEvent = ({ by, event }) => {
    if (by === self.name && self.node) addresses.handleEvent(event, self.node.table)
  }
  world.start(self, [address])
  world.run(10_000)
  expect(getObservedState(world, self, old)).toBe('down')
  expect(endpoints.getRoute(address)).toBe(INTERNAL)
})

test.each([
  ['dc1', [INTERNAL]],
  ['dc2', []],
])(
  'a joiner in %s whose seeds include an unreachable internal address of dc1 reports %j as silent',
  (dc, silent) => {
    const world = new World({ seed: 4 })
    const member = world.add('member', { dc: 'dc1' })
    world.start(member)
    const value = Buffer.from(INTERNAL)
    world.sendCommand(member, { kind: 'publish', key: INTERNAL_ADDRESS_METADATA_KEY, value })
    world.run(3000)
    world.start(world.add('joiner', { dc }), [member.address, INTERNAL])
    world.run(3000)
    expect(findEvents(world, 'seed.silent').map(({ event }) => event.address)).toEqual(silent)
  },
)

test('the doctor names the internal address of a down member, within its datacenter only', () => {
  const world = new World({ seed: 3, expect: 3 })
  const hosts = ['dc1', 'dc1', 'dc2'].map((dc, i) => world.add(`n${i + 1}`, { dc }))
  const local = nth(hosts, 0)
  const member = nth(hosts, 1)
  const remote = nth(hosts, 2)
  for (const host of hosts) world.start(host, [local.address])
  const value = Buffer.from(INTERNAL)
  world.sendCommand(member, { kind: 'publish', key: INTERNAL_ADDRESS_METADATA_KEY, value })
  waitForRingRecord(world, hosts, ({ epoch }) => epoch >= 1)
  world.crash(member)
  world.run(20_000)
  const findEvidence = (host: VirtualHost): unknown =>
    diagnoseAt(world, host).find(({ code }) => code === 'node.down')?.evidence
  expect(findEvidence(local)).toMatchObject({ node: 'n2', internalAddress: INTERNAL })
  expect(findEvidence(remote)).toEqual({ node: 'n2', hostId: member.hostId, isNameShared: false })
})

test('the doctor names the internal address of a member that refuses connections there', () => {
  const { world, start } = createCluster()
  const member = start(world.add('member', { dc: 'dc1' }), INTERNAL)
  const refutation = { kind: 'refuted', by: 'self', phi: null, detail: '', time: 0 }
  const observations: MemberObservations = {
    evidence: (hostId) =>
      hostId === member.hostId ? Array.from({ length: 9 }, () => refutation) : [],
    getConnectResult: () => 'refused',
  }
  const view = getGossipView(world, nth(world.hosts, 0))
  expect(checkUnstableMembers(view, observations, 0)).toMatchObject([
    { code: 'member.unreached', evidence: { internalAddress: INTERNAL } },
  ])
})

test('a loopback internal address is rejected unless the advertised one is loopback too', async () => {
  const configuration = configurationOf({ advertiseInternal: 'localhost:7000' })
  const resolveBeside = (advertised: string) =>
    resolveInternalAddress(configuration, BOUND, advertised)
  await expect(resolveBeside(ADVERTISED)).rejects.toMatchObject({ code: 'address.refused' })
  expect(await resolveBeside('127.0.0.2:7000')).toBe('127.0.0.1:7000')
})

test('port 0 of an internal address means the bound port', async () => {
  const configuration = configurationOf({ advertiseInternal: '192.168.0.2:0' })
  expect(await resolveInternalAddress(configuration, BOUND, ADVERTISED)).toBe(INTERNAL)
})

test.each(['0.0.0.0:7946', '[::]:7946', '192.168.0.2'])(
  'the internal address %s is rejected',
  (advertiseInternal) => {
    expect(() => configurationOf({ advertiseInternal })).toThrow(RangeError)
  },
)
