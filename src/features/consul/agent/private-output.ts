/** Withholds the output of checks from other users of the host, if there are no API tokens. */
import type { Socket } from 'node:net'
import { mayReadPrivateTexts, needsLookup } from '../../../agent/api/user-check.js'
import { monotonic } from '../../../agent/system/clock.js'
import type { Millis } from '../../../base/machine.js'
import { isCheckOutput, WITHHELD } from '../../../reports/check-output.js'
import { formatJson, type ConsulCall } from './call.js'

/**
 * Load balancers poll the health routes over new connections, and a lookup scans all sockets of the
 * host. So after a burst, only one connection in this period is looked up.
 */
const LOOKUP_PERIOD_MS: Millis = 1000
const LOOKUP_BURST = 20

/** Returns `mayReadPrivateTexts` with that limit, beyond which nobody may. */
export function createOutputCheck(): (socket: Socket) => boolean | Promise<boolean> {
  let nextAt: Millis = -Infinity
  return (socket) => {
    if (needsLookup(socket)) {
      const now = monotonic()
      if (now < nextAt) return false
      nextAt = Math.max(nextAt, now - LOOKUP_BURST * LOOKUP_PERIOD_MS) + LOOKUP_PERIOD_MS
    }
    return mayReadPrivateTexts(socket)
  }
}

/** Like `formatJson`, for a body that may contain checks. It may change them. */
export async function formatWithChecks(call: ConsulCall, body: unknown): Promise<string> {
  const checks = call.mayReadOutput === undefined ? [] : collectPrivateChecks(body, [])
  if (checks.length > 0 && (await call.mayReadOutput?.()) !== true)
    for (const check of checks) check.Output = WITHHELD
  return formatJson(call, body)
}

function collectPrivateChecks(value: unknown, found: { Output: unknown }[]): typeof found {
  if (typeof value !== 'object' || value === null) return found
  // A service's metadata may have any keys, but holds no list.
  if (!('Output' in value && 'ServiceTags' in value && Array.isArray(value.ServiceTags)))
    for (const each of Object.values(value)) collectPrivateChecks(each, found)
  else if ('ServiceID' in value && value.ServiceID !== '' && isCheckOutput(String(value.Output)))
    found.push(value)
  return found
}
