/** The text output of `murmur repair status`. */
import type { RepairStatusResponse } from '../../../client/api/response-schemas.ts'
import { formatNameList } from '../../../cli/layout/names.ts'
import { formatTable } from '../../../cli/layout/table.ts'
import { formatAge } from '../../../cli/layout/time.ts'

export function formatRepairStatus(
  { keyspaces, behind, unknown = [], externalStores }: RepairStatusResponse,
  now: number,
): string[] {
  const keyspaceRows = keyspaces.map(
    ({ keyspace, provedTo: repairedUpTo, marks: tombstones, waitsFor }) => {
      const when = repairedUpTo === null ? 'never' : formatAge(Date.parse(repairedUpTo), now)
      return [
        keyspace,
        when,
        externalStores ? 'unknown' : String(tombstones),
        formatNameList(waitsFor),
      ]
    },
  )
  const missing = behind.map(({ name, liveness, rows, more: hasUncounted }) => {
    return [name, liveness, externalStores ? 'unknown' : `${rows}${hasUncounted ? '+' : ''}`]
  })
  const withoutRepair = externalStores?.withoutRepair ?? []
  const hasNothingToList = missing.length + unknown.length + withoutRepair.length === 0
  return [
    ...(keyspaceRows.length === 0
      ? []
      : formatTable([['Keyspace', 'Last repaired', 'Tombstones', 'Waiting for'], ...keyspaceRows])),
    ...(keyspaceRows.length === 0 ? [] : ['']),
    ...(hasNothingToList ? ['No missed writes are known.'] : []),
    ...(missing.length === 0 ? [] : formatTable([['Node', 'State', 'Missed rows'], ...missing])),
    ...(unknown.length === 0
      ? []
      : [`Missed writes are unknown for the replicas that are down: ${formatNameList(unknown)}.`]),
    ...(withoutRepair.length === 0
      ? []
      : [`${formatStoresWithoutRepair(withoutRepair)} Missed writes are unknown there.`]),
  ]
}

export function formatStoresWithoutRepair(nodes: readonly string[]): string {
  const [subject, verb] = nodes.length === 1 ? ['store', 'takes'] : ['stores', 'take']
  return `The ${subject} of ${formatNameList(nodes)} ${verb} no part in repair.`
}
