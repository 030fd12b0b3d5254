/** Which nodes a pending change waits for, and why, in words that an operator can act on. */
import type { HostId } from '../../gossip/identity.js'
import type { GossipView } from '../../gossip/view.js'
import { sayChange } from '../intent.js'
import { describe } from '../plan/stages.js'
import type { EncodedRecord } from '../record/record-bytes.js'
import { bannedIn, memberOf, nameIn } from '../record/record.js'
import type { RingView } from './ring-view.js'

/** A node that a change waits for. */
export interface Waiting {
  readonly name: string
  readonly hostId: HostId
  /** What the node has to do, such as `epoch 7` or `its tokens`. */
  readonly for: string
}

/** Members that are behind, a majority that is missing, and what holds intents and movements. */
export function ringWaits(
  self: HostId,
  ring: RingView,
  { record, digest }: EncodedRecord,
): Waiting[] {
  const wait = (hostId: HostId, reason: string): Waiting => {
    return { name: nameIn(record, hostId), hostId, for: reason }
  }
  const late = ring.peers.filter((peer) => peer.present && peer.digest !== digest)
  const others = late.filter(({ hostId }) => memberOf(record, hostId) !== undefined)
  const behind = others.filter(({ epoch }) => epoch <= record.epoch)
  const newest = Math.max(record.epoch, ...others.map(({ epoch }) => epoch))
  const frozen = `a quorum of the ring voters at epoch ${record.epoch}`
  return [
    ...behind.map(({ hostId }) => wait(hostId, `epoch ${record.epoch}`)),
    ...(newest > record.epoch ? [wait(self, `epoch ${newest}`)] : []),
    ...(ring.frozen ? [wait(self, frozen)] : []),
    ...ring.holds.flatMap(({ why, missing }) =>
      (missing.length === 0 ? [self] : missing).map((hostId) => wait(hostId, why)),
    ),
  ]
}

/**
 * Agents that run and do not have their place in the ring yet. No change stands for a newcomer before it has asked; who
 * took that for the end would take the next host's disk too early.
 */
export function newcomers({ self, members }: GossipView, ring: RingView): Waiting[] {
  const record = ring.current?.record
  if (record === undefined && !ring.peers.some(({ present, epoch }) => present && epoch > 0))
    return []
  const lacksPlace = (hostId: HostId): boolean => {
    if (record === undefined) return hostId === self
    const member = memberOf(record, hostId)
    return member ? member.state === 'joining' : bannedIn(record, hostId) === undefined
  }
  return members
    .filter(({ hostId, liveness }) => liveness !== 'down' && lacksPlace(hostId))
    .map(({ name, hostId }) => ({ name, hostId, for: 'a place in the ring' }))
}

/** Changes that have not ended. Nothing holds one while the voters agree on it, or on its next stage. */
export function underWay(self: HostId, { current, intents }: RingView): Waiting[] {
  if (current === null) return []
  const { record } = current
  return [
    ...record.moves.map((move) => describe(record, move)),
    ...intents.map(({ wish }) => sayChange(wish, record)),
  ].map((change) => {
    return { name: nameIn(record, self), hostId: self, for: `waits for a vote on ${change}` }
  })
}
