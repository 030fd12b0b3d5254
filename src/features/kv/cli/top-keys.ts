/** Implements `murmur kv top`. */
import { escapeDeep } from '../../../base/text/escape-text.ts'
import type { KeyMeasure } from '../../../base/settings/key-sample-limits.ts'
import { formatBytes, formatCount } from '../../../base/text/quantity.ts'
import { callAgentWithBody, RESPONSE_TIMEOUT_MS } from '../../../cli/client/api.ts'
import { resolveTargetUrl } from '../../../cli/client/target.ts'
import type { CommandContext } from '../../../cli/command-context.ts'
import { formatShare } from '../../../cli/layout/ownership.ts'
import { formatTable } from '../../../cli/layout/table.ts'
import { printResult } from '../../../cli/queries/print-response.ts'
import type { QueryOptions } from '../../../cli/query-options.ts'
import type { TopKeysResponse } from '../../../client/api/row-schemas.ts'
import { formatMissingAgents } from './missing-agents.ts'

export interface TopKeysOptions extends QueryOptions {
  readonly seconds: number
  readonly count: number
  readonly by?: KeyMeasure
}

export async function printTopKeys(
  keyspace: string | undefined,
  options: TopKeysOptions,
  context: CommandContext,
): Promise<void> {
  const { seconds, count, by } = options
  const { body, data } = await callAgentWithBody(
    resolveTargetUrl(options.api, context),
    'GET /v1/top-keys',
    { seconds, count, ...(by && { by }), ...(keyspace !== undefined && { keyspace }) },
    { timeoutMs: seconds * 1000 + RESPONSE_TIMEOUT_MS },
  )
  printResult(body, formatTopKeys(escapeDeep(data), by), options, context)
}

export function formatTopKeys(sample: TopKeysResponse, by?: KeyMeasure): string[] {
  const { seconds, requests, reads, writes, bytes, keys, missing } = sample
  const rows = keys.map((each) => [
    formatShare(each.share),
    String(each.reads),
    String(each.writes),
    formatBytes(each.bytes),
    each.keyspace,
    each.replicas.join(', '),
    each.key,
  ])
  const titles = [
    by ? `Share of ${by}` : 'Share',
    'Reads',
    'Writes',
    'Bytes',
    'Keyspace',
    'Replicas',
    'Key',
  ]
  const details = [formatCount(reads, 'read'), formatCount(writes, 'write'), formatBytes(bytes)]
  return [
    `Requests in ${seconds} s: ${requests} (${details.join(', ')})`,
    ...(rows.length === 0 ? [] : formatTable([titles, ...rows])),
    ...formatMissingAgents(missing),
  ]
}
