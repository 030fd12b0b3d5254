/** Formats each replica's version of a row, for `murmur kv replicas` and the dashboard. */
import { truncateText, escapeText } from '../../../base/text/escape-text.ts'
import type { ReplicasResponse } from '../../../client/api/row-schemas.ts'
import { formatTable } from '../../../cli/layout/table.ts'
import { formatDateTime } from '../../../cli/layout/time.ts'

type ReplicaVersion = ReplicasResponse['replicas'][number]

/** Longer values are truncated. */
const MAX_VALUE_CHARS = 60

export function formatReplicas({ replicas }: ReplicasResponse): string[] {
  const rows = replicas.map((each) => {
    const time = getWriteTime(each)
    return [
      escapeText(each.name),
      describeReplicaVersion(each),
      time === null ? '' : formatDateTime(time),
      formatReplicaValue(each),
    ]
  })
  return formatTable([['Replica', 'Version', 'Written', 'Value'], ...rows])
}

/** How the version of a replica compares with those of the others. */
export function describeReplicaVersion({ why, stamp, newest }: ReplicaVersion): string {
  if (why !== null) return escapeText(why)
  if (stamp === null) return 'none'
  return newest ? 'newest' : 'outdated'
}

/**
 * Returns the write time in epoch milliseconds, or null if it is unknown or the replica has no
 * version.
 */
export function getWriteTime({ stamp }: ReplicaVersion): number | null {
  return stamp === null ? null : Number.parseInt(stamp)
}

export function formatReplicaValue({
  stamp,
  value,
}: Pick<ReplicaVersion, 'stamp' | 'value'>): string {
  if (value === null) return stamp === null ? '' : '(deleted)'
  const text = escapeText(truncateText(value, MAX_VALUE_CHARS))
  return value.length > MAX_VALUE_CHARS ? `${text}…` : text
}
