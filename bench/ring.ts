/**
 * Measures owner and replica lookups, and the cost of building, changing and holding a ring. Other
 * libraries are measured in the same run. Figures are CPU time, the median of several rounds. The
 * libraries take turns in the rounds of lookups, so that a busy moment harms all alike.
 *
 *   node bench/ring.ts
 */
import { spawnSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { assertDefined, at } from '../src/base/assert.ts'
import { randomTokens } from '../src/ring/allocate.ts'
import type { TokenAssignment } from '../src/ring/member.ts'
import { Placement } from '../src/ring/placement.ts'
import { networkTopologyStrategy } from '../src/ring/replication.ts'
import { Ring } from '../src/ring/ring.ts'
import { formatToken } from '../src/ring/token.ts'
import { measureCpu, measureRates, texts, type Lookup } from './lookups.ts'
import { printRecord, type RecordOf } from './publish/records.ts'
import { listInstalledPeers } from './ring-peers.mjs'

const RF3 = networkTopologyStrategy({ dc1: 3 })

async function measureHeapAfterGc(): Promise<number> {
  const collectGarbage = assertDefined(globalThis.gc, 'gc() of `node --expose-gc`')
  for (let i = 0; i < 4; i++) {
    collectGarbage()
    await new Promise((done) => setTimeout(done, 30))
  }
  const { heapUsed, arrayBuffers } = process.memoryUsage()
  return heapUsed + arrayBuffers
}

/** Memory that a ring retains, measured in a fresh process. */
function measureRetainedKib(ring: string, nodes: number): string {
  const file = fileURLToPath(import.meta.url)
  const args = [...process.execArgv, '--expose-gc', file, '--kept', ring, String(nodes)]
  return spawnSync(process.execPath, args, { encoding: 'utf8' }).stdout.trim()
}

async function printRetainedKib(name: string, nodes: number): Promise<void> {
  const peer = listInstalledPeers().find((one) => one.name === name)
  const points = peer?.points ?? 256
  const all = createTokenClaims(nodes, points)
  const named = toPeerNodes(all)
  const build = (): unknown => peer?.make(named) ?? createWarmPlacement(Ring.of(all))
  // Build once first, so that one-time allocations are not attributed to the ring.
  build()
  const before = await measureHeapAfterGc()
  const retained = build()
  const after = await measureHeapAfterGc()
  console.log(retained === undefined ? '' : Math.round((after - before) / 1024))
}

/** Includes the replica table, which the first lookup builds lazily. */
function createWarmPlacement(ring: Ring): Placement {
  const placement = new Placement(ring, RF3)
  placement.replicasAt(0)
  return placement
}

function toPeerNodes(
  all: readonly TokenAssignment[],
): { name: string; rack: string; tokens: string[] }[] {
  return all.map(({ id, rack, tokens }) => ({ name: id, rack, tokens: tokens.map(formatToken) }))
}

function createTokenClaims(nodes: number, tokens: number): TokenAssignment[] {
  const empty = Ring.of([])
  return Array.from({ length: nodes }, (_, i) => ({
    id: `10.0.${i >> 8}.${i & 255}:7946`,
    dc: 'dc1',
    rack: `r${i % 3}`,
    tokens: randomTokens(empty, tokens, `n${i}`),
  }))
}

const longTexts = texts.map((text) => text.padEnd(75, '/profile'))
const cyrillicTexts = texts.map((text) => text.replace('user', 'пользователь'))

/** A library's lookups, and its other figures. */
interface Subject {
  readonly owner: Lookup
  readonly replicas: Lookup
  readonly record: Omit<RecordOf<'ring'>, 'owners' | 'longOwners' | 'cyrillicOwners' | 'lists'>
}

function benchOwnRing(nodes: number, points: number): Subject {
  const all = createTokenClaims(nodes, points)
  const own = randomTokens(Ring.of([]), points, 'zz')
  const joiner = { id: 'zz', dc: 'dc1', rack: 'r0', tokens: own }
  const ring = Ring.of(all)
  const placement = new Placement(ring, RF3)
  const grown = ring.with(joiner)
  const late = Ring.of([...all, joiner])
  return {
    owner: (key) => ring.ownerOfKey(key),
    replicas: (key) => placement.replicasOfKey(key),
    record: {
      system: 'murmur',
      points,
      build: measureCpu(31, () => createWarmPlacement(Ring.of(all))),
      add: measureCpu(31, () => createWarmPlacement(ring.with(joiner))),
      kib: Number(measureRetainedKib('ours', nodes)),
      agree: measureAgreement(
        (key) => grown.ownerOfKey(key)?.id,
        (key) => late.ownerOfKey(key)?.id,
      ),
    },
  }
}

function benchPeers(nodes: number): Subject[] {
  return listInstalledPeers().map(({ name, version, points, make }) => {
    const all = toPeerNodes(createTokenClaims(nodes, points))
    const { owner, replicas } = make(all)
    const early = make(all.slice(0, -1))
    early.owner('first')
    early.add(all.at(-1)?.name ?? '')
    const late = make(all)
    const agree = name.startsWith('cassandra')
      ? 1 // The driver is given its tokens, so insertion order cannot matter.
      : measureAgreement(early.owner, late.owner)
    const build = measureCpu(5, () => make(all).replicas('first'))
    const add = measureCpu(5, (i) => {
      late.add(`10.9.9.${i}:7946`)
      late.replicas('first')
    })
    const kib = Number(measureRetainedKib(name, nodes))
    return { owner, replicas, record: { system: name, version, points, build, add, kib, agree } }
  })
}

function measureAgreement(one: Lookup, other: Lookup): number {
  return texts.filter((key) => one(key) === other(key)).length / texts.length
}

function printRecords(subjects: readonly Subject[]): void {
  const measure = (lookup: 'owner' | 'replicas', keys: readonly string[]): number[] =>
    measureRates(
      subjects.map((subject) => subject[lookup]),
      keys,
    )
  const owners = measure('owner', texts)
  const lists = measure('replicas', texts)
  const longOwners = measure('owner', longTexts)
  const cyrillicOwners = measure('owner', cyrillicTexts)
  for (const [i, { record }] of subjects.entries())
    printRecord('ring', {
      ...record,
      owners: at(owners, i),
      lists: at(lists, i),
      longOwners: at(longOwners, i),
      cyrillicOwners: at(cyrillicOwners, i),
    })
}

const [, , option, ring = '', size = '100'] = process.argv
if (option === '--kept') await printRetainedKib(ring, Number(size))
else printRecords([benchOwnRing(100, 256), ...benchPeers(100)])
