/** Implements `murmur repair status` and `murmur repair now`. */
import { command, msg } from '../../../base/text/message.ts'
import { escapeDeep } from '../../../base/text/escape-text.ts'
import { callAgentWithBody } from '../../../cli/client/api.ts'
import { printLine, type CommandContext } from '../../../cli/command-context.ts'
import { formatNameList } from '../../../cli/layout/names.ts'
import { resolveTargetUrl } from '../../../cli/client/target.ts'
import type { QueryOptions } from '../../../cli/query-options.ts'
import { fetchAndPrint } from '../../../cli/queries/print-response.ts'
import { formatRepairStatus, formatStoresWithoutRepair } from './repair-layout.ts'

export async function printRepairStatus(
  options: QueryOptions,
  context: CommandContext,
): Promise<void> {
  const now = context.wallTime()
  await fetchAndPrint('GET /v1/repair', {}, options, context, (response) =>
    formatRepairStatus(response, now),
  )
}

/** @param keyspace the keyspace to repair; all keyspaces if undefined */
export async function repairNow(
  keyspace: string | undefined,
  options: QueryOptions,
  context: CommandContext,
): Promise<void> {
  const url = resolveTargetUrl(options.api, context)
  const request = keyspace === undefined ? {} : { keyspace }
  const { body, data } = await callAgentWithBody(url, 'POST /v1/repair', { body: request })
  const { told: accepted, silent: unresponsive, withoutRepair } = escapeDeep(data)
  const noResponseNote =
    unresponsive.length === 0 ? '' : ` No response from ${formatNameList(unresponsive)}.`
  const leftOutNote = withoutRepair ? ` ${formatStoresWithoutRepair(withoutRepair)}` : ''
  const text = msg`Repair requested on ${formatNameList(accepted)}.${noResponseNote}${leftOutNote} ${command('repair status')} shows
    the progress.`
  printLine(context.out, options.json ? JSON.stringify(body, null, 2) : text)
}
