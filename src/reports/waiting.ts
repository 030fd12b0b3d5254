/**
 * Lists the nodes that a pending change is waiting for, with reasons that an operator can act on.
 */
import { formatCount } from '../base/text/quantity.ts'
import { compareNatural } from '../base/text/natural-order.ts'
import { BOOTSTRAP_LABEL, toNounPhrase } from '../base/text/change-labels.ts'
import type { HostId } from '../gossip/identity.ts'
import type { GossipView } from '../gossip/view.ts'
import { formatChangeLabel } from '../cluster/change-request.ts'
import { formatMoveLabel } from '../cluster/plan/stages.ts'
import type { EncodedRecord } from '../cluster/record/record-codec.ts'
import {
  findBannedNode,
  findRingMember,
  getNodeName,
  type RingRecord,
} from '../cluster/record/record.ts'
import type { RingView } from './ring-view.ts'
import { listBlockedChanges } from './blocked-changes.ts'
import { findUnknownMembers, isYetToJoin } from './unknown-members.ts'
import { isStandby } from '../cluster/changes/wire/standby-metadata.ts'

/** A node that a change waits for. */
export interface Waiting {
  readonly name: string
  readonly hostId: HostId
  /** What is expected from the node, such as `to apply epoch 7` or `its tokens`. */
  readonly for: string
  /** Set if `for` continues the node's name: `n2 to apply epoch 7`. */
  readonly isAction?: true | undefined
  /** What is awaited, if that stands alone, without the node's name: `a vote on the join of n4`. */
  readonly awaited?: string | undefined
}

type WaitText = Omit<Waiting, 'name' | 'hostId'>

/** @param action such as `respond` */
export function toAwaitedAction(action: string): WaitText {
  return { for: `to ${action}`, isAction: true }
}

function toAwaitedEvent(awaited: string): WaitText {
  return { for: `waits for ${awaited}`, awaited }
}

/**
 * Lists members with an outdated record, a missing quorum, and whatever blocks change requests and
 * range movements.
 */
export function listRingWaits(
  view: GossipView,
  ring: RingView,
  { record, digest }: EncodedRecord,
): Waiting[] {
  const { self } = view
  const createWait = (hostId: HostId, text: WaitText): Waiting => {
    return { name: getNodeName(record, hostId), hostId, ...text }
  }
  const differing = ring.peers.filter((peer) => peer.present && peer.digest !== digest)
  const others = differing.filter(({ hostId }) => findRingMember(record, hostId) !== undefined)
  const behind = others.filter(({ epoch }) => epoch <= record.epoch)
  const newest = Math.max(record.epoch, ...others.map(({ epoch }) => epoch))
  const quorumReason = toAwaitedEvent(`a quorum of the ring voters at epoch ${record.epoch}`)
  const blocked = listBlockedChanges(view, ring)
  const awaitingNoNode = blocked.filter(({ missing }) => missing.length === 0)
  return [
    ...behind.map(({ hostId }) =>
      createWait(hostId, toAwaitedAction(`apply epoch ${record.epoch}`)),
    ),
    ...(newest > record.epoch ? [createWait(self, toAwaitedAction(`apply epoch ${newest}`))] : []),
    ...(ring.frozen ? [createWait(self, quorumReason)] : []),
    ...blocked.flatMap(({ why, waitsFor, missing }) =>
      missing.map((hostId) =>
        createWait(hostId, waitsFor === undefined ? { for: why } : toAwaitedEvent(waitsFor)),
      ),
    ),
    ...[...Map.groupBy(awaitingNoNode, ({ why }) => why)].map(([why, changes]) =>
      createWait(self, toAwaitedEvent(`${describeChanges(changes, ring, record)}: ${why}`)),
    ),
  ]
}

/** Lists the members that this agent is still searching for. */
export function listUnknownMembers(view: GossipView, record: RingRecord): Waiting[] {
  return [...findUnknownMembers(record, view)].map((hostId) => {
    return { name: getNodeName(record, hostId), hostId, ...toAwaitedAction('respond') }
  })
}

/** Names the first change, and counts the others: `the join of n4 and 2 more changes`. */
function describeChanges(
  changes: readonly { readonly id: string }[],
  { pendingRequests }: RingView,
  record: RingRecord,
): string {
  const isListed = ({ id }: { readonly id: string }): boolean => changes.some((it) => it.id === id)
  const [first] = [
    ...record.moves.filter(isListed).map((move) => formatMoveLabel(record, move)),
    ...pendingRequests.filter(isListed).map(({ change }) => formatChangeLabel(change, record)),
  ].sort(compareNatural)
  if (first === undefined) return formatCount(changes.length, 'change')
  const others = changes.length > 1 ? ` and ${formatCount(changes.length - 1, 'more change')}` : ''
  return `the ${toNounPhrase(first)}${others}`
}

/**
 * Lists running agents that have not joined the ring yet. No change is pending for such an agent
 * until it has made its request, and an operator who took that for convergence would replace the
 * next host's disk too early.
 */
export function listJoiningNodes(view: GossipView, ring: RingView): Waiting[] {
  const { self, members } = view
  const record = ring.current?.record
  const hasPeerWithRing = ring.peers.some(({ present, epoch }) => present && epoch > 0)
  if (record === undefined && !isYetToJoin(view, record, hasPeerWithRing || ring.awaitsRecord))
    return []
  const isJoining = (hostId: HostId): boolean => {
    if (record === undefined) return hostId === self
    const member = findRingMember(record, hostId)
    return member ? member.state === 'joining' : findBannedNode(record, hostId) === undefined
  }
  return members
    .filter(({ hostId, liveness }) => liveness !== 'down' && isJoining(hostId))
    .filter((member) => record === undefined || !isStandby(member, record))
    .map(({ name, hostId }) => ({ name, hostId, ...toAwaitedAction('join the ring') }))
}

/** Lists this agent if it still needs a ring, and none has been bootstrapped. */
export function listBootstrapWait(
  { members }: GossipView,
  { lacksRing, bootstrap }: RingView,
): Waiting[] {
  if (lacksRing !== true) return []
  const progress = bootstrap
    ? ` (${bootstrap.present} of ${bootstrap.expected} expected nodes)`
    : ''
  return members
    .filter(({ self }) => self)
    .map(({ name, hostId }) => ({
      name,
      hostId,
      ...toAwaitedEvent(BOOTSTRAP_LABEL + progress),
    }))
}

/**
 * Lists the changes that have not finished. A change is not blocked while the voters are deciding
 * on it or on its next stage, so it would not be listed otherwise.
 */
export function listChangesInFlight(
  self: HostId,
  { current, pendingRequests }: RingView,
): Waiting[] {
  if (current === null) return []
  const { record } = current
  return [
    ...record.moves.map((move) => formatMoveLabel(record, move)),
    ...pendingRequests.map(({ change }) => formatChangeLabel(change, record)),
  ].map((change) => {
    return {
      name: getNodeName(record, self),
      hostId: self,
      ...toAwaitedEvent(`a vote on the ${toNounPhrase(change)}`),
    }
  })
}
