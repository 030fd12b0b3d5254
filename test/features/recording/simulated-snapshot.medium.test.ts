/**
 * Tests that a snapshot captures all of a node's state. Nodes are replaced by restored snapshots at
 * random times during a run with faults, and the run must not change.
 */
import { describe, expect, test } from '@jest/globals'
import { crc32 } from 'node:zlib'
import { at, assertDefined } from '../../../src/base/assert.ts'
import { Random } from '../../../src/base/random.ts'
import {
  nodeClasses,
  deserializeNode,
  serializeNode,
} from '../../../src/features/recording/core/node-snapshot.ts'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import { World } from '../../../simulations/engine/world.ts'
import { sample } from '../../harness/soak.ts'
import { readSources } from '../../harness/sources.ts'
import { bootstrapCluster } from '../../cluster/simulated/ring-helpers.ts'
import { findEvents } from '../../gossip/simulated/cluster-helpers.ts'

const SEEDS = sample([1, 2], [2])
const DURATION_MS = 90_000
const REPLACEMENT_COUNT = sample(150, 50)

/** All messages and events of a run, in order. */
interface RunLog {
  readonly sent: string[]
  readonly events: string[]
  replacements: number
}

/**
 * Runs six nodes on a lossy network with a pause, a crash and restart, a partition, a metadata
 * update and a leave.
 * @param useSnapshots whether nodes are replaced by their snapshots
 */
function runScenario(seed: number, useSnapshots: boolean): RunLog {
  const log: RunLog = { sent: [], events: [], replacements: 0 }
  const world = new World({ seed, link: { loss: 0.1, repeated: 0.05, late: 0.1 } })
  const random = Random.from(seed).fork('exchanges')
  world.network.onSent = ({ at: time, from, to, bytes, via }) => {
    log.sent.push(`${time} ${from.name} ${to} ${via} ${crc32(bytes)}`)
  }
  const hosts = world.boot(6)
  for (let i = 0; i < REPLACEMENT_COUNT; i++) {
    const host = random.pick(hosts)
    world.after(
      random.between(0, DURATION_MS),
      () => useSnapshots && replaceWithSnapshot(host, log),
    )
  }
  const value = new Uint8Array(900).fill(seed)
  world.after(12_000, () => world.sendCommand(at(hosts, 1), { kind: 'publish', key: 'k', value }))
  world.after(15_000, () => world.stall(at(hosts, 2), 4000))
  world.after(20_000, () => world.crash(at(hosts, 3)))
  world.after(35_000, () => void world.start(at(hosts, 3), [at(hosts, 0).address]))
  world.after(45_000, () => {
    world.network.passes = (from, to) => hosts.indexOf(from) < 3 === hosts.indexOf(to) < 3
  })
  world.after(60_000, () => (world.network.passes = () => true))
  world.after(75_000, () => world.sendCommand(at(hosts, 4), { kind: 'leave' }))
  world.run(DURATION_MS)
  for (const { at: time, by, event } of world.events) {
    log.events.push(`${time} ${by} ${JSON.stringify(event)}`)
  }
  return log
}

function replaceWithSnapshot(host: VirtualHost, log: RunLog): void {
  if (host.node === undefined) return
  host.node = assertDefined(deserializeNode(serializeNode(host.node)), 'a copy')
  log.replacements++
}

function firstDifference(
  actual: readonly string[],
  expected: readonly string[],
): readonly [found: string, expected: string] | undefined {
  const length = Math.max(actual.length, expected.length)
  for (let i = 0; i < length; i++) {
    if (actual[i] !== expected[i]) return [actual[i] ?? 'nothing', expected[i] ?? 'nothing']
  }
  return undefined
}

describe('a node', () => {
  test.each(SEEDS)(
    'behaves identically if it is repeatedly replaced by its snapshot (seed %i)',
    (seed) => {
      const plain = runScenario(seed, false)
      const withSnapshots = runScenario(seed, true)
      expect(withSnapshots.replacements).toBeGreaterThan(REPLACEMENT_COUNT / 2)
      expect(plain.events.some((line) => line.includes('member.down'))).toBe(true)
      expect(plain.events.some((line) => line.includes('member.left'))).toBe(true)
      expect(firstDifference(withSnapshots.events, plain.events)).toBeUndefined()
      expect(firstDifference(withSnapshots.sent, plain.sent)).toBeUndefined()
    },
  )

  test('restored from a snapshot produces the same snapshot', () => {
    const world = new World({ seed: 4 })
    const [host] = world.boot(4)
    world.run(20_000)
    const bytes = serializeNode(assertDefined(host?.node, 'a node'))
    expect(serializeNode(assertDefined(deserializeNode(bytes), 'a copy'))).toEqual(bytes)
  })

  test('restored with a thousand queued lock requests grants the next one', () => {
    const { world, hosts } = bootstrapCluster(3, { seed: 6 })
    const host = at(hosts, 0)
    const claims = Array.from({ length: 1000 }, (_, i) => ({ claim: i + 1, name: 'a', note: '' }))
    world.sendCommand(host, { kind: 'lock.acquire', claims })
    world.until(() => findEvents(world, 'lock.granted').length > 0, 60_000)
    host.node = deserializeNode(serializeNode(assertDefined(host.node, 'a node')))
    world.sendCommand(host, { kind: 'lock.release', claims: [1] })
    world.run(1000)
    expect(findEvents(world, 'lock.granted').map(({ event }) => event.claim)).toEqual([1, 2])
  })

  test('restored from a snapshot has the same view and evidence', () => {
    const world = new World({ seed: 5 })
    const hosts = world.boot(3)
    world.run(10_000)
    world.crash(at(hosts, 2))
    world.run(10_000)
    const node = assertDefined(hosts[0]?.node, 'a node')
    const copy = assertDefined(deserializeNode(serializeNode(node)), 'a copy')
    const { hostId } = at(hosts, 2)
    expect(copy.view(world.now)).toEqual(node.view(world.now))
    expect(copy.evidence(hostId)).toEqual(node.evidence(hostId))
    expect(copy.evidence(hostId).length).toBeGreaterThan(1)
  })
})

test('every class of a node is registered for snapshots', () => {
  // Planner objects live only for the duration of a call. The decode cache and the record of what
  // listeners were sent belong to the process, not to a node.
  const excludedPaths = ['src/cluster/plan/', 'src/gossip/wire/decode-cache.ts']
  const folders = ['gossip', 'cluster', 'locks', 'reports', 'stops', 'node']
  const sources = readSources(...folders.map((name) => `src/${name}`)).filter(
    ({ path }) => !excludedPaths.some((each) => path.startsWith(each)),
  )
  const classes = /^ *(?:export )?(?:abstract )?class (\w+)/gm
  const declared = sources.flatMap(({ text }) =>
    [...text.matchAll(classes)].map(([, name = '']) => name),
  )
  expect(declared.length).toBeGreaterThan(20)
  // `SafeStop` belongs to the agent, and is no part of a node's state.
  const registered = [...Object.keys(nodeClasses), 'MoveNotifier', 'SafeStop']
  expect(declared.filter((name) => !registered.includes(name))).toEqual([])
})
