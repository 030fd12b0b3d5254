/** The table of `murmur keyspace sizes`. */
import { formatBytes } from '../../base/text/quantity.ts'
import type { SizesResponse } from '../../client/api/change-schemas.ts'
import { formatTable } from './table.ts'

export function formatNodeSizes({ nodes }: SizesResponse): string[] {
  if (nodes.length === 0) return ['No node stores data.']
  const rows = nodes.flatMap(({ name, load, keyspaces, otherBytes }) => {
    const rest = { name: keyspaces.length === 0 ? '(all)' : '(other)', bytes: otherBytes }
    return [...keyspaces, rest].map((part, i) => [
      name,
      i === 0 ? formatSize(load) : '',
      part.name,
      formatSize(part.bytes),
    ])
  })
  return formatTable([['Node', 'Load', 'Keyspace', 'Size'], ...rows])
}

function formatSize(bytes: number | null): string {
  return bytes === null ? 'unknown' : formatBytes(bytes)
}
