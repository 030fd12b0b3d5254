/** Plans requests to create, alter and drop a keyspace. */
import type { AdvisedStep } from '../../base/advice.js'
import {
  describeReplication,
  factorsOf,
  replicationOption,
  type Replication,
} from '../../ring/replication.js'
import { hasFeature } from '../record/features.js'
import type { RingRecord } from '../record/record.js'
import { clash, isEmptied } from './footprint.js'
import { begin, distinct, lostBy, moveValues } from './stages.js'
import { changesOf, ringOf } from './layout.js'
import { movement } from './membership.js'
import { command, done, reject, noEffect, waits, type RequestVerdict } from './step.js'

/**
 * The planner compares every range under each replication, so its work grows with the number of
 * keyspaces.
 */
const KEYSPACES_MAX = 256

export function judgeCreate(
  record: RingRecord,
  name: string,
  replication: Replication,
): RequestVerdict {
  const there = record.keyspaces.find((keyspace) => keyspace.name === name)
  if (there !== undefined) {
    const same = describeReplication(there.replication) === describeReplication(replication)
    if (same) return noEffect({ code: 'keyspace.exists', keyspace: name })
    return reject(
      {
        code: 'keyspace.conflict',
        keyspace: name,
        replication: describeReplication(there.replication),
      },
      keyspaceCommand('to change its replication', 'alter', name, replication),
      'Or choose another name',
    )
  }
  if (record.keyspaces.length >= KEYSPACES_MAX)
    return reject({ code: 'keyspace.limit', limit: KEYSPACES_MAX }, 'Drop a keyspace first.')
  const unknown = unknownDatacenter(record, replication)
  if (unknown !== undefined) return unknown
  const moves = record.moves.map((move) => changesOf(record, move))
  if (clash(ringOf(record), [replication], moves) !== undefined)
    return waits({ code: 'wait.overlapping-keyspace' }, record.moves[0]?.id)
  const created = { name, replication, born: record.epoch + 1 }
  const keyspaces = [...record.keyspaces, created]
  keyspaces.sort((a, b) => (a.name < b.name ? -1 : 1))
  const next = { ...record, keyspaces }
  // With one or two replicas, the barriers of a running removal would wait for the node being
  // removed.
  const held = record.moves.find((move) => lostBy(next, move).length > 0)
  if (held !== undefined && hasFeature(record.features, 'noWaitForDeadNodes'))
    return waits({ code: 'wait.keyspace-without-quorum', move: moveValues(record, held) }, held.id)
  const last = record.moves.find((move) => isEmptied(record, move, created))
  if (last !== undefined && hasFeature(record.features, 'lastReplicaProtection'))
    return waits({ code: 'wait.keyspace-without-replica', move: moveValues(record, last) }, last.id)
  return done(next, {
    code: 'keyspace.created',
    keyspace: name,
    replication: describeReplication(replication),
  })
}

/**
 * Changes the replication through a movement, so that new replicas stream their ranges before they
 * serve reads.
 */
export function judgeAlter(
  record: RingRecord,
  id: string,
  name: string,
  replication: Replication,
): RequestVerdict {
  const there = record.keyspaces.find((keyspace) => keyspace.name === name)
  if (there === undefined)
    return reject(
      { code: 'keyspace.not-found', keyspace: name },
      keyspaceCommand('to create it', 'create', name, replication),
    )
  const from = describeReplication(there.replication)
  const to = describeReplication(replication)
  if (from === to) {
    const move = record.moves.find(({ alters }) => alters?.name === name)
    if (move === undefined) return noEffect({ code: 'keyspace.unchanged', keyspace: name })
    return noEffect(
      { code: 'keyspace.being-altered', keyspace: name },
      command('to roll that change back', 'cancel', move.id),
    )
  }
  const unknown = unknownDatacenter(record, replication)
  if (unknown !== undefined) return unknown
  const move = { ...movement(record, id, 'alter', []), alters: { ...there, replication } }
  return begin(record, move, (start) => ({
    code: 'alter.started',
    keyspace: name,
    from,
    to,
    start,
  }))
}

export function judgeDrop(record: RingRecord, name: string): RequestVerdict {
  const keyspaces = record.keyspaces.filter((keyspace) => keyspace.name !== name)
  if (keyspaces.length === record.keyspaces.length)
    return noEffect(
      { code: 'keyspace.not-found', keyspace: name },
      command('to list the keyspaces', 'keyspace', 'list'),
    )
  return done({ ...record, keyspaces }, { code: 'keyspace.dropped', keyspace: name })
}

function keyspaceCommand(
  why: string,
  verb: 'create' | 'alter',
  name: string,
  replication: Replication,
): AdvisedStep {
  return command(why, 'keyspace', verb, name, '--replication', replicationOption(replication))
}

function unknownDatacenter(record: RingRecord, wanted: Replication): RequestVerdict | undefined {
  const there = distinct(record.members.map(({ dc }) => dc))
  const [dc] = factorsOf(wanted).find(([dc]) => dc !== '' && !there.includes(dc)) ?? []
  if (dc === undefined) return undefined
  return reject(
    { code: 'keyspace.unknown-dc', dc },
    `Use an existing datacenter: ${there.join(', ')}.`,
  )
}
