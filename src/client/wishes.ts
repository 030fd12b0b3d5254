/** The bodies of requests, as the agent takes them: a field that is not known here is refused. */
import * as v from 'valibot'
import { dictionary } from './parts.js'

const copies = dictionary(v.string(), v.union([v.number(), v.string()]))
const flag = v.optional(v.boolean(), false)

const change = v.variant('kind', [
  v.strictObject({ kind: v.literal('found') }),
  v.strictObject({ kind: v.literal('forget'), node: v.string() }),
  v.strictObject({
    kind: v.literal('leave'),
    node: v.optional(v.string()),
    force: flag,
    dry: flag,
  }),
  v.strictObject({
    kind: v.literal('remove'),
    nodes: v.pipe(v.array(v.string()), v.minLength(1)),
    acceptDataLoss: flag,
    dry: flag,
  }),
  v.strictObject({
    kind: v.literal('replace'),
    node: v.string(),
    by: v.string(),
    acceptDataLoss: flag,
    dry: flag,
  }),
  v.strictObject({
    kind: v.literal('rebalance'),
    bar: v.optional(v.pipe(v.number(), v.minValue(1.001), v.maxValue(10)), 1.05),
    dry: flag,
  }),
  v.strictObject({ kind: v.literal('cancel'), id: v.string(), dry: flag }),
  v.strictObject({
    kind: v.literal('create'),
    keyspace: v.pipe(v.string(), v.regex(/^\w{1,48}$/)),
    replication: copies,
    dry: flag,
  }),
  v.strictObject({
    kind: v.literal('alter'),
    keyspace: v.string(),
    replication: copies,
    dry: flag,
  }),
  v.strictObject({ kind: v.literal('drop'), keyspace: v.string(), dry: flag }),
  v.strictObject({
    kind: v.literal('configure'),
    name: v.string(),
    value: v.pipe(v.union([v.string(), v.number(), v.boolean()]), v.transform(String)),
    dry: flag,
  }),
  v.strictObject({
    kind: v.literal('upgrade'),
    /** The highest that the asked agent knows, unless it is given. */
    features: v.optional(v.pipe(v.number(), v.integer(), v.minValue(1))),
    dry: flag,
  }),
])

/** Most seeds of one request: an agent keeps no more. */
const SEEDS_MAX = 64

const join = v.strictObject({
  seeds: v.pipe(v.array(v.string()), v.minLength(1), v.maxLength(SEEDS_MAX)),
})

const repair = v.strictObject({ keyspace: v.optional(v.string()) })

/** Most rows of one batch. */
export const BATCH_MAX = 1000

const pairs = <S extends v.GenericSchema<string>>(value: S) =>
  v.pipe(v.array(v.tuple([v.string(), value])), v.maxLength(BATCH_MAX))

const keys = v.pipe(v.array(v.string()), v.maxLength(BATCH_MAX))

const batch = v.union([
  v.strictObject({ put: pairs(v.string()), encoding: v.optional(v.literal('utf8'), 'utf8') }),
  v.strictObject({ put: pairs(v.pipe(v.string(), v.base64())), encoding: v.literal('base64') }),
  v.strictObject({ get: keys }),
  // Apart from `put`, where null would do as well: JSON has null also for what a program forgot to set.
  v.strictObject({ delete: keys }),
])

/** Of the replicas with whom a store was to compare, those that answered it. */
const comparison = v.strictObject({ reached: v.array(v.string()) })

/** The epoch by which a store serves from now on. */
const serving = v.strictObject({ epoch: v.pipe(v.number(), v.integer(), v.minValue(1)) })

const text = v.pipe(v.string(), v.maxBytes(255))
const seconds = v.pipe(v.number(), v.minValue(1), v.maxValue(86_400))

const page = v.pipe(
  v.string(),
  v.regex(/^(:\d{1,5})?\/\S{0,1000}$/, 'expected a path such as /health'),
  v.check((path) => Number(/^:(\d+)/.exec(path)?.[1] ?? 0) <= 65_535, 'the port is out of range'),
)

const serviceFields = v.strictObject({
  /** One part of a DNS name, for services are found by names. */
  name: v.pipe(
    v.string(),
    v.regex(
      /^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/i,
      'expected at most 63 letters, digits and hyphens',
    ),
  ),
  port: v.pipe(v.number(), v.integer(), v.minValue(1), v.maxValue(65_535)),
  /** Where it is reached, if not at the host of its agent. */
  host: v.optional(
    v.pipe(
      v.string(),
      v.regex(/^[\w.:-]{1,255}$/, 'expected an IP address or a hostname'),
      v.regex(
        /[^0.:]/,
        "expected an address that clients can reach; omit it to use the agent's address",
      ),
    ),
  ),
  tags: v.optional(v.pipe(v.array(text), v.maxLength(32)), []),
  texts: v.optional(v.pipe(dictionary(text, text), v.maxEntries(32)), {}),
  /** A page at its host that answers from 200 to 399 while it is well: /health, or :8008/health at another port. */
  http: v.optional(page),
  /** The same by HTTPS, in place of `http`. Its certificate is not looked at: nothing secret is sent. */
  https: v.optional(page),
  /** Seconds between two checks. */
  every: v.optional(seconds, 5),
  /** Seconds after which it fails unless it has said that it is well. */
  heartbeat: v.optional(seconds),
})

/** The fields alone take more, for they also read what an agent has stored. An address of IPv6 has two colons at least. */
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

/** What a service says of itself, or an operator of it. One that drains does so until it has `resumed`, or is started again. */
const health = v.strictObject({
  state: v.picklist(['up', 'failing', 'draining', 'resumed']),
  words: v.optional(text, ''),
})

/** Whoever asks for more than a route does is to know it: such a body has no field. */
const nothing = v.nullish(v.strictObject({}))

export const wishes = {
  ...{ change, join, repair, comparison, serving, batch, nothing },
  ...{ service, health },
} as const

/** A change of the ring, as operators wish it. */
export type ChangeBody = v.InferInput<typeof change>

/** A service to be told of: see docs/services.md. */
export type ServiceWish = v.InferInput<typeof service>
