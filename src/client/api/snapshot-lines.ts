/**
 * Schemas of the JSON lines of a snapshot, as an agent streams them and a file stores them.
 *
 * The keys are stored in snapshot files, so they are frozen.
 */
import * as v from 'valibot'
import { dictionary } from './common-schemas.ts'
import { clusterName, keyspaceName, memberCount } from './common-fields.ts'
import { described } from './described.ts'

const header = v.looseObject({
  snapshot: described(v.literal(1), 'The version of the format. This is the first line.'),
  cluster: clusterName,
  clusterId: described(v.optional(v.string()), 'The ID of the ring. An old file may lack it.'),
  at: described(v.string(), 'When the snapshot was taken.'),
  epoch: described(v.number(), 'The epoch of the ring at that time.'),
  fencingToken: described(
    v.optional(v.pipe(v.number(), v.integer(), v.minValue(0))),
    'The highest fencing token that the reachable lock voters knew. An old file may lack it.',
  ),
  members: memberCount,
  away: described(
    v.array(v.string()),
    'The nodes that were down, whose rows were read from other replicas.',
  ),
  short: described(
    v.optional(v.array(v.string()), []),
    'Keyspaces that may lack rows, because too few replicas were available in time.',
  ),
  pointInTime: described(
    v.optional(v.boolean(), false),
    'Whether the rows show one point in time, unless a line follows their count.',
  ),
  keyspaces: described(
    v.array(
      v.looseObject({
        name: keyspaceName,
        replication: described(dictionary(v.string(), v.string()), 'The replication factors.'),
      }),
    ),
    'The keyspaces of the snapshot.',
  ),
  config: described(v.record(v.string(), v.string()), 'The cluster settings.'),
})

/**
 * The line after the rows: the row count, or the error that ended the snapshot early. Released CLIs
 * reject any additional field.
 */
const trailer = v.union([
  v.strictObject({
    rows: described(v.number(), 'The number of rows. This line follows the last row.'),
  }),
  v.strictObject({
    error: described(v.string(), 'Why the snapshot has failed. This line ends the stream.'),
  }),
])

/**
 * Further incomplete keyspaces, after a corrupt row or a yield. This line follows the trailer,
 * where released CLIs stop reading.
 */
const incompleteKeyspaces = v.looseObject({
  short: described(
    v.array(v.string()),
    'The keyspaces that turned out to be incomplete: all of them, if a node has yielded. This ' +
      'line follows the count, if you pass `short`.',
  ),
})

const yieldedNodes = v.looseObject({
  yielded: described(
    v.array(v.string()),
    'The nodes that went on with their current rows, so that a value which moved between keys may ' +
      'be missing. This line comes last, if you pass `yielded` and there are any.',
  ),
})

const row = described(
  v.union([
    v.strictTuple([v.string(), v.string(), v.string()]),
    v.strictTuple([v.string(), v.string(), v.string(), v.literal('base64')]),
  ]),
  'A row: its keyspace, key and value, and `base64` if the value is binary.',
)

export const snapshotLines = {
  header,
  row,
  trailer,
  incompleteKeyspaces,
  yieldedNodes,
} as const
