/**
 * The subset of Consul's catalog, health and service registration API that clients such as Traefik,
 * Prometheus and consul-template use. Field names follow Consul.
 */
import * as v from 'valibot'
import { dictionary } from '../../client/parts.js'
import type { Millis } from '../../base/machine.js'
import { wishes } from '../../client/wishes.js'
import type { ServiceInstance } from '../../cluster/reports/service-facts.js'
import { HttpAnswer } from '../api/answer.js'
import type { ServiceSetting } from '../configuration/service-text.js'
import { OperatorError } from '../failure.js'
import type { ServiceSources } from '../services/services.js'
import type { Word } from '../services/watched-service.js'
import { checkQuery, flagIn, indexed, lowered, restOf, spanOf } from './call.js'
import { ConsulRefusal, unsupported, type ConsulCall } from './call.js'

/** The same limits for blocking queries as in Consul. */
const [WAIT_MOST, WAIT]: readonly [Millis, Millis] = [600_000, 300_000]
/**
 * Consistency and sorting parameters are accepted but ignored: each agent responds from its gossip
 * state.
 */
const FRESHNESS = ['index', 'wait', 'stale', 'consistent', 'cached', 'near']

/**
 * The service catalogue and this agent's own services. `own` is undefined if the client may not
 * register services.
 */
export interface CatalogueSources {
  readonly known: ServiceSources['known']
  readonly own: ServiceSources['own'] | undefined
}

/** Matches registration and health update requests. Captures the action and the ID. */
const TOLD =
  /^PUT \/v1\/agent\/(service\/(?:register|deregister|maintenance)|check\/(?:pass|warn|fail|update))\/?(.*)$/

export function tellsOfService(method: string, path: string): boolean {
  return TOLD.test(`${method} ${path}`)
}

/**
 * @returns undefined if the request is not for the catalogue
 * @throws {ConsulRefusal}
 */
export async function catalogueAnswer(
  call: ConsulCall,
  { known, own }: CatalogueSources,
): Promise<HttpAnswer | undefined> {
  const { method, path } = call
  if (method === 'GET' && /^\/v1\/(catalog|health)\//.test(path)) {
    const [room = '', what = '', ...rest] = restOf(path, '/v1/').split('/')
    const answer = ANSWERS[`${room}/${what}`]
    if (answer === undefined) throw unsupported(`${method} ${path}`)
    checkQuery(call, [...FRESHNESS, 'tag', 'passing'])
    await known.acquainted
    const dc = call.query.get('dc') ?? ''
    if (dc !== '' && !known.self.dcs.includes(dc))
      throw new ConsulRefusal(
        500,
        `No path to datacenter ${dc}. Known datacenters: ${known.self.dcs.join(', ')}`,
      )
    await change(call, known)
    const said = answer(chosen(call, known.all), rest.join('/'), known)
    return new HttpAnswer(200, JSON.stringify(said), indexed(known.version))
  }
  const [, deed = '', id = ''] = TOLD.exec(`${method} ${path}`) ?? []
  if (deed === '' || own === undefined) return undefined
  const service = restOf(id, '')
  if (deed === 'service/register') register(call, own)
  else if (deed === 'service/deregister') own.remove(service)
  else {
    const [word, words] = deed === 'check/update' ? updated(call) : toldBy(deed, call)
    const meant = deed.startsWith('check/') ? service.replace(/^service:/, '') : service
    if (!own.say(meant, word, words))
      throw new ConsulRefusal(404, `Unknown service ID ${JSON.stringify(service)}`)
  }
  return new HttpAnswer(200, '')
}

function toldBy(deed: string, { query }: ConsulCall): readonly [Word, string] {
  if (deed === 'service/maintenance') return [flagIn(query, 'enable') ? 'draining' : 'resumed', '']
  return [deed === 'check/fail' ? 'failing' : 'up', query.get('note') ?? '']
}

/** Parses the body of `check/update`, which Consul's official client uses to report health. */
function updated({ body }: ConsulCall): readonly [Word, string] {
  const read = v.safeParse(update, lowered(body))
  if (!read.success) throw new ConsulRefusal(400, `Invalid check: ${v.summarize(read.issues)}`)
  const { status, output } = read.output
  return [status === 'critical' ? 'failing' : 'up', output]
}

/**
 * Implements a blocking query: waits for a change if the client already has the current version.
 */
async function change(
  { query, signal }: ConsulCall,
  known: ServiceSources['known'],
): Promise<void> {
  // An index issued by another agent is not comparable, so respond immediately.
  if (query.get('index') !== String(known.version)) return
  const wait = query.get('wait')
  await known.changed(Math.min(Math.ceil(spanOf(wait ?? '0s')) || WAIT, WAIT_MOST), signal)
}

/**
 * The result is sorted, because Traefik matches the instances in successive responses by position.
 */
function chosen({ query }: ConsulCall, all: readonly ServiceInstance[]): ServiceInstance[] {
  const tags = query.getAll('tag')
  const isPassing =
    query.get('passing') === '' || (query.has('passing') && flagIn(query, 'passing'))
  const dc = query.get('dc') ?? ''
  const found = all.filter(
    (each) =>
      (dc === '' || each.dc === dc) &&
      tags.every((tag) => each.tags.some((own) => isSame(own, tag))) &&
      (!isPassing || each.state === 'up'),
  )
  const keyOf = ({ node, id }: ServiceInstance): string => `${node} ${id}`
  return found.sort((a, b) => (keyOf(a) < keyOf(b) ? -1 : 1))
}

/** Consul matches names and tags case-insensitively. */
const isSame = (a: string, b: string): boolean => a.toLowerCase() === b.toLowerCase()

const ANSWERS: Readonly<
  Record<
    string,
    (found: readonly ServiceInstance[], name: string, known: ServiceSources['known']) => unknown
  >
> = {
  'catalog/services': (found) => {
    const names = new Map<string, Set<string>>()
    for (const { name, tags } of found)
      names.set(name, new Set([...(names.get(name) ?? []), ...tags]))
    return Object.fromEntries([...names].map(([name, tags]) => [name, [...tags]]))
  },
  'catalog/service': (found, wanted, known) =>
    found
      .filter(({ name }) => isSame(name, wanted))
      .map((each) => ({
        ...nodeOf(each, known),
        ServiceID: each.id,
        ServiceName: each.name,
        ServiceAddress: each.host,
        ServicePort: each.port,
        ServiceTags: each.tags,
        ServiceMeta: Object.fromEntries(each.texts),
        ServiceWeights: WEIGHTS,
      })),
  'health/service': (found, wanted, known) =>
    found
      .filter(({ name }) => isSame(name, wanted))
      .map((each) => ({
        Node: nodeOf(each, known),
        Service: {
          ...{ ID: each.id, Service: each.name, Address: each.host, Port: each.port },
          ...{ Tags: each.tags, Meta: Object.fromEntries(each.texts), Weights: WEIGHTS },
        },
        Checks: [checkOf(each)],
      })),
  'health/checks': (found, wanted) => found.filter(({ name }) => isSame(name, wanted)).map(checkOf),
  'health/state': (found, state) =>
    found.map(checkOf).filter(({ Status }) => state === 'any' || Status === state),
  'catalog/datacenters': (_found, _name, { self }) => self.dcs,
}

const WEIGHTS = { Passing: 1, Warning: 1 }

function nodeOf({ hostId, node, host, dc }: ServiceInstance, known: ServiceSources['known']) {
  const at = known.hostOf(node) ?? ''
  return {
    ...{ ID: hostId, Node: node, Address: at === '' ? host : at, Datacenter: dc },
    ...{ TaggedAddresses: {}, Meta: {}, NodeMeta: {} },
  }
}

function checkOf({ node, id, name, tags, state, words }: ServiceInstance) {
  return {
    ...{ Node: node, CheckID: `service:${id}`, Name: `Service '${name}' check`, Notes: '' },
    ...{ Status: state === 'up' ? 'passing' : 'critical', Output: words || state },
    ...{ ServiceID: id, ServiceName: name, ServiceTags: tags },
  }
}

// ---- Service registration ----

/** As in Consul, a zero duration means unset, which is how Go serializes it. */
const span = v.pipe(
  v.optional(v.string(), ''),
  v.transform((text) => (/^0[0.]*(ms|s|m|h)?$/.test(text) ? '' : text)),
)

const check = v.looseObject({
  http: v.optional(v.string()),
  ttl: span,
  tcp: v.optional(v.string()),
  interval: span,
  deregistercriticalserviceafter: span,
})

/**
 * These are rejected, not ignored: without its check, an unhealthy service would be reported as up.
 */
const UNMADE = 'args scriptargs script grpc h2ping udp aliasservice aliasnode osservice'.split(' ')

const update = v.looseObject({
  status: v.picklist(['passing', 'warning', 'critical']),
  output: v.optional(v.string(), ''),
})

/** Other fields, such as weights, are ignored. */
const registered = v.looseObject({
  name: v.string(),
  id: v.optional(v.string(), ''),
  address: v.optional(v.string(), ''),
  port: v.optional(v.number(), 0),
  tags: v.optional(v.array(v.string())),
  meta: v.optional(dictionary(v.string(), v.string())),
  check: v.optional(v.pipe(v.unknown(), v.transform(lowered), check)),
  checks: v.optional(v.array(v.pipe(v.unknown(), v.transform(lowered), check))),
})

/** Converts a Consul check to service settings. Some client libraries send '' for unset fields. */
function checkFor(given: v.InferOutput<typeof check>, port: number): Partial<ServiceSetting> {
  const { http, tcp, ttl, interval, deregistercriticalserviceafter: after } = given
  const unmade = UNMADE.find((kind) => [given[kind] ?? []].flat().some(Boolean))
  if (unmade !== undefined) throw unsupported(`a check of type ${unmade}`)
  if (tcp && !tcp.endsWith(`:${port}`))
    throw unsupported("a tcp check on a port other than the service's")
  const secondsIn = (text: string): number => Math.max(1, spanOf(text) / 1000)
  // As in Consul, the minimum is one minute.
  const forget = after ? { forget: Math.max(60, secondsIn(after)) } : {}
  if (ttl) return { heartbeat: secondsIn(ttl), ...forget }
  if (!http) return forget
  if (!/^https?:/.test(http) || !URL.canParse(http))
    throw new ConsulRefusal(
      400,
      `Invalid check: ${JSON.stringify(http)} is not an HTTP or HTTPS URL`,
    )
  const url = new URL(http)
  const [scheme, usual] = url.protocol === 'https:' ? ['https', 443] : ['http', 80]
  const page = `:${url.port || usual}${url.pathname}${url.search}`
  return { [scheme]: page, ...(interval && { every: secondsIn(interval) }), ...forget }
}

function register({ body }: ConsulCall, own: ServiceSources['own']): void {
  const read = v.safeParse(registered, lowered(body))
  if (!read.success) throw new ConsulRefusal(400, `Invalid service: ${v.summarize(read.issues)}`)
  const { name, id, address, port, tags, meta, check: one, checks } = read.output
  const all = [...(one ? [one] : []), ...(checks ?? [])]
  for (const kind of ['http', 'ttl'] as const)
    if (all.filter((each) => each[kind]).length > 1)
      throw unsupported(`more than one ${kind} check per service`)
  const { forget, ...wish } = all.reduce<ServiceSetting>(
    (made, each) => ({ ...made, ...checkFor(each, port) }),
    {
      ...{ name, port, tags: tags ?? [], texts: meta ?? {} },
      ...(address !== '' && { host: address }),
    },
  )
  const service = v.safeParse(wishes.service, wish)
  if (!service.success)
    throw new ConsulRefusal(400, `Invalid service ${name}: ${v.summarize(service.issues)}`)
  try {
    own.add(id || name, { ...service.output, forget })
  } catch (error) {
    // HTTP checks against another host are not allowed, so fall back to a TCP check.
    if (error instanceof OperatorError && error.code === 'services.elsewhere')
      return own.add(id || name, { ...service.output, forget, http: undefined, https: undefined })
    if (error instanceof OperatorError)
      throw new ConsulRefusal(500, `${error.message} ${error.next}`)
    throw error
  }
}
