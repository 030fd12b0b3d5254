/**
 * Checks the conflict test for concurrent range movements by brute force: tries every completion
 * order and compares the replicas of every range after each step.
 */
import { expect, test } from '@jest/globals'
import { assertDefined } from '../../src/base/assert.ts'
import { Random } from '../../src/base/random.ts'
import { findConflictingMoves } from '../../src/cluster/plan/affected-ranges.ts'
import { applyRingChanges } from '../../src/cluster/plan/layout.ts'
import type { Member } from '../../src/ring/member.ts'
import { Placement } from '../../src/ring/placement.ts'
import { networkTopologyStrategy, type Replication } from '../../src/ring/replication.ts'
import { Ring, type PendingChange } from '../../src/ring/ring.ts'
import type { Token } from '../../src/ring/token.ts'
import { sample } from '../harness/soak.ts'

function drawRing(random: Random, nodes: number, racks: number): Ring {
  return Ring.of(
    Array.from({ length: nodes }, (_, i) => ({
      id: `n${i}`,
      dc: 'dc1',
      rack: `rack${i % racks}`,
      tokens: drawTokens(random, 1 + random.int(2)),
    })),
  )
}

function drawTokens(random: Random, count: number): Token[] {
  return Array.from({ length: count }, () => ({ hi: random.bits() | 0, lo: random.bits() }))
}

function drawChange(random: Random, ring: Ring, index: number, racks: number): PendingChange {
  const id = `n${random.int(ring.members.length)}`
  const rack = `rack${random.int(racks + 1)}`
  switch (random.int(4)) {
    case 0:
      return { kind: 'leave', id }
    case 1:
      return { kind: 'move', id, tokens: drawTokens(random, 1) }
    case 2:
      return { kind: 'replace', id, by: { ...findMember(ring, id), id: `r${index}` } }
    default: {
      const assignment = { id: `j${index}`, dc: 'dc1', rack, tokens: drawTokens(random, 1) }
      return { kind: 'join', claim: assignment }
    }
  }
}

/** Used for replacements, which take the rack of the node that they replace. */
function findMember(ring: Ring, id: string): Member {
  return assertDefined(
    ring.members.find((member) => member.id === id),
    id,
  )
}

function listPermutations<T>(list: readonly T[]): T[][] {
  if (list.length === 0) return [[]]
  return list.flatMap((first) =>
    listPermutations(list.filter((other) => other !== first)).map((rest) => [first, ...rest]),
  )
}

function formatReplicas(placement: Placement, token: Token): string {
  const members = placement.replicasOf(token)
  return members
    .map(({ id }) => id)
    .sort()
    .join()
}

/**
 * Whether two movements affect the same range, or a range ever has replicas other than its initial
 * ones or those after the single movement that affects it.
 */
function hasInterference(
  ring: Ring,
  replication: Replication,
  changes: readonly PendingChange[],
  tokens: readonly Token[],
): boolean {
  const first = new Placement(ring, replication)
  const afterSingleChange = changes.map(
    (change) => new Placement(applyRingChanges(ring, [change]), replication),
  )
  const states = listPermutations(changes).flatMap((order) => {
    let current = ring
    return order.map((change, i) => {
      current = applyRingChanges(current, [change])
      return { done: order.slice(0, i + 1), placement: new Placement(current, replication) }
    })
  })
  return tokens.some((token) => {
    const before = formatReplicas(first, token)
    const affecting = afterSingleChange.flatMap((placement, i) => {
      const then = formatReplicas(placement, token)
      return then === before ? [] : [{ change: changes[i], then }]
    })
    if (affecting.length > 1) return true
    const [only] = affecting
    return states.some(({ done, placement }) => {
      const isMoved = only !== undefined && done.some((change) => change === only.change)
      return formatReplicas(placement, token) !== (isMoved ? only.then : before)
    })
  })
}

test('non-conflicting movements can finish in any order, and no range is affected by more than one', () => {
  let independentCount = 0
  let conflictCount = 0
  for (let seed = 0; seed < sample(700, 300); seed++) {
    const random = Random.from(seed)
    const racks = 1 + random.int(3)
    const ring = drawRing(random, 3 + random.int(20), racks)
    const replication = networkTopologyStrategy({ dc1: 1 + random.int(3) })
    const count = 2 + random.int(2)
    const changes = Array.from({ length: count }, (_, i) => drawChange(random, ring, i, racks))
    const ids = changes.map((change) => (change.kind === 'join' ? change.claim.id : change.id))
    if (new Set(ids).size < ids.length) continue
    const moves = changes.map((change) => [change])
    if (findConflictingMoves(ring, [replication], moves) !== undefined) {
      conflictCount++
      continue
    }
    independentCount++
    const joinTokens = changes.flatMap((change) =>
      change.kind === 'join' ? change.claim.tokens : [],
    )
    const tokens = [...Array.from({ length: ring.size }, (_, i) => ring.tokenAt(i)), ...joinTokens]
    if (hasInterference(ring, replication, changes, tokens)) throw new Error(`seed ${seed}`)
  }
  // Both outcomes must occur often enough for the test to be meaningful.
  expect(independentCount).toBeGreaterThan(50)
  expect(conflictCount).toBeGreaterThan(50)
})
