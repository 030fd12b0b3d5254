/**
 * Declares the input and output of every API route, by method and path. `GET /v1/openapi.json` and
 * docs/api.md are generated from them, and a test checks them against the responses of real agents.
 * Add new routes here, with schemas from the neighbouring files.
 */
import * as v from 'valibot'
import { CONSISTENCY_LEVELS } from '../../base/settings/consistency-level.ts'
import {
  DEFAULT_SAMPLE_SECONDS,
  DEFAULT_TOP_KEYS,
  KEY_MEASURES,
  MAX_SAMPLE_SECONDS,
  MAX_TOP_KEYS,
} from '../../base/settings/key-sample-limits.ts'
import { responseSchemas } from './response-schemas.ts'
import {
  acceptedSchema,
  datacenterRemovalSchema,
  changeSchemas as changes,
} from './change-schemas.ts'
import { databaseSchemas as databases } from './database-schemas.ts'
import { described } from './described.ts'
import { event } from './event.ts'
import { DEFAULT_PROBE_SECONDS, historySchemas, MAX_PROBE_SECONDS } from './history-schemas.ts'
import { lockSchemas as locks } from './lock-schemas.ts'
import { rowSchemas as rows } from './row-schemas.ts'
import type { RouteDeclaration, MediaBody, Schema } from './route-declaration.ts'
import { snapshotLines as snapshot } from './snapshot-lines.ts'
import { requestSchemas } from './request-schemas.ts'

const digits = v.pipe(v.string(), v.digits())
const text = (description: string) => described(v.optional(v.string()), description)
const number = (description: string) => described(v.optional(digits), description)
/** The format gives generated clients a parameter of their date type. The handler also takes an age. */
const instant = (description: string) =>
  described(
    v.optional(v.pipe(v.string(), v.metadata({ format: 'date-time' }))),
    `${description} An instant in ISO 8601 with a zone, or an age such as \`90m\`.`,
  )
const flag = (description: string) =>
  described(v.optional(v.picklist(['true', 'false'])), description)

const keyspaceQuery = {
  keyspace: text('The keyspace whose replication applies.'),
  replication: text(
    'The replication to assume instead, such as `3` (three replicas in each datacenter, the ' +
      'default), `dc1=3,dc2=2` or `simple:3`.',
  ),
}
const ringQuery = {
  ...keyspaceQuery,
  epoch: text('Use the ring of this epoch. 410 `history.trimmed` if it is no longer kept.'),
}
const rowTimeout = number(
  'From 1 to 30000 ms, by default 2000. In a batch of reads, it applies to each row.',
)
const rowQuery = {
  level: described(
    v.optional(v.picklist(CONSISTENCY_LEVELS), 'QUORUM'),
    'The [consistency level](data.md#consistency-levels).',
  ),
  timeout: rowTimeout,
  fence: text(
    'A [fencing token](fencing.md), as `NAME:TOKEN`. In a batch, it applies to every row.',
  ),
}
const writeQuery = {
  ...rowQuery,
  seen: text(
    'The latest `seen` timestamp that this client has received. The write gets a later one.',
  ),
  stamp: text(
    'The timestamp of the write: for a [retry](api.md#kv), the `stamp` from its error. A ' +
      '`seen` timestamp works too. If the row already has a later timestamp, the write is ' +
      'acknowledged but has no effect.',
  ),
}

const eventStream = <S extends Schema>(of: S) => ({ media: 'text/event-stream', of }) as const
const jsonLines = (of: Schema): MediaBody => ({ media: 'application/x-ndjson', of })
/** A stream of JSON lines on which the agent also sends a heartbeat every 300 ms. */
const withHeartbeats = (of: Schema, heartbeat: Schema = locks.timedHeartbeat): MediaBody =>
  jsonLines(v.union([heartbeat, of]))

/** The declaration shared by the drain and leave routes. */
const stopRoute = {
  query: { safe: flag('Stop only if that is [safe](api.md#drain). Otherwise 409 `stop.unsafe`.') },
  body: requestSchemas.emptyBody,
  malformedBodyError: ['request.unknown', 'The request body', 'Send the request without a body.'],
  responses: { 202: responseSchemas.stopped },
} as const

/** The schemas that appear by name in the OpenAPI description. */
export const namedSchemas: Readonly<Record<string, Schema>> = {
  ...responseSchemas,
  ...changes,
  ...rows,
  event,
  heldLocks: locks.list,
  lockStory: locks.report,
  change: requestSchemas.change,
  // Such as `createChange`. Generators would number these, or leave them out.
  ...Object.fromEntries(
    requestSchemas.change.options.map((each) => [`${each.entries.kind.literal}Change`, each]),
  ),
  accepted: acceptedSchema,
}

export const routes = {
  'GET /v1/status': {
    name: 'status',
    summary: 'List the nodes and their state',
    commands: ['status'],
    query: keyspaceQuery,
    responses: { 200: responseSchemas.status },
  },
  'GET /v1/ring': {
    name: 'ring',
    summary: 'List the tokens and their owners',
    description:
      'Until the ring is bootstrapped, `epoch` is null, and the response shows a ' +
      'provisional ring in which each node has random tokens that are derived from its ' +
      'host ID.',
    commands: ['ring'],
    query: ringQuery,
    responses: { 200: responseSchemas.ring },
  },
  'GET /v1/endpoints': {
    name: 'endpoints',
    summary: 'List the replicas of a key',
    commands: ['endpoints'],
    query: {
      ...ringQuery,
      key: text('The key as text.'),
      hex: text('The key as hexadecimal bytes, instead of `key`.'),
    },
    responses: { 200: responseSchemas.endpoints },
  },
  'GET /v1/ranges': {
    name: 'ranges',
    summary: 'List the ranges of a keyspace with their replicas',
    commands: ['describering'],
    query: ringQuery,
    responses: { 200: responseSchemas.ranges },
  },
  'GET /v1/explain/:node': {
    name: 'explain',
    summary: 'Explain why a node is considered up or down; takes a name, host ID or address',
    description: 'If several nodes match, the response is 409 with their host IDs.',
    commands: ['explain'],
    responses: { 200: responseSchemas.explanation },
  },
  'GET /v1/history': {
    name: 'history',
    summary: 'Collect what all agents have recorded, as one timeline',
    description:
      'It can take half a minute if many agents are silent. An agent runs one such request at a ' +
      'time, and responds with 429 `history.busy` if three are waiting.',
    commands: ['history'],
    query: {
      node: text('Only what concerns this node: a name, host ID or address.'),
      since: instant('The start, by default an hour before the end.'),
      until: instant('The end, by default now.'),
      only: described(
        v.optional(v.picklist(['pauses'])),
        'Only stalls, and the changes of members other than suspicions.',
      ),
    },
    rejectsUnknownQuery: true,
    responses: { 200: historySchemas.history },
  },
  'POST /v1/convergence': {
    name: 'convergence',
    summary: 'Publish a probe by gossip, and report when each member got it',
    description: 'While the agent runs another probe, the response is 409 `probe.running`.',
    commands: ['convergence'],
    query: {
      seconds: number(
        `How long to wait for a member: from 1 to ${MAX_PROBE_SECONDS}, by default ${DEFAULT_PROBE_SECONDS}.`,
      ),
    },
    responses: { 200: historySchemas.convergence },
  },
  'GET /v1/databases/:name': {
    name: 'explainDatabase',
    summary: 'Get the failover history of a PostgreSQL cluster, with the cause of each failover',
    commands: ['explain database'],
    responses: { 200: databases.history },
  },
  'GET /v1/databases': {
    name: 'databases',
    summary: 'List the PostgreSQL clusters that Patroni manages, with their past primaries',
    responses: { 200: databases.list },
  },
  'GET /v1/info': {
    name: 'info',
    summary: 'Describe this agent',
    commands: ['info'],
    responses: { 200: responseSchemas.info },
  },
  'GET /v1/traffic': {
    name: 'traffic',
    summary: "Get this agent's request rates and latencies over the last ten minutes",
    responses: { 200: responseSchemas.traffic },
  },
  'GET /v1/gossip': {
    name: 'gossip',
    summary: 'List the gossip state and metadata of every member',
    commands: ['gossipinfo'],
    responses: { 200: responseSchemas.gossip },
  },
  'GET /v1/moves': {
    name: 'moves',
    summary: 'List range movements and pending changes, and what each is waiting for',
    commands: ['moves'],
    responses: { 200: changes.moves },
  },
  'GET /v1/moves/events': {
    role: 'rows',
    name: 'copies',
    summary:
      'Stream the tasks of an external data plane: ranges to transfer, to drop and, with ' +
      '`repair`, to compare',
    description: 'See [the protocol for external stores](own-data.md).',
    query: { repair: flag('Also send the events `promise` and `raise`.') },
    responses: {
      200: eventStream(
        v.union([changes.copy, changes.drop, changes.over, changes.promise, changes.raise]),
      ),
    },
  },
  'PUT /v1/store': {
    role: 'rows',
    name: 'serve',
    summary:
      'Report the ring epoch that the external store now serves, and its ID, address and size',
    body: requestSchemas.serving,
    malformedBodyError: [
      'store.malformed',
      'The report of the store',
      'Send { "epoch": NUMBER, "id": STRING }: the epoch of the GET /v1/ranges response that the ' +
        'store uses, and the random ID that it keeps with its data. "address" and "bytes" are optional.',
    ],
    responses: { 204: [] },
  },
  'PUT /v1/store/progress': {
    role: 'rows',
    name: 'reportStoreProgress',
    summary: 'Report how far the external store has streamed, and which replicas missed its writes',
    body: requestSchemas.storeProgress,
    malformedBodyError: [
      'store.malformed',
      'The progress of the store',
      'See docs/own-data.md for its format.',
    ],
    responses: { 204: [] },
  },
  'GET /v1/store/probes': {
    role: 'rows',
    name: 'storeProbes',
    summary: 'Stream the probes with which the agent tests its external store',
    responses: { 200: eventStream(changes.storeProbe) },
  },
  'POST /v1/store/probes/:id': {
    role: 'rows',
    name: 'answerStoreProbe',
    summary: 'Report that the storage of the external store has answered a probe',
    body: requestSchemas.storeProbeAnswer,
    malformedBodyError: [
      'store.malformed',
      'The answer of the store',
      'See docs/own-data.md for its format.',
    ],
    responses: { 204: [] },
  },
  'DELETE /v1/store': {
    role: 'rows',
    name: 'endServing',
    summary:
      'Report that the external data plane serves no requests until it reports an epoch again',
    responses: { 204: [] },
  },
  'POST /v1/moves/:id/copied': {
    role: 'rows',
    name: 'copied',
    summary: 'Confirm that all data that this node gains in a movement is stored durably',
    description: 'An agent with `--kv` responds with 409 `store.none`.',
    responses: {
      202: v.looseObject({ acknowledged: described(v.string(), 'The ID from the path.') }),
    },
  },
  'POST /v1/drops/:epoch/dropped': {
    role: 'rows',
    name: 'dropped',
    summary: 'Confirm that the ranges that this node lost in an epoch have been deleted',
    responses: {
      202: v.looseObject({ acknowledged: described(v.number(), 'The epoch from the path.') }),
    },
  },
  'POST /v1/repair/:round/compared': {
    role: 'rows',
    name: 'compared',
    summary: 'Confirm that a repair segment has been compared with other replicas',
    body: requestSchemas.comparison,
    malformedBodyError: [
      'repair.malformed',
      'The repair result',
      'Send { "reached": [HOSTID, ...] }: the `replicas` that responded.',
    ],
    responses: {
      202: v.looseObject({ acknowledged: described(v.string(), 'The ID from the path.') }),
    },
  },
  'GET /v1/cluster': {
    name: 'cluster',
    summary: 'Get the current ring record, the keyspaces, and the epoch of each node',
    commands: ['describecluster'],
    responses: { 200: changes.cluster },
  },
  'GET /v1/sizes': {
    name: 'sizes',
    summary: 'Get the size of each keyspace on each node',
    commands: ['keyspace sizes'],
    responses: { 200: changes.sizes },
  },
  'GET /v1/config': {
    name: 'config',
    summary: 'List the cluster-wide settings',
    description:
      'Application settings (`app.NAME`) and those of the failure detector are listed only if they are set. If ' +
      'there are application settings, a caller from whom they are [withheld](api.md#withheld-texts) gets 403 `token.role`.',
    commands: ['config get'],
    query: { partial: flag('Instead of that 403, list the other settings.') },
    responses: { 200: changes.config },
  },
  'GET /v1/settings': {
    name: 'settings',
    summary: 'List the settings of this agent that can be changed at runtime',
    commands: ['config get --node'],
    responses: { 200: changes.settings },
  },
  'PUT /v1/settings/:name': {
    name: 'set',
    summary: 'Set a runtime setting of this agent to the request body, until it restarts',
    commands: ['config set --node'],
    body: { media: 'text/plain' },
    responses: { 204: [] },
  },
  'DELETE /v1/settings/:name': {
    name: 'reset',
    summary: 'Reset a runtime setting of this agent to its startup value',
    commands: ['config reset --node'],
    responses: { 204: [] },
  },
  'GET /v1/doctor': {
    name: 'doctor',
    summary: 'List problems that block or endanger the cluster, with steps to fix each',
    commands: ['doctor'],
    responses: { 200: changes.doctor },
  },
  'GET /v1/repair': {
    name: 'repair',
    summary:
      'Get the repair status: when replicas were last repaired, and which may be missing rows',
    description: 'The report is updated every 5 s.',
    commands: ['repair status'],
    responses: { 200: responseSchemas.repair },
  },
  'POST /v1/repair': {
    name: 'repairNow',
    summary: 'Start a repair of one keyspace or of all keyspaces now',
    description: 'Without a ring, the response is 409 `ring.none`.',
    commands: ['repair now'],
    body: requestSchemas.repair,
    malformedBodyError: [
      'repair.malformed',
      'The repair request',
      'Send { "keyspace": "NAME" }, or {}.',
    ],
    responses: { 202: responseSchemas.hastened },
  },
  'POST /v1/changes': {
    name: 'change',
    summary: 'Request a ring change, or preview it with `dry`',
    description:
      'A preview has the status 200, and a submitted change 202, which you can then ' +
      '[follow](api.md#changes). A rejected change gives 409 `change.refused`. If several ' +
      'nodes match a name, the error is `node.ambiguous`, with the status 404 (409 for ' +
      '`forget`). Retry after 409 `ring.stale` (with `ifNeeded`, `ifRecord` or `ifForecast`: the agent is behind or reaches no ' +
      'quorum) and `seed.silent` (a bootstrap, if a seed has not responded within 3 s). A `drop` gets ' +
      '409 `keyspace.replicas-down` while [too many replicas are down](keyspaces.md#drop-a-keyspace), and ' +
      'its 202 only once all reachable members have applied it. After 8 s it gets 504 ' +
      '`keyspace.late`, and stays pending. To follow it yourself, send `Prefer: respond-async`. ' +
      'A `create` that [reuses a name](keyspaces.md#reuse-a-name) may wait as long, and get 409 `keyspace.drop-unreached`. ' +
      'An `alter` gets 409 `keyspace.datacenter-omitted` unless it names every datacenter that has replicas.',
    commands: ['decommission', 'remove', 'keyspace'],
    body: requestSchemas.change,
    malformedBodyError: ['change.malformed', 'The change', 'See docs/api.md for its format.'],
    responses: { 200: changes.preview, 202: acceptedSchema },
  },
  'GET /v1/changes/:id': {
    name: 'changeState',
    summary: 'Get the state of one change, by the ID of its request or movement',
    description:
      'The response is 404 `change.unknown` until gossip has brought the request to this agent, ' +
      'and again once its [history](api.md#watch) no longer shows the outcome.',
    commands: ['wait'],
    responses: { 200: changes.changeState },
  },
  'POST /v1/datacenters/remove': {
    name: 'removeDatacenters',
    summary: 'Remove permanently lost datacenters, or preview that with `dry`',
    description: 'See [the procedure](datacenters.md#recover-from-a-lost-datacenter).',
    commands: ['datacenter remove'],
    body: requestSchemas.datacenterRemoval,
    malformedBodyError: [
      'datacenter.malformed',
      'The removal',
      'Send { "datacenters": ["NAME"], "acceptDataLoss": true }.',
    ],
    responses: { 200: datacenterRemovalSchema, 202: datacenterRemovalSchema },
  },
  'POST /v1/join': {
    name: 'join',
    summary: 'Make this agent contact additional seeds',
    commands: ['join'],
    body: requestSchemas.join,
    malformedBodyError: ['join.malformed', 'The list of seeds', 'Send { "seeds": ["HOST:PORT"] }.'],
    responses: {
      202: v.looseObject({
        meeting: described(v.array(v.string()), 'The seeds that the agent contacts.'),
      }),
    },
  },
  'GET /v1/events': {
    name: 'events',
    summary: 'Stream events, resuming after `Last-Event-ID` or `after`',
    description:
      'If the agent no longer has all events that you missed, the stream starts with the ' +
      'event `gap`.',
    commands: ['events'],
    query: {
      types: text('Comma-separated event types. `member.*` matches all that start with `member.`.'),
      after: text('Resume after the event with this ID, as the header `Last-Event-ID` does.'),
    },
    responses: { 200: eventStream(event) },
  },
  'GET /v1/watch': {
    name: 'watch',
    summary: 'Stream the ring records in epoch order',
    description:
      'Sends one event named `record` for each epoch, without gaps. See [how to resume ' +
      'the stream](api.md#watch).',
    commands: ['watch'],
    query: { from: number('The first epoch to send. The default is the current one.') },
    responses: { 200: eventStream(changes.record) },
  },
  'GET /v1/drain': {
    name: 'mayStop',
    summary: 'Check whether this agent can be stopped safely',
    description: 'The status is 200 if it is [safe to stop](api.md#drain), and otherwise 503.',
    commands: ['drain --check'],
    responses: { 200: responseSchemas.stopping, 503: responseSchemas.stopping },
  },
  'POST /v1/drain': {
    name: 'drain',
    summary: 'Announce that this node is going down, then stop the agent',
    commands: ['drain'],
    ...stopRoute,
  },
  'POST /v1/leave': {
    name: 'leave',
    summary: 'Leave gossip and stop the agent; the node stays in the ring',
    commands: ['leave'],
    ...stopRoute,
  },
  'PUT /v1/facts/:key': {
    name: 'publish',
    summary: 'Publish the request body as metadata of this node, until the agent restarts',
    description: 'The response is 413 over the quota, and 409 for a reserved key.',
    commands: ['tag set'],
    body: { media: 'application/octet-stream' },
    responses: { 204: [] },
  },
  'DELETE /v1/facts/:key': {
    name: 'unpublish',
    summary: 'Delete a metadata key of this node',
    commands: ['tag delete'],
    responses: { 204: [] },
  },
  'GET /v1/services': {
    name: 'services',
    summary: 'List the service instances and their health',
    description:
      'Until the agent [has synchronized](services.md#dns), an empty list is 503 `agent.unsynchronized`. ' +
      "Without `name`, so is a list of only this agent's instances. " +
      'For 5 s after that, a request waits unless it finds an instance of `name`.',
    commands: ['services'],
    query: {
      name: text('Only the instances of this service.'),
      tag: text('Only the instances with this tag.'),
    },
    responses: { 200: responseSchemas.services },
  },
  'PUT /v1/services/:id': {
    name: 'addService',
    summary: 'Register a service on this agent',
    description:
      'The registration outlasts restarts. The response is 413 over the quota, and 400 ' +
      'for an HTTP check of another host.',
    commands: ['service add'],
    body: requestSchemas.service,
    malformedBodyError: [
      'service.malformed',
      'The service definition',
      'Send { "name": "web", "port": 8080 }.',
    ],
    responses: { 204: [] },
  },
  'DELETE /v1/services/:id': {
    name: 'removeService',
    summary: 'Deregister a service',
    commands: ['service remove'],
    responses: { 204: [] },
  },
  'PUT /v1/services/:id/health': {
    name: 'sayHealth',
    summary: "Report a service's health (TTL check), or drain or resume it",
    commands: ['service drain', 'service resume'],
    body: requestSchemas.health,
    malformedBodyError: [
      'service.malformed',
      'The health report',
      'Send { "state": "up" }, "failing", "draining" or "resumed".',
    ],
    responses: { 204: [] },
  },
  'GET /v1/kv/:keyspace/:key': {
    role: 'rows',
    name: 'get',
    summary: 'Read a row',
    commands: ['kv get'],
    query: rowQuery,
    ignoredQuery: ['seen'],
    rejectsUnknownQuery: true,
    responses: { 200: rows.row },
  },
  'PUT /v1/kv/:keyspace/:key': {
    role: 'rows',
    name: 'put',
    summary: 'Write a row',
    commands: ['kv put'],
    query: writeQuery,
    body: { media: 'application/octet-stream' },
    responses: { 200: rows.written },
  },
  'DELETE /v1/kv/:keyspace/:key': {
    role: 'rows',
    name: 'delete',
    summary: 'Delete a row',
    commands: ['kv delete'],
    query: writeQuery,
    responses: { 200: rows.written },
  },
  'POST /v1/kv/:keyspace': {
    role: 'rows',
    name: 'batch',
    summary: 'Read, write or delete a batch of rows',
    description: 'A batch has a [size limit](limits.md#key-value-store).',
    commands: ['kv import', 'kv verify'],
    query: writeQuery,
    body: { media: 'application/json', of: requestSchemas.batch },
    responses: { 200: rows.batch },
  },
  'POST /v1/kv/:keyspace/writes': {
    role: 'rows',
    name: 'writes',
    summary: 'Write or delete several rows, each as if it were sent alone',
    description: 'The list has a [size limit](limits.md#key-value-store).',
    query: writeQuery,
    body: { media: 'application/json', of: requestSchemas.writes },
    responses: { 200: rows.writes },
  },
  'GET /v1/kv/:keyspace/:key/replicas': {
    role: 'rows',
    name: 'replicas',
    summary: "Get each replica's version of a row, without read repair",
    commands: ['kv replicas'],
    query: { timeout: rowTimeout },
    rejectsUnknownQuery: true,
    responses: { 200: rows.replicas },
  },
  'GET /v1/top-keys': {
    role: 'rows',
    name: 'topKeys',
    summary: 'Sample the requests for rows at all agents, and list the busiest keys',
    description:
      'The response comes when the sample ends. If no agent runs with `--kv`, it is 409 `kv.off`. ' +
      'If none of them could count, it is 503 `kv.unanswered`.',
    commands: ['kv top'],
    query: {
      keyspace: text(
        'Count only the requests for this keyspace. 404 `kv.no-keyspace` if there is none.',
      ),
      by: described(
        v.optional(v.picklist(KEY_MEASURES)),
        'What to rank the keys by. By default `requests`.',
      ),
      seconds: number(`From 1 to ${MAX_SAMPLE_SECONDS}, by default ${DEFAULT_SAMPLE_SECONDS}.`),
      count: number(
        `How many keys to list: from 1 to ${MAX_TOP_KEYS}, by default ${DEFAULT_TOP_KEYS}.`,
      ),
    },
    rejectsUnknownQuery: true,
    responses: { 200: rows.topKeys },
  },
  'GET /v1/latency': {
    name: 'latency',
    summary:
      'Get the latency percentiles and failures of the recent requests for rows at all agents',
    description:
      'If no agent runs with `--kv`, the response is 409 `kv.off`. If none of them responds, it is ' +
      '503 `kv.unanswered`.',
    commands: ['kv latency'],
    rejectsUnknownQuery: true,
    responses: { 200: rows.latency },
  },
  'GET /v1/locks': {
    name: 'locks',
    summary: 'List held locks; with `watch`, also stream changes as JSON lines',
    commands: ['locks'],
    query: {
      prefix: text('Only the locks whose names start with this.'),
      holder: text('Only the locks that this node holds.'),
      after: text('The `next` of the previous page.'),
      watch: flag('Also stream the changes.'),
    },
    responses: { 200: [locks.list, withHeartbeats(locks.change, locks.heartbeat)] },
  },
  'GET /v1/locks/:name': {
    name: 'explainLock',
    summary: 'Get the holder of a lock and its state at each lock voter',
    commands: ['explain lock'],
    takesEmptyName: true,
    responses: { 200: locks.report },
  },
  'POST /v1/locks/:name': {
    role: 'rows',
    name: 'lock',
    summary: 'Acquire a lock and hold it while the response stream is open',
    description: 'See [how to hold a lock](api.md#locks).',
    commands: ['lock'],
    query: {
      wait: number(
        'How many ms to wait for the lock. With 0, the response is 409 `lock.held` if someone else holds it.',
      ),
      note: text('A text that others see with the lock.'),
      session: text(
        'Hold the lock in this session. The response is then plain JSON, once the lock is ' +
          'granted. A session cannot acquire a lock that it already holds.',
      ),
    },
    ignoredQuery: ['token'],
    takesEmptyName: true,
    responses: { 200: [withHeartbeats(locks.streamMessage), locks.granted] },
  },
  'DELETE /v1/locks/:name': {
    role: 'rows',
    name: 'unlock',
    summary: 'Release a lock',
    description:
      'Send it to the agent that granted the lock. The response is 404 `lock.unknown` if ' +
      'that agent has no such grant.',
    query: { token: described(digits, 'The fencing token of the grant.') },
    ignoredQuery: ['wait', 'note', 'session'],
    takesEmptyName: true,
    responses: { 204: [] },
  },
  'POST /v1/fencing-floor': {
    name: 'raiseFencingFloor',
    summary: 'Raise new fencing tokens above those that any earlier ring has granted',
    description:
      'The response comes once a majority of the lock voters has stored the ' +
      '[floor](fencing.md#after-the-loss-of-a-cluster). Held locks keep their tokens. ' +
      'After 503 `lock.majority`, the request stays ' +
      'in force, and takes effect when enough voters are back.',
    commands: ['snapshot restore'],
    query: { above: number('A token that new ones must exceed too, if the clocks are behind it.') },
    responses: { 200: locks.floor },
  },
  'POST /v1/sessions': {
    role: 'rows',
    name: 'session',
    summary: 'Open a session: one stream that can hold many locks',
    responses: { 200: withHeartbeats(locks.session) },
  },
  'GET /livez': {
    role: 'anyone',
    name: 'alive',
    summary: 'Liveness probe: succeeds while the agent responds',
    responses: { 200: v.looseObject({ alive: described(v.literal(true), 'The agent responds.') }) },
  },
  'GET /readyz': {
    role: 'anyone',
    name: 'ready',
    summary: 'Readiness probe: whether this agent is ready, and if not, why',
    commands: ['health'],
    responses: { 200: responseSchemas.readiness, 503: responseSchemas.readiness },
  },
  'GET /metrics': {
    name: 'metrics',
    summary: 'Get metrics in the Prometheus text format',
    responses: { 200: { media: 'text/plain' } },
  },
  'GET /v1/snapshot': {
    role: 'rows',
    name: 'snapshot',
    summary: 'Download a backup of the keyspaces, settings and all rows',
    description:
      'A line may begin with spaces, which keep the connection alive. If other members ' +
      'store rows but this agent runs without `--kv`, the response is 409 `kv.off`.',
    commands: ['snapshot save'],
    query: {
      partial: flag(
        'Send the rows that can be read. Without it, the response is 503 `snapshot.partial` if ' +
          'rows might be missing, or ends with an `error` line as soon as that turns out.',
      ),
      short: flag('With `partial`: name the keyspaces that turn out to be incomplete at the end.'),
      yielded: flag(
        'With `partial`: name the nodes that went on with their current rows at the end.',
      ),
    },
    responses: {
      200: jsonLines(
        v.union([
          snapshot.header,
          snapshot.row,
          snapshot.trailer,
          snapshot.incompleteKeyspaces,
          snapshot.yieldedNodes,
        ]),
      ),
    },
  },
  'GET /v1/access': {
    name: 'rights',
    summary: "Get the name and roles of the request's API token",
    responses: {
      200: v.looseObject({
        name: described(
          v.nullable(v.string()),
          'The name of the token. Null without authentication.',
        ),
        roles: described(v.array(v.string()), 'Its roles.'),
      }),
    },
  },
  'GET /': {
    role: 'anyone',
    name: 'dashboard',
    summary: 'Open the dashboard',
    responses: { 200: { media: 'text/html' } },
  },
  'GET /runbook': {
    role: 'anyone',
    name: 'runbook',
    summary: 'Open the runbook, which explains each finding and how to fix it',
    responses: { 200: { media: 'text/html' } },
  },
  'GET /v1/sd': {
    name: 'scrapeTargets',
    summary: 'List all agents as scrape targets for Prometheus HTTP service discovery',
    description:
      'The response is 503 `agent.unsynchronized` until the agent [has synchronized](services.md#dns).',
    responses: {
      200: v.array(
        v.looseObject({
          targets: described(v.array(v.string()), "The address of one agent's API."),
          labels: described(v.record(v.string(), v.string()), 'The labels of that target.'),
        }),
      ),
    },
  },
  'GET /v1/openapi.json': {
    name: 'description',
    summary: 'Get this OpenAPI description',
    responses: { 200: v.record(v.string(), v.unknown()) },
  },
} as const satisfies Readonly<Record<string, RouteDeclaration>>

export type Routes = typeof routes
/** METHOD and path, with `:name` for each path parameter. */
export type Route = keyof Routes
