/** Nodes that are seen and are no members of this ring: of another one, not joined yet, or gone for good. */
import type { Address } from '../../base/machine.js'
import { advise, type Advice, type AdvisedStep } from '../../base/advice.js'
import type { HostId } from '../../gossip/identity.js'
import type { GossipView, MemberView } from '../../gossip/view.js'
import { keptIn } from '../changes/copy-fact.js'
import { bannedIn, memberOf, type RecordMember, type RingRecord } from '../record/record.js'
import { calledIn, joiningAnew, whyBanned } from '../recovery-advice.js'
import { askingThere } from './away.js'
import type { Finding } from './finding.js'
import { findingsIn } from './findings-fact.js'
import { DIGITS_SHOWN, inOtherRings, stillInOtherRings } from './no-ring.js'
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
  // Gossip takes no name from a node of another ring.
  const nameOf = (hostId: HostId): string =>
    (memberOf(record, hostId) ?? bannedIn(record, hostId))?.name ??
    members.find((member) => member.hostId === hostId)?.name ??
    hostId
  const found = [
    ...stillInOtherRings({ members }, ring).map(({ hostId, clusterId }) => {
      const node = nameOf(hostId)
      const from = members.find((member) => member.hostId === hostId)?.address ?? node
      return { hostId, node, who: node, id: clusterId, from }
    }),
    // Where an agent of this ring is heard now, the other one has ended.
    ...ring.foreigners
      .filter(({ from }) => !isHeard(from))
      .map(({ id, from }) => {
        // A member may have been started with the data directory of another cluster.
        const at = members.find(({ address }) => address === from)
        const held = at ?? record.members.find(({ address }) => address === from)
        // What gossip has not met is known by its host id, or by its address alone.
        const hostId = held?.hostId ?? from
        const node = nameOf(hostId)
        const who = at === undefined ? node : `the agent at the address of ${node} (${from})`
        return { hostId, node, who, id, from }
      }),
  ]
  const alone = loneFounder(record)
  return found.map(({ hostId, node, who, id, from }) => ({
    code: 'ring.foreign',
    node,
    grave: true,
    what:
      (alone === undefined ? '' : `${ownRing(alone)}: `) +
      `${who} belongs to the ring ${id.slice(0, DIGITS_SHOWN)}, and this is ${ring.clusterId.slice(0, DIGITS_SHOWN)}`,
    ...advise(...apart(record, hostId, { node, from, self: nameOf(self) })),
  }))
}

/** The only member of a ring that never had another one: its host may have lost its data directory, and still have --new. */
export function loneFounder({ members, banned }: RingRecord): RecordMember | undefined {
  return members.length === 1 && banned.length === 0 ? members[0] : undefined
}

/**
 * Others call a lone founder with another key: as members of the ring to which its host belongs, or as newcomers with
 * the wrong key.
 */
export function keyedApart(record: RingRecord, told: Finding<string>): Finding<string> {
  const alone = loneFounder(record)
  const from = told.what.split(/[ ,]+/).find((word) => /:\d+$/.test(word))
  if (told.code !== 'key.unknown' || alone === undefined || from === undefined) return told
  const newcomer =
    'If that does not list this host, and its agent is to join this ring, start it with the code of `murmur cluster code`'
  return {
    ...told,
    what: `${ownRing(alone)}, and ${told.what.slice(told.what.indexOf(from))}`,
    ...advise(...backToFormer(alone, from), newcomer),
  }
}

function ownRing({ name }: RecordMember): string {
  return `${name} founded a ring of its own (1 node)`
}

function listing(from: Address): AdvisedStep {
  return { do: 'run', argv: ['murmur', 'status'], on: from }
}

/** Only the other ring knows whether this host belongs there: nothing is stopped before that is seen. */
function backToFormer({ name }: RecordMember, from: Address): AdvisedStep[] {
  const how =
    'Then start it without --new, with its former data directory, and keep the present one until you have checked your ' +
    'rows'
  return [
    listing(from),
    { do: 'stop', node: name, when: 'listed there' },
    { do: 'mend', how },
    { do: 'join', seeds: [from], when: 'disk gone' },
  ]
}

/** After a recovery both sides see each other, and only the one that went on knows who was given up. */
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
      { do: 'mend', how: 'Keep its old data directory until you have checked your rows' },
    ]
  if (held !== undefined) return askingThere(node)
  const both: AdvisedStep = {
    do: 'mend',
    how: 'If both rings are wanted, give one of them another --cluster name',
  }
  const alone = loneFounder(record)
  if (alone !== undefined) return [...backToFormer(alone, from), both]
  const how = `start ${self} with its own data directory: it has that of another cluster`
  return [listing(from), { do: 'mend', how, when: 'listed there' }, both]
}

export function nodeOutside(view: GossipView, record: RingRecord, ring: RingView): Finding[] {
  const [kept, elsewhere] = [keptIn(view), inOtherRings(ring)]
  const members = new Set(record.members.flatMap(({ hostId }) => kept.get(hostId) ?? []))
  const tellsOutside = (member: MemberView): boolean =>
    findingsIn(member).some(({ code }) => code === 'node.outside')
  const adviceFor = (member: MemberView): Advice => {
    const { hostId, liveness } = member
    const forget: AdvisedStep = { do: 'run', argv: ['murmur', 'forget', calledIn(view, member)] }
    const banned = bannedIn(record, hostId)
    if (banned !== undefined && liveness === 'down')
      return advise({ ...forget, why: 'to end this finding' })
    if (banned !== undefined) return advise(...joiningAnew(banned.name))
    if (elsewhere.has(hostId))
      return advise(
        {
          do: 'wait',
          for: 'it belongs to another ring, and cannot join this one: see ring.foreign',
        },
        ...(liveness === 'down' ? [{ ...forget, when: 'gone' as const }] : []),
      )
    // One that lost its disk runs as another node now.
    const isSucceeded = view.members.some(
      ({ liveness: other, address }) => other !== 'down' && address === member.address,
    )
    if (liveness === 'down' && isSucceeded)
      return advise({ ...forget, why: `since another agent runs at ${member.address}` })
    if (liveness === 'down') {
      const start: AdvisedStep = { do: 'start', nodes: [member.name] }
      return advise(start, { ...forget, when: 'gone' })
    }
    return members.has(kept.get(hostId) ?? '')
      ? advise({ do: 'wait', for: 'it joins by itself; if it does not, its log says why' })
      : advise('It keeps rows in another way than the members: start it again with their settings.')
  }
  return view.members
    .filter(({ gone, hostId }) => gone === null && memberOf(record, hostId) === undefined)
    .filter((member) => member.liveness === 'down' || !tellsOutside(member))
    .map((member) => {
      const { hostId, liveness } = member
      const banned = bannedIn(record, hostId)
      const node = banned?.name ?? member.name
      const what = `${node} is ${liveness === 'down' ? 'down' : 'here'} and not in the ring`
      const why = banned === undefined ? '' : `: ${whyBanned('it', banned)}`
      const code = banned === undefined ? 'node.outside' : 'node.banned'
      return { code, node, grave: false, what: `${what}${why}`, ...adviceFor(member) }
    })
}
