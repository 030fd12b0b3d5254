/**
 * The metadata keys reserved for the agent itself. They have a separate quota, so application
 * metadata can never prevent a node from joining, voting or being repaired. Applications must not
 * overwrite them.
 */

/** Read by the ring protocol. */
const RING_KEYS = [
  ...['tokens', 'ring', 'intents', 'copied', 'found', 'served', 'keeps'],
  'ring.ephemeral',
] as const
/** Read by the data planes of other nodes. */
const DATA_PLANE_KEYS = ['current', 'cleaned', 'missed', 'ownStore'] as const
/** Shown to operators and applications, or published only occasionally. */
const INFORMATIONAL_KEYS = [
  'load',
  'copying',
  'repair',
  'findings',
  'shares',
  'apiAddress',
  'apiScheme',
  'ownProgram',
  'murmur.build',
  ...['services', 'services.unwell'],
] as const
const ENCRYPTION_KEYS = ['encryption', 'encryption.next', 'key.offer'] as const

export const RING_METADATA_KEYS: ReadonlySet<string> = new Set(RING_KEYS)
export const DATA_PLANE_METADATA_KEYS: ReadonlySet<string> = new Set(DATA_PLANE_KEYS)
export const RESERVED_METADATA_KEYS: ReadonlySet<string> = new Set([
  ...[...RING_KEYS, ...DATA_PLANE_KEYS],
  ...[...INFORMATIONAL_KEYS, ...ENCRYPTION_KEYS],
])
