/**
 * Helpers that build ring records for tests: bootstrap a ring from node names, run the planner on
 * changes, and stub gossip membership.
 */
import { MemberLifetime } from '../../src/base/member-lifetime.ts'
import { assertDefined } from '../../src/base/assert.ts'
import {
  createChangeRequest,
  type JoiningNode,
  type RingChange,
} from '../../src/cluster/change-request.ts'
import { Peers } from '../../src/cluster/changes/state/peers.ts'
import { createFirstRecord } from '../../src/cluster/plan/first-record.ts'
import { getLockHandoverId } from '../../src/cluster/plan/lock-voter-reports.ts'
import {
  EMPTY_PLANNER_INPUTS,
  computePlan,
  type PlannerInputs,
} from '../../src/cluster/plan/plan.ts'
import type {
  BlockedChange,
  DecidedRequest,
  PlannerResult,
} from '../../src/cluster/plan/planner-result.ts'
import { getLastStreamId } from '../../src/cluster/record/batch.ts'
import { MAX_FEATURE_LEVEL } from '../../src/cluster/record/features.ts'
import { encodeRecord, type EncodedRecord } from '../../src/cluster/record/record-codec.ts'
import type { RingRecord } from '../../src/cluster/record/record.ts'
import { networkTopologyStrategy } from '../../src/ring/replication.ts'

/**
 * Creates a node from `NAME[@[DC/]RACK]`. `n7` has the host ID ...0007, `n7@rack2` is in rack2, and
 * `n7@dc2/rack2` is in dc2.
 */
export function createJoiningNode(
  spec: string,
  tokens = 8,
  features = MAX_FEATURE_LEVEL,
): JoiningNode {
  const [name = '', location = 'rack1'] = spec.split('@')
  const [rack = '', dc = 'dc1'] = location.split('/').reverse()
  const hostId = hostIdFor(name)
  const number = Number(name.slice(1))
  const address = `10.0.${Math.floor(number / 256)}.${number % 256}:7946`
  return { hostId, name, address, dc, rack, tokens, features }
}

export function hostIdFor(name: string): string {
  return `00000000-0000-0000-0000-${name.slice(1).padStart(12, '0')}`
}

export function bootstrapRing(...spec: string[]): EncodedRecord {
  return createFirstRecord(
    spec.map((each) => createJoiningNode(each)),
    0,
  )
}

/** Runs the planner on `changes`, as if n1 had requested them at the epoch of `parent`. */
export function planChanges(
  parent: EncodedRecord,
  changes: readonly RingChange[],
  acks: Partial<Omit<PlannerInputs, 'requests'>> = {},
): PlannerResult {
  const changeRequests = changes.map((change, i) =>
    createChangeRequest(hostIdFor('n1'), parent.record.epoch, i, change),
  )
  changeRequests.sort((a, b) => (a.id < b.id ? -1 : 1))
  return computePlan(parent, { ...EMPTY_PLANNER_INPUTS, ...acks, requests: changeRequests })
}

/**
 * Returns the next record after the changes and acknowledgements.
 * @throws {Error} if the planner produces no record
 */
export function applyChanges(
  parent: EncodedRecord,
  changes: readonly RingChange[],
  acks: Partial<Omit<PlannerInputs, 'requests'>> = {},
): EncodedRecord {
  const result = planChanges(parent, changes, acks)
  if (result.kind === 'nothing') throw new Error(`nothing: ${JSON.stringify(result.blocked)}`)
  return assertDefined(encodeRecord(result.record), 'a record that fits')
}

/** Returns the planner's decision on a single change, or the reason why the change waits. */
export function planOutcome(
  parent: EncodedRecord,
  change: RingChange,
): DecidedRequest['decision'] | (BlockedChange & { kind: 'waits' }) {
  const result = planChanges(parent, [change])
  const [taken] = result.kind === 'next' ? result.decided : []
  return (
    taken?.decision ?? {
      kind: 'waits',
      ...assertDefined(result.blocked.at(-1), 'a blocked request'),
    }
  )
}

/** Adds the keyspace `shop` with the given replication factor in dc1. */
export function withKeyspace(parent: EncodedRecord, replicationFactor = 3): EncodedRecord {
  return applyChanges(parent, [
    {
      kind: 'create',
      name: 'shop',
      replication: networkTopologyStrategy({ dc1: replicationFactor }),
    },
  ])
}

/** Adds `shop` and further keyspaces of the same replication, all in one epoch. */
export function withKeyspaces(parent: EncodedRecord, count: number): EncodedRecord {
  const { record } = withKeyspace(parent)
  const shop = assertDefined(record.keyspaces[0], 'a keyspace')
  const others = Array.from({ length: count - 1 }, (_, i) => ({
    ...shop,
    name: `tenant${1000 + i}`,
  }))
  return assertDefined(
    encodeRecord({ ...record, keyspaces: [shop, ...others] }),
    'a record that fits',
  )
}

/**
 * Returns planner inputs in which every member has applied the record and finished all streaming.
 */
export function createAllAcks({ record }: EncodedRecord): Omit<PlannerInputs, 'requests'> {
  const hosts = record.members.map(({ hostId }) => hostId)
  const applied = hosts.map((hostId) => [hostId, record.epoch] as const)
  const ids = [...record.moves.map(getLastStreamId), getLockHandoverId(record) ?? []].flat()
  const streamed = ids.flatMap((id) => hosts.map((hostId) => [id, hostId] as const))
  return { applied, streamed }
}

/** Commits stage after stage until no movement is left. */
export function finishMoves(parent: EncodedRecord): EncodedRecord {
  let current = parent
  for (let stages = 0; current.record.moves.length > 0; stages++) {
    if (stages > 9) throw new Error('the movements do not end')
    current = applyChanges(current, [], createAllAcks(current))
  }
  return current
}

export function listMemberStates({ members }: RingRecord): string[] {
  return members.map(({ name, state }) => (state === 'normal' ? name : `${name} ${state}`))
}

/** Stubs gossip membership: the given host IDs are up, and all others are unknown. */
export function createPeers(up: readonly string[] = []): Peers {
  const membership = {
    member: () => undefined,
    state: (hostId: string) => (up.includes(hostId) ? ('alive' as const) : undefined),
    getMetadata: () => [],
    untilForgotten: new MemberLifetime<string>(),
    presentMembers: () => [],
  }
  return new Peers(membership, { observe: () => undefined })
}
