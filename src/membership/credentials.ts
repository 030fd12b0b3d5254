/** Parses the options `key` and `join`. Error messages never quote them, because they are secret. */
import { decodeJoinToken, isJoinToken } from '../agent/keys/join-token.ts'
import { createKey, KEY_BYTES, parseKeyring, type Keyring } from '../agent/keys/keyring.ts'
import { errorMessage } from '../base/text/error-details.ts'

/** The ID of a key that is given without one. An agent's first key has the same ID. */
const DEFAULT_KEY_ID = 1
const HEX_KEY_PATTERN = /^[0-9a-f]{64}$/i
const KEY_FORMATS = `expected ${KEY_BYTES} bytes, 64 hexadecimal digits or the text of a keyring`

interface CredentialOptions {
  readonly key?: unknown
  readonly join?: unknown
  readonly cluster?: string | undefined
}

/** The keys, and what else a join token contains. */
export interface MemberCredentials {
  readonly keyring: Keyring
  readonly cluster?: string
  readonly seeds?: readonly string[]
}

/** Returns the credentials, or a description of the problem. */
export function resolveCredentials(options: CredentialOptions): MemberCredentials | string {
  const { key, join, cluster } = options
  if (join === undefined) {
    const keyring = parseKeyOption(key)
    return typeof keyring === 'string' ? `key: ${keyring}` : { keyring }
  }
  if (key !== undefined) return 'key: cannot be combined with join, which contains the key'
  const token = typeof join === 'string' ? decodeJoinToken(join) : undefined
  if (token === undefined) return 'join: the join token is incomplete or mistyped'
  if (cluster !== undefined && cluster !== token.cluster)
    return `cluster: is ${cluster}, but the join token is for the cluster ${token.cluster}`
  const keyring = { keys: [token.key], mode: undefined } as const
  return { keyring, cluster: token.cluster, seeds: token.seeds }
}

/** Returns the keyring, or a description of the problem. */
function parseKeyOption(key: unknown): Keyring | string {
  if (key instanceof Uint8Array) {
    if (key.length !== KEY_BYTES) return `has ${key.length} bytes; ${KEY_FORMATS}`
    return { keys: [createKey(DEFAULT_KEY_ID, Buffer.from(key))], mode: undefined }
  }
  if (typeof key !== 'string') return KEY_FORMATS
  const text = key.trim()
  if (HEX_KEY_PATTERN.test(text)) return parseKeyOption(Buffer.from(text, 'hex'))
  if (isJoinToken(text)) return 'is a join token; pass it as the option join'
  // Every line of a keyring has two fields.
  if (!/\s/.test(text)) return KEY_FORMATS
  try {
    return parseKeyring(key)
  } catch (error) {
    return `is not a valid keyring: ${errorMessage(error)}`
  }
}
