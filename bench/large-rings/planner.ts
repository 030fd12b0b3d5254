/**
 * Measures the planner offline: the rounds and the data needed to grow from 100 to 200 members, and
 * the CPU time of plans for large rings.
 *
 *     node --import tsx bench/large-rings/planner.ts
 */
import { createHash } from 'node:crypto'
import { assertDefined } from '../../src/base/assert.js'
import {
  createChangeRequest,
  type ChangeRequest,
  type JoiningNode,
} from '../../src/cluster/change-request.js'
import { getAffectedReplicas } from '../../src/cluster/plan/affected-ranges.js'
import { getLockHandoverId } from '../../src/cluster/plan/lock-voter-reports.js'
import { createFirstRecord } from '../../src/cluster/plan/first-record.js'
import { getTokenRing } from '../../src/cluster/plan/layout.js'
import { computePlan } from '../../src/cluster/plan/plan.js'
import { MAX_FEATURE_LEVEL } from '../../src/cluster/record/features.js'
import { encodeRecord, type EncodedRecord } from '../../src/cluster/record/record-codec.js'
import type { RingRecord } from '../../src/cluster/record/record.js'
import { getImbalance } from '../../src/ring/imbalance.js'
import { getPlacement } from '../../src/ring/placement.js'
import { networkTopologyStrategy } from '../../src/ring/replication.js'
import { computeTransfers, totalTransferFraction } from '../../src/ring/transfer.js'
import { median } from '../statistics.js'

const REPLICATION = networkTopologyStrategy({ 'eu-west-1': 3 })
const TIMED_ROUNDS = 3

/** Nodes with 16 tokens, in three racks of one datacenter. */
function createNodes(from: number, count: number): JoiningNode[] {
  return Array.from({ length: count }, (_, offset) => {
    const i = from + offset
    const hex = createHash('sha256').update(`node ${i}`).digest().toString('hex', 0, 16)
    const hostId = hex.replace(/(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-')
    const address = `10.20.${100 + (i >> 7)}.${100 + (i & 127)}:7946`
    const location = { dc: 'eu-west-1', rack: `1${'abc'.charAt(i % 3)}` }
    return {
      hostId,
      name: `db-${i}`,
      address,
      ...location,
      tokens: 16,
      features: MAX_FEATURE_LEVEL,
    }
  })
}

function encode(record: RingRecord): EncodedRecord {
  return assertDefined(encodeRecord(record), 'a record that fits')
}

function createRing(members: number): EncodedRecord {
  const { record } = createFirstRecord(createNodes(0, members), 0)
  return encode({ ...record, keyspaces: [{ name: 'shop', replication: REPLICATION, born: 1 }] })
}

function createJoins(from: number, count: number): ChangeRequest[] {
  return createNodes(from, count).map((who) =>
    createChangeRequest(who.hostId, 1, 0, { kind: 'join', who }),
  )
}

/** Returns the next record, once every member has done what the movements wait for. */
function advance(parent: EncodedRecord, requests: readonly ChangeRequest[]) {
  const { members, moves, epoch } = parent.record
  const ids = [...moves.map(({ id }) => id), getLockHandoverId(parent.record) ?? '']
  const next = computePlan(parent, {
    requests,
    applied: members.map(({ hostId }) => [hostId, epoch]),
    streamed: ids.flatMap((id) => members.map(({ hostId }) => [id, hostId] as const)),
  })
  return next.kind === 'next' ? encode(next.record) : parent
}

/**
 * Grows a ring from 100 to 200 members. The minimum to stream is the difference between the first
 * and the last placement.
 *
 * @param headStart how many nodes request their join before the others do
 */
function measureGrowth(headStart: number) {
  const first = createRing(100)
  const joins = createJoins(100, 100)
  let ring = first
  let rounds = 0
  let streamed = 0
  for (; ring.record.members.length < 200; rounds++) {
    ring = advance(ring, rounds === 0 && headStart > 0 ? joins.slice(0, headStart) : joins)
    for (const move of ring.record.moves)
      streamed += getAffectedReplicas(ring.record, move).streamedFraction
    while (ring.record.moves.length > 0) ring = advance(ring, [])
  }
  const place = ({ record }: EncodedRecord) => getPlacement(getTokenRing(record), REPLICATION)
  const minimum = totalTransferFraction(computeTransfers(place(first), place(ring)))
  const imbalance = getImbalance(place(ring))
  return {
    rounds,
    'streamed / minimum': round(streamed / minimum),
    'fullest / fair share': round(imbalance),
  }
}

/** Returns the CPU milliseconds of one plan. The record is cloned, so that no cache applies. */
function timePlan(ring: EncodedRecord, requests: readonly ChangeRequest[]) {
  const parent = structuredClone(ring)
  const start = process.cpuUsage()
  computePlan(parent, { requests, applied: [], streamed: [] })
  const { user, system } = process.cpuUsage(start)
  return (user + system) / 1000
}

/** Returns the median CPU milliseconds of a plan for some joins. */
function measurePlan(members: number, joins: number): number {
  const ring = createRing(members)
  const requests = createJoins(members, joins)
  return Math.round(median(Array.from({ length: TIMED_ROUNDS }, () => timePlan(ring, requests))))
}

function round(value: number): number {
  return Number(value.toFixed(3))
}

console.log(`100 to 200: ${JSON.stringify(measureGrowth(0))}`)
console.log(`100 to 200, one node first: ${JSON.stringify(measureGrowth(1))}`)
console.log(`1 join to 1,000: ${measurePlan(1000, 1)} ms`)
console.log(`100 joins to 1,000: ${measurePlan(1000, 100)} ms`)
console.log(`1 join to 10,000: ${measurePlan(10_000, 1)} ms`)
