/** Withholds the output of checks from other users of the host, if there are no API tokens. */
import { WITHHELD } from '../../../reports/check-output.ts'
import { formatJson, type ConsulCall } from './call.ts'
import { HAS_CHECK_OUTPUT } from './responses.ts'

/** Like `formatJson`, for a body that may contain checks. It may change them. */
export async function formatWithChecks(call: ConsulCall, body: unknown): Promise<string> {
  const checks = call.mayReadOutput === undefined ? [] : collectPrivateChecks(body, [])
  if (checks.length > 0 && (await call.mayReadOutput?.()) !== true)
    for (const check of checks) check.Output = WITHHELD
  return formatJson(call, body)
}

function collectPrivateChecks(value: unknown, found: { Output: unknown }[]): typeof found {
  if (typeof value !== 'object' || value === null) return found
  if (!(HAS_CHECK_OUTPUT in value && 'Output' in value))
    for (const each of Object.values(value)) collectPrivateChecks(each, found)
  else if (value[HAS_CHECK_OUTPUT] === true) found.push(value)
  return found
}
