/** Why an agent belongs to no ring, and what its seeds have to do with it. */
import { manualStep, type AdvisedStep } from '../../base/advice.js'
import { listed } from '../../base/listed.js'
import { msg, remoteCommand, setting, type MessageText } from '../../base/message.js'
import type { HostId } from '../../gossip/identity.js'
import type { GossipView, MemberView } from '../../gossip/view.js'
import { EPHEMERAL_FACT } from '../ring-fact.js'
import { createFinding, type Finding } from './finding.js'
import { counted } from './findings/definition.js'
import type { SilentSeed } from './findings/ring-findings.js'
import { findingsIn } from './findings-fact.js'
import type { PeerView, RingView } from './ring-view.js'

export const JOINS_AUTOMATICALLY: AdvisedStep = {
  do: 'wait',
  for: 'the node joins automatically. If it does not, its log has the reason',
}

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
  const canSwitch = ring.current === null
  return seeds
    .filter(({ state }) => state === 'foreign')
    .map(({ address: seed }) => createFinding('seed.foreign', { seed, cluster, canSwitch }))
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
    const evidence = { reason: 'ring-superseded', clusterId: heir.id } as const
    return [createFinding('node.outside', evidence, ['Restart this agent to join the new ring'])]
  }
  const clusterIds = [
    ...new Set([
      ...ring.peers.map(({ clusterId }) => clusterId),
      ...ring.foreigners.map(({ id }) => id),
    ]),
  ]
  if (clusterIds.length > 1)
    return [createFinding('ring.several', { cluster: view.cluster, clusterIds })]
  if (ring.pledged !== '') return [founding(view, ring)]
  const outside = notJoined(view, ring)
  if (outside !== undefined) return [outside]
  if (ring.obstacle !== null) {
    const { why: reason, steps } = ring.obstacle
    return [createFinding('ring.too-large', { reason }, steps)]
  }
  // No bootstrap is advised before the seeds are right.
  return seedForeign(view, ring).length > 0 ? [] : [explainMissingRing(view, ring)]
}

/** The finding `ring.none`, for an agent that knows of no ring. */
export function explainMissingRing(
  view: Pick<GossipView, 'members' | 'seeds'>,
  { bootstrap }: Pick<RingView, 'bootstrap'>,
): Finding {
  // A silent seed may have a ring, and a second one would never merge with it.
  const seed = view.seeds.find(({ state }) => state === 'trying')
  const silentSeed = seed && {
    address: seed.address,
    ...(seed.leadsTo && { leadsTo: seed.leadsTo }),
  }
  const seedSteps = silentSeed === undefined ? [] : [fixSilentSeed(silentSeed)]
  if (bootstrap !== null && bootstrap.present < bootstrap.expected) {
    const { expected, present } = bootstrap
    return createFinding('ring.none', { bootstrap, ...(silentSeed && { silentSeed }) }, [
      msg`Start ${counted(expected - present, 'more agent')} with ${setting('expect', expected)}`,
      ...seedSteps,
      ...askingFounders(view),
      msg`If the cluster is meant to be smaller and no other agent has a ring, restart with a lower
        ${setting('expect')}`,
    ])
  }
  if (silentSeed !== undefined) return createFinding('ring.none', { silentSeed }, seedSteps)
  const argv = ['murmur', 'cluster', 'bootstrap']
  // An agent without seeds cannot know whether its host was in a cluster before it lost its disk.
  const isAlone = view.seeds.length === 0 && view.members.length <= 1
  const checks = isAlone ? [REJOIN_INSTEAD] : askingFounders(view)
  return createFinding('ring.none', {}, [...checks, { do: 'run', argv, when: 'all there' }])
}

export function fixSilentSeed({ address, leadsTo }: SilentSeed): MessageText {
  if (leadsTo === 'self') return 'Use the addresses of other agents as seeds, or no seeds.'
  const seeds = msg`${setting('seeds')} or ${setting('join')}`
  if (leadsTo === undefined) return msg`Start the agent at ${address}, or correct ${seeds}.`
  return msg`Check the log. After \`members.full\`, raise ${setting('membersMax')}. After
    \`member.refused\`, check the clocks of both hosts. If the seed was removed from the cluster,
    correct ${seeds}.`
}

const REJOIN_INSTEAD = msg`If this host already belongs to a cluster, do not bootstrap. Restart the
  agent with an empty ${setting('dataDir')} and the flags that ${remoteCommand('cluster join-token')}
  on another host shows`

/** Others may have promised to found a ring with the node that this one was before it lost its disk. Only they know. */
function askingFounders({ members }: Pick<GossipView, 'members'>): AdvisedStep[] {
  const self = members.find((member) => member.self)
  const isFormer = ({ liveness, address }: MemberView): boolean =>
    liveness === 'down' && address === self?.address
  const other = members.find((member) => !member.self && member.liveness === 'up')
  if (other === undefined || !members.some(isFormer)) return []
  const why = 'since this node has lost its disk'
  return [
    { do: 'run', argv: ['murmur', 'doctor'], on: other.name, why },
    {
      do: 'mend',
      how: 'If the bootstrap there is waiting for a lost node, follow the steps shown',
    },
  ]
}

/** A first record needs all that it lists, so it waits for ever for one that has lost its disk. */
export function founding({ members }: GossipView, { pledged, founders }: RingView): Finding {
  const up = new Set(
    members.filter(({ liveness }) => liveness !== 'down').map((each) => each.hostId),
  )
  const away = founders.filter(({ hostId }) => !up.has(hostId))
  const names = away.map(({ name }) => name)
  const evidence = { clusterId: pledged, down: away.map(({ name, hostId }) => ({ name, hostId })) }
  if (away.length === 0)
    return createFinding('ring.founding', evidence, [
      { do: 'wait', for: 'the ring exists once all of them have responded' },
    ])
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
      : { why: `since ${listed(emptied)} restarted with an empty disk` }),
    how: `stop ${listed(others)}, move their data directories aside (they contain no rows yet), and start all initial members again`,
  }
  const start: AdvisedStep = { do: 'start', nodes: names }
  return createFinding('ring.founding', evidence, [...(emptied.length === 0 ? [start] : []), anew])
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
  const [doubt] = [...doubts].sort((a, b) => b.epoch - a.epoch)
  if (doubt === undefined)
    return createFinding('node.outside', { reason: 'joining', members: names }, [
      JOINS_AUTOMATICALLY,
    ])
  const keepsNothing = there.every(({ facts }) => facts?.some(({ key }) => key === EPHEMERAL_FACT))
  const start = keepsNothing
    ? 'Start the other voters. If they were ephemeral, the new agents bootstrap a new ring once the old ones have been gone for 10 s'
    : 'Start the other voters. This agent then joins automatically'
  const { confirmed, needed } = doubt
  return createFinding('ring.frozen', { members: names, confirmed, needed }, [
    manualStep(start),
    { do: 'run', argv: ['murmur', 'doctor'], on: first, why: 'to see which voters are missing' },
  ])
}
