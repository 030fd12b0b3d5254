/**
 * Findings about nodes that are visible but are not members of this ring: they belong to another
 * ring, have not joined yet, or were permanently removed.
 */
import type { Address } from '../../base/machine.js'
import { manualStep, type AdvisedStep } from '../../base/advice.js'
import { command, msg, setting } from '../../base/message.js'
import type { HostId } from '../../gossip/identity.js'
import type { GossipView, MemberView } from '../../gossip/view.js'
import { keptIn } from '../changes/copy-fact.js'
import { bannedIn, memberOf, type RecordMember, type RingRecord } from '../record/record.js'
import { calledIn, joiningAnew } from '../recovery-advice.js'
import { askingThere } from './away.js'
import { createFinding, type Finding } from './finding.js'
import { findingsIn, getMismatchedAddresses } from './findings-fact.js'
import { inOtherRings, JOINS_AUTOMATICALLY, stillInOtherRings } from './no-ring.js'
import type { RingView } from './ring-view.js'

export function ringForeign(
  { members, self }: GossipView,
  ring: RingView,
  record: RingRecord,
): Finding[] {
  const isHeard = (from: Address): boolean => {
    const place = members.find(({ hostId }) => hostId === from)?.address ?? from
    return members.some(({ address, liveness }) => address === place && liveness === 'up')
  }
  // Gossip does not accept the name of a node from another ring, so try the ring record first.
  const nameOf = (hostId: HostId): string =>
    (memberOf(record, hostId) ?? bannedIn(record, hostId))?.name ??
    members.find((member) => member.hostId === hostId)?.name ??
    hostId
  const found = [
    ...stillInOtherRings({ members }, ring).map(({ hostId, clusterId }) => {
      const node = nameOf(hostId)
      const from = members.find((member) => member.hostId === hostId)?.address ?? node
      return { hostId, node, isAddressOnly: false, id: clusterId, from }
    }),
    // If an agent of this ring is now up at that address, the foreign agent has stopped.
    ...ring.foreigners
      .filter(({ from }) => !isHeard(from))
      .map(({ id, from }) => {
        // A member may have been started with the data directory of another cluster.
        const at = members.find(({ address }) => address === from)
        const held = at ?? record.members.find(({ address }) => address === from)
        // A node that gossip has not seen is known only by its host ID or its address.
        const hostId = held?.hostId ?? from
        const node = nameOf(hostId)
        return { hostId, node, isAddressOnly: at !== undefined, id, from }
      }),
  ]
  const alone = loneFounder(record)
  return found.map(({ hostId, node, isAddressOnly, id, from }) => {
    const evidence = {
      node,
      ...(isAddressOnly && { address: from }),
      otherClusterId: id,
      clusterId: ring.clusterId,
      ...(alone && { soleFounder: alone.name }),
    }
    const steps = apart(record, hostId, { node, from, self: nameOf(self) })
    return createFinding('ring.foreign', evidence, steps)
  })
}

/**
 * Returns the only member of a ring that never had another one. Its host may have lost its data
 * directory and restarted with --new still set.
 */
export function loneFounder({ members, banned }: RingRecord): RecordMember | undefined {
  return members.length === 1 && banned.length === 0 ? members[0] : undefined
}

/**
 * Refines a `key.unknown` finding on a node that bootstrapped a ring alone. The peers with another
 * key are either members of the ring that this host really belongs to, or joining nodes with the
 * wrong key.
 */
export function keyedApart(record: RingRecord, told: Finding<string>): Finding<string> {
  const alone = loneFounder(record)
  if (told.code !== 'key.unknown' || alone === undefined) return told
  const addresses = getMismatchedAddresses(told)
  const [from] = addresses
  if (from === undefined) return told
  const peers = addresses.map((address) => ({ address, problem: 'unspecified' as const }))
  const newcomer = msg`If the output does not list this host and that agent is meant to join this
    ring, restart that agent with the join token from ${command('cluster join-token')}`
  const steps = [...backToFormer(alone, from), newcomer]
  return { ...told, ...createFinding('key.unknown', { peers, soleFounder: alone.name }, steps) }
}

function listing(from: Address): AdvisedStep {
  return { do: 'run', argv: ['murmur', 'status'], on: from }
}

/**
 * Only the other ring knows whether this host belongs to it, so the operator checks there before
 * stopping anything.
 */
function backToFormer({ name }: RecordMember, from: Address): AdvisedStep[] {
  const restart = msg`Then start it with its original data directory and without ${setting('new')}.
    Keep the current directory until you have verified your data`
  return [
    listing(from),
    { do: 'stop', node: name, when: 'listed there' },
    manualStep(restart),
    { do: 'join', seeds: [from], when: 'disk gone' },
  ]
}

/**
 * After a recovery both sides see each other, and only the side that continued knows which members
 * were removed.
 */
function apart(
  record: RingRecord,
  hostId: HostId,
  { node, from, self }: Readonly<Record<'node' | 'self', string> & { from: Address }>,
): AdvisedStep[] {
  const held = memberOf(record, hostId)
  const isGivenUp = held?.state === 'lost' || bannedIn(record, hostId) !== undefined
  if (isGivenUp)
    return [
      ...joiningAnew(node),
      { do: 'mend', how: 'Keep its old data directory until you have verified your data' },
    ]
  if (held !== undefined) return askingThere(node)
  const both = manualStep(
    msg`To keep both rings, give one of them a different ${setting('cluster')} name`,
  )
  const alone = loneFounder(record)
  if (alone !== undefined) return [...backToFormer(alone, from), both]
  const how = `restart ${self} with its own data directory: it is using one from another cluster`
  return [listing(from), { do: 'mend', how, when: 'listed there' }, both]
}

export function nodeOutside(view: GossipView, record: RingRecord, ring: RingView): Finding[] {
  const [kept, elsewhere] = [keptIn(view), inOtherRings(ring)]
  const members = new Set(record.members.flatMap(({ hostId }) => kept.get(hostId) ?? []))
  const tellsOutside = (member: MemberView): boolean =>
    findingsIn(member).some(({ code }) => code === 'node.outside')
  const stepsFor = (member: MemberView): readonly AdvisedStep[] => {
    const { hostId, liveness } = member
    const forget: AdvisedStep = { do: 'run', argv: ['murmur', 'forget', calledIn(view, member)] }
    const banned = bannedIn(record, hostId)
    if (banned !== undefined && liveness === 'down')
      return [{ ...forget, why: 'to clear this finding' }]
    if (banned !== undefined) return joiningAnew(banned.name)
    if (elsewhere.has(hostId))
      return [
        {
          do: 'wait',
          for: 'it belongs to a different ring and cannot join this one. See ring.foreign',
        },
        ...(liveness === 'down' ? [{ ...forget, when: 'gone' as const }] : []),
      ]
    // A node that lost its disk now runs under another host ID.
    const isSucceeded = view.members.some(
      ({ liveness: other, address }) => other !== 'down' && address === member.address,
    )
    if (liveness === 'down' && isSucceeded)
      return [{ ...forget, why: `since another agent runs at ${member.address}` }]
    if (liveness === 'down')
      return [
        { do: 'start', nodes: [member.name] },
        { ...forget, when: 'gone' },
      ]
    return members.has(kept.get(hostId) ?? '')
      ? [JOINS_AUTOMATICALLY]
      : [manualStep('Restart it with the same kind of store as the members')]
  }
  return view.members
    .filter(({ gone, hostId }) => gone === null && memberOf(record, hostId) === undefined)
    .filter((member) => member.liveness === 'down' || !tellsOutside(member))
    .map((member) => {
      const { hostId, liveness } = member
      const banned = bannedIn(record, hostId)
      const isDown = liveness === 'down'
      const steps = stepsFor(member)
      if (banned === undefined)
        return createFinding(
          'node.outside',
          { reason: 'not-joined', node: member.name, isDown },
          steps,
        )
      const { name: node, as, epoch } = banned
      return createFinding('node.banned', { node, hostId, as, epoch, isDown }, steps)
    })
}
