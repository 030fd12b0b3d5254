/** Withholds the output of checks from other users of the host, if there are no API tokens. */
import { isCheckOutput, WITHHELD } from '../../../reports/check-output.js'
import { formatJson, type ConsulCall } from './call.js'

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
