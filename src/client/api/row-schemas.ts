/**
 * Schemas of the API responses about rows.
 *
 * The keys are JSON fields of the API, so they are frozen.
 */
import * as v from 'valibot'
import { responseSchemas } from './response-schemas.ts'
import { hostId, keyspaceName, nodeName, rowKey } from './common-fields.ts'
import { dictionary } from './common-schemas.ts'
import { described } from './described.ts'

const rowFields = {
  keyspace: keyspaceName,
  key: rowKey,
  level: described(v.string(), 'The consistency level.'),
  seen: described(
    v.nullable(v.string()),
    'The latest timestamp that the agent has observed. A write that passes it as `seen` is ' +
      'ordered after it.',
  ),
}

const versionFields = {
  found: described(v.boolean(), 'Whether the row has a value.'),
  value: described(v.nullable(v.string()), 'The value, or null.'),
  encoding: described(v.picklist(['utf8', 'base64']), '`base64` if the value is not UTF-8.'),
  stamp: described(
    v.nullable(v.string()),
    'The timestamp of the last write. A deleted row has one too.',
  ),
  fence: described(
    v.optional(v.string()),
    'The lock that protects the row, and its fencing token, as `NAME:TOKEN`.',
  ),
}

const row = v.looseObject({ ...rowFields, ...versionFields })

const replicas = v.looseObject({
  keyspace: keyspaceName,
  key: rowKey,
  replicas: described(
    v.array(
      v.looseObject({
        hostId,
        name: nodeName,
        why: described(
          v.nullable(v.string()),
          "Why the replica's version is unknown, or null if it is known.",
        ),
        newest: described(v.boolean(), 'Whether no responding replica has a newer version.'),
        ...versionFields,
      }),
    ),
    'The version at each replica.',
  ),
})

const written = v.looseObject({
  ...rowFields,
  stamp: described(v.string(), 'The timestamp of the write.'),
  missed: described(
    v.array(v.string()),
    'The replicas that were down or had rejected the write when the level was met. A ' +
      'replica that fails later is not named, but gets a [hint](repair.md#hinted-handoff) ' +
      'too.',
  ),
})

const batch = v.looseObject({
  results: described(
    v.array(v.union([row, written, responseSchemas.error])),
    'The result for each row, in request order.',
  ),
  seen: described(v.optional(v.string()), 'The current time of the clock that timestamps writes.'),
})

const failedWrite = v.looseObject({
  ...responseSchemas.error.entries,
  status: described(v.number(), 'The HTTP status that the write would have had alone.'),
})

const writes = v.looseObject({
  results: described(
    v.array(v.union([written, failedWrite])),
    'What each `PUT` or `DELETE` would have returned alone, in request order.',
  ),
})

const missingAgents = described(
  v.array(v.looseObject({ name: nodeName, why: described(v.string(), 'The reason.') })),
  'The agents whose requests are not counted.',
)

const usageFields = {
  reads: described(v.number(), 'The reads among them.'),
  writes: described(v.number(), 'The writes and deletions among them.'),
  bytes: described(v.number(), 'The size of their keys and values.'),
}

const topKeys = v.looseObject({
  seconds: described(v.number(), 'The length of the sample.'),
  requests: described(v.number(), 'The rows that clients read or wrote during it.'),
  ...usageFields,
  keys: described(
    v.array(
      v.looseObject({
        keyspace: keyspaceName,
        key: rowKey,
        requests: described(v.number(), 'The requests for this key. No count is ever too high.'),
        ...usageFields,
        share: described(v.number(), "The key's fraction of the total that `by` names."),
        replicas: described(v.array(v.string()), "The names of the key's replicas."),
      }),
    ),
    'The busiest key first.',
  ),
  missing: missingAgents,
})

const latencies = v.looseObject({
  requests: described(v.number(), 'The requests, including failed ones. A batch counts as one.'),
  medianMs: described(v.nullable(v.number()), 'The median latency. Null without requests.'),
  p95Ms: described(v.nullable(v.number()), 'The 95th percentile.'),
  p99Ms: described(v.nullable(v.number()), 'The 99th percentile.'),
})

const latency = v.looseObject({
  seconds: described(v.number(), 'How far back the figures reach, unless an agent started later.'),
  nodes: described(
    v.array(
      v.looseObject({
        name: nodeName,
        hostId,
        reads: described(latencies, 'The reads that the node coordinated.'),
        writes: described(latencies, 'The writes and deletions that it coordinated.'),
        failures: described(
          dictionary(v.string(), v.number()),
          "The rows that failed, by [error code](api.md#kv). A client's own mistakes are left out.",
        ),
        stalled: described(
          v.optional(v.literal(true)),
          'Set while the node reports `node.stalled`. Its clients then wait longer than it measures.',
        ),
      }),
    ),
    'Sorted by name.',
  ),
  missing: missingAgents,
})

export type LatencyResponse = v.InferOutput<typeof latency>
export type TopKeysResponse = v.InferOutput<typeof topKeys>
export type ReplicasResponse = v.InferOutput<typeof replicas>

export const rowSchemas = { row, written, batch, writes, replicas, topKeys, latency } as const
