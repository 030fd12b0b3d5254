/**
 * The write and read replicas of each range at one epoch, and since when they apply. Users who run
 * an external store route its requests by these while ranges move.
 */
import { assertDefined, at } from '../base/assert.ts'
import type { HostId } from '../gossip/identity.ts'
import { describeReplication } from '../ring/replication.ts'
import type { Ring } from '../ring/ring.ts'
import { compareTokens, formatToken, type Token } from '../ring/token.ts'
import { replicationAfter } from '../cluster/plan/layout.ts'
import {
  getReplicaPlan,
  getKeyspaceRings,
  isSameReplicaPlan,
  type ReplicaPlan,
} from '../cluster/plan/replica-plan.ts'
import { getKeyspaceLabel, type RingRecord } from '../cluster/record/record.ts'

export interface ReplicaSets {
  /**
   * The write replica sets, two while the range is moving. A write must reach its consistency level
   * in each set.
   */
  readonly writes: readonly (readonly HostId[])[]
  readonly reads: readonly HostId[]
  /** The epoch of the last change to these sets. Requests with an earlier epoch are rejected. */
  readonly since: number
}

/**
 * The left token is excluded and the right one included. The first range wraps around the end of
 * the ring.
 */
export interface ServedRange extends ReplicaSets {
  readonly range: readonly [left: string, right: string]
}

/**
 * Number of earlier records that are compared to find the last change. `since` never goes further
 * back, so a client with an older record must refresh even if its range has not changed.
 */
const LOOK_BACK_RECORDS = 8

/**
 * Returns all ranges in token order, merging adjacent ranges with the same replicas.
 *
 * @param history consecutive records up to the epoch in question, newest last
 * @param keyspace the keyspace's label
 */
export function computeServedRanges(
  history: readonly RingRecord[],
  keyspace: string,
): ServedRange[] {
  const recent = history.slice(-1 - LOOK_BACK_RECORDS)
  const newest = recent.at(-1)
  if (newest === undefined || getKeyspaceRings(newest, keyspace).length === 0) return []
  // Include the boundaries of earlier rings, because only part of a current range may have changed.
  const tokens = collectBoundaries(recent.flatMap((record) => getKeyspaceRings(record, keyspace)))
  const plans = tokens.map((token) => requireReplicaPlan(newest, keyspace, token))
  const since = findLastChangeEpochs(recent, keyspace, tokens, plans)
  return mergeAdjacentRanges(
    tokens,
    plans.map((each, i) => toReplicaSets(each, since[i])),
  )
}

/**
 * Returns the replicas that serve one token, or undefined if the ring record has no such keyspace.
 */
export function computeKeyReplicaSets(
  history: readonly RingRecord[],
  keyspace: string,
  token: Token,
): ReplicaSets | undefined {
  const recent = history.slice(-1 - LOOK_BACK_RECORDS)
  const newest = recent.at(-1)
  const plans = newest && getReplicaPlan(newest, { keyspace, token })
  if (plans === undefined) return undefined
  const [since] = findLastChangeEpochs(recent, keyspace, [token], [plans])
  return toReplicaSets(plans, since)
}

/**
 * Maps the name of each keyspace to that of the first one with the same served ranges. Such keyspaces
 * had the same replication in all the records from which `since` derives.
 *
 * @param history as for `computeServedRanges`
 */
export function matchServedRanges(history: readonly RingRecord[]): ReadonlyMap<string, string> {
  const recent = history.slice(-1 - LOOK_BACK_RECORDS)
  const replications = recent.map(
    ({ keyspaces, moves }) =>
      new Map(
        keyspaces.map((keyspace) => {
          const all = [
            keyspace.replication,
            ...moves.map((move) => replicationAfter(move, keyspace)),
          ]
          return [getKeyspaceLabel(keyspace), all.map(describeReplication)]
        }),
      ),
  )
  const groups = Map.groupBy(recent.at(-1)?.keyspaces ?? [], (keyspace) => {
    const label = getKeyspaceLabel(keyspace)
    return JSON.stringify(replications.map((byLabel) => byLabel.get(label)))
  })
  return new Map(
    [...groups.values()].flatMap((group) => group.map(({ name }) => [name, at(group, 0).name])),
  )
}

/** Returns the distinct tokens of all these rings, ascending. */
function collectBoundaries(rings: readonly Ring[]): readonly Token[] {
  const different = rings.filter((ring, i) => i === 0 || !haveSameTokens(ring, rings[i - 1]))
  const all = different.flatMap((ring) =>
    Array.from({ length: ring.size }, (_, i) => ring.tokenAt(i)),
  )
  if (different.length > 1) all.sort(compareTokens)
  return all.filter(
    (token, i) =>
      i === 0 || compareTokens(assertDefined(all[i - 1], 'the previous token exists'), token) !== 0,
  )
}

function haveSameTokens(a: Ring, b: Ring | undefined): boolean {
  if (a === b) return true
  if (b?.size !== a.size) return false
  const left = a.tokens
  const right = b.tokens
  return left.hi.every((hi, i) => hi === right.hi[i] && left.lo[i] === right.lo[i])
}

function mergeAdjacentRanges(
  tokens: readonly Token[],
  served: readonly ReplicaSets[],
): ServedRange[] {
  const names = tokens.map(formatToken)
  const ranges: ServedRange[] = []
  for (const [i, each] of served.entries()) {
    const right = assertDefined(names[i], 'a name for each token')
    const last = ranges.at(-1)
    // The first range is never merged, because it wraps around the end of the ring.
    if (last !== undefined && ranges.length > 1 && haveSameReplicaSets(last, each))
      ranges[ranges.length - 1] = { ...last, range: [last.range[0], right] }
    else ranges.push({ range: [names.at(i - 1) ?? right, right], ...each })
  }
  return ranges
}

function haveSameReplicaSets(a: ReplicaSets, b: ReplicaSets): boolean {
  const isEqual = (one: readonly HostId[], other: readonly HostId[] | undefined): boolean =>
    one.length === other?.length && one.every((hostId, i) => hostId === other[i])
  if (a.since !== b.since || a.writes.length !== b.writes.length) return false
  return isEqual(a.reads, b.reads) && a.writes.every((set, i) => isEqual(set, b.writes[i]))
}

function toReplicaSets({ writes, reads }: ReplicaPlan, since: number | undefined): ReplicaSets {
  const getIds = ({ members }: ReplicaPlan['reads']): HostId[] => members.map(({ id }) => id)
  return {
    writes: writes.map(getIds),
    reads: getIds(reads),
    since: assertDefined(since, 'an epoch'),
  }
}

function requireReplicaPlan(record: RingRecord, keyspace: string, token: Token): ReplicaPlan {
  return assertDefined(getReplicaPlan(record, { keyspace, token }), 'a keyspace of the record')
}

/** Returns, for each token, the earliest recent epoch since which its replicas have not changed. */
function findLastChangeEpochs(
  recent: readonly RingRecord[],
  keyspace: string,
  tokens: readonly Token[],
  plans: readonly ReplicaPlan[],
): number[] {
  const since = tokens.map(() => recent.at(-1)?.epoch ?? 0)
  let unchanged = tokens.map((_, i) => i)
  for (const record of recent.slice(0, -1).reverse()) {
    unchanged = unchanged.filter((i) => {
      const token = assertDefined(tokens[i], 'a token')
      return isSameReplicaPlan(getReplicaPlan(record, { keyspace, token }), plans[i])
    })
    for (const i of unchanged) since[i] = record.epoch
  }
  return since
}
