/** The text output of `murmur repair status`. */
import type { RepairStatusResponse } from '../../../client/response-schemas.js'
import { formatNameList } from '../../../cli/layout/names.js'
import { formatTable } from '../../../cli/layout/table.js'
import { formatAge } from '../../../cli/layout/time.js'

export function formatRepairStatus(
  { keyspaces, behind }: RepairStatusResponse,
  now: number,
): string[] {
  const keyspaceRows = keyspaces.map(
    ({ keyspace, provedTo: repairedUpTo, marks: tombstones, waitsFor }) => {
      const when = repairedUpTo === null ? 'never' : formatAge(Date.parse(repairedUpTo), now)
      return [keyspace, when, String(tombstones), formatNameList(waitsFor)]
    },
  )
  const missing = behind.map(({ name, liveness, rows, more: hasUncounted }) => {
    return [name, liveness, `${rows}${hasUncounted ? '+' : ''}`]
  })
  return [
    ...(keyspaceRows.length === 0
      ? []
      : formatTable([['Keyspace', 'Last repaired', 'Tombstones', 'Waiting for'], ...keyspaceRows])),
    ...(keyspaceRows.length === 0 ? [] : ['']),
    ...(missing.length === 0
      ? ['No node has missed writes.']
      : formatTable([['Node', 'State', 'Missed rows'], ...missing])),
  ]
}
