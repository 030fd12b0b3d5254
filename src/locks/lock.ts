/**
 * Core types of the lock protocol. Each lock name has a register, replicated on a few voters, that
 * stores the holder and the fencing token of the grant. Tokens increase with every grant, so a
 * protected resource can reject requests from an earlier holder. A register may store a value
 * instead of a lock: see `value-registers.ts`.
 */
import { checked, list, struct, text, varint, type Codec, type Infer } from '../base/wire/codec.ts'
import { utf8Length } from '../base/utf8.ts'
import { isOlderGeneration } from '../gossip/table/generation.ts'
import { hostId } from '../cluster/record/fields.ts'

/** Maximum length of a lock name, in bytes of UTF-8. */
export const MAX_LOCK_NAME_BYTES = 255
/** Maximum length of a caller's note, in bytes of UTF-8. */
export const MAX_LOCK_NOTE_BYTES = 200
/**
 * The longest list that the decoder accepts, so that malformed input is rejected early. Senders
 * split registers and requests into far shorter lists, which fit in a frame.
 */
export const MAX_LOCK_LIST_ITEMS = 4096
/**
 * Maximum size of a register's value, in bytes of UTF-8. Three values and their change lists fit in
 * a frame.
 */
export const MAX_REGISTER_VALUE_BYTES = 256 * 1024
/**
 * Number of agents whose last write a value register remembers, which takes up to 2 kB per
 * register. A write by a 65th agent succeeds and evicts the oldest entry. An agent that missed the
 * replies to its write and finds no entry then cannot tell whether the write was applied, and
 * reports to its caller that too few voters responded.
 */
export const MAX_TRACKED_WRITERS = 64
/** Maximum encoded size of one `RegisterChange`. */
const MAX_CHANGE_ID_BYTES = 32

/** The names of value registers begin with this character, which lock names may not contain. */
export const VALUE_REGISTER_PREFIX = '\u0001'
/** Sorts after all value register names and before all lock names, so lock listings start here. */
export const FIRST_LOCK_NAME = '\u0002'

/** The name of no register. A voter that is asked to inspect it reports its highest ballot as the token. */
export const HIGHEST_BALLOT_NAME = '\u0000'

export function isValueRegisterName(name: string): boolean {
  return name < FIRST_LOCK_NAME
}

export const lockName = checked(text(MAX_LOCK_NAME_BYTES), (read) => read !== '')

/**
 * Identifies the session under which an agent holds all its locks. The ID includes the TTL: the
 * session expires once a majority of the voters has received no renewal for that long.
 */
export const SessionId = struct({
  host: hostId,
  /** The agent's generation when the session began. */
  generation: varint,
  /** Numbers the sessions of one generation from 1. An expired session is never reused. */
  number: varint,
  /** How long the session stays valid after its last renewal, in milliseconds. */
  ttl: varint,
})
export type SessionId = Infer<typeof SessionId>

export const Holder = struct({
  session: SessionId,
  /** When the lock was granted, in epoch milliseconds by the clocks of most members. */
  since: varint,
  /** The caller's description of itself, such as a host, a process or a command. */
  note: text(MAX_LOCK_NOTE_BYTES),
})
export type Holder = Infer<typeof Holder>

/**
 * Identifies an agent's last write to a value register. If the replies were lost, the agent looks
 * for this ID to learn whether the write was applied.
 */
const RegisterChange = struct({
  host: hostId,
  /** The agent's generation at the time of the write. */
  generation: varint,
  /** Numbers the writes since the agent started. */
  number: varint,
})
export type RegisterChange = Infer<typeof RegisterChange>

/** The contents of a value register. Voters retain it like the register of a held lock. */
const StoredValue = struct({
  text: text(MAX_REGISTER_VALUE_BYTES),
  /** The last write of each agent, newest first. */
  changes: list(RegisterChange, MAX_TRACKED_WRITERS),
})
export type StoredValue = Infer<typeof StoredValue>

export interface LockValue {
  /** The token of the last grant or the last write; 0 before the first. */
  readonly token: number
  /** Null if the lock is free, or if this is a value register. */
  readonly holder: Holder | null
  /**
   * The register's contents. Present only in value registers. The name is public, and so frozen.
   */
  readonly kept?: StoredValue
}

const FREE_TAG = 0
const HELD_TAG = 1
const VALUE_TAG = 2

/**
 * Lock registers have the same encoding as those that were stored before value registers existed.
 */
export const LockValue: Codec<LockValue> = {
  write: (out, { token, holder, kept }) => {
    varint.write(out, token)
    out.u8(kept !== undefined ? VALUE_TAG : holder !== null ? HELD_TAG : FREE_TAG)
    if (kept !== undefined) StoredValue.write(out, kept)
    else if (holder !== null) Holder.write(out, holder)
  },
  read: (from) => {
    const token = varint.read(from)
    const tag = from.u8()
    if (tag > VALUE_TAG) from.fail()
    if (tag === VALUE_TAG) return { token, holder: null, kept: StoredValue.read(from) }
    return { token, holder: tag === HELD_TAG ? Holder.read(from) : null }
  },
}

export const FREE_LOCK: LockValue = { token: 0, holder: null }

/**
 * Whether a voter must retain this value. For a free lock it only needs an upper bound on the
 * ballots.
 */
export function mustRetain({ holder, kept }: LockValue): boolean {
  return holder !== null || kept !== undefined
}

/** Estimates the encoded size of a value register. Returns 0 for a lock, which is small. */
export function estimateValueSize({ kept }: LockValue): number {
  return kept === undefined ? 0 : kept.text.length + MAX_TRACKED_WRITERS * MAX_CHANGE_ID_BYTES
}

/**
 * Whether `one` is an earlier session of the same host, which the host has therefore abandoned.
 * Generations are not compared numerically, because a host whose clock was far ahead continues with
 * a lower one.
 *
 * @param time epoch milliseconds
 */
export function isEarlierSession(one: SessionId, other: SessionId, time: number): boolean {
  if (one.host !== other.host) return false
  if (one.generation !== other.generation) return isOlderGeneration(one, other, time)
  return one.number < other.number
}

/** Whether two session IDs, or two write IDs, are equal. */
export function isSameId(one: RegisterChange, other: RegisterChange): boolean {
  return (
    one.host === other.host && one.generation === other.generation && one.number === other.number
  )
}

export function findLockNameProblem(name: string): string | undefined {
  const size = utf8Length(name)
  if (size === 0) return 'a lock name must not be empty'
  if (size > MAX_LOCK_NAME_BYTES)
    return `a lock name can have at most ${MAX_LOCK_NAME_BYTES} bytes, not ${size}`
  if (/\p{Cc}/u.test(name)) return 'a lock name must not contain control characters'
  // UTF-8 cannot encode a lone surrogate, so the name would decode to a different one.
  if (/\p{Cs}/u.test(name)) return 'a lock name must not contain an unpaired surrogate'
  return undefined
}
