/** How much the busiest node streams in a movement, from which its duration is predicted. */
import type { Member } from './member.ts'
import type { Transfer } from './transfer.ts'

export type StreamTask = Pick<Transfer, 'source' | 'others' | 'target' | 'share'>

/**
 * What the built-in store charges to the rate limit for a byte that it reads only to verify a stream.
 * Such a byte is neither sent nor written.
 */
export const VERIFICATION_COST = 1 / 4

interface Read {
  readonly replica: Member
  /** The charge for each byte. */
  readonly cost: number
}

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
    const reads = isVerified ? listReads(task, isDown) : toReads(source ?? others[0], 1)
    for (const { replica, cost } of reads)
      if (!isDown(replica.id)) read.set(replica.id, (read.get(replica.id) ?? 0) + share * cost)
  }
  return [...received.values(), ...read.values()].reduce((max, share) => Math.max(max, share), 0)
}

/**
 * Lists each time that the built-in store reads the range on a replica. The sender reads it again to
 * verify it. Without a live source, the copy is compared with a majority in each datacenter.
 */
function listReads({ source, others }: StreamTask, isDown: (id: string) => boolean): Read[] {
  if (source !== undefined && !isDown(source.id))
    return [...toReads(source, 1), ...toReads(source, VERIFICATION_COST)]
  const live = others.filter(({ id }) => !isDown(id))
  const compared = [...Map.groupBy(live, ({ dc }) => dc).values()].flatMap((group) =>
    group.slice(0, Math.floor(group.length / 2) + 1),
  )
  return [...toReads(live[0], 1), ...compared.flatMap((each) => toReads(each, VERIFICATION_COST))]
}

function toReads(replica: Member | undefined, cost: number): Read[] {
  return replica === undefined ? [] : [{ replica, cost }]
}
