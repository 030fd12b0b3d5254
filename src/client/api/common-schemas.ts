/** Building blocks shared by the request and response schemas. */
import * as v from 'valibot'
import { STORE_STATES } from '../../base/store-status.ts'
import { described } from './described.ts'

export const count = v.pipe(v.number(), v.integer(), v.minValue(0))

export const liveness = described(
  v.picklist(['up', 'suspect', 'down']),
  'Whether the responding agent considers the node alive. The text output shows `U`, `?` ' +
    'or `D`.',
)

export const store = described(
  v.optional(
    v.object({
      state: described(
        v.picklist(STORE_STATES),
        '`up` while the store is connected, and `rejected` after it has reported another ID ' +
          'than before.',
      ),
      address: described(
        v.nullable(v.string()),
        'Where other stores reach it. Null until it has reported an address.',
      ),
    }),
  ),
  "The node's [external store](own-data.md#connect). Absent if it has none.",
)

/** ISO 8601, UTC. */
export const timestamp = v.pipe(v.string(), v.isoTimestamp())

/** Text, a `murmur` command as its arguments, or an agent setting. */
const messagePart = v.union([
  v.string(),
  v.object({
    command: described(
      v.pipe(v.array(v.string()), v.readonly()),
      'The arguments of a `murmur` command.',
    ),
    remote: described(
      v.exactOptional(v.literal(true)),
      'Set if the command is to be run on another host.',
    ),
  }),
  v.object({
    setting: described(v.string(), 'The name of an agent setting.'),
    value: described(v.exactOptional(v.string()), 'The value of that setting.'),
  }),
])

export const messageParts = v.optional(v.pipe(v.array(messagePart), v.readonly()))

export const steps = described(
  v.optional(
    v.array(
      v.looseObject({
        do: described(v.string(), 'The kind of step, such as `start`, `run` or `replace`.'),
        says: described(v.string(), 'The step as text.'),
        saysParts: described(
          messageParts,
          '`says` as a list of texts, commands and settings, if it contains any command or setting.',
        ),
        how: described(v.optional(v.string()), 'The instruction of a manual step.'),
        argv: described(
          v.optional(v.array(v.string())),
          'The command line, if the step is a command.',
        ),
      }),
    ),
  ),
  'The advice of `next` for programs. A step can have further fields, such as `node`. ' +
    '`when` is a condition under which to take it, such as `gone`. A step that has `loses` ' +
    'is a last resort.',
)

export const reasons = described(
  v.array(
    v.looseObject({
      code: described(v.string(), 'The kind of reason.'),
      what: described(v.string(), 'The reason as text.'),
    }),
  ),
  'Why the node is not [safe to stop](api.md#drain).',
)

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
  version: described(v.string(), 'The version of Murmuration.'),
  commit: described(v.nullable(v.string()), 'The git commit, if known.'),
  featureLevel: described(count, 'The highest feature level that the build supports.'),
})

/** The replication by which `ownership` is counted. */
export const ownershipBasis = v.looseObject({
  keyspace: described(v.nullable(v.string()), 'Null unless the request names one.'),
  balancedFor: described(
    v.optional(v.string()),
    'Present if the replication comes from the setting `balanceKeyspace`.',
  ),
  factors: described(
    v.pipe(
      v.array(
        v.object({
          dc: described(v.nullable(v.string()), 'The datacenter, or null for SimpleStrategy.'),
          replicas: described(count, 'The number of replicas.'),
          assumed: described(v.boolean(), 'Whether no existing keyspace sets this factor.'),
        }),
      ),
      v.readonly(),
    ),
    'The replication factors.',
  ),
})
