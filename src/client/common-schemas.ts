/** Building blocks shared by the request and response schemas. */
import * as v from 'valibot'
import { STORE_STATES } from '../base/store-status.js'

export const count = v.pipe(v.number(), v.integer(), v.minValue(0))

export const liveness = v.picklist(['up', 'suspect', 'down'])

/** A node's external store. Absent if it has none, or its agent is too old to report it. */
export const store = v.optional(
  v.object({ state: v.picklist(STORE_STATES), address: v.nullable(v.string()) }),
)

/** ISO 8601, UTC. */
export const timestamp = v.pipe(v.string(), v.isoTimestamp())

/** Text, a `murmur` command as its arguments, or an agent setting. */
const messagePart = v.union([
  v.string(),
  v.object({
    command: v.pipe(v.array(v.string()), v.readonly()),
    remote: v.exactOptional(v.literal(true)),
  }),
  v.object({ setting: v.string(), value: v.exactOptional(v.string()) }),
])

/**
 * Advice as structured steps, alongside the same advice as text in `next`. Older agents send only
 * the text.
 */
export const steps = v.optional(
  v.array(
    v.looseObject({
      do: v.string(),
      says: v.string(),
      /** `says` with its commands and settings as values, if it contains any. */
      saysParts: v.optional(v.pipe(v.array(messagePart), v.readonly())),
      /** The instruction of a manual step. */
      how: v.optional(v.string()),
      /** The command-line arguments, if the step is a command. */
      argv: v.optional(v.array(v.string())),
    }),
  ),
)

/** The reasons why a node is not safe to stop. */
export const reasons = v.array(v.looseObject({ code: v.string(), what: v.string() }))

/**
 * Like `v.record`, but keeps the keys `prototype`, `constructor` and `__proto__`, which users may
 * choose as names.
 */
export function dictionary<Key extends v.GenericSchema<string>, Value extends v.GenericSchema>(
  key: Key,
  value: Value,
): v.RecordSchema<Key, Value, undefined> {
  const record = v.record(key, value)
  return {
    ...record,
    '~run'(dataset, config) {
      const input = dataset.value
      const read = record['~run'](dataset, config)
      if (!read.typed || typeof input !== 'object' || input === null) return read
      for (const [name, each] of Object.entries(input)) {
        if (Object.hasOwn(read.value, name)) continue
        const { issues } = value['~run']({ value: each }, config)
        if (issues) return { typed: false, value: input, issues }
        Object.defineProperty(read.value, name, {
          value: each,
          enumerable: true,
          writable: true,
          configurable: true,
        })
      }
      return read
    },
  }
}

/** The build of an agent: version, git commit and the highest feature level that it supports. */
export const build = v.object({
  version: v.string(),
  commit: v.nullable(v.string()),
  featureLevel: count,
})

/** The replication by which `ownership` is counted. Agents before 0.4.0 report neither. */
export const ownershipBasis = v.looseObject({
  keyspace: v.nullable(v.string()),
  balancedFor: v.optional(v.string()),
  factors: v.pipe(
    v.array(v.object({ dc: v.nullable(v.string()), replicas: count, assumed: v.boolean() })),
    v.readonly(),
  ),
})
