/** Implements `failuredetector` and `nodetool failuredetector`. */
import { escapeDeep } from '../../base/text/escape-text.ts'
import { callAgent } from '../client/api.ts'
import { createColours, printLine, type CommandContext } from '../command-context.ts'
import {
  extendTrails,
  formatDetectorNotes,
  formatDetectorTable,
  formatNodetoolFailureDetector,
  type PhiTrails,
} from '../layout/failure-detector.ts'
import type { QueryOptions } from '../query-options.ts'
import { fetchAndPrint } from './print-response.ts'
import { watchView, type ViewLoader } from './watch-view.ts'

/** Without a terminal it prints nodetool's layout, because existing scripts parse that. */
export async function printFailureDetector(
  options: QueryOptions & { watch?: true },
  context: CommandContext,
): Promise<void> {
  if (options.watch) return watchView(createTableLoader(context), options, context)
  if (context.out.terminal) {
    await fetchAndPrint('GET /v1/gossip', {}, options, context, (table, _, { columns }) =>
      formatDetectorTable(table, columns, createColours(context)),
    )
    return
  }
  const table = await printNodetoolFailureDetector(options, context)
  if (options.json) return
  for (const note of formatDetectorNotes(escapeDeep(table))) printLine(context.err, note)
}

export function printNodetoolFailureDetector(options: QueryOptions, context: CommandContext) {
  return fetchAndPrint('GET /v1/gossip', {}, options, context, formatNodetoolFailureDetector)
}

function createTableLoader(context: CommandContext): ViewLoader {
  let trails: PhiTrails = new Map()
  return async (url, signal) => {
    const table = escapeDeep(await callAgent(url, 'GET /v1/gossip', {}, signal && { signal }))
    trails = extendTrails(trails, table)
    return (columns) => formatDetectorTable(table, columns, createColours(context), trails)
  }
}
