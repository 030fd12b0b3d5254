/**
 * The shapes of an agent's answers. The command and the client check them where they come in, and
 * fields that are not known here pass unread; the agent describes its API by them.
 */
import * as v from 'valibot'
import { build, count, dictionary, liveness, reasons, steps, timestamp } from './parts.js'

const state = v.picklist(['normal', 'joining', 'leaving', 'moving', 'left'])

const serviceState = v.picklist(['up', 'starting', 'failing', 'draining', 'down'])

/** Who a node is, and where. */
const named = { hostId: v.string(), name: v.string() }
const placed = { ...named, address: v.string(), dc: v.string(), rack: v.string() }
const instance = { generation: count, incarnation: count }
/** Which record of the ring a node acts on. */
const held = { epoch: v.nullable(v.number()), digest: v.nullable(v.string()) }
const ofCluster = { cluster: v.string(), clusterId: v.nullable(v.string()), ...held }

const node = v.looseObject({
  ...placed,
  liveness,
  state,
  ...instance,
  phi: v.nullable(v.number()),
  load: v.nullable(v.number()),
  tokens: count,
  owns: v.nullable(v.number()),
  // An agent of an earlier release does not say them.
  tags: v.optional(dictionary(v.string(), v.string())),
  services: v.optional(
    v.pipe(v.array(v.object({ name: v.string(), state: serviceState })), v.readonly()),
  ),
  build: v.nullish(build),
  since: v.nullish(v.string()),
  api: v.nullish(v.string()),
})

const waiting = v.array(v.looseObject({ name: v.string(), hostId: v.string(), for: v.string() }))

const status = v.looseObject({
  ...ofCluster,
  settled: v.boolean(),
  waitingFor: waiting,
  nodes: v.array(node),
  // What to do about nodes that are down. An agent of an earlier release does not say it.
  next: v.nullish(v.string()),
  steps,
  // How many grave findings the doctor has.
  grave: v.optional(count),
})

const ring = v.looseObject({
  ...ofCluster,
  keyspace: v.nullable(v.string()),
  replication: v.nullable(v.string()),
  waitingFor: waiting,
  nodes: v.array(v.looseObject({ ...node.entries, tokens: v.array(v.string()) })),
  clashes: v.array(v.looseObject({ token: v.string(), winner: v.string(), loser: v.string() })),
})

const endpoint = v.pick(node, [
  'hostId',
  'name',
  'address',
  'dc',
  'rack',
  'liveness',
  'state',
  'services',
])

const ofKeyspace = v.looseObject({
  keyspace: v.string(),
  replication: v.string(),
  replicationFrom: v.string(),
  waitingFor: waiting,
})

/** Who takes the writes of a key and who is read, and since which epoch. */
const served = { writes: v.array(v.array(v.string())), reads: v.array(v.string()) }

const endpoints = v.looseObject({
  ...ofKeyspace.entries,
  token: v.string(),
  epoch: v.optional(v.nullable(count)),
  digest: v.optional(v.nullable(v.string())),
  endpoints: v.array(endpoint),
  label: v.optional(v.nullable(v.string())),
  ...v.partial(v.looseObject(served)).entries,
  since: v.optional(v.nullable(count)),
  writers: v.optional(v.array(endpoint)),
})

const ranges = v.looseObject({
  ...ofKeyspace.entries,
  epoch: v.nullable(v.number()),
  digest: v.optional(v.nullable(v.string())),
  nodes: v.array(endpoint),
  ranges: v.array(
    v.looseObject({ range: v.tuple([v.string(), v.string()]), replicas: v.array(v.string()) }),
  ),
  label: v.optional(v.nullable(v.string())),
  writers: v.optional(v.array(endpoint)),
  served: v.optional(
    v.array(v.looseObject({ range: v.tuple([v.string(), v.string()]), ...served, since: count })),
  ),
})

/** Read as epoch milliseconds. */
const time = v.pipe(timestamp, v.transform(Date.parse))

const evidence = v.looseObject({
  time,
  kind: v.string(),
  by: v.nullable(v.string()),
  phi: v.nullable(v.number()),
  detail: v.string(),
})

const explanation = v.looseObject({
  node: v.string(),
  hostId: v.string(),
  verdict: v.string(),
  since: v.nullable(time),
  evidence: v.array(evidence),
  next: v.nullish(v.string()),
  steps,
})

const requests = v.looseObject({
  /** By slot of time, oldest first. */
  counts: v.array(count),
  medianMs: v.nullable(v.number()),
  p99Ms: v.nullable(v.number()),
})

const traffic = v.looseObject({
  slotSeconds: v.number(),
  reads: requests,
  writes: requests,
  /** Received and sent since the start of the agent. */
  bytes: v.looseObject({ gossip: count, rows: count }),
})

const info = v.looseObject({
  ...placed,
  cluster: v.string(),
  ...instance,
  tokens: count,
  gossipActive: v.boolean(),
  /** Seconds. */
  uptime: v.number(),
  /** Bytes of the process in memory. */
  rss: v.number(),
  /** Bytes of the JavaScript heap in use, and its size. */
  heapUsed: v.number(),
  heapTotal: v.number(),
  /** Local health score, 0 is well. */
  health: v.number(),
  /** Of the record that it acts on; null before there is one. */
  epoch: v.nullable(count),
  digest: v.nullable(v.string()),
  // Why it can never be a member again under its host id; an agent of an earlier release does not say it.
  banned: v.optional(v.nullable(v.string()), null),
  load: v.optional(v.nullable(v.number()), null),
  members: v.looseObject({ up: count, suspect: count, down: count }),
  // Where the keys of the agent are on its host; null without any. An agent of an earlier release does not say it.
  keyring: v.optional(v.nullable(v.string()), null),
  /** Whether it keeps that keyring itself, and exchanges its keys with others; an agent of an earlier release does not say it. */
  ownKeys: v.optional(v.boolean()),
  pid: count,
  release: v.string(),
  build: v.optional(build),
  /** The version of Node. */
  node: v.optional(v.string()),
})

const readiness = v.looseObject({
  ready: v.boolean(),
  reasons: v.array(v.looseObject({ code: v.optional(v.string()), message: v.string() })),
})

const fact = v.looseObject({
  key: v.string(),
  version: count,
  size: count,
  text: v.optional(v.string()),
  /** Where the bytes are no text that can be printed. */
  base64: v.optional(v.string()),
})

const gossipMember = v.looseObject({
  ...placed,
  liveness,
  gone: v.nullable(v.picklist(['left', 'removed', 'replaced'])),
  ...instance,
  phi: v.nullable(v.number()),
  version: count,
  /** The record that it says it acts on; null before there is one. */
  ring: v.nullable(v.looseObject({ epoch: count, digest: v.string() })),
  facts: v.array(fact),
  self: v.boolean(),
  tokenCount: v.optional(count),
  rtt: v.optional(v.nullable(v.number())),
  since: v.optional(timestamp),
  observers: v.optional(v.array(v.string())),
})

const gossip = v.looseObject({
  members: v.array(gossipMember),
  cluster: v.optional(v.string()),
  /** The host id of the asked agent. */
  self: v.optional(v.string()),
  started: v.optional(v.boolean()),
  /** Hash of the member table, 8 hexadecimal digits. */
  digest: v.optional(v.string()),
  health: v.optional(count),
  differing: v.optional(v.array(v.string())),
  seeds: v.optional(v.array(v.looseObject({ address: v.string(), state: v.string() }))),
})

const service = v.looseObject({
  /** Tells the services of one agent apart. */
  id: v.string(),
  name: v.string(),
  /** HOST:PORT. */
  address: v.string(),
  tags: v.array(v.string()),
  texts: dictionary(v.string(), v.string()),
  state: serviceState,
  /** The last words of its check; '' while it is up. */
  words: v.string(),
  /** The agent beside which it runs. */
  node: v.string(),
  hostId: v.string(),
  dc: v.string(),
  rack: v.string(),
})

const services = v.looseObject({ services: v.array(service) })

const error = v.looseObject({
  error: v.looseObject({
    message: v.string(),
    next: v.nullish(v.string()),
    steps,
    code: v.nullish(v.string()),
  }),
})

const stopping = v.looseObject({
  safe: v.boolean(),
  node: v.string(),
  reasons,
  // Those that programs and commands hold through this agent. An agent of an earlier release does not say it.
  locks: v.optional(v.looseObject({ count, names: v.array(v.string()) })),
})

/** An older agent does not say what it takes away. */
const stopped = v.looseObject({
  stopping: v.optional(v.picklist(['leave', 'drain'])),
  reasons: v.optional(reasons, []),
})

const proof = v.looseObject({
  keyspace: v.string(),
  provedTo: v.nullable(timestamp),
  marks: count,
  waitsFor: v.array(v.string()),
})

/** A node that may lack rows. */
const laggard = v.looseObject({ ...named, liveness, rows: count, more: v.boolean() })

const repair = v.looseObject({ keyspaces: v.array(proof), behind: v.array(laggard) })

const hastened = v.looseObject({ told: v.array(v.string()), silent: v.array(v.string()) })

export const answers = {
  services,
  status,
  ring,
  endpoints,
  ranges,
  explanation,
  info,
  traffic,
  gossip,
  error,
  stopping,
  stopped,
  readiness,
  repair,
  hastened,
} as const

export type StoppingAnswer = v.InferOutput<typeof stopping>

export type RepairStatusAnswer = v.InferOutput<typeof repair>

export type RingAnswer = v.InferOutput<typeof ring>
export type RangesAnswer = v.InferOutput<typeof ranges>
export type EndpointsAnswer = v.InferOutput<typeof endpoints>
export type NodeAnswer = v.InferOutput<typeof node>
export type Info = v.InferOutput<typeof info>
export type GossipTable = v.InferOutput<typeof gossip>
export type ServiceLine = v.InferOutput<typeof service>
export type GossipMember = v.InferOutput<typeof gossipMember>
export type Explanation = v.InferOutput<typeof explanation>
export type EvidenceLine = v.InferOutput<typeof evidence>
export type RefusalAnswer = v.InferOutput<typeof error>
