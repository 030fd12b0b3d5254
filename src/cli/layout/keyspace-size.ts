/** Formats the size of a keyspace on all its replicas. Also used in the browser. */
import { formatBytes } from '../../base/text/quantity.ts'
import type { ClusterResponse } from '../../client/api/change-schemas.ts'

/** Returns undefined if the size is unknown. */
export function formatKeyspaceSize({
  bytes,
  partial,
}: Partial<ClusterResponse['keyspaces'][number]>): string | undefined {
  if (typeof bytes !== 'number') return undefined
  return `${partial ? 'at least ' : ''}${formatBytes(bytes)}`
}

/** Describes what the preview of a drop would delete. */
export function describeDeletion(size: Parameters<typeof formatKeyspaceSize>[0]): string {
  const formatted = formatKeyspaceSize(size)
  return formatted === undefined
    ? 'No node reports the size of the rows that this deletes.'
    : `This deletes ${formatted}, summed over all replicas.`
}
