/** Checks what can be decided from two consecutive ring records alone (I4, I5 and I8). */
import {
  computeMoveTransfers,
  getMovePlacements,
} from '../../../../src/cluster/plan/affected-ranges.ts'
import { getTokenRing } from '../../../../src/cluster/plan/layout.ts'
import {
  getKeyspaceLabel,
  type Move,
  type RingRecord,
} from '../../../../src/cluster/record/record.ts'
import { Placement } from '../../../../src/ring/placement.ts'
import type { Token } from '../../../../src/ring/token.ts'
import { diffPlacements } from '../../../../src/ring/transfer.ts'

export function findSuccessorViolations(before: RingRecord, after: RingRecord): string[] {
  const banned = new Set(after.banned.map(({ hostId }) => hostId))
  return [
    ...before.banned
      .filter(({ hostId }) => !banned.has(hostId))
      .map(({ name }) => `${name} unbanned`),
    ...after.members
      .filter(({ hostId }) => banned.has(hostId))
      .map(({ name }) => `${name} is back`),
    ...before.moves.flatMap((move) => checkStageTransition(move, after)),
    ...findUnstreamedReplicas(before, after),
    ...findOverlappingMovements(after),
  ]
}

/** Checks that a movement only advances to a permitted stage. */
function checkStageTransition(move: Move, after: RingRecord): string[] {
  const next = after.moves.find(({ id }) => id === move.id)?.stage ?? 'gone'
  const allowed = {
    prepare: ['prepare', 'read-new', 'gone'],
    'read-new': ['read-new', 'back', 'gone'],
    // A batch goes on without its cancelled parts.
    back: move.batch === undefined ? ['back', 'gone'] : ['back', 'gone', 'prepare'],
  }
  return allowed[move.stage].includes(next) ? [] : [`a movement from ${move.stage} to ${next}`]
}

/** Describes the new replicas in a record to which no movement has streamed the range. */
function findUnstreamedReplicas(before: RingRecord, after: RingRecord): string[] {
  const done = before.moves.filter(
    ({ id, stage }) => stage === 'read-new' && after.moves.every((move) => move.id !== id),
  )
  return before.keyspaces.flatMap((keyspace) => {
    const { name } = keyspace
    const successor = after.keyspaces.find(
      (each) => getKeyspaceLabel(each) === getKeyspaceLabel(keyspace),
    )
    if (successor === undefined) return []
    const streamedTo = done.flatMap((move) =>
      computeMoveTransfers(before, move, keyspace).map(({ target }) => target.id),
    )
    const old = new Placement(getTokenRing(before), keyspace.replication)
    const changed = [
      ...diffPlacements(old, new Placement(getTokenRing(after), successor.replication)),
    ]
    return changed.flatMap(({ replicas: { oldReplicas, newReplicas } }) =>
      newReplicas
        .filter(
          ({ id }) => oldReplicas.every((member) => member.id !== id) && !streamedTo.includes(id),
        )
        .map(({ id }) => `${id} is read from in ${name} without having streamed the range`),
    )
  })
}

/**
 * Describes ranges that are in two movements, by brute force: it compares all movements at all
 * tokens.
 */
function findOverlappingMovements(record: RingRecord): string[] {
  if (record.moves.length < 2) return []
  return record.keyspaces.flatMap((keyspace) => {
    const pairs = record.moves.map((move) => getMovePlacements(record, move, keyspace))
    const tokens = pairs
      .flat()
      .flatMap(({ ring }) => Array.from({ length: ring.size }, (_, i) => ring.tokenAt(i)))
    const isShared = tokens.some((token) => {
      const moved = pairs.filter(
        ([old, next]) => formatReplicaSet(old, token) !== formatReplicaSet(next, token),
      )
      return moved.length > 1
    })
    return isShared ? [`two movements share a range of ${keyspace.name}`] : []
  })
}

function formatReplicaSet(placement: Placement, token: Token): string {
  return placement
    .replicasOf(token)
    .map(({ id }) => id)
    .sort()
    .join()
}
