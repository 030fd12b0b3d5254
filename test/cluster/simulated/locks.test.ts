/** Tests locks on complete nodes in the simulated network. */
import { expect, jest, test } from '@jest/globals'
import { assertDefined } from '../../../src/base/assert.ts'
import type { LockOutbox } from '../../../src/locks/lock-outbox.ts'
import { injectFault } from '../../../simulations/engine/fault.ts'
import { bootstrapCluster, healPartition, partitionHosts } from './ring-helpers.ts'
import { LockClients } from './lock-clients.ts'
import { nth } from '../../gossip/simulated/cluster-helpers.ts'

const YEAR_MS = 365 * 86_400_000

/** Bootstraps three nodes and runs until their lock voters are ready. */
function createLockCluster() {
  const { world, hosts } = bootstrapCluster(3, { seed: 11 })
  const clients = new LockClients(world)
  world.run(2000)
  return {
    world,
    hosts,
    clients,
    first: nth(hosts, 0),
    second: nth(hosts, 1),
    third: nth(hosts, 2),
  }
}

test('a free lock is granted, and a second request waits for its release', () => {
  const { world, clients, first, second } = createLockCluster()
  const request = clients.acquire(first, 'nightly')
  clients.waitForGrant(request)
  const competingRequest = clients.acquire(second, 'nightly')
  world.run(5000)
  expect(clients.getFencingToken(competingRequest)).toBeUndefined()
  clients.release(first, request)
  expect(clients.waitForGrant(competingRequest)).toBeLessThan(100)
  expect(clients.getFencingToken(competingRequest)).toBeGreaterThan(1)
})

test('a crashed host keeps its locks until its TTL expires', () => {
  const { world, clients, first, third } = createLockCluster()
  const request = clients.acquire(third, 'doc')
  clients.waitForGrant(request)
  world.run(7000)
  const competingRequest = clients.acquire(first, 'doc')
  world.run(1000)
  world.crash(third)
  const elapsedMs = clients.waitForGrant(competingRequest)
  expect(elapsedMs).toBeGreaterThan(5000)
  expect(elapsedMs).toBeLessThan(11_000)
})

test('an agent that releases a lock while it is cut off falls nearly silent, and the lock is free afterwards', () => {
  const { world, clients, first, second } = createLockCluster()
  const request = clients.acquire(first, 'doc')
  clients.waitForGrant(request)
  partitionHosts(world, [first])
  clients.release(first, request)
  world.run(60_000)
  const node = assertDefined(first.node, 'it runs')
  const { outbox } = Reflect.get(Reflect.get(node, 'locks') as object, 'proposer') as {
    outbox: LockOutbox
  }
  const spies = [jest.spyOn(outbox, 'sendMessage'), jest.spyOn(outbox, 'broadcastRequest')]
  world.run(60_000)
  expect(spies.reduce((sum, spy) => sum + spy.mock.calls.length, 0)).toBeLessThan(30)
  healPartition(world)
  clients.waitForGrant(clients.acquire(second, 'doc'))
})

test('a lock is granted by voters whose disks are slow', () => {
  const { world, hosts, clients, first } = createLockCluster()
  const nodes = hosts.map(({ name }) => name)
  injectFault(world, { kind: 'slow disk', nodes, maxLatency: 5000, span: 60_000 })
  const requests = Array.from({ length: 20 }, (_, i) => clients.acquire(first, `slow ${i}`))
  for (const request of requests) clients.waitForGrant(request)
})

test('a request in a minority partition reports the missing majority, and is granted after the partition heals', () => {
  const { world, clients, second } = createLockCluster()
  partitionHosts(world, [second])
  const request = clients.acquire(second, 'alone')
  world.run(3000)
  const events = clients.events.map(({ event }) => event)
  expect(events).toContainEqual(expect.objectContaining({ claim: request, why: 'majority' }))
  healPartition(world)
  clients.waitForGrant(request)
})

test('a holder that starts a new generation has time to stop before its lock is granted again', () => {
  const { world, hosts } = bootstrapCluster(3, { seed: 12 })
  const clients = new LockClients(world)
  const holder = nth(hosts, 0)
  const waiter = nth(hosts, 1)
  const request = clients.acquire(holder, 'doc')
  clients.waitForGrant(request)
  const competingRequest = clients.acquire(waiter, 'doc')
  world.run(1000)
  world.sendCommand(holder, { kind: 'rejoin' })
  expect(world.until(() => clients.getFencingToken(request) === undefined, 5000, 1)).toBeDefined()
  expect(clients.waitForGrant(competingRequest)).toBeGreaterThan(90)
})

test('a holder whose session expired during a pause emits lock.lost at once, even on a rejected command', () => {
  const { world, hosts } = bootstrapCluster(3, { seed: 13 })
  const clients = new LockClients(world)
  const holder = nth(hosts, 0)
  const request = clients.acquire(holder, 'doc')
  clients.waitForGrant(request)
  world.stall(holder, 20_000)
  world.run(15_000)
  const invalidCommand = {
    kind: 'lock.acquire',
    claims: [{ claim: 9, name: '', note: '' }],
  } as const
  const effects = assertDefined(holder.node, 'it runs').command(invalidCommand, world.now)
  const events = effects.flatMap((effect) => (effect.kind === 'event' ? [effect.event.kind] : []))
  expect(events.sort()).toEqual(['command.refused', 'health.changed', 'lock.lost', 'node.stalled'])
})

test.each(['while it runs', 'before a restart'])(
  'an agent whose clock was years ahead can acquire locks after it is corrected %s',
  (when) => {
    const { world, hosts } = bootstrapCluster(1, { seed: 14 })
    const clients = new LockClients(world)
    const host = nth(hosts, 0)
    world.crash(host)
    world.setClock(host, 2 * YEAR_MS)
    world.start(host)
    world.run(100)
    clients.waitForGrant(clients.acquire(host, 'early'))
    if (when === 'before a restart') {
      world.sendCommand(host, { kind: 'lock.end' })
      world.run(100)
      world.crash(host)
    }
    world.setClock(host, 0)
    if (host.node === undefined) world.start(host)
    world.run(100)
    clients.waitForGrant(clients.acquire(host, 'late'))
  },
)
