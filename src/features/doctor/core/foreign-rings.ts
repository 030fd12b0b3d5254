/** Findings about nodes that belong to another ring with the same cluster name. */
import type { Address } from '../../../base/machine.ts'
import { manualStep, type AdvisedStep } from '../../../base/text/advice.ts'
import { command, msg, setting } from '../../../base/text/message.ts'
import type { HostId } from '../../../gossip/identity.ts'
import type { GossipView } from '../../../gossip/view.ts'
import { getLastKnownAddress, lookUpInView } from '../../../cluster/record/member-address.ts'
import {
  findBannedNode,
  findRingMember,
  findSoleInitialMember,
  type RecordMember,
  type RingRecord,
} from '../../../cluster/record/record.ts'
import { listRejoinAsNewNodeSteps } from '../../../cluster/recovery-advice.ts'
import { adviseRemoteDoctor } from '../../../reports/outage.ts'
import { createFinding, type Finding } from '../../../reports/finding.ts'
import { getMismatchedAddresses } from '../../../reports/metadata/findings-metadata.ts'
import { findActivePeersInOtherRings } from '../../../reports/no-ring.ts'
import type { RingView } from '../../../reports/ring-view.ts'

export function checkForeignRings(
  { members, self }: GossipView,
  ring: RingView,
  record: RingRecord,
): Finding[] {
  const hasLiveMemberAt = (from: Address): boolean => {
    const resolved = members.find(({ hostId }) => hostId === from)?.address ?? from
    return members.some(({ address, liveness }) => address === resolved && liveness === 'up')
  }
  // Gossip does not accept the name of a node from another ring, so try the ring record first.
  const findName = (hostId: HostId): string =>
    (findRingMember(record, hostId) ?? findBannedNode(record, hostId))?.name ??
    members.find((member) => member.hostId === hostId)?.name ??
    hostId
  const foreignNodes = [
    ...findActivePeersInOtherRings({ members }, ring).map(({ hostId, clusterId }) => {
      const node = findName(hostId)
      const from = members.find((member) => member.hostId === hostId)?.address ?? node
      return { hostId, node, isAddressOnly: false, id: clusterId, from }
    }),
    // If an agent of this ring is now up at that address, the foreign agent has stopped.
    ...ring.foreignRings
      .filter(({ from }) => !hasLiveMemberAt(from))
      .map(({ id, from }) => {
        // A member may have been started with the data directory of another cluster.
        const gossiped = members.find(({ address }) => address === from)
        const recorded =
          gossiped ??
          record.members.find((each) => getLastKnownAddress(each, lookUpInView(members)) === from)
        // A node that gossip has not seen is known only by its host ID or its address.
        const hostId = recorded?.hostId ?? from
        const node = findName(hostId)
        return { hostId, node, isAddressOnly: gossiped !== undefined, id, from }
      }),
  ]
  const soleInitialMember = findSoleInitialMember(record)
  return foreignNodes.map(({ hostId, node, isAddressOnly, id, from }) => {
    const evidence = {
      node,
      ...(isAddressOnly && { address: from }),
      otherClusterId: id,
      clusterId: ring.clusterId,
      ...(soleInitialMember && { soleFounder: soleInitialMember.name }),
    }
    const steps = adviseOnForeignRing(record, hostId, { node, from, self: findName(self) })
    return createFinding('ring.foreign', evidence, steps)
  })
}

/**
 * Refines a `key.unknown` finding on a node that bootstrapped a ring alone. The peers with another
 * key are either members of the ring that this host really belongs to, or joining nodes with the
 * wrong key.
 */
export function refineKeyMismatchFinding(
  record: RingRecord,
  finding: Finding<string>,
): Finding<string> {
  const soleInitialMember = findSoleInitialMember(record)
  if (finding.code !== 'key.unknown' || soleInitialMember === undefined) return finding
  const addresses = getMismatchedAddresses(finding)
  const [from] = addresses
  if (from === undefined) return finding
  const peers = addresses.map((address) => ({ address, problem: 'unspecified' as const }))
  const joinAdvice = msg`If the output does not list this host and that agent is meant to join this
    ring, restart that agent with the join token from ${command('cluster join-token')}`
  const steps = [...adviseRejoinFormerRing(soleInitialMember, from), joinAdvice]
  return {
    ...finding,
    ...createFinding('key.unknown', { peers, soleFounder: soleInitialMember.name }, steps),
  }
}

function createStatusStep(from: Address): AdvisedStep {
  return { do: 'run', argv: ['murmur', 'status'], on: from }
}

/**
 * Only the other ring knows whether this host belongs to it, so the operator checks there before
 * stopping anything.
 */
function adviseRejoinFormerRing({ name }: RecordMember, from: Address): AdvisedStep[] {
  const restart = msg`Then start it with its original data directory and without ${setting('new')}.
    Keep the current directory until you have verified your data`
  return [
    createStatusStep(from),
    { do: 'stop', node: name, when: 'listed there' },
    manualStep(restart),
    { do: 'join', seeds: [from], when: 'disk gone' },
  ]
}

/**
 * After a recovery both sides see each other, and only the side that continued knows which members
 * were removed.
 */
function adviseOnForeignRing(
  record: RingRecord,
  hostId: HostId,
  { node, from, self }: Readonly<Record<'node' | 'self', string> & { from: Address }>,
): AdvisedStep[] {
  const recorded = findRingMember(record, hostId)
  const wasRemoved = recorded?.state === 'lost' || findBannedNode(record, hostId) !== undefined
  if (wasRemoved)
    return [
      ...listRejoinAsNewNodeSteps(node),
      { do: 'mend', how: 'Keep its old data directory until you have verified your data' },
    ]
  if (recorded !== undefined) return adviseRemoteDoctor(node)
  const keepBothStep = manualStep(
    msg`To keep both rings, give one of them a different ${setting('cluster')} name`,
  )
  const soleInitialMember = findSoleInitialMember(record)
  if (soleInitialMember !== undefined)
    return [...adviseRejoinFormerRing(soleInitialMember, from), keepBothStep]
  // The old ring lists this host too, so that would not show a wrong data directory.
  if (record.generation > 0)
    return [
      { do: 'wait', for: 'an agent from before the recovery stops, or joins this ring by itself' },
      keepBothStep,
    ]
  const how = `restart ${self} with its own data directory: it is using one from another cluster`
  return [createStatusStep(from), { do: 'mend', how, when: 'listed there' }, keepBothStep]
}
