/**
 * Requests for ring changes, made by an operator, a node or an automatic rule of the voters. A
 * request is gossiped as metadata of its node, and has no effect until the voters choose a record
 * that includes it. Its ID is a digest of its content, so duplicates collapse.
 *
 * A record's `horizon` is the epoch before which it no longer remembers decisions. It rejects
 * requests that are older, so that none is applied twice.
 */
import { memoize } from '../base/collections/cache.ts'
import { address } from '../base/address.ts'
import {
  checked,
  flag,
  list,
  mapCodec,
  decodeBytes,
  struct,
  text,
  union,
  type Codec,
  type Infer,
} from '../base/wire/codec.ts'
import { encodeUtf8 } from '../base/utf8.ts'
import type { HostId, Identity } from '../gossip/identity.ts'
import { WIRE_NUMBER_LIMIT } from '../gossip/wire/member-update.ts'
import { digestHex } from './record/digest.ts'
import {
  isStrictlyAscending,
  encodeOrThrow,
  count,
  hostId,
  name,
  replication,
  SETTING_NAME_BYTES,
  SETTING_VALUE_BYTES,
  tryEncode,
} from './record/fields.ts'
import { DatacenterNames, getNodeName, type RingRecord } from './record/record.ts'

/** Limit on the nodes in one removal, so that the request fits into a 32 KiB metadata entry. */
export const MAX_HOSTS_PER_REQUEST = 1024

/** Sorted, so that each set of hosts has one encoding and thus one request ID. */
const sortedHostIds = checked(list(hostId, MAX_HOSTS_PER_REQUEST), (read) =>
  isStrictlyAscending(read, (each) => each),
)
const hostIds = checked(sortedHostIds, (read) => read.length > 0)

/**
 * A node that wants to enter the ring, with its token count and the highest feature level that it
 * supports. A node without tokens joins as a tie-breaker.
 */
const JoiningNode = struct({
  hostId,
  name,
  address: checked(address, (read) => read !== ''),
  dc: name,
  rack: name,
  tokens: checked(count, (read) => read <= 1024),
  features: count,
})
export type JoiningNode = Infer<typeof JoiningNode>

/**
 * Describes a node that bootstraps or joins a ring.
 * @param features the highest feature level that the node supports
 */
export function createJoiningNode(identity: Identity, features: number): JoiningNode {
  const { dc, rack, tokenCount: tokens } = identity
  return {
    hostId: identity.hostId,
    name: identity.name,
    address: identity.address,
    dc,
    rack,
    tokens,
    features,
  }
}

/**
 * A change of the ring. The kinds and field names are part of the public API, so they cannot be
 * renamed.
 */
const EncodedChange = union({
  /** Adds the node `who`. */
  join: { who: JoiningNode },
  /** Decommissions a live node. `force` allows it even if fewer replicas or racks remain. */
  leave: { hostId, force: flag },
  /**
   * Removes dead nodes. `loseData` allows it even if a range has lost the majority of its replicas.
   */
  remove: { hostIds, loseData: flag },
  /** Gives the tokens of the dead member `hostId` to the new node `by`. */
  replace: { hostId, by: JoiningNode, loseData: flag },
  /**
   * One rebalance pass. `bar` is the highest ownership allowed, in thousandths of its fair share.
   */
  rebalance: { bar: count },
  /**
   * Rolls a movement back, stage by stage. `move` is the ID of a movement or of a pending request.
   */
  cancel: { move: name },
  /** Creates a keyspace. `drop` deletes one, and `alter` changes its replication. */
  create: { name, replication },
  drop: { name },
  /** Replaces committee members or lock voters that are down. Requested automatically. */
  replaceVoters: { hostIds },
  alter: { name, replication },
  /** Changes a cluster setting. The value '' restores the default. */
  configure: {
    name: checked(text(SETTING_NAME_BYTES), (read) => read !== ''),
    value: text(SETTING_VALUE_BYTES),
  },
  /** Raises the cluster's feature level, once all members support the new level. */
  upgrade: { features: count },
  /**
   * A member reports the highest feature level that it supports, after a different version was
   * installed.
   */
  understand: { hostId, features: count },
  /** Gives a member a new weight, in thousandths, and rebalances the ring for it. */
  reweight: { hostId, weight: count },
  /** The encoding of a `remove` with `datacenters`. Their nodes may have been removed already. */
  removeDatacenters: {
    hostIds: sortedHostIds,
    loseData: flag,
    datacenters: DatacenterNames,
  },
  /** The encoding of a `leave` with `to`. */
  leaveTo: { hostId, force: flag, to: JoiningNode },
  /** Raises the fencing floor to `time`, in epoch milliseconds. */
  raiseFloor: { time: count },
  /**
   * Ends all holds of locks, and raises the fencing floor to `cutoff`, unless an earlier cutoff is at
   * least `above`. Requested automatically before another ring dissolves.
   */
  endHolds: { above: count, cutoff: count },
})
type EncodedChange = Infer<typeof EncodedChange>

export type NodeRemoval = Extract<EncodedChange, { kind: 'remove' }> & {
  /**
   * The datacenters that the keyspaces stop naming, in the record in which the nodes leave the
   * ring. Sorted.
   */
  readonly datacenters?: readonly string[]
}

export type Decommission = Extract<EncodedChange, { kind: 'leave' }> & {
  /** The successor, which joins in the same movement. */
  readonly to?: JoiningNode
}

export type RingChange =
  | Exclude<EncodedChange, { kind: 'remove' | 'removeDatacenters' | 'leave' | 'leaveTo' }>
  | NodeRemoval
  | Decommission

export const RingChange: Codec<RingChange> = mapCodec(
  EncodedChange,
  (change: RingChange): EncodedChange => {
    if (hasSuccessor(change)) return { ...change, kind: 'leaveTo' }
    return change.kind === 'remove' && change.datacenters !== undefined
      ? { ...change, kind: 'removeDatacenters', datacenters: change.datacenters }
      : change
  },
  (change): RingChange => {
    if (change.kind === 'leaveTo') return { ...change, kind: 'leave' }
    return change.kind === 'removeDatacenters' ? { ...change, kind: 'remove' } : change
  },
)

/** Whether a change is a decommission that names its successor. */
export function hasSuccessor(change: RingChange): change is Required<Decommission> {
  return change.kind === 'leave' && change.to !== undefined
}

export function getJoiningNode(change: RingChange): JoiningNode | undefined {
  if (change.kind === 'join') return change.who
  if (change.kind === 'leave') return change.to
  return change.kind === 'replace' ? change.by : undefined
}

/** The author of the voters' automatic requests, so that all voters derive the same request. */
export const NO_AUTHOR: HostId = '00000000-0000-0000-0000-000000000000'

/**
 * The `base` of a request whose ID every agent must be able to compute, whatever its current
 * record, to look it up among the decisions. Such a request never expires, so an agent that returns
 * late may get it decided twice. That must be harmless.
 */
export const ANY_EPOCH = WIRE_NUMBER_LIMIT - 1

/** One request for a change. Its ID is derived from the other fields. */
export interface ChangeRequest {
  readonly id: string
  readonly author: HostId
  /**
   * The author's epoch when it made the request, or `ANY_EPOCH`. The request expires once a
   * record's `horizon` is above this.
   */
  readonly base: number
  /**
   * Distinguishes identical changes by the same author. For an operator's request, the Unix time in
   * milliseconds.
   */
  readonly stamp: number
  readonly change: RingChange
}

/** Limited because one metadata entry carries all pending requests of a node. */
export const MAX_REQUESTS_PER_NODE = 64
/** Limited because a proposal is sent in one frame, and each voter validates all its requests. */
export const MAX_REQUESTS_PER_PROPOSAL = 1024
/**
 * Hex digits of a request ID. With 64 bits, a collision among a million requests is very unlikely.
 */
const REQUEST_ID_DIGITS = 16

/**
 * Creates a request and derives its ID from its content.
 * @param stamp distinguishes identical changes by the same author
 */
export function createChangeRequest(
  author: HostId,
  base: number,
  stamp: number,
  change: RingChange,
): ChangeRequest {
  const withoutId = { id: '', author, base, stamp, change }
  // A request that exceeds a codec limit cannot be encoded. The planner rejects it, so it is never
  // sent.
  const bytes =
    tryEncode((out) => changeRequestCodec.write(out, withoutId)) ??
    encodeUtf8(JSON.stringify(change))
  return { ...withoutId, id: digestHex(bytes).slice(0, REQUEST_ID_DIGITS) }
}

const requestFields = struct({ author: hostId, base: count, stamp: count, change: RingChange })

/** The ID is not encoded, because it is derived from the other fields. */
export const changeRequestCodec: Codec<ChangeRequest> = {
  write: (out, value) => requestFields.write(out, value),
  read: (from) => {
    const { author, base, stamp, change } = requestFields.read(from)
    return createChangeRequest(author, base, stamp, change)
  },
}
const requestListCodec = list(changeRequestCodec, MAX_REQUESTS_PER_NODE)

export function getRemovedHosts(change: RingChange): readonly HostId[] {
  if (change.kind === 'replace') return [change.hostId]
  return change.kind === 'remove' ? change.hostIds : []
}

/** A change as a noun phrase for messages, such as `the decommission of n4`. */
export function describeChange(change: RingChange, record: RingRecord | undefined): string {
  const subjects = listChangeSubjects(change, record).join(', ')
  return `the ${CHANGE_NOUNS[change.kind]} ${subjects}`.trim() + formatNewNode(change)
}

const CHANGE_NOUNS: Record<RingChange['kind'], string> = {
  join: 'join of',
  leave: 'decommission of',
  remove: 'removal of',
  replace: 'replacement of',
  rebalance: 'rebalance',
  reweight: 'weight change of',
  cancel: 'cancellation of',
  create: 'creation of keyspace',
  drop: 'drop of keyspace',
  alter: 'replication change of keyspace',
  configure: 'change of setting',
  replaceVoters: 'replacement of voters',
  upgrade: 'feature level upgrade',
  understand: 'feature level report',
  raiseFloor: 'rise of the fencing floor',
  endHolds: 'release of all locks',
}

/**
 * The kind of a change and its subjects, such as `leave n4`. Clients compare it with the
 * `what` of a movement, and records store it, so its form must not change.
 */
export function formatChangeLabel(change: RingChange, record: RingRecord | undefined): string {
  return (
    [change.kind, listChangeSubjects(change, record).join(', ')].join(' ').trim() +
    formatNewNode(change)
  )
}

function formatNewNode(change: RingChange): string {
  if (hasSuccessor(change)) return ` to ${change.to.name}`
  return change.kind === 'replace' ? ` by ${change.by.name}` : ''
}

/** The nodes, the keyspace, the setting or the movement that a change is about. */
function listChangeSubjects(change: RingChange, record: RingRecord | undefined): readonly string[] {
  switch (change.kind) {
    case 'join':
      return [change.who.name]
    case 'leave':
    case 'reweight':
      return [getNodeName(record, change.hostId)]
    case 'remove':
      return change.hostIds.length === 0
        ? (change.datacenters ?? [])
        : change.hostIds.map((hostId) => getNodeName(record, hostId))
    case 'replace':
      return [getNodeName(record, change.hostId)]
    case 'create':
    case 'drop':
    case 'alter':
    case 'configure':
      return [change.name]
    case 'cancel':
      return [change.move]
    default:
      return []
  }
}

/** Encodes a node's pending requests for gossip and for the disk. */
export function encodeChangeRequests(requests: readonly ChangeRequest[]): Uint8Array {
  return encodeOrThrow(requestListCodec, requests)
}

/**
 * Returns undefined if the bytes are malformed. Cached, so that nodes in one process, which share
 * buffers, decode each list only once.
 */
export const decodeChangeRequests = memoize((bytes: Uint8Array) =>
  decodeBytes(requestListCodec, bytes),
)
