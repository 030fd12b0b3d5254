/**
 * Checks with a quorum of the ring voters that this agent's record is the latest. Gossip cannot show
 * that, because an agent that is cut off takes its peers to be up for some time.
 */
import type { Millis } from '../../base/machine.ts'
import {
  findBannedNode,
  getRingVoters,
  isQuorum,
  type RingRecord,
} from '../../cluster/record/record.ts'
import type { HostId } from '../../gossip/identity.ts'
import type { OperatorSources } from './operator-sources.ts'

/** Resolves to true as soon as a majority of the voters has reported no later epoch. */
export function isCurrentRecord(
  record: RingRecord,
  sources: OperatorSources,
  timeout: Millis,
): Promise<boolean> {
  const { self } = sources.view()
  const voters = getRingVoters(record).map(({ hostId }) => hostId)
  // A node that has left is needed until the remaining voters know that; see `paxos/departure.ts`.
  const minEpoch = findBannedNode(record, self)?.epoch ?? 1
  const agreeing = new Set<HostId>()
  return new Promise((resolve, reject) => {
    const replies = voters.map(async (hostId) => {
      const epoch =
        hostId === self ? record.epoch : await sources.safeStop.fetchEpoch(hostId, timeout)
      if (epoch === undefined || epoch < minEpoch) return
      if (epoch > record.epoch) resolve(false)
      else if (isQuorum(agreeing.add(hostId), voters)) resolve(true)
    })
    Promise.all(replies).then(() => resolve(false), reject)
  })
}
