/**
 * Tests that lock state is bounded: released locks leave no state behind, and a client that never
 * releases its locks hits a limit.
 */
import { expect, test } from '@jest/globals'
import { sample } from '../harness/soak.ts'
import { LockCluster, LEASE_TTL_MS } from './lock-cluster.ts'

/** Counts the entries of all collections reachable from a value. */
function countEntries(value: unknown, seen = new Set<unknown>()): number {
  if (typeof value !== 'object' || value === null || ArrayBuffer.isView(value)) return 0
  if (seen.has(value)) return 0
  seen.add(value)
  if (value instanceof Map)
    return value.size + sumEntries([...value.keys(), ...value.values()], seen)
  if (value instanceof Set || Array.isArray(value)) {
    const all: unknown[] = [...value]
    return all.length + sumEntries(all, seen)
  }
  return sumEntries(Object.values(value), seen)
}

function sumEntries(values: readonly unknown[], seen: Set<unknown>): number {
  return values.reduce<number>((total, each) => total + countEntries(each, seen), 0)
}

/** Counts only the lock state of a node, excluding the simulator's own state. */
function countLockEntries(cluster: LockCluster, name: string): number {
  return countEntries(cluster.host(name).node?.locks)
}

test('lock names that are used once do not accumulate in memory or on disk', () => {
  const locksPerRound = 1000
  const rounds = sample(1000, 15)
  const cluster = new LockCluster(2, 1)
  const { world } = cluster
  const entryCounts: number[] = []
  let releasedCount = 0
  world.onEvent = ({ event }) => {
    if (event.kind === 'lock.released') releasedCount++
  }
  for (let round = 0; round < rounds; round++) {
    const claims = Array.from({ length: locksPerRound }, (_, i) => {
      const claim = round * locksPerRound + i + 1
      return { claim, name: `job ${claim}`, note: '' }
    })
    world.sendCommand(cluster.host('n2'), { kind: 'lock.acquire', claims })
    world.run(50)
    world.sendCommand(cluster.host('n2'), {
      kind: 'lock.release',
      claims: claims.map(({ claim }) => claim),
    })
    world.run(50)
    if (round % 5 === 4)
      entryCounts.push(countLockEntries(cluster, 'n1') + countLockEntries(cluster, 'n2'))
  }
  expect(releasedCount).toBe(rounds * locksPerRound)
  // The last registers are deleted with the next write, or after a second.
  world.run(2000)
  expect(cluster.host('n1').disk.size).toBeLessThan(10)
  // Memory grows at first, because up to a few thousand free registers are cached.
  expect(entryCounts.at(-1)).toBeLessThan(1.1 * (entryCounts[1] ?? 0))
  expect(entryCounts.at(-1)).toBeLessThan(20_000)
})

test('lock requests above the per-agent limit are rejected, and leaked locks are freed when the agent crashes', () => {
  const cluster = new LockCluster(4, 3)
  const { world } = cluster
  const leakedClaims = Array.from({ length: sample(5000, 1000) }, (_, i) =>
    cluster.acquire('n4', `leak ${i}`),
  )
  world.run(5000)
  const granted = world.events.filter(({ event }) => event.kind === 'lock.granted')
  expect(granted).toHaveLength(leakedClaims.length)
  const excessClaims = Array.from({ length: 200_000 }, (_, i) => ({
    claim: -i,
    name: 'more',
    note: '',
  }))
  const why = cluster
    .host('n4')
    .node?.locks.command({ kind: 'lock.acquire', claims: excessClaims }, 0)
  expect(why).toMatch(/200000/)
  const waitingClaim = cluster.acquire('n2', 'leak 0')
  world.run(3 * LEASE_TTL_MS)
  expect(cluster.eventsFor('lock.granted', waitingClaim)).toEqual([])
  world.crash(cluster.host('n4'))
  cluster.waitForGrant(waitingClaim, 2 * LEASE_TTL_MS)
  cluster.waitForGrant(cluster.acquire('n1', 'leak 1'), LEASE_TTL_MS)
})
