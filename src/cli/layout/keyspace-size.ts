/** Formats the size of a keyspace on all its replicas. Also used in the browser. */
import { formatBytes } from '../../base/quantity.ts'
import type { ClusterResponse } from '../../client/change-schemas.ts'

/** Returns undefined if the size is unknown. */
export function formatKeyspaceSize({
  bytes,
  partial,
}: Partial<ClusterResponse['keyspaces'][number]>): string | undefined {
  if (typeof bytes !== 'number') return undefined
  return `${partial ? 'at least ' : ''}${formatBytes(bytes)}`
}
