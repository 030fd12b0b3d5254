/** Formats each replica's version of a row, for `murmur kv replicas` and the dashboard. */
import { beginningOf, shown } from '../../base/shown.js'
import type { ReplicasAnswer } from '../../client/row-answers.js'
import { trimmedLines } from './table.js'
import { dayAndTime } from './time.js'

type Version = ReplicasAnswer['replicas'][number]

/** Longer values are truncated. */
const LONGEST = 60

export function replicaLines({ replicas }: ReplicasAnswer): string[] {
  const rows = replicas.map((each) => {
    const time = writtenAt(each)
    return [
      shown(each.name),
      sayVersion(each),
      time === null ? '' : dayAndTime(time),
      valueOf(each),
    ]
  })
  return trimmedLines([['Replica', 'Version', 'Written', 'Value'], ...rows])
}

/** How the version of a replica compares with those of the others. */
export function sayVersion({ why, stamp, newest }: Version): string {
  if (why !== null) return shown(why)
  if (stamp === null) return 'none'
  return newest ? 'newest' : 'outdated'
}

/**
 * Returns the write time in epoch milliseconds, or null if it is unknown or the replica has no
 * version.
 */
export function writtenAt({ stamp }: Version): number | null {
  return stamp === null ? null : Number.parseInt(stamp)
}

export function valueOf({ stamp, value }: Version): string {
  if (value === null) return stamp === null ? '' : '(deleted)'
  const text = shown(beginningOf(value, LONGEST))
  return value.length > LONGEST ? `${text}…` : text
}
