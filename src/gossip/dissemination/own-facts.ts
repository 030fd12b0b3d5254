/**
 * The metadata keys reserved for the agent itself. They have a separate quota, so application
 * metadata can never prevent a node from joining, voting or being repaired. Applications must not
 * overwrite them.
 */

/** Read by the ring protocol. */
const OF_RING = [
  ...['tokens', 'ring', 'intents', 'copied', 'found', 'served', 'keeps'],
  'ring.ephemeral',
] as const
/** Read by the data planes of other nodes. */
const OF_ROWS = ['current', 'cleaned', 'missed', 'ownStore'] as const
/** Shown to operators and applications, or published only occasionally. */
const SHOWN = [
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
const OF_ENCRYPTION = ['encryption', 'encryption.next', 'key.offer'] as const

export const RING_FACTS: ReadonlySet<string> = new Set(OF_RING)
export const ROW_FACTS: ReadonlySet<string> = new Set(OF_ROWS)
export const OWN_FACTS: ReadonlySet<string> = new Set([
  ...[...OF_RING, ...OF_ROWS],
  ...[...SHOWN, ...OF_ENCRYPTION],
])
