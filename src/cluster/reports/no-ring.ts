/** Why an agent belongs to no ring, and what its seeds have to do with it. */
import { advise, type AdvisedStep } from '../../base/advice.js'
import { listed } from '../../base/listed.js'
import type { HostId } from '../../gossip/identity.js'
import type { GossipView, MemberView, SeedView } from '../../gossip/view.js'
import { EPHEMERAL_FACT } from '../ring-fact.js'
import type { Finding } from './finding.js'
import { findingsIn } from './findings-fact.js'
import type { PeerView, RingView } from './ring-view.js'

/** Digits of the id of a ring, and of the digest of a record, that people are shown. */
export const DIGITS_SHOWN = 12

/** The nodes that say that they hold a record of another ring of this name. */
export function inOtherRings({ clusterId, peers }: RingView): ReadonlySet<HostId> {
  const others = peers.filter((peer) => peer.clusterId !== clusterId)
  return new Set(others.map(({ hostId }) => hostId))
}

/** The same without those that stopped in order, or were forgotten: their last word is remembered for days. */
export function stillInOtherRings(
  { members }: Pick<GossipView, 'members'>,
  { clusterId, peers }: RingView,
): readonly PeerView[] {
  const left = new Set(members.flatMap(({ hostId, gone }) => (gone === 'left' ? hostId : [])))
  return peers.filter((peer) => peer.clusterId !== clusterId && !left.has(peer.hostId))
}

/** Seeds that answered, but belong to a cluster of another name. */
export function seedForeign({ cluster, seeds, members }: GossipView, ring: RingView): Finding[] {
  // `ring.foreign` tells of another ring of this name. Of each ring only one address is kept, so its other seeds
  // cannot be told from seeds of another name.
  const isNamesake = ring.current !== null && stillInOtherRings({ members }, ring).length > 0
  if (isNamesake || ring.foreigners.length > 0) return []
  // A member cannot change its cluster: its data belongs to that one.
  const orElse =
    ring.current === null
      ? ', or start it with the --cluster of the seed and an empty --data-dir'
      : ''
  return seeds
    .filter(({ state }) => state === 'foreign')
    .map(({ address }) => ({
      code: 'seed.foreign',
      grave: true,
      what: `the seed ${address} belongs to another cluster, this agent to ${cluster}`,
      ...advise(`Give this agent seeds of its own cluster${orElse}.`),
    }))
}

/** What an agent finds of itself that keeps it from its ring, or from founding one. */
const ALONE: readonly string[] = [
  ...['node.outside', 'udp.blocked', 'bind.loopback', 'key.unknown', 'seed.foreign'],
]

export function ringMissing(view: GossipView, ring: RingView): Finding[] {
  // It says itself why it is in none.
  const self = view.members.find((member) => member.self)
  if (self !== undefined && findingsIn(self).some(({ code }) => ALONE.includes(code))) return []
  // After a recovery the survivors go on in a ring that this agent takes for a stranger to the one that it met first.
  const [heir] = ring.foreigners
  if (heir !== undefined && ring.peers.length > 0 && ring.peers.every(({ present }) => !present)) {
    const what = `the ring ${heir.id.slice(0, DIGITS_SHOWN)} has taken the place of the one that this agent was to join`
    const advice = advise('Start this agent again: it then joins')
    return [{ code: 'node.outside', grave: false, what, ...advice }]
  }
  const clusters = new Set(ring.peers.map(({ clusterId }) => clusterId.slice(0, DIGITS_SHOWN)))
  for (const { id } of ring.foreigners) clusters.add(id.slice(0, DIGITS_SHOWN))
  if (clusters.size > 1) {
    const what = `two rings have the name ${view.cluster}: ${[...clusters].join(', ')}`
    const advice = advise('Give this agent seeds of only one of them.')
    return [{ code: 'ring.several', grave: true, what, ...advice }]
  }
  if (ring.pledged !== '') return [founding(view, ring)]
  const outside = notJoined(view, ring)
  if (outside !== undefined) return [outside]
  if (ring.obstacle !== null) {
    const { why: what, next, steps } = ring.obstacle
    return [{ code: 'ring.too-large', grave: true, what, next, steps }]
  }
  // A ring is founded with nobody before the seeds are right.
  if (seedForeign(view, ring).length > 0) return []
  // Behind a silent seed there may be a ring: one that is founded here would stay beside it for ever.
  const silent = view.seeds.find(({ state }) => state === 'trying')
  if (silent !== undefined) {
    const { does, how } = seedTrouble(silent)
    const what = `there is no ring yet, and the seed ${silent.address} ${does}`
    return [{ code: 'ring.none', grave: false, what, ...advise(how) }]
  }
  const found: AdvisedStep = {
    do: 'run',
    argv: ['murmur', 'cluster', 'found'],
    when: 'all there',
  }
  // An agent that was told of nobody cannot know whether its host had a cluster before it lost its disk.
  const isUntold = view.seeds.length === 0 && view.members.length === 1
  const steps = [...(isUntold ? [BELONGING] : askingFounders(view)), found]
  return [{ code: 'ring.none', grave: false, what: 'there is no ring yet', ...advise(...steps) }]
}

/** Why a seed is still tried, and what to do about it. */
export function seedTrouble({
  address,
  leadsTo,
}: Pick<SeedView, 'address' | 'leadsTo'>): Readonly<Record<'does' | 'how', string>> {
  switch (leadsTo) {
    case 'self':
      return {
        does: 'leads back to this agent',
        how: 'Give it the addresses of other agents as seeds, or none.',
      }
    case 'refused':
      return {
        does: 'answers, and this agent does not take it in',
        how:
          'After `members.full` in the log, start this agent with a larger --members-max; after `member.refused`, see to ' +
          'the clocks of both hosts. If its node was removed, correct --seeds or --join.',
      }
    default:
      return {
        does: 'does not answer',
        how: `Start the agent at ${address}, or correct --seeds or --join if nobody is to be there.`,
      }
  }
}

export const BELONGING =
  'If this host belongs to a cluster, found no ring: start this agent with an empty --data-dir, and with what `murmur cluster code` shows on another host.'

/** Others may have promised to found a ring with the node that this one was before it lost its disk. Only they know. */
function askingFounders({ members }: GossipView): AdvisedStep[] {
  const self = members.find((member) => member.self)
  const isFormer = ({ liveness, address }: MemberView): boolean =>
    liveness === 'down' && address === self?.address
  const other = members.find((member) => !member.self && member.liveness === 'up')
  if (other === undefined || !members.some(isFormer)) return []
  const why = 'since this node has lost its disk'
  return [
    { do: 'run', argv: ['murmur', 'doctor'], on: other.name, why },
    { do: 'mend', how: 'If it waits there for a founder that is gone, do what it says' },
  ]
}

/** A first record needs all that it lists, so it waits for ever for one that has lost its disk. */
export function founding({ members }: GossipView, { pledged, founders }: RingView): Finding {
  const up = new Set(
    members.filter(({ liveness }) => liveness !== 'down').map((each) => each.hostId),
  )
  const away = founders.filter(({ hostId }) => !up.has(hostId))
  const names = away.map(({ name }) => name)
  const what =
    `this node has promised to found the ring ${pledged.slice(0, DIGITS_SHOWN)}, and waits for ` +
    (away.length === 0
      ? 'the other founders'
      : listed(away.map(({ name, hostId }) => `${name} (${hostId})`)))
  if (away.length === 0)
    return {
      ...{ code: 'ring.founding', grave: false, what },
      ...advise({ do: 'wait', for: 'the ring is there once all of them have answered' }),
    }
  const others = founders.filter(({ hostId }) => up.has(hostId)).map(({ name }) => name)
  // Founders on one host have the same name by default.
  const newcomers = members.filter(
    ({ hostId }) => up.has(hostId) && founders.every((each) => each.hostId !== hostId),
  )
  const emptied = names.filter((name) => newcomers.some((member) => member.name === name))
  const anew: AdvisedStep = {
    do: 'mend',
    ...(emptied.length === 0
      ? { when: 'disk gone' }
      : { why: `since ${listed(emptied)} came back without the former disk` }),
    how:
      `stop ${listed(others)}, move their data directories away, which hold no rows yet, and start all founders ` +
      'again',
  }
  const start: AdvisedStep = { do: 'start', nodes: names }
  const steps = advise(...(emptied.length === 0 ? [start] : []), anew)
  return { code: 'ring.founding', grave: false, what, ...steps }
}

/**
 * Where this finds something, nobody may be advised to found a ring: a second one would keep new rows and
 * grant locks beside the first.
 *
 * @returns undefined for an agent that has a record, and where no agent that is up has one
 */
export function notJoined(
  { members }: Pick<GossipView, 'members'>,
  { current, peers, doubts }: Pick<RingView, 'current' | 'peers' | 'doubts'>,
): Finding | undefined {
  if (current !== null) return undefined
  const there = peers
    .filter(({ present }) => present)
    .map(({ hostId }) => ({ hostId, ...members.find((member) => member.hostId === hostId) }))
  const names = there.map(({ hostId, name }) => name ?? hostId)
  const [first] = names
  if (first === undefined) return undefined
  const have = `${listed(names)} ${names.length > 1 ? 'have' : 'has'} a ring`
  const [doubt] = [...doubts].sort((a, b) => b.epoch - a.epoch)
  if (doubt === undefined)
    return {
      code: 'node.outside',
      grave: false,
      what: `${have}, and this agent is not in it yet`,
      ...advise({ do: 'wait', for: 'it joins by itself; if it does not, its log says why' }),
    }
  const keepsNothing = there.every(({ facts }) => facts?.some(({ key }) => key === EPHEMERAL_FACT))
  const how = keepsNothing
    ? 'Start the other voters again. If they kept nothing, all found another ring with the new copies, once the ' +
      'former ones have been gone for 10 s'
    : 'Start the other voters again: this agent then joins by itself'
  return {
    code: 'ring.frozen',
    grave: true,
    what:
      `${have}, and this agent cannot join it: ${doubt.confirmed} of its voters answer, and ` +
      `${doubt.needed} are needed`,
    ...advise(
      { do: 'mend', how },
      { do: 'run', argv: ['murmur', 'doctor'], on: first, why: 'to see which they are' },
    ),
  }
}
