/**
 * A node caches its next deadline and skips recomputing it after steps that cannot change it. This
 * file checks the cached value against a full recomputation, and what a node that misses it defers.
 */
import { expect, jest, test } from '@jest/globals'
import type { SentMessage } from '../../../simulations/engine/network.js'
import { World } from '../../../simulations/engine/world.js'
import { assertDefined } from '../../../src/base/assert.js'
import { RingConsensus } from '../../../src/cluster/changes/ring-consensus.js'
import { encodeRingMessage, isRingMessage } from '../../../src/cluster/changes/wire/message.js'
import { nth } from '../../gossip/simulated/cluster-helpers.js'
import { bootstrapCluster, createShopKeyspace } from './ring-helpers.js'

const SEED = 20_261_126

test(`a node's cached wake-up time always equals its earliest deadline (seed ${SEED})`, () => {
  const world = new World({ seed: SEED, link: { loss: 0.1 }, expect: 3, tokens: 4 })
  let steps = 0
  world.onStep = ({ name, node }) => {
    if (node === undefined) return
    steps++
    if (node.wakeAt !== node.deadline)
      throw new Error(`${name} at ${world.now}: ${node.wakeAt}, found ${node.deadline}`)
  }
  const hosts = world.boot(7)
  const victim = nth(hosts, 1)
  const slow = nth(hosts, 2)
  const leavingNode = nth(hosts, 3)
  world.run(5000)
  world.sendCommand(nth(hosts, 0), { kind: 'publish', key: 'colour', value: new Uint8Array([7]) })
  world.crash(victim)
  world.stall(slow, 2500)
  world.run(15_000)
  world.start(victim, world.seedsOf(victim))
  world.sendCommand(leavingNode, { kind: 'leave' })
  world.run(15_000)
  expect(steps).toBeGreaterThan(1000)
})

test('a node that is behind its timers runs the ring once for all waiting gossip (seed 1)', () => {
  const { world, hosts } = bootstrapCluster(5, { seed: 1 })
  world.run(5000)
  const late = nth(hosts, 0)
  world.stall(late, 4000)
  const tick = jest.spyOn(RingConsensus.prototype, 'tick')
  let ticks = 0
  world.onStep = (host) => {
    if (host === late) ticks += tick.mock.calls.length
    tick.mockClear()
  }
  for (const host of hosts.slice(3)) world.sendCommand(host, { kind: 'leave' })
  world.run(4000)
  tick.mockRestore()
  expect(ticks).toBe(1)
  expect(late.node?.wakeAt).toBeGreaterThan(world.now)
})

test('a late node runs its deferred tick before it handles a ring message (seed 1)', () => {
  const { world, hosts } = bootstrapCluster(5, { seed: 1 })
  world.run(5000)
  const late = nth(hosts, 2)
  const node = assertDefined(late.node, 'the running node')
  const waiting: SentMessage[] = []
  world.network.onSent = (sent) => {
    if (sent.to === late.address) waiting.push(sent)
  }
  world.stall(late, 60_000)
  world.sendCommand(nth(hosts, 4), { kind: 'rejoin' })
  world.run(500)
  createShopKeyspace(world, hosts.toSpliced(2, 1))
  const gossip = waiting.filter(({ via }) => via === 'datagram')
  const ringMessage = assertDefined(
    waiting.find(({ bytes, via }) => via === 'stream' && isRingMessage(bytes)),
    'a ring message',
  )

  const tick = jest.spyOn(RingConsensus.prototype, 'tick')
  const receive = jest.spyOn(RingConsensus.prototype, 'receive')
  const deliver = ({ from, bytes, via }: SentMessage, i: number): void =>
    void node.receive(from.address, bytes, via, world.now + i)
  gossip.forEach(deliver)
  expect(node.wakeAt).toBe(0)
  tick.mockClear()
  deliver(ringMessage, gossip.length)
  const [firstTick = Infinity] = tick.mock.invocationCallOrder
  const [receipt = 0] = receive.mock.invocationCallOrder
  jest.restoreAllMocks()
  expect(firstTick).toBeLessThan(receipt)
})

test('a late node does not run its deferred tick when gossip has stored a member (seed 1)', () => {
  const { world, hosts } = bootstrapCluster(3, { seed: 1 })
  world.run(5000)
  const late = nth(hosts, 0)
  const node = assertDefined(late.node, 'the running node')
  const waiting: SentMessage[] = []
  world.network.onSent = (sent) => {
    if (sent.to === late.address && sent.via === 'datagram') waiting.push(sent)
  }
  world.stall(late, 60_000)
  world.sendCommand(nth(hosts, 2), { kind: 'leave' })
  world.run(2000)
  const writes = waiting
    .flatMap(({ from, bytes, via }) => node.receive(from.address, bytes, via, world.now))
    .filter((effect) => effect.kind === 'persist')
  expect(writes.length).toBeGreaterThan(0)
  const tick = jest.spyOn(RingConsensus.prototype, 'tick')
  for (const { ticket } of writes) node.stored(ticket, true, world.now)
  const ticks = [tick.mock.calls.length]
  node.wake(world.now)
  ticks.push(tick.mock.calls.length)
  tick.mockRestore()
  expect(ticks).toEqual([0, 1])
})

test('a late node runs the ring once for all waiting reports, closed connections and metadata (seed 1)', () => {
  const { world, hosts } = bootstrapCluster(3, { seed: 1 })
  world.run(5000)
  const node = assertDefined(nth(hosts, 0).node, 'the running node')
  const { hostId: sender, address } = nth(hosts, 1)
  const { digest, record } = assertDefined(node.record, 'a record')
  const head = {
    sender,
    clusterId: node.ringView().clusterId,
    epoch: record.epoch,
    digest,
    voteCount: 0,
  }
  const body = { kind: 'voterState', generation: 0, requestsHash: 0 } as const
  const report = assertDefined(encodeRingMessage({ head, body }), 'a message')
  const now = node.wakeAt + 1
  const tick = jest.spyOn(RingConsensus.prototype, 'tick')
  for (let i = 0; i < 3; i++) {
    node.receive(address, report, 'stream', now)
    node.closed('10.9.9.9:7946', 'lost', now)
    node.command({ kind: 'publish', key: 'colour', value: Uint8Array.of(i) }, now)
  }
  const ticks = [tick.mock.calls.length]
  node.wake(now)
  ticks.push(tick.mock.calls.length)
  tick.mockRestore()
  expect(ticks).toEqual([0, 1])
})
