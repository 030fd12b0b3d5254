/**
 * Wire format of the messages between lock voters (acceptors) and the agents that hold or request
 * locks (proposers). Each message names the voter configuration that it is meant for, and a reply
 * is valid only in that configuration. src/README.md lists the senders and receivers of each
 * message.
 */
import {
  mapCodec,
  checked,
  textTruncatedToBytes,
  flag,
  withHeader,
  list,
  nullable,
  roundedVarint,
  decodeBytes,
  struct,
  text,
  u48,
  union,
  varint,
  type Codec,
  type Infer,
} from '../base/wire/codec.ts'
import type { Millis } from '../base/machine.ts'
import { hostId, tryEncode } from '../cluster/record/fields.ts'
import { ListedLock, VoterLockReport } from './lock-event.ts'
import {
  MAX_LOCK_LIST_ITEMS,
  MAX_LOCK_NAME_BYTES,
  lockName,
  LockValue,
  SessionId,
  estimateValueSize,
} from './lock.ts'

/** The first byte of every lock message. No gossip or ring message begins with it. */
export const LOCK_MAGIC = 0x4c
const VERSION = 1

/**
 * Exclusive upper bound for the ballots in a message. A receiver counts on from them and stores the
 * result, so the bound is far below the largest varint.
 */
export const SENT_BALLOT_LIMIT = 2 ** 53 - 2 ** 48
const ballot = checked(varint, (read) => read < SENT_BALLOT_LIMIT)
/** A position in the sorted lock names: a name, or '' for the start. */
const nameCursor = text(MAX_LOCK_NAME_BYTES)

const MICROS_PER_MS = 1000
/** A time, rounded down to microseconds, so that rounding can only shorten a lease. */
const flooredTime: Codec<Millis> = {
  write: (out, time) => {
    // Round first, because the floating-point product may be just below the exact integer.
    const micros = Math.round(time * MICROS_PER_MS)
    roundedVarint.write(out, micros / MICROS_PER_MS > time ? micros - 1 : micros)
  },
  read: (from) => from.varint() / MICROS_PER_MS,
}
/** A remaining duration, rounded up to milliseconds, so that the receiver never acts too early. */
const ceiledDuration: Codec<Millis> = mapCodec(roundedVarint, Math.ceil, (time) => time)

const LockHeader = struct({
  sender: hostId,
  /** The first 48 bits of the cluster ID, in case the address now belongs to another cluster. */
  cluster: u48,
  /** The ring epoch that installed the voter configuration. */
  configurationEpoch: varint,
  /**
   * A voter's count of persisted writes. In a message from a voter it is the sender's own count. In
   * a message to a voter it is the highest count that the sender has seen from that voter. A voter
   * whose disk has a lower count knows that the disk is stale.
   */
  writeCount: varint,
})

const LockRequest = union({
  /**
   * Paxos phase 1: requests the register's value and a promise for `ballot`. The voter promises
   * only if the lock is available, or if the proposer sets `force`.
   */
  prepare: { name: lockName, ballot, force: flag },
  accept: { name: lockName, ballot, value: LockValue },
  /**
   * The sender is waiting for this grant to end. The voter notifies the holder, and notifies the
   * sender once the grant ends.
   */
  wait: { name: lockName, token: varint, session: SessionId },
  /** Removes the sender from the queues of this register. */
  leave: { name: lockName },
})
export type LockRequest = Infer<typeof LockRequest>
export type LockRequestByKind<Kind extends LockRequest['kind']> = Extract<
  LockRequest,
  { readonly kind: Kind }
>

/**
 * An acceptor's reply. `promise` responds to `prepare` with the register's state, but binds the
 * acceptor only if `promised` is set. `nack` rejects an `accept`, or a `prepare` for a value
 * register while it is another writer's turn.
 */
const LockReply = union({
  promise: {
    name: lockName,
    ballot,
    promised: flag,
    highestPromised: ballot,
    /** The ballot in which `value` was accepted. */
    acceptedBallot: ballot,
    value: LockValue,
    /** Whether this voter has revoked the holder's session, or has seen a later one of its host. */
    isHolderRevoked: flag,
  },
  /** Also promises the next ballot to the proposer. */
  accepted: { name: lockName, ballot, hasWaiters: flag },
  nack: { name: lockName, ballot, highestPromised: ballot },
})
export type LockReply = Infer<typeof LockReply>

/** One register in a state transfer to a new voter. */
const TransferredRegister = struct({
  name: lockName,
  promised: ballot,
  acceptedBallot: ballot,
  value: LockValue,
})
export type TransferredRegister = Infer<typeof TransferredRegister>

const LockGrant = struct({ name: lockName, token: varint })
export type LockGrant = Infer<typeof LockGrant>

const LockBody = union({
  /** Renews a session. `sentAt` is a time on the sender's clock, which the reply echoes. */
  renew: { session: SessionId, sentAt: flooredTime },
  /**
   * Acknowledges a renewal. `wantedGrants` lists the session's locks that other agents are waiting
   * for.
   */
  renewed: {
    session: SessionId,
    sentAt: flooredTime,
    wantedGrants: list(LockGrant, MAX_LOCK_LIST_ITEMS),
  },
  /** Ends a session and all earlier ones of its host. */
  end: { session: SessionId },
  /**
   * A batch of requests. The replies echo the sender's `generation`, so that a restarted agent can
   * ignore replies to its earlier process.
   */
  requests: { generation: varint, requests: list(LockRequest, MAX_LOCK_LIST_ITEMS) },
  replies: { generation: varint, replies: list(LockReply, MAX_LOCK_LIST_ITEMS) },
  /**
   * Queries the time left on a session's lease. With `revoke`, the voter revokes the session if the
   * lease has expired.
   */
  leaseQuery: { session: SessionId, revoke: flag },
  /**
   * If `remainingMs` is 0, the lease has expired, and `revoke` means that the voter has revoked the
   * session.
   */
  leaseStatus: { session: SessionId, revoke: flag, remainingMs: ceiledDuration },
  /**
   * These locks are free. `position` is the receiver's position in the wait queue; agents further
   * back retry a little later.
   */
  free: { locks: list(struct({ name: lockName, position: varint }), MAX_LOCK_LIST_ITEMS) },
  /** Notifies the receiver that the configuration in the header is newer than its own. */
  newerConfiguration: {},
  /** State transfer: requests the next page of registers, sorted by name. */
  fetchRegisters: { after: nameCursor },
  registerPage: {
    after: nameCursor,
    /**
     * Whether the sender already votes in the new configuration. If so, its registers alone are
     * sufficient.
     */
    isVoting: flag,
    /** All ballots up to this one count as promised, for every name. */
    minPromised: ballot,
    registers: list(TransferredRegister, MAX_LOCK_LIST_ITEMS),
    hasMore: flag,
  },
  /** `after` comes from users and may be longer than any name, so it is truncated. */
  list: {
    query: varint,
    after: textTruncatedToBytes(MAX_LOCK_NAME_BYTES),
    prefix: nameCursor,
    limit: varint,
  },
  /** `hasMore` means that further locks follow this page. */
  listed: { query: varint, locks: list(ListedLock, MAX_LOCK_LIST_ITEMS), hasMore: flag },
  /** Requests the voter's state of one lock. `query` is a request ID, which the reply echoes. */
  inspect: { query: varint, name: lockName },
  inspected: { query: varint, report: VoterLockReport },
  /**
   * Requests a register's value unless its token equals `knownToken`. With `longPoll`, the voter
   * replies only once the token differs.
   */
  read: { generation: varint, query: varint, name: lockName, knownToken: varint, longPoll: flag },
  readResult: {
    generation: varint,
    query: varint,
    /**
     * The ballot in which the value was accepted, or 0 if the value may be inherited from an
     * earlier configuration.
     */
    acceptedBallot: ballot,
    /** Null if the register still has the token `knownToken`. */
    value: nullable(LockValue),
  },
  /** Asks the agent of `session` whether it still holds a grant. If not, that agent releases it again. */
  holderQuery: { name: lockName, token: varint, session: SessionId },
  holderStatus: { name: lockName, token: varint, isHeld: flag },
})
export type LockBody = Infer<typeof LockBody>
export type LockBodyByKind<Kind extends LockBody['kind']> = Extract<
  LockBody,
  { readonly kind: Kind }
>

const LockMessage = withHeader([LOCK_MAGIC, VERSION], struct({ head: LockHeader, body: LockBody }))
export type LockMessage = Infer<typeof LockMessage>

/** Whether the first byte identifies a message of the lock protocol. */
export function isLockMessage(bytes: Uint8Array): boolean {
  return bytes[0] === LOCK_MAGIC
}

/** Returns undefined if the message does not fit in a frame. */
export function encodeLockMessage(message: LockMessage): Uint8Array | undefined {
  return tryEncode(
    (out) => LockMessage.write(out, message),
    BASE_SIZE_HINT_BYTES + estimateValueBytes(message.body),
  )
}

const BASE_SIZE_HINT_BYTES = 500

function estimateValueBytes(body: LockBody): number {
  if (body.kind === 'readResult') return body.value === null ? 0 : estimateValueSize(body.value)
  const items =
    body.kind === 'requests' ? body.requests : body.kind === 'replies' ? body.replies : []
  return items.reduce((sum, each) => sum + ('value' in each ? estimateValueSize(each.value) : 0), 0)
}

export function decodeLockMessage(bytes: Uint8Array): LockMessage | undefined {
  return decodeBytes(LockMessage, bytes)
}
