/** What an agent needs to know to monitor a service: its definition and its health checks. */
import * as v from 'valibot'
import type { ServiceSetting } from '../../../agent/configuration/service-setting.ts'
import { joinAddress } from '../../../base/address.ts'
import type { Millis } from '../../../base/machine.ts'
import type {
  PublishedService,
  ServiceOptions,
} from '../../../reports/metadata/service-metadata.ts'

const HttpProbe = v.object({
  type: v.literal('http'),
  url: v.string(),
  method: v.string(),
  headers: v.array(v.tuple([v.string(), v.array(v.string())])),
  body: v.string(),
  /** What a 3xx response means. */
  onRedirect: v.picklist(['follow', 'pass', 'fail']),
  verifiesCertificate: v.boolean(),
  serverName: v.optional(v.string()),
})
export type HttpProbe = v.InferOutput<typeof HttpProbe>

const TcpProbe = v.object({ type: v.literal('tcp'), host: v.string(), port: v.number() })
export type TcpProbe = v.InferOutput<typeof TcpProbe>

/** The service reports its own health, and fails if it is silent for longer than the TTL. */
const TtlProbe = v.object({ type: v.literal('ttl'), ttlMs: v.number() })

const CheckPolicy = v.object({
  intervalMs: v.number(),
  timeoutMs: v.number(),
  /** How many consecutive results it takes to change the status. */
  successesBeforePassing: v.number(),
  failuresBeforeWarning: v.number(),
  failuresBeforeCritical: v.number(),
  /** The status until the first result. The default is `critical`. */
  initialStatus: v.optional(v.picklist(['passing', 'warning', 'critical'])),
  /** Deregisters the service once the check has been critical for this long. */
  deregisterAfterMs: v.optional(v.number()),
})
export type CheckPolicy = v.InferOutput<typeof CheckPolicy>

/** A check that API clients address by its ID. It cannot run a command. */
export const NamedCheck = v.object({
  ...CheckPolicy.entries,
  /** Unique among the checks of one agent. */
  id: v.string(),
  name: v.string(),
  notes: v.string(),
  probe: v.variant('type', [HttpProbe, TcpProbe, TtlProbe]),
})
export type NamedCheck = v.InferOutput<typeof NamedCheck>

/** A named check, or one derived from the options `http`, `https`, `command` or `heartbeat`. */
export interface CheckDefinition extends CheckPolicy {
  readonly id?: string
  readonly probe: NamedCheck['probe'] | { readonly type: 'command'; readonly command: string }
  /** The interval after a failure, if it differs from `intervalMs`. */
  readonly retryMs?: Millis
}

export interface ServiceRegistration extends ServiceSetting {
  readonly checks?: readonly NamedCheck[] | undefined
  readonly options?: ServiceOptions | undefined
}

/** The policy under which every result takes effect at once. */
export const DEFAULT_CHECK_POLICY: CheckPolicy = {
  intervalMs: 5000,
  timeoutMs: 5000,
  successesBeforePassing: 1,
  failuresBeforeWarning: 1,
  failuresBeforeCritical: 1,
}

/** A single failure is often spurious, so it is confirmed by a quick second attempt. */
const CONFIRM_FAILURES = { retryMs: 500, failuresBeforeWarning: 2, failuresBeforeCritical: 2 }

/** @param host the host at which the service is reached */
export function listChecks(registration: ServiceRegistration, host: string): CheckDefinition[] {
  const { port, http, https, command, heartbeat, every } = registration
  const polled = {
    ...DEFAULT_CHECK_POLICY,
    ...CONFIRM_FAILURES,
    ...(every !== undefined && { intervalMs: every * 1000 }),
  }
  const checks: CheckDefinition[] = []
  const target = https ?? http
  if (target !== undefined) {
    const [, checkPort = port, path = ''] = /^(?::(\d+))?(.*)$/s.exec(target) ?? []
    const url = `${https ? 'https' : 'http'}://${joinAddress(host, Number(checkPort))}${path}`
    checks.push({ ...polled, probe: createPlainHttpProbe(url) })
  }
  if (command !== undefined) checks.push({ ...polled, probe: { type: 'command', command } })
  if (heartbeat !== undefined)
    checks.push({ ...DEFAULT_CHECK_POLICY, probe: { type: 'ttl', ttlMs: heartbeat * 1000 } })
  return [...checks, ...(registration.checks ?? [])]
}

/** The certificate is not verified: it would not name the IP address, and no secret is sent. */
export function createPlainHttpProbe(url: string): HttpProbe {
  return {
    type: 'http',
    url,
    method: 'GET',
    headers: [],
    body: '',
    onRedirect: 'pass',
    verifiesCertificate: false,
  }
}

/** Returns the gossiped part of a registration. It omits URLs and headers, which may be secret. */
export function toPublishedService(
  id: string,
  registration: ServiceRegistration,
): PublishedService {
  const { name, port, host = '', tags = [], texts = {}, options, checks = [] } = registration
  return {
    id,
    name,
    host,
    port,
    tags,
    texts: Object.entries(texts),
    ...(options && { options }),
    checks: checks.map(({ id, name, notes, probe }) => ({ id, name, notes, type: probe.type })),
  }
}
