/**
 * Schemas of the API's request bodies. Unknown fields are rejected.
 *
 * The keys are JSON fields of the API, so they are frozen.
 */
import * as v from 'valibot'
import { dictionary } from './common-schemas.ts'
import { MAX_NODE_WEIGHT, MIN_NODE_WEIGHT } from '../../base/settings/node-weight.ts'
import { keyspaceName, rowKey } from './common-fields.ts'
import { described } from './described.ts'

const replicationFactors = described(
  dictionary(v.string(), v.union([v.number(), v.string()])),
  'The replication factors, such as `{ "dc1": 3 }`.',
)
const flag = v.optional(v.boolean(), false)
const dry = described(flag, 'Change nothing, and return a preview.')
const ifNeeded = described(
  v.optional(v.boolean()),
  'Also succeed if this is already done or in progress.',
)
const ifRecord = described(
  v.optional(v.string()),
  'The `digest` of a preview. If the ring has changed since, the request gets 409 `change.outdated`.',
)
const ifForecast = described(
  v.optional(v.pipe(v.string(), v.regex(/^[a-z]+-[\da-f]+$/))),
  'The `forecast` of a preview. If the verdict or the predicted ring now differs, the request gets 409 `change.outdated`.',
)
const acceptDataLoss = described(flag, 'Proceed even if rows may be lost.')
const node = described(v.string(), "A node's name, host ID or address.")

/** The removal of permanently lost datacenters. With `dry`, it is only previewed. */
const datacenterRemoval = v.strictObject({
  datacenters: described(
    v.pipe(v.array(v.pipe(v.string(), v.minLength(1))), v.minLength(1)),
    'The names of the lost datacenters.',
  ),
  alsoRemove: described(
    v.optional(v.array(v.string()), []),
    'Nodes of other datacenters that are permanently lost too.',
  ),
  acceptDataLoss,
  dry,
})

/** A ring change. With `dry`, it is only previewed. */
const change = v.variant('kind', [
  v.strictObject({
    kind: described(v.literal('found'), 'Bootstraps the ring.'),
    ignoreSilentSeeds: described(
      v.optional(v.boolean()),
      'Also bootstrap while a seed does not respond. If it has a ring, this creates a second one.',
    ),
    ifNeeded,
  }),
  v.strictObject({
    kind: described(
      v.literal('forget'),
      'Makes gossip forget a dead node that is not a ring member. If that node restarts, it ' +
        'appears again.',
    ),
    node,
  }),
  v.strictObject({
    kind: described(v.literal('leave'), 'Decommissions nodes.'),
    node: v.optional(node),
    nodes: described(
      v.optional(v.pipe(v.array(v.string()), v.minLength(1), v.maxLength(64))),
      'Instead of `node`: up to 64 nodes, which leave in one movement.',
    ),
    to: described(
      v.optional(v.string()),
      'A standby agent in the same datacenter, which takes over from `node`.',
    ),
    force: described(flag, 'Proceed even if fewer nodes or racks than replicas remain.'),
    ifNeeded,
    ifRecord,
    ifForecast,
    dry,
  }),
  v.strictObject({
    kind: described(v.literal('remove'), 'Removes dead nodes.'),
    nodes: described(v.pipe(v.array(v.string()), v.minLength(1)), 'The nodes to remove.'),
    acceptDataLoss,
    ifNeeded,
    ifRecord,
    ifForecast,
    dry,
  }),
  v.strictObject({
    kind: described(v.literal('replace'), 'Replaces a dead node.'),
    node,
    by: described(v.string(), 'The node that takes its place.'),
    acceptDataLoss,
    ifNeeded,
    ifRecord,
    ifForecast,
    dry,
  }),
  v.strictObject({
    kind: described(v.literal('rebalance'), 'Evens out the ring.'),
    bar: described(
      v.optional(v.pipe(v.number(), v.minValue(1.001), v.maxValue(10)), 1.05),
      "The highest acceptable ratio of a node's ownership to its fair share.",
    ),
    ifNeeded,
    ifRecord,
    ifForecast,
    dry,
  }),
  v.strictObject({
    kind: described(v.literal('cancel'), 'Withdraws a request, or rolls a movement back.'),
    id: described(v.string(), 'The ID of the request or movement.'),
    ifRecord,
    ifForecast,
    dry,
  }),
  v.strictObject({
    kind: described(v.literal('create'), 'Creates a keyspace.'),
    keyspace: described(
      v.pipe(v.string(), v.regex(/^\w{1,48}$/)),
      'Its name: up to 48 letters, digits and underscores.',
    ),
    replication: replicationFactors,
    acceptDataLoss: described(
      v.optional(v.boolean()),
      'Proceed even if the drop of a former keyspace with this name has missed a quorum of the replicas of a range.',
    ),
    ifNeeded,
    ifRecord,
    ifForecast,
    dry,
  }),
  v.strictObject({
    kind: described(v.literal('alter'), 'Changes the replication of a keyspace.'),
    keyspace: keyspaceName,
    replication: replicationFactors,
    ifNeeded,
    ifRecord,
    ifForecast,
    dry,
  }),
  v.strictObject({
    kind: described(v.literal('drop'), 'Drops a keyspace, with all its rows.'),
    keyspace: keyspaceName,
    acceptDataLoss: described(flag, 'Proceed even if a quorum of the replicas of a range is down.'),
    ifNeeded,
    ifRecord,
    ifForecast,
    dry,
  }),
  v.strictObject({
    kind: described(v.literal('configure'), 'Changes a cluster setting.'),
    name: described(v.string(), 'The name of the setting.'),
    value: v.pipe(
      described(
        v.union([v.string(), v.number(), v.boolean()]),
        'The new value. An empty string resets the setting.',
      ),
      v.transform(String),
    ),
    ifNeeded,
    ifRecord,
    ifForecast,
    dry,
  }),
  v.strictObject({
    kind: described(v.literal('upgrade'), "Raises the ring's feature level."),
    features: described(
      v.optional(v.pipe(v.number(), v.integer(), v.minValue(1))),
      'The new level. The default is the highest that the receiving agent supports.',
    ),
    ifNeeded,
    ifRecord,
    ifForecast,
    dry,
  }),
  v.strictObject({
    kind: described(v.literal('reweight'), 'Changes the weight of a node.'),
    node,
    weight: described(
      v.pipe(v.number(), v.minValue(MIN_NODE_WEIGHT), v.maxValue(MAX_NODE_WEIGHT)),
      "The node's share of the data, relative to a node with the default number of tokens.",
    ),
    ifNeeded,
    ifRecord,
    ifForecast,
    dry,
  }),
])

/** An agent stores no more seeds than this. */
const MAX_SEEDS = 64

const join = v.strictObject({
  seeds: described(
    v.pipe(v.array(v.string()), v.minLength(1), v.maxLength(MAX_SEEDS)),
    'Gossip addresses, as `HOST:PORT`.',
  ),
})

const repair = v.strictObject({
  keyspace: described(
    v.optional(v.string()),
    'The keyspace to repair. Without it, all are repaired.',
  ),
})

export const MAX_API_BATCH_ROWS = 1000

const pairs = <S extends v.GenericSchema<string>>(value: S) =>
  v.pipe(v.array(v.tuple([v.string(), value])), v.maxLength(MAX_API_BATCH_ROWS))

const keys = v.pipe(v.array(v.string()), v.maxLength(MAX_API_BATCH_ROWS))

const batch = v.union([
  v.strictObject({
    put: described(
      pairs(v.string()),
      'Pairs of a key and a value. If a key appears more than once, its last value wins.',
    ),
    encoding: described(v.optional(v.literal('utf8'), 'utf8'), 'The encoding of the values.'),
  }),
  v.strictObject({
    put: described(
      pairs(v.pipe(v.string(), v.base64())),
      'Pairs of a key and a value. If a key appears more than once, its last value wins.',
    ),
    encoding: described(v.literal('base64'), 'The encoding of the values.'),
  }),
  v.strictObject({ get: described(keys, 'The keys to read.') }),
  // A separate form, rather than `put` with null, because a value that an application forgot to set
  // also becomes null in JSON.
  v.strictObject({ delete: described(keys, 'The keys to delete.') }),
])

const write = v.union([
  v.strictObject({
    key: rowKey,
    value: described(v.string(), 'The new value.'),
    encoding: described(v.optional(v.literal('utf8'), 'utf8'), 'The encoding of the value.'),
  }),
  v.strictObject({
    key: rowKey,
    value: described(v.pipe(v.string(), v.base64()), 'The new value.'),
    encoding: described(v.literal('base64'), 'The encoding of the value.'),
  }),
  v.strictObject({ key: rowKey, delete: described(v.literal(true), 'Deletes the row.') }),
])

/** Independent writes that share a request. */
const writes = v.strictObject({
  writes: described(
    v.pipe(v.array(write), v.maxLength(MAX_API_BATCH_ROWS)),
    'The writes, which succeed or fail independently.',
  ),
})

/** The result of a repair comparison: the replicas that responded to the data plane. */
const comparison = v.strictObject({
  reached: described(v.array(v.string()), 'The host IDs of the replicas that responded.'),
})

const text = v.pipe(v.string(), v.maxBytes(255))

const amount = v.pipe(v.number(), v.safeInteger(), v.minValue(0))

/** The epoch that an external store serves from now on, and its ID, address and size. */
const serving = v.strictObject({
  epoch: described(
    v.pipe(v.number(), v.integer(), v.minValue(1)),
    'The epoch by which the store serves requests from now on.',
  ),
  id: described(v.pipe(text, v.nonEmpty()), 'The random ID that the store keeps with its data.'),
  address: described(v.optional(v.pipe(text, v.nonEmpty())), 'Where other stores reach it.'),
  bytes: described(v.optional(amount), 'The size of its data.'),
})

/** How far an external store has streamed, and which replicas it knows to have missed writes. */
const storeProgress = v.strictObject({
  streams: described(
    v.array(
      v.strictObject({
        move: described(v.string(), 'The ID of the movement.'),
        ranges: described(amount, 'The ranges to stream.'),
        rangesDone: described(amount, 'Those that are complete.'),
        bytes: described(amount, 'The bytes received so far.'),
        error: described(v.optional(v.string()), 'Why the last attempt failed.'),
      }),
    ),
    'The movements for which the store is streaming.',
  ),
  behind: described(
    v.array(v.string()),
    'The host IDs of the replicas that the store knows to have missed writes.',
  ),
  unreachable: described(
    v.optional(v.array(v.string())),
    'The host IDs of the replicas whose stores are up, but did not respond to its last attempt.',
  ),
})

/** What an external store says about itself once its storage has answered a probe. */
const storeProbeAnswer = v.strictObject({
  serving: described(v.boolean(), 'Whether the store serves requests.'),
  aheadAt: described(
    v.optional(amount),
    'The highest epoch that it has served, while it waits for its agent to reach that epoch.',
  ),
  unlisted: described(
    v.optional(v.array(text)),
    'The labels of the keyspaces that it keeps although the ring does not list them.',
  ),
})

const seconds = v.pipe(v.number(), v.minValue(1), v.maxValue(86_400))

const healthPath = v.pipe(
  v.string(),
  v.regex(/^(:\d{1,5})?\/\S{0,1000}$/, 'expected a path such as /health'),
  v.check((path) => Number(/^:(\d+)/.exec(path)?.[1] ?? 0) <= 65_535, 'the port is out of range'),
)

const serviceFields = v.strictObject({
  name: described(
    v.pipe(
      v.string(),
      v.regex(
        /^(?!.*\.\.)\w([\w.-]{0,61}\w)?$/,
        'expected at most 63 letters, digits, hyphens, underscores and dots',
      ),
    ),
    'The name of the service. It must be usable in a DNS name.',
  ),
  port: described(
    v.pipe(v.number(), v.integer(), v.minValue(1), v.maxValue(65_535)),
    "The instance's port.",
  ),
  host: described(
    v.optional(
      v.pipe(
        v.string(),
        v.regex(/^[\w.:-]{1,255}$/, 'expected an IP address or a hostname'),
        v.regex(
          /[^0.:]/,
          "expected an address that clients can reach; omit it to use the agent's address",
        ),
      ),
    ),
    "The instance's host, if it differs from its agent's.",
  ),
  tags: described(v.optional(v.pipe(v.array(text), v.maxLength(32)), []), "The instance's tags."),
  texts: described(
    v.optional(v.pipe(dictionary(text, text), v.maxEntries(32)), {}),
    "The instance's key-value metadata.",
  ),
  http: described(
    v.optional(healthPath),
    'A path that returns a status from 200 to 399 while the service is healthy: `/health`, ' +
      'or `:8008/health` for another port.',
  ),
  https: described(
    v.optional(healthPath),
    'Like `http`, but over HTTPS. The certificate is not verified.',
  ),
  every: described(v.optional(seconds, 5), 'Seconds between two checks.'),
  heartbeat: described(
    v.optional(seconds),
    'A TTL check: the service fails unless it reports itself healthy within this many seconds.',
  ),
})

/**
 * Adds a check that `serviceFields` omits, because that schema also reads definitions that an agent
 * has already stored. One colon means HOST:PORT; an IPv6 address has at least two.
 */
const service = v.pipe(
  serviceFields,
  v.forward(
    v.check(
      ({ host = '' }) => host.split(':').length !== 2,
      'expected an IP address or a hostname without a port',
    ),
    ['host'],
  ),
)

/**
 * A health report from a service or an operator. A draining service stays so until it is `resumed`
 * or restarted.
 */
const health = v.strictObject({
  state: described(
    v.picklist(['up', 'failing', 'draining', 'resumed']),
    'The new state. A draining service stays so until it is `resumed` or restarted.',
  ),
  words: described(v.optional(text, ''), 'The reason, which operators see.'),
})

/**
 * The body of a route that takes none. Fields are rejected, so that a caller notices that they
 * would have no effect.
 */
const emptyBody = v.nullish(v.strictObject({}))

export const requestSchemas = {
  change,
  join,
  repair,
  comparison,
  serving,
  storeProgress,
  storeProbeAnswer,
  batch,
  writes,
  emptyBody,
  service,
  health,
  datacenterRemoval,
} as const

/** A ring change as an operator requests it. */
export type ChangeBody = v.InferInput<typeof change>

/** The definition of a service to register; see docs/services.md. */
export type ServiceDefinition = v.InferInput<typeof service>
