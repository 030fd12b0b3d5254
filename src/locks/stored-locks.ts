/**
 * The disk format of a lock acceptor: one key for its status, one for each retained register, and
 * one for each host with a revoked session.
 */
import { flag, decodeBytes, struct, varint, type Infer } from '../base/wire/codec.ts'
import type { HostId } from '../gossip/identity.ts'
import { encodeOrThrow } from '../cluster/record/fields.ts'
import type { TransferredRegister } from './lock-message.ts'
import { mustRetain, LockValue, SessionId, estimateValueSize } from './lock.ts'

const STATUS_KEY = 'lock/voter'
/** Followed by the name of a lock or value register. */
const REGISTER_KEY_PREFIX = 'lock/held/'
/** Followed by a host ID. The value is the last session of that host that this acceptor revoked. */
const REVOKED_KEY_PREFIX = 'lock/refused/'

const AcceptorStatus = struct({
  /** The epoch of the last configuration in which this acceptor took part, or 0 if none. */
  configurationEpoch: varint,
  /** The number of lock state resets that this acceptor knows of. */
  resets: varint,
  /** Above every ballot that was promised in memory. */
  ceiling: varint,
  /** Number of disk writes. Peers remember this count, which is how a stale disk is detected. */
  writeCount: varint,
  /** Whether the disk has the complete initial state of the configuration. */
  hasCompleteState: flag,
  /** Whether the disk was found to be stale. The node then votes only in a later configuration. */
  hasStaleDisk: flag,
})
export type AcceptorStatus = Infer<typeof AcceptorStatus>

/**
 * A register on disk. The promise is not stored, because the ceiling replaces it after a restart.
 */
const StoredRegister = struct({ acceptedBallot: varint, value: LockValue })

export interface RestoredLocks {
  readonly status: AcceptorStatus
  readonly registers: readonly TransferredRegister[]
  /** The last revoked session of each host. */
  readonly revokedSessions: readonly SessionId[]
}

const INITIAL_STATUS = {
  configurationEpoch: 0,
  resets: 0,
  ceiling: 0,
  writeCount: 0,
  hasCompleteState: false,
  hasStaleDisk: false,
}
export const EMPTY_LOCK_STATE: RestoredLocks = {
  status: INITIAL_STATUS,
  registers: [],
  revokedSessions: [],
}

type LockRestoreResult =
  | { readonly kind: 'restored'; readonly locks: RestoredLocks }
  /** `key` is the first key whose value cannot be decoded. */
  | { readonly kind: 'corrupt'; readonly key: string }

/** Decodes the acceptor's state from disk. */
export function restoreLocks(stored: ReadonlyMap<string, Uint8Array>): LockRestoreResult {
  const bytes = stored.get(STATUS_KEY)
  const status = bytes === undefined ? INITIAL_STATUS : decodeBytes(AcceptorStatus, bytes)
  if (status === undefined) return { kind: 'corrupt', key: STATUS_KEY }
  const registers: TransferredRegister[] = []
  const revokedSessions: SessionId[] = []
  for (const [key, bytes] of stored) {
    if (key.startsWith(REGISTER_KEY_PREFIX)) {
      const register = decodeBytes(StoredRegister, bytes)
      if (register === undefined) return { kind: 'corrupt', key }
      registers.push({
        name: key.slice(REGISTER_KEY_PREFIX.length),
        promised: register.acceptedBallot,
        ...register,
      })
    } else if (key.startsWith(REVOKED_KEY_PREFIX)) {
      const session = decodeBytes(SessionId, bytes)
      if (session === undefined) return { kind: 'corrupt', key }
      revokedSessions.push(session)
    }
  }
  return { kind: 'restored', locks: { status, registers, revokedSessions } }
}

export function formatRegisterKey(name: string): string {
  return REGISTER_KEY_PREFIX + name
}

export function formatRevocationKey(host: HostId): string {
  return REVOKED_KEY_PREFIX + host
}

/** A key and its bytes. Null deletes the key. */
export type DiskWrite = readonly [key: string, bytes: Uint8Array | null]

export function createStatusWrite(status: AcceptorStatus): [string, Uint8Array] {
  return [STATUS_KEY, encodeOrThrow(AcceptorStatus, status)]
}

/** The register of a free lock is deleted instead of stored. */
export function createRegisterWrite(
  name: string,
  { acceptedBallot, value }: Infer<typeof StoredRegister>,
): DiskWrite {
  return [
    formatRegisterKey(name),
    mustRetain(value)
      ? encodeOrThrow(StoredRegister, { acceptedBallot, value }, estimateValueSize(value))
      : null,
  ]
}

export function createRevocationWrite(session: SessionId): [string, Uint8Array] {
  return [formatRevocationKey(session.host), encodeOrThrow(SessionId, session)]
}
