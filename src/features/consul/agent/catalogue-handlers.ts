/**
 * The subset of Consul's catalog, health and service registration API that clients such as Traefik,
 * Prometheus and consul-template use. Field names follow Consul.
 */
import * as v from 'valibot'
import { dictionary } from '../../../client/common-schemas.js'
import type { Millis } from '../../../base/machine.js'
import { requestSchemas } from '../../../client/request-schemas.js'
import type { ServiceInstance } from '../../../cluster/reports/service-metadata.js'
import { HttpResponse } from '../../../agent/api/http-response.js'
import type { ServiceSetting } from '../../../agent/configuration/service-setting.js'
import { OperatorError } from '../../../agent/failure.js'
import type { ServiceSources } from '../../services/agent/services.js'
import type { ReportedStatus } from '../../services/agent/watched-service.js'
import {
  checkQuery,
  parseFlagParameter,
  blockingQueryHeaders,
  normalizeFields,
  decodePathSuffix,
  parseGoDuration,
} from './call.js'
import { ConsulError, unsupportedError, type ConsulCall } from './call.js'

/** The same limits for blocking queries as in Consul. */
const [MAX_BLOCKING_WAIT_MS, DEFAULT_BLOCKING_WAIT_MS]: readonly [Millis, Millis] = [
  600_000, 300_000,
]
/**
 * Consistency and sorting parameters are accepted but ignored: each agent responds from its gossip
 * state.
 */
const READ_PARAMETERS = ['index', 'wait', 'stale', 'consistent', 'cached', 'near']

/**
 * The service catalogue and this agent's own services. `own` is undefined if the client may not
 * register services.
 */
export interface CatalogueSources {
  readonly known: ServiceSources['known']
  readonly own: ServiceSources['own'] | undefined
}

/** Matches registration and health update requests. Captures the action and the ID. */
const SERVICE_UPDATE_PATTERN =
  /^PUT \/v1\/agent\/(service\/(?:register|deregister|maintenance)|check\/(?:pass|warn|fail|update))\/?(.*)$/

export function isServiceUpdate(method: string, path: string): boolean {
  return SERVICE_UPDATE_PATTERN.test(`${method} ${path}`)
}

/**
 * @returns undefined if the request is not for the catalogue
 * @throws {ConsulError}
 */
export async function handleCatalogueCall(
  call: ConsulCall,
  { known: catalogue, own }: CatalogueSources,
): Promise<HttpResponse | undefined> {
  const { method, path } = call
  if (method === 'GET' && /^\/v1\/(catalog|health)\//.test(path)) {
    const [section = '', resource = '', ...rest] = decodePathSuffix(path, '/v1/').split('/')
    const answer = CATALOGUE_QUERIES[`${section}/${resource}`]
    if (answer === undefined) throw unsupportedError(`${method} ${path}`)
    checkQuery(call, [...READ_PARAMETERS, 'tag', 'passing'])
    await catalogue.warmedUp
    const dc = call.query.get('dc') ?? ''
    if (dc !== '' && !catalogue.self.dcs.includes(dc))
      throw new ConsulError(
        500,
        `No path to datacenter ${dc}. Known datacenters: ${catalogue.self.dcs.join(', ')}`,
      )
    await waitForChange(call, catalogue)
    const result = answer(filterInstances(call, catalogue.all), rest.join('/'), catalogue)
    return new HttpResponse(200, JSON.stringify(result), blockingQueryHeaders(catalogue.version))
  }
  const [, action = '', id = ''] = SERVICE_UPDATE_PATTERN.exec(`${method} ${path}`) ?? []
  if (action === '' || own === undefined) return undefined
  const service = decodePathSuffix(id, '')
  if (action === 'service/register') registerService(call, own)
  else if (action === 'service/deregister') own.remove(service)
  else {
    const [status, words] =
      action === 'check/update' ? parseStatusFromBody(call) : parseStatusFromQuery(action, call)
    const serviceId = action.startsWith('check/') ? service.replace(/^service:/, '') : service
    if (!own.reportStatus(serviceId, status, words))
      throw new ConsulError(404, `Unknown service ID ${JSON.stringify(service)}`)
  }
  return new HttpResponse(200, '')
}

function parseStatusFromQuery(
  action: string,
  { query }: ConsulCall,
): readonly [ReportedStatus, string] {
  if (action === 'service/maintenance')
    return [parseFlagParameter(query, 'enable') ? 'draining' : 'resumed', '']
  return [action === 'check/fail' ? 'failing' : 'up', query.get('note') ?? '']
}

/** Parses the body of `check/update`, which Consul's official client uses to report health. */
function parseStatusFromBody({ body }: ConsulCall): readonly [ReportedStatus, string] {
  const read = v.safeParse(checkUpdateSchema, normalizeFields(body))
  if (!read.success) throw new ConsulError(400, `Invalid check: ${v.summarize(read.issues)}`)
  const { status, output } = read.output
  return [status === 'critical' ? 'failing' : 'up', output]
}

/**
 * Implements a blocking query: waits for a change if the client already has the current version.
 */
async function waitForChange(
  { query, signal }: ConsulCall,
  catalogue: ServiceSources['known'],
): Promise<void> {
  // An index issued by another agent is not comparable, so respond immediately.
  if (query.get('index') !== String(catalogue.version)) return
  const wait = query.get('wait')
  await catalogue.waitForChange(
    Math.min(
      Math.ceil(parseGoDuration(wait ?? '0s')) || DEFAULT_BLOCKING_WAIT_MS,
      MAX_BLOCKING_WAIT_MS,
    ),
    signal,
  )
}

/**
 * The result is sorted, because Traefik matches the instances in successive responses by position.
 */
function filterInstances(
  { query }: ConsulCall,
  all: readonly ServiceInstance[],
): ServiceInstance[] {
  const tags = query.getAll('tag')
  const isPassing =
    query.get('passing') === '' || (query.has('passing') && parseFlagParameter(query, 'passing'))
  const dc = query.get('dc') ?? ''
  const found = all.filter(
    (each) =>
      (dc === '' || each.dc === dc) &&
      tags.every((tag) => each.tags.some((own) => equalsIgnoreCase(own, tag))) &&
      (!isPassing || each.state === 'up'),
  )
  const keyOf = ({ node, id }: ServiceInstance): string => `${node} ${id}`
  return found.sort((a, b) => (keyOf(a) < keyOf(b) ? -1 : 1))
}

/** Consul matches names and tags case-insensitively. */
const equalsIgnoreCase = (a: string, b: string): boolean => a.toLowerCase() === b.toLowerCase()

const CATALOGUE_QUERIES: Readonly<
  Record<
    string,
    (found: readonly ServiceInstance[], name: string, catalogue: ServiceSources['known']) => unknown
  >
> = {
  'catalog/services': (found) => {
    const names = new Map<string, Set<string>>()
    for (const { name, tags } of found)
      names.set(name, new Set([...(names.get(name) ?? []), ...tags]))
    return Object.fromEntries([...names].map(([name, tags]) => [name, [...tags]]))
  },
  'catalog/service': (found, wanted, catalogue) =>
    found
      .filter(({ name }) => equalsIgnoreCase(name, wanted))
      .map((each) => ({
        ...toConsulNode(each, catalogue),
        ServiceID: each.id,
        ServiceName: each.name,
        ServiceAddress: each.host,
        ServicePort: each.port,
        ServiceTags: each.tags,
        ServiceMeta: Object.fromEntries(each.texts),
        ServiceWeights: WEIGHTS,
      })),
  'health/service': (found, wanted, catalogue) =>
    found
      .filter(({ name }) => equalsIgnoreCase(name, wanted))
      .map((each) => ({
        Node: toConsulNode(each, catalogue),
        Service: {
          ...{ ID: each.id, Service: each.name, Address: each.host, Port: each.port },
          ...{ Tags: each.tags, Meta: Object.fromEntries(each.texts), Weights: WEIGHTS },
        },
        Checks: [toConsulCheck(each)],
      })),
  'health/checks': (found, wanted) =>
    found.filter(({ name }) => equalsIgnoreCase(name, wanted)).map(toConsulCheck),
  'health/state': (found, state) =>
    found.map(toConsulCheck).filter(({ Status }) => state === 'any' || Status === state),
  'catalog/datacenters': (_found, _name, { self }) => self.dcs,
}

const WEIGHTS = { Passing: 1, Warning: 1 }

function toConsulNode(
  { hostId, node, host, dc }: ServiceInstance,
  catalogue: ServiceSources['known'],
) {
  const at = catalogue.getNodeHost(node) ?? ''
  return {
    ...{ ID: hostId, Node: node, Address: at === '' ? host : at, Datacenter: dc },
    ...{ TaggedAddresses: {}, Meta: {}, NodeMeta: {} },
  }
}

function toConsulCheck({ node, id, name, tags, state, words }: ServiceInstance) {
  return {
    ...{ Node: node, CheckID: `service:${id}`, Name: `Service '${name}' check`, Notes: '' },
    ...{ Status: state === 'up' ? 'passing' : 'critical', Output: words || state },
    ...{ ServiceID: id, ServiceName: name, ServiceTags: tags },
  }
}

// ---- Service registration ----

/** As in Consul, a zero duration means unset, which is how Go serializes it. */
const durationSchema = v.pipe(
  v.optional(v.string(), ''),
  v.transform((text) => (/^0[0.]*(ms|s|m|h)?$/.test(text) ? '' : text)),
)

const checkSchema = v.looseObject({
  http: v.optional(v.string()),
  ttl: durationSchema,
  tcp: v.optional(v.string()),
  interval: durationSchema,
  deregistercriticalserviceafter: durationSchema,
})

/**
 * These are rejected, not ignored: without its check, an unhealthy service would be reported as up.
 */
const UNSUPPORTED_CHECK_TYPES =
  'args scriptargs script grpc h2ping udp aliasservice aliasnode osservice'.split(' ')

const checkUpdateSchema = v.looseObject({
  status: v.picklist(['passing', 'warning', 'critical']),
  output: v.optional(v.string(), ''),
})

/** Other fields, such as weights, are ignored. */
const registrationSchema = v.looseObject({
  name: v.string(),
  id: v.optional(v.string(), ''),
  address: v.optional(v.string(), ''),
  port: v.optional(v.number(), 0),
  tags: v.optional(v.array(v.string())),
  meta: v.optional(dictionary(v.string(), v.string())),
  check: v.optional(v.pipe(v.unknown(), v.transform(normalizeFields), checkSchema)),
  checks: v.optional(v.array(v.pipe(v.unknown(), v.transform(normalizeFields), checkSchema))),
})

/** Converts a Consul check to service settings. Some client libraries send '' for unset fields. */
function toHealthCheck(
  consulCheck: v.InferOutput<typeof checkSchema>,
  port: number,
): Partial<ServiceSetting> {
  const { http, tcp, ttl, interval, deregistercriticalserviceafter: after } = consulCheck
  const unsupportedType = UNSUPPORTED_CHECK_TYPES.find((kind) =>
    [consulCheck[kind] ?? []].flat().some(Boolean),
  )
  if (unsupportedType !== undefined) throw unsupportedError(`a check of type ${unsupportedType}`)
  if (tcp && !tcp.endsWith(`:${port}`))
    throw unsupportedError("a tcp check on a port other than the service's")
  const toSeconds = (text: string): number => Math.max(1, parseGoDuration(text) / 1000)
  // As in Consul, the minimum is one minute.
  const forget = after ? { forget: Math.max(60, toSeconds(after)) } : {}
  if (ttl) return { heartbeat: toSeconds(ttl), ...forget }
  if (!http) return forget
  if (!/^https?:/.test(http) || !URL.canParse(http))
    throw new ConsulError(400, `Invalid check: ${JSON.stringify(http)} is not an HTTP or HTTPS URL`)
  const url = new URL(http)
  const [scheme, defaultPort] = url.protocol === 'https:' ? ['https', 443] : ['http', 80]
  const page = `:${url.port || defaultPort}${url.pathname}${url.search}`
  return { [scheme]: page, ...(interval && { every: toSeconds(interval) }), ...forget }
}

function registerService({ body }: ConsulCall, own: ServiceSources['own']): void {
  const read = v.safeParse(registrationSchema, normalizeFields(body))
  if (!read.success) throw new ConsulError(400, `Invalid service: ${v.summarize(read.issues)}`)
  const { name, id, address, port, tags, meta, check: one, checks } = read.output
  const all = [...(one ? [one] : []), ...(checks ?? [])]
  for (const kind of ['http', 'ttl'] as const)
    if (all.filter((each) => each[kind]).length > 1)
      throw unsupportedError(`more than one ${kind} check per service`)
  const { forget, ...definition } = all.reduce<ServiceSetting>(
    (merged, each) => ({ ...merged, ...toHealthCheck(each, port) }),
    {
      ...{ name, port, tags: tags ?? [], texts: meta ?? {} },
      ...(address !== '' && { host: address }),
    },
  )
  const service = v.safeParse(requestSchemas.service, definition)
  if (!service.success)
    throw new ConsulError(400, `Invalid service ${name}: ${v.summarize(service.issues)}`)
  try {
    own.add(id || name, { ...service.output, forget })
  } catch (error) {
    // HTTP checks against another host are not allowed, so fall back to a TCP check.
    if (error instanceof OperatorError && error.code === 'services.elsewhere')
      return own.add(id || name, { ...service.output, forget, http: undefined, https: undefined })
    if (error instanceof OperatorError) throw new ConsulError(500, `${error.message} ${error.next}`)
    throw error
  }
}
