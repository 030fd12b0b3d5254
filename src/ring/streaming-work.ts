/** How much the busiest node streams in a movement, from which its duration is predicted. */
import { groupBy } from '../base/group-by.js'
import type { Member } from './member.js'
import type { Transfer } from './transfer.js'

export type StreamTask = Pick<Transfer, 'source' | 'others' | 'target' | 'share'>

/**
 * Returns the most that any node receives, or reads for others, in one movement. Nodes stream in
 * parallel, and each limits both directions, so this determines how long the movement takes.
 *
 * @param isVerified whether the store is the built-in one, which counts all of `listReads`. In another
 *   store, the replicas that stand in for a source that is down are assumed to share its work.
 */
export function findBusiestShare(
  tasks: readonly StreamTask[],
  isDown: (id: string) => boolean,
  isVerified: boolean,
): number {
  const received = new Map<string, number>()
  const read = new Map<string, number>()
  for (const task of tasks) {
    const { source, others, target, share } = task
    received.set(target.id, (received.get(target.id) ?? 0) + share)
    const readers = isVerified ? listReads(task, isDown) : [source ?? others[0] ?? []].flat()
    for (const { id } of readers) if (!isDown(id)) read.set(id, (read.get(id) ?? 0) + share)
  }
  return [...received.values(), ...read.values()].reduce((max, share) => Math.max(max, share), 0)
}

/**
 * Lists a replica once for each time that the built-in store reads the range there. The sender reads
 * it again to verify it. Without a live source, the copy is compared with a majority in each datacenter.
 */
function listReads({ source, others }: StreamTask, isDown: (id: string) => boolean): Member[] {
  if (source !== undefined && !isDown(source.id)) return [source, source]
  const live = others.filter(({ id }) => !isDown(id))
  const compared = [...groupBy(live, ({ dc }) => dc).values()].flatMap((group) =>
    group.slice(0, Math.floor(group.length / 2) + 1),
  )
  return [...live.slice(0, 1), ...compared]
}
