/** The lines of a snapshot, as an agent sends it and a file keeps it. */
import * as v from 'valibot'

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
    v.looseObject({ name: v.string(), replication: v.record(v.string(), v.string()) }),
  ),
  config: v.record(v.string(), v.string()),
})

/** The last line of a whole one, or why it ends before. `short`: further keyspaces as in the head, found by their damaged rows. */
const end = v.union([
  v.strictObject({ rows: v.number(), short: v.optional(v.array(v.string())) }),
  v.strictObject({ error: v.string() }),
])

const row = v.union([
  v.strictTuple([v.string(), v.string(), v.string()]),
  v.strictTuple([v.string(), v.string(), v.string(), v.literal('base64')]),
])

export const snapshotLines = { head, row, end } as const
