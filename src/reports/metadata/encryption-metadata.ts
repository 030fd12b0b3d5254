/**
 * The metadata entry that describes how a node encrypts its traffic. `require 2:ab12 1:90fe` is the
 * mode followed by the ID and fingerprint of each key, starting with the key used for encryption.
 * The keys themselves are never published. An agent without a key publishes `off`, or nothing.
 */
import { ENCRYPTION_METADATA_KEY, findMetadataValue } from '../../base/metadata-keys.ts'
import { readUtf8 } from '../../base/utf8.ts'
import type { MetadataEntryView } from '../../gossip/view.ts'

/** A key ID takes one byte in a message. */
export const MAX_KEY_ID = 255
/** The ID of the key that a user's agents share on loopback. No keyring has this ID. */
export const LOOPBACK_KEY_ID = 0

export interface EncryptionState {
  readonly mode: string
  /** `ID:FINGERPRINT` of each key, starting with the key used for encryption. */
  readonly keys: readonly string[]
}

const UNENCRYPTED: EncryptionState = { mode: 'off', keys: [] }

/** Whether either of two nodes would reject the other's messages. */
export function areKeyringsIncompatible(a: EncryptionState, b: EncryptionState): boolean {
  const accepts = (to: EncryptionState, from: EncryptionState): boolean =>
    from.mode === 'prefer' || from.mode === 'require'
      ? to.keys.includes(from.keys[0] ?? '')
      : to.mode !== 'require'
  return !accepts(a, b) || !accepts(b, a)
}

/** Whether the node's keys are those of a keyring, and so fit into a join token. */
export function hasKeyring({ keys: [primary] }: EncryptionState): boolean {
  return primary !== undefined && !primary.startsWith(`${LOOPBACK_KEY_ID}:`)
}

export function hasLoopbackKey(state: EncryptionState): boolean {
  return state.keys.length > 0 && !hasKeyring(state)
}

/** Whether the node has reported that it runs without a key. */
export function reportsNoKey(metadata: readonly MetadataEntryView[]): boolean {
  const value = findMetadataValue(metadata, ENCRYPTION_METADATA_KEY)
  return value !== undefined && readUtf8(value) === UNENCRYPTED.mode
}

export function formatEncryptionState({ mode, keys }: EncryptionState): string {
  return [mode, ...keys].join(' ')
}

export function findEncryptionState(metadata: readonly MetadataEntryView[]): EncryptionState {
  const value = findMetadataValue(metadata, ENCRYPTION_METADATA_KEY)
  return parseEncryptionState(value === undefined ? undefined : readUtf8(value))
}

/**
 * A missing or malformed entry counts as encryption being off.
 * @param text the entry, if the node has one
 */
export function parseEncryptionState(text: string | undefined): EncryptionState {
  const [mode = '', ...keys] = (text ?? '').split(' ')
  const isValid = /^[a-z]+$/.test(mode) && keys.every((key) => /^\d{1,3}:[0-9a-f]{4}$/.test(key))
  return isValid ? { mode, keys } : UNENCRYPTED
}
