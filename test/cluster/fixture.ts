/**
 * Helpers that build ring records for tests: bootstrap a ring from node names, run the planner on
 * changes, and stub gossip membership.
 */
import { assertDefined } from '../../src/base/assert.js'
import {
  createChangeRequest,
  type JoiningNode,
  type RingChange,
} from '../../src/cluster/change-request.js'
import { Peers } from '../../src/cluster/peers.js'
import { createFirstRecord } from '../../src/cluster/plan/first-record.js'
import { getLockHandoverId } from '../../src/cluster/plan/committee.js'
import {
  EMPTY_PLANNER_INPUTS,
  computePlan,
  type BlockedChange,
  type DecidedRequest,
  type PlannerInputs,
  type PlannerResult,
} from '../../src/cluster/plan/plan.js'
import { encodeRecord, type EncodedRecord } from '../../src/cluster/record/record-codec.js'
import type { RingRecord } from '../../src/cluster/record/record.js'
import { networkTopologyStrategy } from '../../src/ring/replication.js'

/**
 * Creates a node from `NAME[@[DC/]RACK]`. `n7` has the host ID ...0007, `n7@rack2` is in rack2, and
 * `n7@dc2/rack2` is in dc2.
 */
export function newcomer(called: string, tokens = 8, features = 1): JoiningNode {
  const [name = '', place = 'rack1'] = called.split('@')
  const [rack = '', dc = 'dc1'] = place.split('/').reverse()
  const hostId = idOf(name)
  const number = Number(name.slice(1))
  const address = `10.0.${Math.floor(number / 256)}.${number % 256}:7946`
  return { hostId, name, address, dc, rack, tokens, features }
}

export function idOf(name: string): string {
  return `00000000-0000-0000-0000-${name.slice(1).padStart(12, '0')}`
}

export function founders(...called: string[]): EncodedRecord {
  return createFirstRecord(
    called.map((each) => newcomer(each)),
    0,
  )
}

/** Runs the planner on `wishes`, as if n1 had requested them at the epoch of `parent`. */
export function planned(
  parent: EncodedRecord,
  wishes: readonly RingChange[],
  acks: Partial<Omit<PlannerInputs, 'intents'>> = {},
): PlannerResult {
  const intents = wishes.map((wish, i) =>
    createChangeRequest(idOf('n1'), parent.record.epoch, i, wish),
  )
  intents.sort((a, b) => (a.id < b.id ? -1 : 1))
  return computePlan(parent, { ...EMPTY_PLANNER_INPUTS, ...acks, intents })
}

/**
 * Returns the next record after the changes and acknowledgements.
 * @throws {Error} if the planner produces no record
 */
export function after(
  parent: EncodedRecord,
  wishes: readonly RingChange[],
  acks: Partial<Omit<PlannerInputs, 'intents'>> = {},
): EncodedRecord {
  const made = planned(parent, wishes, acks)
  if (made.kind === 'nothing') throw new Error(`nothing: ${JSON.stringify(made.blocked)}`)
  return assertDefined(encodeRecord(made.record), 'a record that fits')
}

/** Returns the planner's decision on a single change, or the reason why the change waits. */
export function verdict(
  parent: EncodedRecord,
  wish: RingChange,
): DecidedRequest['verdict'] | (BlockedChange & { kind: 'waits' }) {
  const made = planned(parent, [wish])
  const [taken] = made.kind === 'next' ? made.taken : []
  return (
    taken?.verdict ?? { kind: 'waits', ...assertDefined(made.blocked.at(-1), 'a blocked request') }
  )
}

/** Adds the keyspace `shop` with the given replication factor in dc1. */
export function withKeyspace(parent: EncodedRecord, copies = 3): EncodedRecord {
  return after(parent, [
    { kind: 'create', name: 'shop', replication: networkTopologyStrategy({ dc1: copies }) },
  ])
}

/**
 * Returns planner inputs in which every member has applied the record and finished all streaming.
 */
export function allAcks({ record }: EncodedRecord): Omit<PlannerInputs, 'intents'> {
  const hosts = record.members.map(({ hostId }) => hostId)
  const applied = hosts.map((hostId) => [hostId, record.epoch] as const)
  const ids = [...record.moves.map(({ id }) => id), getLockHandoverId(record) ?? []].flat()
  const copied = ids.flatMap((id) => hosts.map((hostId) => [id, hostId] as const))
  return { applied, copied }
}

/** Commits stage after stage until no movement is left. */
export function finished(parent: EncodedRecord): EncodedRecord {
  let held = parent
  for (let stages = 0; held.record.moves.length > 0; stages++) {
    if (stages > 9) throw new Error('the movements do not end')
    held = after(held, [], allAcks(held))
  }
  return held
}

export function names({ members }: RingRecord): string[] {
  return members.map(({ name, state }) => (state === 'normal' ? name : `${name} ${state}`))
}

/** Stubs gossip membership: the given host IDs are up, and all others are unknown. */
export function peersOf(up: readonly string[] = []): Peers {
  const roll = {
    member: () => undefined,
    state: (hostId: string) => (up.includes(hostId) ? ('alive' as const) : undefined),
    getMetadata: () => [],
    presentMembers: () => [],
  }
  return new Peers(roll, { observe: () => undefined })
}
