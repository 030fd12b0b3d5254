/**
 * Draws joins, failures, restarts and metadata among simulated members, and compares each member's
 * ring with one that is built from scratch.
 */
import { expect, test } from '@jest/globals'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { injectFault } from '../../simulations/engine/fault.ts'
import type { VirtualHost } from '../../simulations/engine/host.ts'
import { LibraryNode } from '../../simulations/engine/library-node.ts'
import { World } from '../../simulations/engine/world.ts'
import { getOrCompute, memoize } from '../../src/base/collections/cache.ts'
import { Random } from '../../src/base/random.ts'
import type { ClusterMember, MemberRingView } from '../../src/entry/gossip.ts'
import { networkTopologyStrategy, Placement, Ring, tokenOf } from '../../src/entry/ring.ts'
import { LiveRings } from '../../src/membership/ring/live-ring.ts'
import { sample } from '../harness/soak.ts'

const KEYS = Array.from({ length: 30 }, (_, i) => `user:${i}`)
/** The last is answered without a table, if the ring has that many members. */
const COUNTS = [1, 3, 7]

const OPTIONS = {
  filter({ metadata }: ClusterMember) {
    if (metadata['role'] === 'broken') throw new Error('broken')
    return metadata['role'] !== 'client'
  },
  id: ({ metadata, address }: ClusterMember) => metadata['slot'] ?? address,
  weight: ({ metadata }: ClusterMember) => Number(metadata['weight'] ?? 0.25),
}
const METADATA = [
  ...['client', 'broken', 'cache'].map((role) => ({ role })),
  ...['0.001', '0.5', '1', '0', 'heavy'].map((weight) => ({ weight })),
  ...['x', 'x', 'y'].map((slot) => ({ slot })),
  { slot: 'x', weight: '0.1' },
  {},
]

/** The rules of the manual, applied to a list of members. */
function buildReference(members: readonly ClusterMember[]) {
  const owners = members
    .filter((member) => !['client', 'broken'].includes(member.metadata['role'] ?? ''))
    .filter((member) => OPTIONS.weight(member) > 0)
    .sort((a, b) => (a.id < b.id ? 1 : -1))
  const byId = new Map(owners.map((member) => [OPTIONS.id(member), member]))
  const ring = Ring.of(
    [...byId].map(([id, member]) => {
      const length = Math.max(1, Math.round(128 * OPTIONS.weight(member)))
      const tokens = Array.from({ length }, (_, i) => tokenOf(`${id}#${i}`))
      return { id, dc: 'dc', rack: `${member.dc}\n${member.rack}`, tokens }
    }),
  )
  const replicas = COUNTS.map((dc) => new Placement(ring, networkTopologyStrategy({ dc })))
  return {
    answers: KEYS.map((key) => [
      byId.get(ring.ownerOfKey(key)?.id ?? ''),
      ...replicas.flatMap((each) => each.replicasOfKey(key).map(({ id }) => byId.get(id))),
    ]),
    layout: ring
      .claims()
      .map(({ id, tokens }) => `${id} ${tokens.length} ${byId.get(id)?.id}`)
      .join(),
  }
}

function listAnswers(ring: MemberRingView) {
  return KEYS.map((key) => [ring.owner(key), ...COUNTS.flatMap((count) => ring.owners(key, count))])
}

/** Compares by identity, so an outdated snapshot of the right member differs. */
function expectAnswers(ring: MemberRingView, { answers }: ReturnType<typeof buildReference>): void {
  const actual = listAnswers(ring).flat()
  const expected = answers.flat()
  expect(actual).toHaveLength(expected.length)
  expect(actual.filter((member, i) => member !== expected[i])).toEqual([])
}

/** One ring has only a listener, and the other only lookups. */
const observe = memoize(({ machine: { list } }: LibraryNode) => {
  const rings = new LiveRings(list, () => undefined)
  const previous: MemberRingView[] = []
  rings.create(OPTIONS).on('change', (change) => previous.push(change.previous))
  return {
    list,
    rings,
    ring: rings.create(OPTIONS),
    previous,
    known: buildReference(list.toArray()),
  }
})

function act(world: World, host: VirtualHost, random: Random): void {
  const { node } = host
  if (!(node instanceof LibraryNode))
    world.start(
      host,
      world.hosts.map(({ address }) => address),
    )
  else if (random.int(4) === 0)
    injectFault(world, { kind: random.pick(['crash', 'leave'] as const), nodes: [host.name] })
  else
    world.drive(host, (_, now) =>
      node.run({ kind: 'set-metadata', metadata: random.pick(METADATA) }, now),
    )
}

test.each(Array.from({ length: sample(50, 2) }, (_, i) => i + 1))(
  'a ring is always that of the listed members, with seed %d',
  async (seed) => {
    const random = Random.from(seed)
    const world = new World({ seed })
    const hosts = Array.from({ length: 9 }, (_, i) =>
      world.add(`m${i}`, { gossipOnly: true, dc: `dc${i % 2}`, rack: `r${(i % 4) >> 1}` }),
    )
    for (const host of hosts) act(world, host, random)
    const layoutByHash = new Map<string, string>()
    const hashByLayout = new Map<string, string>()
    let changes = 0
    for (let step = 0; step < 60; step++) {
      for (const host of random.sample(hosts, random.int(3))) act(world, host, random)
      world.run(random.pick([0, 5, 200, 3000]))
      const observers = hosts.flatMap(({ node }) =>
        node instanceof LibraryNode ? [observe(node)] : [],
      )
      for (const { rings } of observers) rings.notifyIfChanged()
      await nextTurn()
      for (const observer of observers) {
        const { ring, known } = observer
        const reference = buildReference(observer.list.toArray())
        expectAnswers(ring, reference)
        expect(getOrCompute(layoutByHash, ring.hash, () => reference.layout)).toBe(reference.layout)
        expect(getOrCompute(hashByLayout, reference.layout, () => ring.hash)).toBe(ring.hash)
        const events = observer.previous.splice(0)
        expect(events).toHaveLength(reference.layout === known.layout ? 0 : 1)
        for (const previous of events) expectAnswers(previous, known)
        changes += events.length
        observer.known = reference
      }
    }
    expect(changes).toBeGreaterThan(50)
  },
)
