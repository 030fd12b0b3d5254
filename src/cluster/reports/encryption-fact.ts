/**
 * How a node encrypts its traffic, as a fact of gossip. `require 2:ab12 1:90fe` is the mode, then the id
 * and the mark of each key, the sealing one first. The keys themselves are never published. A node without
 * a keyring has no such fact.
 */
import { readUtf8 } from '../../base/utf8.js'
import type { FactView } from '../../gossip/view.js'

export const ENCRYPTION_FACT = 'encryption'

/** The id of a key takes one byte of a message. */
export const LAST_KEY_ID = 255

export interface EncryptionSaid {
  readonly mode: string
  /** `ID:MARK`, the sealing one first. */
  readonly keys: readonly string[]
}

const NONE: EncryptionSaid = { mode: 'off', keys: [] }

/** Whether one of two nodes would refuse what the other one sends. */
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

/** @param text undefined where a node has no such fact; what cannot be read counts as none */
export function readEncryption(text: string | undefined): EncryptionSaid {
  const [mode = '', ...keys] = (text ?? '').split(' ')
  const isRead = /^[a-z]+$/.test(mode) && keys.every((key) => /^\d{1,3}:[0-9a-f]{4}$/.test(key))
  return isRead ? { mode, keys } : NONE
}
