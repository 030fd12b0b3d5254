/** In a terminal, `--wait` ends with a table of what each node owned before the change and owns now. */
import type { ClusterStatus } from '../../reports/status.ts'
import { callAgent } from '../client/api.ts'
import { printLine, type CommandContext } from '../command-context.ts'
import { CommandFailure } from '../failure.ts'
import { listOwnershipRows, OWNERSHIP_HEADINGS } from '../layout/range-movement.ts'
import { formatTable } from '../layout/table.ts'
import type { QueryOptions } from '../query-options.ts'

/**
 * Notes the present ownership.
 * @returns a function that prints the table, if the ownership has changed since
 */
export async function noteOwnership(
  url: string,
  { json }: QueryOptions,
  { out }: CommandContext,
): Promise<() => Promise<void>> {
  const before = out.terminal && !json ? await tryFetchStatus(url) : undefined
  return async () => {
    const after = before && (await tryFetchStatus(url))
    const rows = after === undefined ? [] : listOwnershipRows(before, after)
    if (rows.some(([, old, now]) => old !== now))
      printLine(out, ['', ...formatTable([OWNERSHIP_HEADINGS, ...rows]), ''].join('\n'))
  }
}

/** For output that is optional. The agent of a decommissioned node exits. */
export async function tryFetchStatus(url: string): Promise<ClusterStatus | undefined> {
  try {
    return await callAgent(url, 'GET /v1/status', {})
  } catch (error) {
    if (error instanceof CommandFailure) return undefined
    throw error
  }
}
