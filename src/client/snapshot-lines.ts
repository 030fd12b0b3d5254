/**
 * Schemas of the JSON lines of a snapshot, as an agent streams them and a file stores them.
 *
 * The keys are stored in snapshot files, so they are frozen.
 */
import * as v from 'valibot'
import { dictionary } from './common-schemas.js'

const header = v.looseObject({
  snapshot: v.literal(1),
  cluster: v.string(),
  /** ISO 8601. */
  at: v.string(),
  epoch: v.number(),
  members: v.number(),
  /** The nodes that were down, whose rows were read from other replicas. */
  away: v.array(v.string()),
  /**
   * Keyspaces that may be missing rows, because too few replicas were available. Absent from older
   * files.
   */
  short: v.optional(v.array(v.string()), []),
  keyspaces: v.array(
    v.looseObject({ name: v.string(), replication: dictionary(v.string(), v.string()) }),
  ),
  config: v.record(v.string(), v.string()),
})

/**
 * The line after the rows: the row count, or the error that ended the snapshot early. Released CLIs
 * reject any additional field.
 */
const trailer = v.union([
  v.strictObject({ rows: v.number() }),
  v.strictObject({ error: v.string() }),
])

/**
 * Further incomplete keyspaces, discovered through corrupt rows. This line follows the trailer,
 * where released CLIs stop reading.
 */
const incompleteKeyspaces = v.looseObject({ short: v.array(v.string()) })

const row = v.union([
  v.strictTuple([v.string(), v.string(), v.string()]),
  v.strictTuple([v.string(), v.string(), v.string(), v.literal('base64')]),
])

export const snapshotLines = {
  header,
  row,
  trailer,
  incompleteKeyspaces,
} as const
