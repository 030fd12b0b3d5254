/**
 * An exhaustive model of one replica that restarts during a range movement, while the ring voters
 * of the other datacenter are unreachable. It checks the argument in `datacenter-check.ts`.
 *
 * The range moves from s, a and b to n, a and b, so the restarting node s ends up removed from it.
 * Epoch 0 is before the movement, 1 is `prepare`, 2 is `read-new` and 3 is after it. A replica
 * serves a coordinator unless it has a later epoch. The invariant: every read quorum that can be
 * gathered intersects every write quorum that can be gathered.
 */
import { expect, test } from '@jest/globals'
import { at } from '../../src/base/assert.ts'
import { hasDatacenterMajority } from '../../src/cluster/changes/stale-disks/datacenter-check.ts'
import type { RingRecord } from '../../src/cluster/record/record.ts'

const S = 0
const A = 1
const B = 2
const N = 3
const PEERS = [A, B, N]
const OLD = [S, A, B]
const NEW = [N, A, B]
const READ_SETS = [OLD, OLD, NEW, NEW]
const WRITE_SETS = [[OLD], [OLD, NEW], [OLD, NEW], [NEW]]
const LAST_EPOCH = 3

/** The parts of the record that the check reads. Node n is still joining, as far as s knows. */
const RECORD = {
  members: [
    ...[S, A, B].map((node) => ({ hostId: String(node), dc: 'dc1', state: 'normal' })),
    { hostId: String(N), dc: 'dc1', state: 'joining' },
    ...['x', 'y', 'z'].map((hostId) => ({ hostId, dc: 'dc2', state: 'normal' })),
  ],
} as unknown as RingRecord

interface State {
  /** The latest chosen epoch. */
  readonly chosen: number
  /** The epoch on each node's disk. */
  readonly applied: readonly number[]
  /** The highest epoch that each node has seen s acknowledge. */
  readonly seen: readonly number[]
  /** The peers that have replied to s since its restart; null before the restart. */
  readonly replied: readonly number[] | null
  readonly isKnownStale: boolean
}

interface Scenario {
  readonly disk: 'intact' | 'stale'
  /** Whether s serves after a restart, given the peers that have replied. */
  readonly mayServe: (replied: readonly number[]) => boolean
  /** Whether the peers see each acknowledgement of s, or may all miss it. */
  readonly gossip: 'delivered' | 'lossy'
}

function listSuccessors(state: State, { disk, gossip }: Scenario): State[] {
  const { chosen, applied, seen, replied } = state
  const own = at(applied, S)
  const next: State[] = []
  const hasPassedBarrier = [OLD, NEW].every(
    (replicas) => replicas.filter((node) => at(applied, node) >= chosen).length >= 2,
  )
  if (chosen < LAST_EPOCH && hasPassedBarrier) next.push({ ...state, chosen: chosen + 1 })
  for (const node of [S, ...PEERS]) {
    const epoch = at(applied, node) + 1
    if (epoch > chosen) continue
    const isSeen = node === S && gossip === 'delivered'
    const seenAfter = isSeen ? seen.map((highest) => Math.max(highest, epoch)) : seen
    next.push({ ...state, applied: applied.with(node, epoch), seen: seenAfter })
  }
  if (replied === null) {
    for (let epoch = disk === 'stale' ? 0 : own; epoch <= own; epoch++)
      next.push({ ...state, applied: applied.with(S, epoch), replied: [] })
    return next
  }
  for (const peer of PEERS.filter((each) => !replied.includes(each)))
    next.push({
      ...state,
      replied: [...replied, peer].sort(),
      isKnownStale: state.isKnownStale || at(seen, peer) > own,
    })
  return next
}

/** Every subset of the four nodes. */
const SUBSETS = Array.from({ length: 16 }, (_, bits) =>
  [S, ...PEERS].filter((node) => (bits >> node) % 2 === 1),
)

function canMissWrite(state: State, isServing: boolean): boolean {
  const listQuorums = (epoch: number, sets: readonly (readonly number[])[]): number[][] =>
    SUBSETS.filter(
      (nodes) =>
        nodes.every((node) => at(state.applied, node) <= epoch && (node !== S || isServing)) &&
        sets.every((set) => set.filter((node) => nodes.includes(node)).length >= 2),
    )
  const epochs = Array.from({ length: state.chosen + 1 }, (_, epoch) => epoch)
  const reads = epochs.flatMap((epoch) => listQuorums(epoch, [at(READ_SETS, epoch)]))
  const writes = epochs.flatMap((epoch) => listQuorums(epoch, at(WRITE_SETS, epoch)))
  return reads.some((read) => writes.some((write) => !write.some((node) => read.includes(node))))
}

function explore(scenario: Scenario): { isSafe: boolean; servesAfterRestart: boolean } {
  const none = [0, 0, 0, 0]
  const start: State = { chosen: 0, applied: none, seen: none, replied: null, isKnownStale: false }
  const states = new Map([[JSON.stringify(start), start]])
  let isSafe = true
  let servesAfterRestart = false
  for (const state of states.values()) {
    const { replied, isKnownStale } = state
    const isServing = replied === null || (!isKnownStale && scenario.mayServe(replied))
    servesAfterRestart ||= isServing && replied !== null
    isSafe &&= !canMissWrite(state, isServing)
    for (const next of listSuccessors(state, scenario)) states.set(JSON.stringify(next), next)
  }
  return { isSafe, servesAfterRestart }
}

const immediately = (): boolean => true
const afterDatacenterCheck = (replied: readonly number[]): boolean =>
  hasDatacenterMajority(RECORD, String(S), (hostId) => replied.includes(Number(hostId)))

test('a restarted replica with an intact disk is safe without asking any peer, even if it was removed', () => {
  const result = explore({ disk: 'intact', mayServe: immediately, gossip: 'lossy' })
  expect(result).toEqual({ isSafe: true, servesAfterRestart: true })
})

test('a replica with a stale disk that serves without asking its peers lets a read miss a write', () => {
  expect(explore({ disk: 'stale', mayServe: immediately, gossip: 'delivered' }).isSafe).toBe(false)
})

test('a majority of the datacenter stops a stale disk whose later epoch it has seen', () => {
  const result = explore({ disk: 'stale', mayServe: afterDatacenterCheck, gossip: 'delivered' })
  expect(result).toEqual({ isSafe: true, servesAfterRestart: true })
})

test('no check by peers stops a stale disk whose later epoch none of them has seen', () => {
  const afterAllPeers = (replied: readonly number[]): boolean => replied.length === PEERS.length
  expect(explore({ disk: 'stale', mayServe: afterAllPeers, gossip: 'lossy' }).isSafe).toBe(false)
})
