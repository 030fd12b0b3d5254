/** Consul's `agent` routes that register services and checks, and change their state. */
import { HttpResponse } from '../../../agent/api/http-response.ts'
import { OperatorError } from '../../../agent/failure.ts'
import type { CheckStatus } from '../../../reports/metadata/service-health-metadata.ts'
import type { CheckResult } from '../../services/agent/check-state.ts'
import type { NamedCheck, ServiceRegistration } from '../../services/agent/registration.ts'
import { unknownServiceError } from './agent-routes.ts'
import { ConsulError } from './call.ts'
import { parseJsonBody, readFields } from './field-reader.ts'
import { CHECK_UPDATE_FIELDS, QUERY_PARAMETERS, type QueryParameter } from './fields.ts'
import { parseService, parseStandaloneCheck } from './parse-registration.ts'
import { NODE_MAINTENANCE_CHECK, SERVICE_MAINTENANCE_PREFIX } from './responses.ts'
import type { DiscoveryRequest, DiscoveryRoute, DiscoveryRoutes } from './route.ts'

const HOST_NAME_LABEL_PATTERN = /^[a-z0-9-]{1,63}$/i
/** More than is gossiped of a check's output or a maintenance reason. */
const MAX_OUTPUT_CHARS = 255

export const UPDATE_ROUTES: DiscoveryRoutes = {
  'agent/service/register': durableUpdate(['replace-existing-checks'], registerService),
  'agent/service/deregister/ID': durableUpdate(
    [],
    ({ local, argument }) => void local.remove(argument),
  ),
  'agent/service/maintenance/ID': durableUpdate(['enable', 'reason'], (request) => {
    const { local, argument: id } = request
    const reason = parseMaintenance(request)
    const exists =
      reason === undefined
        ? local.reportStatus(id, 'resumed', '')
        : local.startMaintenance(id, reason)
    if (!exists) throw unknownServiceError(id)
  }),
  'agent/maintenance': durableUpdate(['enable', 'reason'], (request) =>
    request.local.setNodeMaintenance(parseMaintenance(request)),
  ),
  'agent/check/register': durableUpdate([], registerCheck),
  'agent/check/deregister/ID': durableUpdate([], deregisterCheck),
  'agent/check/pass/ID': heartbeat('passing'),
  'agent/check/warn/ID': heartbeat('warning'),
  'agent/check/fail/ID': heartbeat('critical'),
  'agent/check/update/ID': {
    parameters: [],
    handle: (request) => {
      const get = readFields(CHECK_UPDATE_FIELDS, parseJsonBody(request.call))
      const status = get(CHECK_UPDATE_FIELDS.Status)
      if (status === undefined) throw new ConsulError(400, 'Missing the field Status')
      return updateCheck(request, { status, output: get(CHECK_UPDATE_FIELDS.Output) ?? '' })
    },
  },
}

/** Creates a route that responds once its change is on disk. */
function durableUpdate(
  parameters: readonly QueryParameter[],
  apply: (request: DiscoveryRequest) => void | Promise<void>,
): DiscoveryRoute {
  const handle = async (request: DiscoveryRequest): Promise<HttpResponse> => {
    try {
      await apply(request)
    } catch (error) {
      if (!(error instanceof OperatorError)) throw error
      throw new ConsulError(400, `${error.message} ${error.next}`)
    }
    await request.local.flush()
    return new HttpResponse(200, '')
  }
  return { parameters, handle }
}

async function registerService(request: DiscoveryRequest): Promise<void> {
  const { call, local, getParameter } = request
  const { id, registration } = parseService(parseJsonBody(call))
  await local.verifyCheckTargets(registration)
  const previous = local.getApiRegistration(id)
  // As in Consul, checks that the request does not mention stay, unless it asks to replace them.
  const replacesChecks = getParameter(QUERY_PARAMETERS['replace-existing-checks']) === true
  const checks = mergeChecks(replacesChecks ? undefined : previous, registration.checks ?? [])
  local.add(id, { ...registration, checks })
  const { name } = registration
  if (name !== previous?.name && !HOST_NAME_LABEL_PATTERN.test(name))
    request.warn(
      `The service name ${JSON.stringify(name)} is not a valid host name, so some DNS clients ` +
        'cannot look it up.',
    )
}

async function registerCheck({ call, local }: DiscoveryRequest): Promise<void> {
  const { serviceId, check } = parseStandaloneCheck(parseJsonBody(call))
  const getService = (): ServiceRegistration => {
    const registration = local.getApiRegistration(serviceId)
    if (registration !== undefined) return registration
    throw new ConsulError(
      400,
      `Invalid ServiceID: no service ${JSON.stringify(serviceId)} was registered through the API`,
    )
  }
  await local.verifyCheckTargets({ ...getService(), checks: [check] })
  // The service may have changed during the name lookup.
  const service = getService()
  local.add(serviceId, { ...service, checks: mergeChecks(service, [check]) })
}

/** In Consul, maintenance mode is a check, so removing that check ends it. */
function deregisterCheck({ local, argument: checkId }: DiscoveryRequest): void {
  if (checkId === NODE_MAINTENANCE_CHECK) local.setNodeMaintenance(undefined)
  else if (checkId.startsWith(SERVICE_MAINTENANCE_PREFIX))
    local.reportStatus(checkId.slice(SERVICE_MAINTENANCE_PREFIX.length), 'resumed', '')
  else local.removeCheck(checkId)
}

function mergeChecks(
  previous: ServiceRegistration | undefined,
  checks: readonly NamedCheck[],
): NamedCheck[] {
  const byId = new Map([...(previous?.checks ?? []), ...checks].map((check) => [check.id, check]))
  return [...byId.values()]
}

/** @returns the reason, or undefined if the request disables maintenance mode */
function parseMaintenance({ getParameter }: DiscoveryRequest): string | undefined {
  const isEnabled = getParameter(QUERY_PARAMETERS.enable)
  if (isEnabled === undefined) throw new ConsulError(400, 'Missing the parameter enable')
  const reason = getParameter(QUERY_PARAMETERS.reason) ?? ''
  return isEnabled ? reason.slice(0, MAX_OUTPUT_CHARS) || 'maintenance mode' : undefined
}

function heartbeat(status: CheckStatus): DiscoveryRoute {
  return {
    parameters: ['note'],
    handle: (request) =>
      updateCheck(request, { status, output: request.getParameter(QUERY_PARAMETERS.note) ?? '' }),
  }
}

/**
 * Updates the TTL check that the path names. `service:ID` also stands for the service as a whole,
 * so that it can report on one without named checks.
 */
function updateCheck(
  { local, argument: checkId }: DiscoveryRequest,
  { status, output }: CheckResult,
): HttpResponse {
  const result = { status, output: output.slice(0, MAX_OUTPUT_CHARS) }
  const serviceId = local.findServiceOfCheck(checkId)
  const checks = serviceId === undefined ? [] : local.getApiRegistration(serviceId)?.checks
  const isTtl = checks?.some(({ id, probe }) => id === checkId && probe.type === 'ttl') === true
  const isUpdated =
    serviceId !== undefined && isTtl
      ? local.reportResult(serviceId, result, checkId)
      : local.reportResult(checkId.replace(/^service:/, ''), result)
  if (isUpdated) return new HttpResponse(200, '')
  // Clients recognize the end of this sentence, and then register their service again.
  throw new ConsulError(404, `CheckID ${JSON.stringify(checkId)} does not have associated TTL`)
}
