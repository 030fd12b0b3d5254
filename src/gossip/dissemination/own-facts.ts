/**
 * The names of the facts that this product publishes itself. They have a budget of their own, so that the facts
 * of a program never keep a node from joining, voting or being repaired. Programs must not replace them.
 */

/** The ring goes by these. */
const OF_RING = [
  ...['tokens', 'ring', 'intents', 'copied', 'found', 'served', 'keeps'],
  'ring.ephemeral',
] as const
/** Where nodes keep rows, the others go by these. */
const OF_ROWS = ['current', 'cleaned', 'missed', 'ownStore'] as const
/** Shown to people and programs, or published only at times. */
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
