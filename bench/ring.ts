/**
 * Measures owner and replica lookups, and the cost of building, changing and holding a ring. Other
 * libraries are measured in the same run. Figures are CPU time, best of several rounds.
 *
 *   node bench/ring.ts
 */
import { spawnSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { assertDefined } from '../src/base/assert.ts'
import { randomTokens } from '../src/ring/allocate.ts'
import type { TokenAssignment } from '../src/ring/member.ts'
import { Placement } from '../src/ring/placement.ts'
import { networkTopologyStrategy } from '../src/ring/replication.ts'
import { Ring } from '../src/ring/ring.ts'
import { formatToken } from '../src/ring/token.ts'
import { printRecord, type RecordOf } from './publish/records.ts'
import { listInstalledPeers } from './ring-peers.mjs'

const KEYS = 16384
const ROUNDS = 7
const RF3 = networkTopologyStrategy({ dc1: 3 })

function cpuMillis(): number {
  const { user, system } = process.cpuUsage()
  return (user + system) / 1000
}

/** Calls per second of CPU time, in the best round. */
function measureRate(call: (i: number) => unknown): number {
  for (let i = 0; i < 50000; i++) call(i & (KEYS - 1))
  let best = 0
  for (let round = 0; round < ROUNDS; round++) {
    const start = cpuMillis()
    let calls = 0
    let used = 0
    while (used < 60) {
      for (let i = 0; i < 2000; i++) call((calls + i) & (KEYS - 1))
      calls += 2000
      used = cpuMillis() - start
    }
    best = Math.max(best, (calls / used) * 1000)
  }
  return best
}

/** The lowest CPU time of `times` calls, in milliseconds. */
function measureMinCpu(times: number, call: (i: number) => unknown): number {
  let least = Infinity
  for (let i = 0; i < times; i++) {
    const start = cpuMillis()
    call(i)
    least = Math.min(least, cpuMillis() - start)
  }
  return least
}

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
  const build = (): unknown => peer?.make(named) ?? createWarmPlacement(all)
  // Build once first, so that one-time allocations are not attributed to the ring.
  build()
  const before = await measureHeapAfterGc()
  const retained = build()
  const after = await measureHeapAfterGc()
  console.log(retained === undefined ? '' : Math.round((after - before) / 1024))
}

/** Includes the replica table, which the first lookup builds lazily. */
function createWarmPlacement(all: readonly TokenAssignment[]): Placement {
  const placement = new Placement(Ring.of(all), RF3)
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

const texts = Array.from({ length: KEYS }, (_, i) => `user:${(i * 2654435761) % 4294967296}:${i}`)
const text = (i: number): string => texts[i] ?? ''

function benchOwnRing(nodes: number, points: number): RecordOf<'ring'> {
  const all = createTokenClaims(nodes, points)
  const own = randomTokens(Ring.of([]), points, 'zz')
  const joiner = { id: 'zz', dc: 'dc1', rack: 'r0', tokens: own }
  const ring = Ring.of(all)
  const placement = new Placement(ring, RF3)
  const grown = ring.with(joiner)
  const late = Ring.of([...all, joiner])
  return {
    system: 'murmur',
    points,
    owners: measureRate((i) => ring.ownerOfKey(text(i))),
    lists: measureRate((i) => placement.replicasOfKey(text(i))),
    build: measureMinCpu(30, () => new Placement(Ring.of(all), RF3)),
    add: measureMinCpu(100, () => new Placement(ring.with(joiner), RF3)),
    kib: Number(measureRetainedKib('ours', nodes)),
    agree: measureAgreement(
      (i) => grown.ownerOfKey(text(i))?.id,
      (i) => late.ownerOfKey(text(i))?.id,
    ),
  }
}

function benchPeers(nodes: number): RecordOf<'ring'>[] {
  return listInstalledPeers().map(({ name, version, points, make }) => {
    const all = toPeerNodes(createTokenClaims(nodes, points))
    const ring = make(all)
    const early = make(all.slice(0, -1))
    early.owner('first')
    early.add(all.at(-1)?.name ?? '')
    const late = make(all)
    const agree = name.startsWith('cassandra')
      ? 1 // The driver is given its tokens, so insertion order cannot matter.
      : measureAgreement(
          (i) => early.owner(text(i)),
          (i) => late.owner(text(i)),
        )
    const owners = measureRate((i) => ring.owner(text(i)))
    const lists = measureRate((i) => ring.replicas(text(i)))
    const build = measureMinCpu(3, () => make(all).replicas('first'))
    const add = measureMinCpu(3, (i) => {
      ring.add(`10.9.9.${i}:7946`)
      ring.replicas('first')
    })
    const kib = Number(measureRetainedKib(name, nodes))
    return { system: name, version, points, owners, lists, build, add, kib, agree }
  })
}

function measureAgreement(one: (i: number) => unknown, other: (i: number) => unknown): number {
  let same = 0
  for (let i = 0; i < KEYS; i++) if (one(i) === other(i)) same++
  return same / KEYS
}

const [, , option, ring = '', size = '100'] = process.argv
if (option === '--kept') await printRetainedKib(ring, Number(size))
else for (const row of [benchOwnRing(100, 256), ...benchPeers(100)]) printRecord('ring', row)
