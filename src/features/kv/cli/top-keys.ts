/** Implements `murmur kv top`. */
import { escapeDeep } from '../../../base/escape-text.js'
import { toSentence } from '../../../base/sentence.js'
import { callAgentWithBody, RESPONSE_TIMEOUT_MS } from '../../../cli/client/api.js'
import { resolveTargetUrl } from '../../../cli/client/target.js'
import type { CommandContext } from '../../../cli/command-context.js'
import { formatShare } from '../../../cli/layout/ownership.js'
import { formatTable } from '../../../cli/layout/table.js'
import { printResult } from '../../../cli/queries/print-response.js'
import type { QueryOptions } from '../../../cli/query-options.js'
import type { TopKeysResponse } from '../../../client/row-schemas.js'

export interface TopKeysOptions extends QueryOptions {
  readonly seconds: number
  readonly count: number
}

export async function printTopKeys(
  options: TopKeysOptions,
  context: CommandContext,
): Promise<void> {
  const { seconds, count } = options
  const { body, data } = await callAgentWithBody(
    resolveTargetUrl(options.api, context),
    'GET /v1/top-keys',
    { seconds, count },
    { timeoutMs: seconds * 1000 + RESPONSE_TIMEOUT_MS },
  )
  printResult(body, formatTopKeys(escapeDeep(data)), options, context)
}

export function formatTopKeys({ seconds, requests, keys, missing }: TopKeysResponse): string[] {
  const rows = keys.map((each) => [
    formatShare(each.share),
    String(each.requests),
    each.keyspace,
    each.replicas.join(', '),
    each.key,
  ])
  const table = formatTable([['Share', 'Requests', 'Keyspace', 'Replicas', 'Key'], ...rows])
  return [
    `Requests in ${seconds} s: ${requests}`,
    ...(rows.length === 0 ? [] : table),
    ...missing.map(({ name, why }) =>
      toSentence(`Requests through ${name} are not counted: ${why}`),
    ),
  ]
}
