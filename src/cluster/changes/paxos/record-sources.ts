/** Chooses the peers from which this node fetches ring records. */
import type { Random } from '../../../base/random.ts'
import type { HostId } from '../../../gossip/identity.ts'
import type { Peers } from '../state/peers.ts'
import type { RecordDigest } from '../../record/digest.ts'

/** Returns the other nodes that are up and have a record of this ring. */
export function listPresentRingPeers(
  peers: Peers,
  clusterId: RecordDigest,
  self: HostId,
): HostId[] {
  const present: HostId[] = []
  for (const { hostId, ring } of peers.all())
    if (ring?.clusterId === clusterId && peers.isPresent(hostId) && hostId !== self)
      present.push(hostId)
  return present
}

/** Returns the peers that are up and have a record, highest epoch first. */
export function listRecordHolders(peers: Peers) {
  return [...peers.listRecordHolders()]
    .flatMap(({ hostId, ring }) =>
      ring === undefined || !peers.isPresent(hostId) ? [] : [{ ...ring, hostId }],
    )
    .sort((a, b) => b.epoch - a.epoch || (a.hostId < b.hostId ? -1 : 1))
}

/** Picks a random peer, avoiding the one tried last if possible. */
export function pickOtherPeer(
  peers: readonly HostId[],
  lastPeer: HostId | undefined,
  random: Random,
): HostId | undefined {
  const others = peers.filter((hostId) => hostId !== lastPeer).sort()
  return others.length > 0 ? random.pick(others) : peers[0]
}
