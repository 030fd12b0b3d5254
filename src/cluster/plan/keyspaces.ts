/** Judges intents to create and drop a keyspace against a record. */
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
import { begin, describe, distinct, lostBy } from './stages.js'
import { changesOf, ringOf } from './layout.js'
import { movement } from './membership.js'
import { command, done, refused, noEffect, waits, type RequestVerdict } from './step.js'

/** The planner compares every range in each replication, so its work grows with the keyspaces. */
const KEYSPACES_MAX = 256

export function judgeCreate(
  record: RingRecord,
  name: string,
  replication: Replication,
): RequestVerdict {
  const there = record.keyspaces.find((keyspace) => keyspace.name === name)
  if (there !== undefined) {
    const same = describeReplication(there.replication) === describeReplication(replication)
    if (same) return noEffect(`the keyspace ${name} exists already`)
    return refused(
      `the keyspace ${name} exists with ${describeReplication(there.replication)}`,
      keyspaceCommand('to change that', 'alter', name, replication),
      'Or take another name',
    )
  }
  if (record.keyspaces.length >= KEYSPACES_MAX)
    return refused(`there are ${KEYSPACES_MAX} keyspaces already`, 'Drop one first.')
  const unknown = unknownDatacenter(record, replication)
  if (unknown !== undefined) return unknown
  const moves = record.moves.map((move) => changesOf(record, move))
  if (clash(ringOf(record), [replication], moves) !== undefined)
    return waits('movements under way would share ranges of it', record.moves[0]?.id)
  const created = { name, replication, born: record.epoch + 1 }
  const keyspaces = [...record.keyspaces, created]
  keyspaces.sort((a, b) => (a.name < b.name ? -1 : 1))
  const next = { ...record, keyspaces }
  // With one or two copies, the barriers of a removal would wait for the very node that it removes.
  const held = record.moves.find((move) => lostBy(next, move).length > 0)
  if (held !== undefined && hasFeature(record.features, 'noWaitForDeadNodes'))
    return waits(`${describe(record, held)} is under way, and it would have no majority`, held.id)
  const last = record.moves.find((move) => isEmptied(record, move, created))
  if (last !== undefined && hasFeature(record.features, 'lastReplicaProtection'))
    return waits(`${describe(record, last)} is under way, and no other node would keep it`, last.id)
  return done(next, `keyspace ${name} with ${describeReplication(replication)}`)
}

/** Changes the replication by a movement: new replicas copy their ranges before reads go to them. */
export function judgeAlter(
  record: RingRecord,
  id: string,
  name: string,
  replication: Replication,
): RequestVerdict {
  const there = record.keyspaces.find((keyspace) => keyspace.name === name)
  if (there === undefined)
    return refused(
      `there is no keyspace ${name}`,
      keyspaceCommand('to make one', 'create', name, replication),
    )
  const [before, after] = [there.replication, replication].map(describeReplication)
  if (before === after) {
    const move = record.moves.find(({ alters }) => alters?.name === name)
    if (move === undefined) return noEffect(`the keyspace ${name} is kept so already`)
    const why = `the keyspace ${name} is kept so until the change under way has ended`
    return noEffect(why, command('to undo that change', 'cancel', move.id))
  }
  const unknown = unknownDatacenter(record, replication)
  if (unknown !== undefined) return unknown
  const move = { ...movement(record, id, 'alter', []), alters: { ...there, replication } }
  return begin(record, move, `keyspace ${name} from ${before ?? ''} to ${after ?? ''}`)
}

export function judgeDrop(record: RingRecord, name: string): RequestVerdict {
  const keyspaces = record.keyspaces.filter((keyspace) => keyspace.name !== name)
  if (keyspaces.length === record.keyspaces.length)
    return noEffect(
      `there is no keyspace ${name}`,
      command('to see those there are', 'keyspace', 'list'),
    )
  return done({ ...record, keyspaces }, `keyspace ${name} dropped`)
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
  return refused(`no node is in ${dc}`, `Name one of ${there.join(', ')}.`)
}
