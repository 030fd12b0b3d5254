/** Converts Consul's service and check definitions to the agent's own. */
import { splitAddress } from '../../../base/address.ts'
import type { Millis } from '../../../base/machine.ts'
import type { ServiceOptions } from '../../../reports/metadata/service-metadata.ts'
import {
  DEFAULT_CHECK_POLICY,
  type HttpProbe,
  type NamedCheck,
  type ServiceRegistration,
} from '../../services/agent/registration.ts'
import { ConsulError, unsupportedError } from './call.ts'
import { isEmpty, readFields, type FieldValues } from './field-reader.ts'
import {
  CHECK_FIELDS,
  SERVICE_FIELDS,
  TAGGED_ADDRESS_FIELDS,
  WEIGHT_FIELDS,
  type Field,
} from './fields.ts'
import { DEFAULT_SERVICE_OPTIONS, isReservedCheckId } from './responses.ts'

// These limits and defaults are Consul's.
const MIN_INTERVAL_MS: Millis = 1000
const MIN_DEREGISTER_AFTER_MS: Millis = 60_000
const DEFAULT_TIMEOUT_MS: Millis = 10_000
const DEFAULT_HEADERS = { 'user-agent': 'Consul Health Check', accept: 'text/plain, text/*, */*' }

/** The HTTP client derives these from the body. */
const FRAMING_HEADERS = ['content-length', 'transfer-encoding']

/**
 * Parses the body of `service/register`.
 * @throws {ConsulError}
 */
export function parseService(body: unknown): { id: string; registration: ServiceRegistration } {
  const get = readFields(SERVICE_FIELDS, body)
  const name = get(SERVICE_FIELDS.Name)
  if (name === undefined) throw new ConsulError(400, 'Missing service name: set the field Name')
  const id = get(SERVICE_FIELDS.ID) ?? name
  const registration = {
    name,
    host: get(SERVICE_FIELDS.Address),
    port: get(SERVICE_FIELDS.Port) ?? 0,
    tags: get(SERVICE_FIELDS.Tags) ?? [],
    texts: get(SERVICE_FIELDS.Meta) ?? {},
    options: parseOptions(get),
    ...parseEmbeddedChecks(get, id),
  }
  return { id, registration }
}

/**
 * Parses the body of `check/register`.
 * @throws {ConsulError}
 */
export function parseStandaloneCheck(body: unknown): { serviceId: string; check: NamedCheck } {
  const get = readFields(CHECK_FIELDS, body)
  const name = get(CHECK_FIELDS.Name)
  if (name === undefined) throw new ConsulError(400, 'Missing check name: set the field Name')
  const serviceId = get(CHECK_FIELDS.ServiceID)
  if (serviceId === undefined)
    throw unsupportedError('a check of the whole node, without ServiceID')
  return { serviceId, check: parseCheck(get, name) }
}

/** @returns undefined if all options have their default values */
function parseOptions(get: FieldValues): ServiceOptions | undefined {
  const taggedAddresses = Object.entries(get(SERVICE_FIELDS.TaggedAddresses) ?? {})
  const options = {
    weights: parseWeights(get(SERVICE_FIELDS.Weights)),
    taggedAddresses: taggedAddresses.map(([tag, input]) => {
      const getPart = readFields(TAGGED_ADDRESS_FIELDS, input, `TaggedAddresses.${tag}.`)
      const { Address, Port } = TAGGED_ADDRESS_FIELDS
      return { tag, host: getPart(Address) ?? '', port: getPart(Port) ?? 0 }
    }),
    enableTagOverride: get(SERVICE_FIELDS.EnableTagOverride) ?? false,
  }
  return JSON.stringify(options) === JSON.stringify(DEFAULT_SERVICE_OPTIONS) ? undefined : options
}

function parseWeights(input: unknown): ServiceOptions['weights'] {
  if (input === undefined) return DEFAULT_SERVICE_OPTIONS.weights
  const get = readFields(WEIGHT_FIELDS, input, 'Weights.')
  return { passing: get(WEIGHT_FIELDS.Passing) ?? 1, warning: get(WEIGHT_FIELDS.Warning) ?? 0 }
}

function parseEmbeddedChecks(
  getService: FieldValues,
  serviceId: string,
): Pick<ServiceRegistration, 'checks' | 'forget'> {
  const inputs = [
    { path: 'Check.', input: getService(SERVICE_FIELDS.Check) },
    ...(getService(SERVICE_FIELDS.Checks) ?? []).map((input, index) => ({
      path: `Checks.${index}.`,
      input,
    })),
  ].filter(({ input }) => !isEmpty(input))
  const checks: NamedCheck[] = []
  let forget: number | undefined
  for (const [index, { path, input }] of inputs.entries()) {
    const get = readFields(CHECK_FIELDS, input, path)
    if ((get(CHECK_FIELDS.ServiceID) ?? serviceId) !== serviceId)
      throw new ConsulError(400, `Invalid ${path}ServiceID: it differs from the service's ID`)
    const deregisterAfterMs = getDeregisterAfter(get)
    // Without a probe of its own, this field applies to the agent's check of the service's port.
    const needsProbe = (get(CHECK_FIELDS.CheckID) ?? get(CHECK_FIELDS.Status)) !== undefined
    if (listProbeFields(get).length === 0 && !needsProbe && deregisterAfterMs !== undefined) {
      forget = deregisterAfterMs / 1000
      continue
    }
    const defaultId = `service:${serviceId}${inputs.length > 1 ? `:${index + 1}` : ''}`
    for (const check of parseCheckDefinition(get, defaultId)) {
      if (checks.some(({ id }) => id === check.id))
        throw new ConsulError(400, `Invalid ${path}CheckID: two checks have the ID ${check.id}`)
      checks.push(check)
    }
  }
  return { checks, forget }
}

/** `TCP` beside another type becomes a second check, whose ID has the suffix `:tcp`. */
function parseCheckDefinition(get: FieldValues, defaultId: string): NamedCheck[] {
  const { HTTP, TCP, TTL, Interval } = CHECK_FIELDS
  if (get(TCP) === undefined || listProbeFields(get).length === 1)
    return [parseCheck(get, defaultId)]
  const main = parseCheck(omitFields(get, get(TTL) ? [TCP, Interval] : [TCP]), defaultId)
  const tcp = parseCheck(omitFields(get, [HTTP, TTL]), defaultId)
  return [main, { ...tcp, id: `${main.id}:tcp` }]
}

function omitFields(get: FieldValues, omitted: readonly Field[]): FieldValues {
  return (field) => (omitted.includes(field) ? undefined : get(field))
}

function parseCheck(get: FieldValues, defaultId: string): NamedCheck {
  const id = get(CHECK_FIELDS.CheckID) ?? get(CHECK_FIELDS.ID) ?? defaultId
  if (isReservedCheckId(id)) throw new ConsulError(400, `Invalid CheckID: ${id} is reserved`)
  const probe = parseProbe(get)
  // As in Consul, zero means unset, and a TTL check has no thresholds.
  const getPositive = (field: typeof CHECK_FIELDS.Interval): number | undefined => {
    const value = get(field)
    return probe.type === 'ttl' || value === 0 ? undefined : value
  }
  const failuresBeforeCritical = getPositive(CHECK_FIELDS.FailuresBeforeCritical) ?? 1
  const failuresBeforeWarning =
    getPositive(CHECK_FIELDS.FailuresBeforeWarning) ?? failuresBeforeCritical
  if (failuresBeforeWarning > failuresBeforeCritical)
    throw new ConsulError(
      400,
      'Invalid check: FailuresBeforeWarning exceeds FailuresBeforeCritical',
    )
  const intervalMs = getPositive(CHECK_FIELDS.Interval) ?? DEFAULT_CHECK_POLICY.intervalMs
  return {
    id,
    name: get(CHECK_FIELDS.Name) ?? '',
    notes: get(CHECK_FIELDS.Notes) ?? '',
    probe,
    intervalMs: Math.max(MIN_INTERVAL_MS, intervalMs),
    timeoutMs: getPositive(CHECK_FIELDS.Timeout) ?? DEFAULT_TIMEOUT_MS,
    successesBeforePassing: getPositive(CHECK_FIELDS.SuccessBeforePassing) ?? 1,
    failuresBeforeWarning,
    failuresBeforeCritical,
    initialStatus: get(CHECK_FIELDS.Status),
    deregisterAfterMs: getDeregisterAfter(get),
  }
}

function getDeregisterAfter(get: FieldValues): Millis | undefined {
  const afterMs = get(CHECK_FIELDS.DeregisterCriticalServiceAfter)
  return afterMs ? Math.max(MIN_DEREGISTER_AFTER_MS, afterMs) : undefined
}

function listProbeFields(get: FieldValues): string[] {
  return (['HTTP', 'TCP', 'TTL'] as const).filter((name) => get<unknown>(CHECK_FIELDS[name]))
}

function parseProbe(get: FieldValues): NamedCheck['probe'] {
  const fields = listProbeFields(get)
  if (fields.length > 1)
    throw new ConsulError(400, `Invalid check: ${fields.join(' and ')} need separate checks`)
  const url = get(CHECK_FIELDS.HTTP)
  const tcp = get(CHECK_FIELDS.TCP)
  const ttlMs = get(CHECK_FIELDS.TTL)
  if (url !== undefined) return parseHttpProbe(get, url)
  if (tcp !== undefined) {
    const address = splitAddress(tcp.startsWith(':') ? `localhost${tcp}` : tcp)
    if (address === undefined) throw new ConsulError(400, 'Invalid TCP: expected HOST:PORT')
    return { type: 'tcp', ...address }
  }
  if (!ttlMs) throw new ConsulError(400, 'Invalid check: set one of HTTP, TCP and TTL')
  if (get(CHECK_FIELDS.Interval))
    throw new ConsulError(400, 'Invalid check: Interval and TTL cannot both be specified')
  return { type: 'ttl', ttlMs }
}

function parseHttpProbe(get: FieldValues, url: string): HttpProbe {
  const headers = new Map<string, string[]>()
  for (const [spelling, values] of Object.entries(get(CHECK_FIELDS.Header) ?? {})) {
    const name = spelling.toLowerCase()
    if (values?.length && !FRAMING_HEADERS.includes(name))
      headers.set(name, [...(headers.get(name) ?? []), ...values])
  }
  for (const [name, value] of Object.entries(DEFAULT_HEADERS))
    if (!headers.has(name)) headers.set(name, [value])
  const serverName = get(CHECK_FIELDS.TLSServerName)
  return {
    type: 'http',
    url,
    method: get(CHECK_FIELDS.Method) ?? 'GET',
    headers: [...headers],
    body: get(CHECK_FIELDS.Body) ?? '',
    onRedirect: get(CHECK_FIELDS.DisableRedirects) === true ? 'fail' : 'follow',
    // Unlike Consul, the agent has no setting for a private CA, so it verifies only on request.
    verifiesCertificate: !(get(CHECK_FIELDS.TLSSkipVerify) ?? serverName === undefined),
    serverName,
  }
}
