/** The commands and the change history of the configuration service of chapter 32.2. */
import type { Address } from '../../../src/base/machine.ts'

// ANCHOR: types
/** A conditional write, as it is stored in the replicated log. */
export interface Put {
  /** The client and the ID together are the idempotency key. */
  readonly client: Address
  readonly id: string
  readonly key: string
  readonly value: string
  /** The revision at which the key must last have changed; 0 if it must not exist. */
  readonly expected: number
}

/** A write that took effect. Revisions count such writes over all keys: 1, 2, 3 and so on. */
export interface Change {
  readonly revision: number
  readonly key: string
  readonly value: string
}
// ANCHOR_END: types

/** Encodes a value without spaces, so that it is one word of a message or a log entry. */
export function encode(value: Put | readonly Change[]): string {
  return encodeURIComponent(JSON.stringify(value))
}

export function decodePut(word: string): Put {
  return JSON.parse(decodeURIComponent(word)) as Put
}

export function decodeChanges(word: string): Change[] {
  return JSON.parse(decodeURIComponent(word)) as Change[]
}
