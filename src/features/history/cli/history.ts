/** Implements `murmur history`. */
import { escapeDeep } from '../../../base/text/escape-text.ts'
import { createColours, type CommandContext } from '../../../cli/command-context.ts'
import { fetchHistory } from '../../../cli/queries/fetch-history.ts'
import { printResult } from '../../../cli/queries/print-response.ts'
import type { QueryOptions } from '../../../cli/query-options.ts'
import { formatHistory } from './history-layout.ts'

export interface HistoryOptions extends QueryOptions {
  readonly all?: boolean
  readonly since?: string
  readonly until?: string
}

export async function printHistory(
  node: string | undefined,
  options: HistoryOptions,
  context: CommandContext,
): Promise<void> {
  const { body, data } = await fetchHistory({ ...options, node }, context)
  const lines = options.json
    ? []
    : formatHistory(escapeDeep(data), options.all === true, createColours(context))
  printResult(body, lines, options, context)
}
