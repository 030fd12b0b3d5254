/** Implements `murmur kv latency`. */
import { escapeDeep } from '../../../base/text/escape-text.ts'
import { callAgentWithBody, RESPONSE_TIMEOUT_MS } from '../../../cli/client/api.ts'
import { resolveTargetUrl } from '../../../cli/client/target.ts'
import type { CommandContext } from '../../../cli/command-context.ts'
import { formatNameList } from '../../../cli/layout/names.ts'
import { formatTable } from '../../../cli/layout/table.ts'
import { formatMillis } from '../../../cli/layout/time.ts'
import { printResult } from '../../../cli/queries/print-response.ts'
import type { QueryOptions } from '../../../cli/query-options.ts'
import type { LatencyResponse } from '../../../client/api/row-schemas.ts'
import { formatMissingAgents } from './missing-agents.ts'

export async function printLatency(options: QueryOptions, context: CommandContext): Promise<void> {
  const { body, data } = await callAgentWithBody(
    resolveTargetUrl(options.api, context),
    'GET /v1/latency',
    {},
    // The agent first waits for the others.
    { timeoutMs: 2 * RESPONSE_TIMEOUT_MS },
  )
  printResult(body, formatLatency(escapeDeep(data)), options, context)
}

function formatLatency({ seconds, nodes, missing }: LatencyResponse): string[] {
  const rows = nodes.map(({ name, reads, writes, failures }) => [
    name,
    ...[reads, writes].flatMap(({ requests, medianMs, p95Ms, p99Ms }) => [
      String(requests),
      ...[medianMs, p95Ms, p99Ms].map(formatMillis),
    ]),
    Object.entries(failures)
      .map(([code, count]) => `${count} ${code}`)
      .join(', ') || '0',
  ])
  const stalled = nodes.filter((node) => node.stalled).map(({ name }) => name)
  const percentiles = ['50%', '95%', '99%']
  const titles = ['Node', 'Reads', ...percentiles, 'Writes', ...percentiles, 'Failed rows']
  return [
    `Requests that each node coordinated in the last ${seconds / 60} minutes:`,
    ...formatTable([titles, ...rows]),
    ...(stalled.length === 0
      ? []
      : [
          `Stalled: ${formatNameList(stalled)}. A request that arrives during a pause is timed only from its end,`,
          'so clients wait longer than shown there, and the other nodes may be waiting for it.',
        ]),
    ...formatMissingAgents(missing),
  ]
}
