import { decodeRowVersion } from '../../../src/features/kv/core/version.ts'

/** The keyspace of the simulated clients. */
export const KEYSPACE = 'shop'

/** Returns the value that a client sees in a stored version; null if the row does not exist. */
export function decodeClientValue(version: Uint8Array | null): string | null {
  const value = version && decodeRowVersion(version)?.value
  return value ? new TextDecoder().decode(value) : null
}
