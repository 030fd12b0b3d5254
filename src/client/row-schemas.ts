/**
 * Schemas of the API responses about rows.
 *
 * The keys are JSON fields of the API, so they are frozen.
 */
import * as v from 'valibot'
import { responseSchemas } from './response-schemas.js'

const rowFields = {
  keyspace: v.string(),
  key: v.string(),
  /** The consistency level. */
  level: v.string(),
  /**
   * The latest timestamp that the agent has observed. A write that passes it as `seen` is ordered
   * after it.
   */
  seen: v.nullable(v.string()),
}

const versionFields = {
  found: v.boolean(),
  value: v.nullable(v.string()),
  encoding: v.picklist(['utf8', 'base64']),
  /** The write timestamp, or null if the row has never existed. */
  stamp: v.nullable(v.string()),
  /** The lock that protects the row and its fencing token, as NAME:TOKEN. */
  fence: v.optional(v.string()),
}

const row = v.looseObject({ ...rowFields, ...versionFields })

const replicas = v.looseObject({
  keyspace: v.string(),
  key: v.string(),
  replicas: v.array(
    v.looseObject({
      hostId: v.string(),
      name: v.string(),
      /** Why the replica's version is unknown, or null if it is known. */
      why: v.nullable(v.string()),
      /** Whether no responding replica has a newer version. */
      newest: v.boolean(),
      ...versionFields,
    }),
  ),
})

const written = v.looseObject({
  ...rowFields,
  stamp: v.string(),
  /** The replicas that were down or rejected the write. */
  missed: v.array(v.string()),
})

const batch = v.looseObject({
  results: v.array(v.union([row, written, responseSchemas.error])),
  /** The current time of the clock that timestamps writes. Absent from older agents. */
  seen: v.optional(v.string()),
})

const failedWrite = v.looseObject({
  ...responseSchemas.error.entries,
  /** The HTTP status that the write would have had alone. */
  status: v.number(),
})

const writes = v.looseObject({ results: v.array(v.union([written, failedWrite])) })

export type ReplicasResponse = v.InferOutput<typeof replicas>

export const rowSchemas = { row, written, batch, writes, replicas } as const
