/**
 * The metadata entry that describes how a node encrypts its traffic. `require 2:ab12 1:90fe` is the
 * mode followed by the ID and fingerprint of each key, starting with the key used for encryption.
 * The keys themselves are never published. A node without a keyring has no entry.
 */
import { readUtf8 } from '../../base/utf8.js'
import type { FactView } from '../../gossip/view.js'

export const ENCRYPTION_FACT = 'encryption'

/** A key ID takes one byte in a message. */
export const LAST_KEY_ID = 255

export interface EncryptionSaid {
  readonly mode: string
  /** `ID:FINGERPRINT` of each key, starting with the key used for encryption. */
  readonly keys: readonly string[]
}

const NONE: EncryptionSaid = { mode: 'off', keys: [] }

/** Whether either of two nodes would reject the other's messages. */
export function areDeaf(a: EncryptionSaid, b: EncryptionSaid): boolean {
  const hears = (to: EncryptionSaid, from: EncryptionSaid): boolean =>
    from.mode === 'prefer' || from.mode === 'require'
      ? to.keys.includes(from.keys[0] ?? '')
      : to.mode !== 'require'
  return !hears(a, b) || !hears(b, a)
}

export function encryptionFactText({ mode, keys }: EncryptionSaid): string {
  return [mode, ...keys].join(' ')
}

export function encryptionIn(facts: readonly FactView[]): EncryptionSaid {
  const value = facts.find(({ key }) => key === ENCRYPTION_FACT)?.value
  return readEncryption(value === undefined ? undefined : readUtf8(value))
}

/**
 * A missing or malformed entry counts as encryption being off.
 * @param text the entry, if the node has one
 */
export function readEncryption(text: string | undefined): EncryptionSaid {
  const [mode = '', ...keys] = (text ?? '').split(' ')
  const isRead = /^[a-z]+$/.test(mode) && keys.every((key) => /^\d{1,3}:[0-9a-f]{4}$/.test(key))
  return isRead ? { mode, keys } : NONE
}
