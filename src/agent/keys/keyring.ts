/**
 * The keyring format. Each key is a line with its ID and 32 random bytes in hexadecimal. The first
 * key encrypts, and all keys decrypt. An optional line `encryption MODE` sets the mode. Errors
 * never include a key, because they may be logged.
 */
import { MAX_KEY_ID } from '../../reports/metadata/encryption-metadata.ts'
import { loadCrypto } from '../system/entropy.ts'

/** In the order in which a running cluster moves through them to enable encryption. */
export const ENCRYPTION_MODES = ['off', 'accept', 'prefer', 'require'] as const
export type Mode = (typeof ENCRYPTION_MODES)[number]

export interface Key {
  /** 1 to 255, because each datagram names its key in one byte. */
  readonly id: number
  readonly bytes: Buffer
  /**
   * The key's fingerprint, under the name that the CLI's JSON output uses: four hexadecimal digits
   * that let two agents check that they have the same key under an ID, without revealing it.
   */
  readonly mark: string
}

export interface Keyring {
  /** The first one encrypts. */
  readonly keys: readonly [Key, ...Key[]]
  /** Undefined if the file leaves the mode to `--encryption`. */
  readonly mode: Mode | undefined
}

export const KEY_BYTES = 32
/** Generous: a rotation needs only two keys. */
export const MAX_KEYS = 16

/** @throws {TypeError} naming the invalid line */
export function parseKeyring(text: string): Keyring {
  const keys: Key[] = []
  let mode: Mode | undefined
  for (const [i, line] of text.split('\n').entries()) {
    const fields = line.replace(/#.*/, '').trim().split(/\s+/)
    if (fields[0] === '') continue
    const lineError = (what: string): TypeError => new TypeError(`line ${i + 1} ${what}`)
    if (fields[0] === 'encryption') {
      const [, modeName, ...extraFields] = fields
      if (!isMode(modeName) || extraFields.length > 0)
        throw lineError(`must have the form: encryption ${ENCRYPTION_MODES.join('|')}`)
      if (mode !== undefined) throw lineError('sets the encryption mode a second time')
      mode = modeName
    } else {
      const key = parseKeyLine(fields, keys)
      if (typeof key === 'string') throw lineError(key)
      keys.push(key)
    }
  }
  const [first, ...others] = keys
  if (first === undefined) throw new TypeError('the file contains no keys')
  return { keys: [first, ...others], mode }
}

/**
 * Generates a random key with the next ID, so the newest key has the highest ID. A node with an
 * outdated keyring then lacks that ID instead of having a different key under it.
 */
export function generateKey(usedIds: readonly number[]): Key {
  if (usedIds.length >= MAX_KEYS)
    throw new TypeError(`the keyring is full (${usedIds.length} keys)`)
  const next = Math.max(0, ...usedIds) + 1
  if (next > MAX_KEY_ID)
    throw new TypeError(
      `the highest key ID, ${MAX_KEY_ID}, is in use; add the new key manually with an unused ID`,
    )
  return createKey(next, loadCrypto().randomBytes(KEY_BYTES))
}

/** Returns `ID:FINGERPRINT`, which identifies a key to peers without revealing it. */
export function formatKeyLabel({ id, mark }: Key): string {
  return `${id}:${mark}`
}

export function formatKeyLine({ id, bytes }: Key): string {
  return `${id} ${bytes.toString('hex')}`
}

/**
 * Derives a subkey for one purpose with HKDF. It reveals nothing about the root key or other
 * subkeys.
 */
export function deriveKey(
  key: Buffer,
  purpose: string,
  salt: Uint8Array = new Uint8Array(),
): Buffer {
  return Buffer.from(loadCrypto().hkdfSync('sha256', key, salt, purpose, KEY_BYTES))
}

/** @param bytes the 32 bytes of the key */
export function createKey(id: number, bytes: Buffer): Key {
  return { id, bytes, mark: deriveKey(bytes, 'murmur mark 1').toString('hex', 0, 2) }
}

function isMode(modeName: string | undefined): modeName is Mode {
  return ENCRYPTION_MODES.some((mode) => mode === modeName)
}

/** Returns the key, or an error message. */
function parseKeyLine(
  [id = '', key = '', ...extraFields]: readonly string[],
  others: readonly Key[],
): Key | string {
  const number = /^\d{1,3}$/.test(id) ? Number(id) : 0
  if (number < 1 || number > MAX_KEY_ID || !/^[0-9a-f]{64}$/i.test(key) || extraFields.length > 0)
    return `must have the form ID KEY: a number from 1 to ${MAX_KEY_ID}, then 64 hexadecimal digits`
  const parsed = createKey(number, Buffer.from(key, 'hex'))
  const duplicate = others.find(
    ({ id: other, bytes }) => other === number || bytes.equals(parsed.bytes),
  )
  if (duplicate !== undefined)
    return duplicate.id === number
      ? `reuses the key ID ${number}`
      : `duplicates key ${duplicate.id}`
  return others.length < MAX_KEYS ? parsed : `exceeds the limit of ${MAX_KEYS} keys`
}
