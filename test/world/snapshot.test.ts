/**
 * Tests that a snapshot captures all of a node's state. Nodes are replaced by restored snapshots at
 * random times during a run with faults, and the run must not change.
 */
import { describe, expect, test } from '@jest/globals'
import { crc32 } from 'node:zlib'
import { at, known } from '../../src/base/assert.js'
import { Random } from '../../src/base/random.js'
import { nodeClasses, nodeFrom, snapshotOf } from '../../src/cluster/node-snapshot.js'
import type { VirtualHost } from '../../simulations/host.js'
import { World } from '../../simulations/world.js'
import { sample } from '../soak.js'
import { sourcesUnder } from '../sources.js'
import { founded } from './ring-story.js'
import { tales } from './story.js'

const SEEDS = sample([1, 2], [2])
const SPAN = 90_000
const EXCHANGES = sample(150, 50)

/** All messages and events of a run, in order. */
interface Story {
  readonly sent: string[]
  readonly told: string[]
  exchanged: number
}

/**
 * Runs six nodes on a lossy network with a pause, a crash and restart, a partition, a metadata
 * update and a leave.
 * @param exchanging whether nodes are replaced by their snapshots
 */
function play(seed: number, exchanging: boolean): Story {
  const story: Story = { sent: [], told: [], exchanged: 0 }
  const world = new World({ seed, link: { loss: 0.1, repeated: 0.05, late: 0.1 } })
  const chance = Random.from(seed).fork('exchanges')
  world.network.onSent = ({ at: time, from, to, bytes, via }) => {
    story.sent.push(`${time} ${from.name} ${to} ${via} ${crc32(bytes)}`)
  }
  const hosts = world.boot(6)
  for (let i = 0; i < EXCHANGES; i++) {
    const host = chance.pick(hosts)
    world.after(chance.between(0, SPAN), () => exchanging && exchange(host, story))
  }
  const value = new Uint8Array(900).fill(seed)
  world.after(12_000, () => world.tell(at(hosts, 1), { kind: 'publish', key: 'k', value }))
  world.after(15_000, () => world.stall(at(hosts, 2), 4000))
  world.after(20_000, () => world.crash(at(hosts, 3)))
  world.after(35_000, () => void world.start(at(hosts, 3), [at(hosts, 0).address]))
  world.after(45_000, () => {
    world.network.passes = (from, to) => hosts.indexOf(from) < 3 === hosts.indexOf(to) < 3
  })
  world.after(60_000, () => (world.network.passes = () => true))
  world.after(75_000, () => world.tell(at(hosts, 4), { kind: 'leave' }))
  world.run(SPAN)
  for (const { at: time, by, event } of world.told) {
    story.told.push(`${time} ${by} ${JSON.stringify(event)}`)
  }
  return story
}

function exchange(host: VirtualHost, story: Story): void {
  if (host.node === undefined) return
  host.node = known(nodeFrom(snapshotOf(host.node)), 'a copy')
  story.exchanged++
}

function firstDifference(
  found: readonly string[],
  expected: readonly string[],
): readonly [found: string, expected: string] | undefined {
  const length = Math.max(found.length, expected.length)
  for (let i = 0; i < length; i++) {
    if (found[i] !== expected[i]) return [found[i] ?? 'nothing', expected[i] ?? 'nothing']
  }
  return undefined
}

describe('a node', () => {
  test.each(SEEDS)(
    'behaves identically if it is repeatedly replaced by its snapshot (seed %i)',
    (seed) => {
      const plain = play(seed, false)
      const copied = play(seed, true)
      expect(copied.exchanged).toBeGreaterThan(EXCHANGES / 2)
      expect(plain.told.some((line) => line.includes('member.down'))).toBe(true)
      expect(plain.told.some((line) => line.includes('member.left'))).toBe(true)
      expect(firstDifference(copied.told, plain.told)).toBeUndefined()
      expect(firstDifference(copied.sent, plain.sent)).toBeUndefined()
    },
  )

  test('restored from a snapshot produces the same snapshot', () => {
    const world = new World({ seed: 4 })
    const [host] = world.boot(4)
    world.run(20_000)
    const bytes = snapshotOf(known(host?.node, 'a node'))
    expect(snapshotOf(known(nodeFrom(bytes), 'a copy'))).toEqual(bytes)
  })

  test('restored with a thousand queued lock requests grants the next one', () => {
    const { world, hosts } = founded(3, { seed: 6 })
    const host = at(hosts, 0)
    const claims = Array.from({ length: 1000 }, (_, i) => ({ claim: i + 1, name: 'a', note: '' }))
    world.tell(host, { kind: 'lock.acquire', claims })
    world.until(() => tales(world, 'lock.granted').length > 0, 60_000)
    host.node = nodeFrom(snapshotOf(known(host.node, 'a node')))
    world.tell(host, { kind: 'lock.release', claims: [1] })
    world.run(1000)
    expect(tales(world, 'lock.granted').map(({ event }) => event.claim)).toEqual([1, 2])
  })

  test('restored from a snapshot has the same view and evidence', () => {
    const world = new World({ seed: 5 })
    const hosts = world.boot(3)
    world.run(10_000)
    world.crash(at(hosts, 2))
    world.run(10_000)
    const node = known(hosts[0]?.node, 'a node')
    const copy = known(nodeFrom(snapshotOf(node)), 'a copy')
    const { hostId } = at(hosts, 2)
    expect(copy.view(world.now)).toEqual(node.view(world.now))
    expect(copy.evidence(hostId)).toEqual(node.evidence(hostId))
    expect(copy.evidence(hostId).length).toBeGreaterThan(1)
  })
})

test('every class in src/gossip and src/cluster is registered for snapshots', () => {
  // Planner objects live only for the duration of a call. The decode cache and the record of what
  // listeners were sent belong to the process, not to a node.
  const apart = ['src/cluster/plan/', 'src/gossip/wire/imprints.ts']
  const sources = sourcesUnder('src/gossip', 'src/cluster').filter(
    ({ path }) => !apart.some((each) => path.startsWith(each)),
  )
  const classes = /^ *(?:export )?(?:abstract )?class (\w+)/gm
  const declared = sources.flatMap(({ text }) =>
    [...text.matchAll(classes)].map(([, name = '']) => name),
  )
  expect(declared.length).toBeGreaterThan(20)
  const kept = [...Object.keys(nodeClasses), 'ToldMoves']
  expect(declared.filter((name) => !kept.includes(name))).toEqual([])
})
