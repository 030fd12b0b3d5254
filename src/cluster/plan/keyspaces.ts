/** Plans requests to create, alter and drop a keyspace. */
import type { AdvisedStep } from '../../base/text/advice.ts'
import {
  describeReplication,
  listReplicationFactors,
  formatReplicationOption,
  type Replication,
} from '../../ring/replication.ts'
import { isTieBreaker, type RingRecord } from '../record/record.ts'
import { findConflictingMoves, losesLastReplica } from './affected-ranges.ts'
import { sortUnique } from '../../base/collections/sort-unique.ts'
import { startMove, findGroupsWithoutQuorum, getMoveValues } from './stages.ts'
import { findBalanceKeyspace, getRingChanges, getTokenRing } from './layout.ts'
import { createMove } from './membership.ts'
import { listUnmentionedDatacenters, withZeroFactors } from './omitted-datacenters.ts'
import { rememberDrop } from './past-drops.ts'
import { withBalanceKeyspace } from './setting-changes.ts'
import {
  createCommandStep,
  acceptChange,
  rejectWithReason,
  noEffect,
  deferChange,
  type RequestDecision,
} from './step.ts'

/**
 * The planner compares every range under each replication, so its work grows with the number of
 * keyspaces.
 */
export const MAX_KEYSPACES = 256

export function planCreateKeyspace(
  record: RingRecord,
  name: string,
  replication: Replication,
): RequestDecision {
  const existing = record.keyspaces.find((keyspace) => keyspace.name === name)
  if (existing !== undefined) {
    const same = describeReplication(existing.replication) === describeReplication(replication)
    if (same) return noEffect({ code: 'keyspace.exists', keyspace: name })
    const unmentioned = listUnmentionedDatacenters(record, existing.replication, replication)
    return rejectWithReason(
      {
        code: 'keyspace.conflict',
        keyspace: name,
        replication: describeReplication(existing.replication),
      },
      keyspaceCommand(
        'to change its replication',
        'alter',
        name,
        withZeroFactors(replication, unmentioned),
      ),
      'Or choose another name',
    )
  }
  if (record.keyspaces.length >= MAX_KEYSPACES)
    return rejectWithReason(
      { code: 'keyspace.limit', limit: MAX_KEYSPACES },
      'Drop a keyspace first.',
    )
  const unknown = rejectUnknownDatacenter(record, replication)
  if (unknown !== undefined) return unknown
  const moves = record.moves.map((move) => getRingChanges(record, move))
  if (findConflictingMoves(getTokenRing(record), [replication], moves) !== undefined)
    return deferChange({ code: 'wait.overlapping-keyspace' }, record.moves[0]?.id)
  const created = { name, replication, born: record.epoch + 1 }
  const keyspaces = [...record.keyspaces, created]
  keyspaces.sort((a, b) => (a.name < b.name ? -1 : 1))
  const next = { ...record, keyspaces }
  // With one or two replicas, a quorum needs every replica, including a dead node that is being
  // removed. Creating the keyspace now would stall that removal.
  const blockingRemoval = record.moves.find(
    (move) => findGroupsWithoutQuorum(next, move).length > 0,
  )
  if (blockingRemoval !== undefined)
    return deferChange(
      { code: 'wait.keyspace-without-quorum', move: getMoveValues(record, blockingRemoval) },
      blockingRemoval.id,
    )
  const emptyingMove = record.moves.find((move) => losesLastReplica(record, move, created))
  if (emptyingMove !== undefined)
    return deferChange(
      { code: 'wait.keyspace-without-replica', move: getMoveValues(record, emptyingMove) },
      emptyingMove.id,
    )
  return acceptChange(next, {
    code: 'keyspace.created',
    keyspace: name,
    replication: describeReplication(replication),
  })
}

/**
 * Changes the replication through a movement, so that new replicas stream their ranges before they
 * serve reads.
 */
export function planAlterKeyspace(
  record: RingRecord,
  id: string,
  name: string,
  replication: Replication,
): RequestDecision {
  const existing = record.keyspaces.find((keyspace) => keyspace.name === name)
  if (existing === undefined)
    return rejectWithReason(
      { code: 'keyspace.not-found', keyspace: name },
      keyspaceCommand('to create it', 'create', name, replication),
    )
  const from = describeReplication(existing.replication)
  const to = describeReplication(replication)
  if (from === to) {
    const move = record.moves.find(({ alters }) => alters?.name === name)
    if (move === undefined) return noEffect({ code: 'keyspace.unchanged', keyspace: name })
    return noEffect(
      { code: 'keyspace.being-altered', keyspace: name },
      createCommandStep('to roll that change back', 'cancel', move.id),
    )
  }
  const unknown = rejectUnknownDatacenter(record, replication)
  if (unknown !== undefined) return unknown
  const move = { ...createMove(record, id, 'alter', []), alters: { ...existing, replication } }
  return startMove(record, move, (start) => ({
    code: 'alter.started',
    keyspace: name,
    from,
    to,
    start,
  }))
}

export function planDropKeyspace(record: RingRecord, name: string): RequestDecision {
  const dropped = record.keyspaces.find((keyspace) => keyspace.name === name)
  if (dropped === undefined)
    return noEffect(
      { code: 'keyspace.not-found', keyspace: name },
      createCommandStep('to list the keyspaces', 'keyspace', 'list'),
    )
  const next = findBalanceKeyspace(record)?.name === name ? withBalanceKeyspace(record, '') : record
  const keyspaces = record.keyspaces.filter((keyspace) => keyspace !== dropped)
  return acceptChange(rememberDrop({ ...next, keyspaces }, dropped), {
    code: 'keyspace.dropped',
    keyspace: name,
  })
}

function keyspaceCommand(
  why: string,
  verb: 'create' | 'alter',
  name: string,
  replication: Replication,
): AdvisedStep {
  return createCommandStep(
    why,
    'keyspace',
    verb,
    name,
    '--replication',
    formatReplicationOption(replication),
  )
}

function rejectUnknownDatacenter(
  record: RingRecord,
  wanted: Replication,
): RequestDecision | undefined {
  const owners = record.members.filter((member) => !isTieBreaker(member))
  const datacenters = sortUnique(owners.map(({ dc }) => dc))
  const [dc] =
    listReplicationFactors(wanted).find(([dc]) => dc !== '' && !datacenters.includes(dc)) ?? []
  if (dc === undefined) return undefined
  return rejectWithReason(
    { code: 'keyspace.unknown-dc', dc },
    `Use an existing datacenter: ${datacenters.join(', ')}.`,
  )
}
