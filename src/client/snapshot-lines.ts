/** The lines of a snapshot, as an agent sends it and a file keeps it. */
import * as v from 'valibot'
import { dictionary } from './parts.js'

const head = v.looseObject({
  snapshot: v.literal(1),
  cluster: v.string(),
  /** ISO 8601. */
  at: v.string(),
  epoch: v.number(),
  members: v.number(),
  /** Nodes whose rows came from others. */
  away: v.array(v.string()),
  /** Keyspaces of which rows may be missing, because too few of their nodes were there; not in earlier files. */
  short: v.optional(v.array(v.string()), []),
  keyspaces: v.array(
    v.looseObject({ name: v.string(), replication: dictionary(v.string(), v.string()) }),
  ),
  config: v.record(v.string(), v.string()),
})

/** The line behind the rows of a whole one, or why it ends before. Released commands refuse any further field. */
const end = v.union([v.strictObject({ rows: v.number() }), v.strictObject({ error: v.string() })])

/** Further keyspaces as in the head, found by their damaged rows. It stands behind the end, where released commands do not read. */
const short = v.looseObject({ short: v.array(v.string()) })

const row = v.union([
  v.strictTuple([v.string(), v.string(), v.string()]),
  v.strictTuple([v.string(), v.string(), v.string(), v.literal('base64')]),
])

export const snapshotLines = { head, row, end, short } as const
