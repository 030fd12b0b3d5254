/**
 * The subset of Consul's KV and session API that Patroni uses. Any other request is rejected
 * without side effects, with a message that names the unsupported feature.
 */
import { randomUUID } from 'node:crypto'
import * as v from 'valibot'
import type { Millis } from '../../base/machine.js'
import { command, msg, type MessageText } from '../../base/message.js'
import { FEATURE_LEVELS } from '../../cluster/record/features.js'
import type { RingRecord } from '../../cluster/record/record.js'
import { HttpAnswer } from '../api/answer.js'
import { checkQuery, indexed, json, lowered, numberIn, plain, restOf, spanOf } from './call.js'
import { ConsulRefusal, unsupported, type ConsulCall } from './call.js'
import { catalogueAnswer, type CatalogueSources } from './catalogue-calls.js'
import {
  createSession,
  deleteKey,
  indexAt,
  keysAt,
  putKey,
  renewSession,
  type ConsulEntry,
} from './document.js'
import { Unavailable, type Registry } from './registry.js'

/** The same TTL limits as in Consul. */
const TTL_LEAST: Millis = 10_000
const TTL_MOST: Millis = 86_400_000
/** Go serializes durations in nanoseconds. */
const NANOS = 1_000_000
/**
 * LockDelay, for which Consul blocks an ended session's keys, is not implemented. Only a negligible
 * value is accepted, such as the 0.001s that Patroni requests.
 */
const DELAY_MOST: Millis = 1
/** As with Consul, a client that wants to wait longer repeats its query. */
const WAIT_MOST: Millis = 50_000

/**
 * Handles a request, and converts expected errors to responses.
 *
 * @param record returns the current ring record, for error messages
 */
export async function answerTo(
  call: ConsulCall,
  registry: Registry,
  services: CatalogueSources,
  record: () => RingRecord | undefined,
) {
  try {
    return (await catalogueAnswer(call, services)) ?? (await answer(call, registry, services))
  } catch (error) {
    if (error instanceof ConsulRefusal) return plain(error.status, error.message)
    if (error instanceof Unavailable) return plain(500, String(sentenceOf(error, record())))
    throw error
  }
}

function answer(
  call: ConsulCall,
  registry: Registry,
  { known }: CatalogueSources,
): Promise<HttpAnswer> | HttpAnswer {
  const { method, path } = call
  const asked = `${method} ${path}`
  if (path.startsWith('/v1/kv/')) {
    const key = restOf(path, '/v1/kv/')
    if (method === 'GET') return readKeys(call, key, registry)
    if (method === 'PUT') return put(call, key, registry)
    if (method === 'DELETE') return remove(call, key, registry)
  }
  if (asked === 'PUT /v1/session/create') return create(call, registry)
  if (asked.startsWith('PUT /v1/session/renew/'))
    return renew(call, restOf(path, '/v1/session/renew/'), registry)
  if (asked === 'GET /v1/agent/self') {
    const { dc: Datacenter, node: NodeName } = known.self
    return json({ Config: { Datacenter, NodeName, SessionTTLMin: TTL_LEAST * NANOS } })
  }
  // Pretend success if the token may not register services: Patroni treats any rejection as an
  // outage.
  if (/^PUT \/v1\/agent\/service\/(register|deregister\/.+)$/.test(asked)) return json('')
  throw unsupported(asked)
}

// ---- Keys ----

async function readKeys(call: ConsulCall, key: string, registry: Registry): Promise<HttpAnswer> {
  const { query } = call
  checkQuery(call, ['recurse', 'index', 'wait', 'consistent', 'stale'])
  const recurse = query.has('recurse')
  const after = numberIn(query, 'index') ?? 0
  // As in Consul, index 0 does not block. The wait uses the cached document, which may be stale, so
  // a linearizable read follows.
  if (after > 0) await changeAfter(after, call, key, registry)
  const document = await registry.read()
  const found = keysAt(document, key, recurse)
  const headers = indexed(indexAt(document, key, recurse))
  if (found.length === 0) return new HttpAnswer(404, '', headers)
  const entries = found.map(([name, entry]) => asConsul(name, entry))
  return new HttpAnswer(200, entries, headers)
}

/**
 * Implements a blocking query: waits until the cached index exceeds `after`, or until the timeout.
 */
async function changeAfter(
  after: number,
  { query, signal }: ConsulCall,
  key: string,
  registry: Registry,
): Promise<void> {
  const wait = query.get('wait')
  const until = registry.now + Math.min(wait === null ? WAIT_MOST : spanOf(wait), WAIT_MOST)
  for (;;) {
    if (indexAt(registry.latest, key, query.has('recurse')) > after) return
    const left = until - registry.now
    if (left <= 0 || signal.aborted || registry.isClosed) return
    await registry.changed(left, signal)
  }
}

function asConsul(key: string, { value, flags, created, modified, locks, session }: ConsulEntry) {
  return {
    LockIndex: locks,
    Key: key,
    Flags: flags,
    Value: value,
    CreateIndex: created,
    ModifyIndex: modified,
    ...(session !== '' && { Session: session }),
  }
}

async function put(call: ConsulCall, key: string, registry: Registry): Promise<HttpAnswer> {
  const { query, body } = call
  checkQuery(call, ['cas', 'acquire', 'flags'])
  if (key === '') throw new ConsulRefusal(400, 'Missing key name')
  const acquire = query.get('acquire') ?? undefined
  const wish = {
    value: body.length === 0 ? null : Buffer.from(body).toString('base64'),
    flags: numberIn(query, 'flags'),
    cas: numberIn(query, 'cas'),
    acquire,
  }
  const isPut = await registry.make((document) => putKey(document, key, wish))
  if (isPut === undefined)
    throw new ConsulRefusal(500, `invalid session ${JSON.stringify(acquire)}`)
  return json(isPut)
}

async function remove(call: ConsulCall, key: string, registry: Registry): Promise<HttpAnswer> {
  const { query } = call
  checkQuery(call, ['cas', 'recurse'])
  const wish = { cas: numberIn(query, 'cas'), recurse: query.has('recurse') }
  return json(await registry.make((document) => deleteKey(document, key, wish)))
}

// ---- Sessions ----

/** Accepts only the kind of session that Patroni creates. */
const wanted = v.strictObject({
  name: v.optional(v.string(), ''),
  /** Accepted but ignored: sessions end only by TTL, never by a health check. */
  checks: v.optional(v.array(v.string()), []),
  lockdelay: v.string(),
  behavior: v.optional(v.picklist(['delete', 'release']), 'release'),
  ttl: v.string(),
})

async function create(call: ConsulCall, registry: Registry): Promise<HttpAnswer> {
  checkQuery(call, [])
  const read = v.safeParse(wanted, lowered(call.body))
  if (!read.success) {
    const [{ path = [], message }] = read.issues
    const field = path.map(({ key }) => String(key)).join('.')
    throw unsupported(`a session with this ${field || 'request body'} (${message})`)
  }
  const { name, lockdelay, behavior, ttl: span } = read.output
  if (spanOf(lockdelay) > DELAY_MOST) throw unsupported(`a session with LockDelay ${lockdelay}`)
  const ttl = spanOf(span)
  if (ttl < TTL_LEAST || ttl > TTL_MOST) {
    const bounds = `[${TTL_LEAST / 1000}s=${TTL_MOST / 3_600_000}h]`
    throw new ConsulRefusal(500, `Invalid Session TTL '${ttl * NANOS}', must be between ${bounds}`)
  }
  const id = randomUUID()
  const begun = { name, ttl, behavior }
  return json({ ID: await registry.make((document) => createSession(document, id, begun)) })
}

async function renew(call: ConsulCall, id: string, registry: Registry): Promise<HttpAnswer> {
  checkQuery(call, [])
  const session = await registry.make((document) => renewSession(document, id))
  if (session === undefined) throw new ConsulRefusal(404, `Session id '${id}' not found`)
  const { name: Name, ttl, behavior: Behavior } = session
  return json([{ ID: id, Name, TTL: `${ttl / 1000}s`, Behavior, LockDelay: 0, Checks: [] }])
}

// ---- Error messages ----

function sentenceOf({ why, largest }: Unavailable, record: RingRecord | undefined): MessageText {
  if (why === 'full')
    return (
      'The write would exceed the 256 KiB limit of the Consul-compatible store. Session ' +
      `renewals and leader changes still work. The largest key is ${largest}; if it is ` +
      'a failover history, set max_timelines_history in Patroni.'
    )
  if (why === 'majority')
    return msg`No quorum of lock voters. Run ${command('doctor')} to see which are unavailable.`
  if (record === undefined)
    return msg`The Consul-compatible store is unavailable until this agent joins a ring. Run
      ${command('doctor')} to see what it is waiting for.`
  return msg`The Consul-compatible store needs feature level ${FEATURE_LEVELS.valueRegisters};
    the cluster is at level ${record.features}. Upgrade every agent, then run
    ${command('config upgrade')}.`
}
