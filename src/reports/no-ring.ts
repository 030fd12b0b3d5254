/**
 * Findings that explain why an agent belongs to no ring, including problems with its seeds.
 *
 * An advice step's `do` is its action ('mend' is a manual fix), and `when` is the condition under
 * which it applies. See `AdvisedStep`.
 */
import { isLiveMember } from '../gossip/member-status.ts'
import { EPHEMERAL_METADATA_KEY } from '../base/metadata-keys.ts'
import { manualStep, type AdvisedStep } from '../base/text/advice.ts'
import { formatList } from '../base/text/format-list.ts'
import { msg, remoteCommand, setting, type MessageText } from '../base/text/message.ts'
import { judgeBootstrap, type BootstrapObservation } from '../cluster/bootstrap-verdict.ts'
import { findRingMember } from '../cluster/record/record.ts'
import { withoutGossipOnly } from '../gossip/gossip-only.ts'
import type { HostId } from '../gossip/identity.ts'
import { isApplicationHost } from '../gossip/role.ts'
import type { GossipView, MemberView } from '../gossip/view.ts'
import { adviseOnBlockedLink } from './blocked-links.ts'
import { createFinding, type Finding } from './finding.ts'
import type { UnresponsiveSeed } from './findings/ring-findings.ts'
import { hasReported } from './metadata/findings-metadata.ts'
import type { PeerView, RingView } from './ring-view.ts'
import { adviseOnUnmetExpect, findOtherExpect } from './unmet-expect.ts'

export const JOINS_AUTOMATICALLY: AdvisedStep = {
  do: 'wait',
  for: 'the node joins automatically. If it does not, its log has the reason',
}

/** Returns the nodes that report a record of another ring with the same cluster name. */
export function findHostsInOtherRings({ clusterId, peers }: RingView): ReadonlySet<HostId> {
  const others = peers.filter((peer) => peer.clusterId !== clusterId)
  return new Set(others.map(({ hostId }) => hostId))
}

/**
 * Returns the peers in other rings that may still run. Gossip remembers the last state of a peer for
 * days, such as the lost members that an application host has passed on to a rebuilt cluster. So one
 * that is down counts only if this ring needs it. If another responds, it is in `foreignRings`.
 */
export function findActivePeersInOtherRings(
  { members }: Pick<GossipView, 'members'>,
  { clusterId, peers, current }: RingView,
): readonly PeerView[] {
  const left = new Set(members.flatMap(({ hostId, gone }) => (gone === 'left' ? hostId : [])))
  // Gossip remembers the old cluster ID of the members that were down during an online recovery.
  const isNeeded = (hostId: HostId): boolean =>
    current?.record.generation === 0 && findRingMember(current.record, hostId) !== undefined
  return peers.filter(
    (peer) =>
      peer.clusterId !== clusterId &&
      !left.has(peer.hostId) &&
      (peer.present || isNeeded(peer.hostId)),
  )
}

/** Reports seeds that responded but belong to a cluster with another name. */
export function checkForeignSeeds(
  { cluster, seeds, members }: GossipView,
  ring: RingView,
): Finding[] {
  // `ring.foreign` already reports another ring with the same name. Only one address per ring is
  // kept, so its other seeds cannot be distinguished from seeds of another cluster.
  const hasSameNameRing =
    ring.current !== null && findActivePeersInOtherRings({ members }, ring).length > 0
  if (hasSameNameRing || ring.foreignRings.length > 0) return []
  // A ring member cannot switch clusters, because its data belongs to the current one.
  const canSwitch = ring.current === null
  return seeds
    .filter(({ state }) => state === 'foreign')
    .map(({ address: seed }) => createFinding('seed.foreign', { seed, cluster, canSwitch }))
}

/** Self-reported findings that keep an agent from joining or bootstrapping a ring. */
const ISOLATION_CODES: readonly string[] = [
  ...['node.outside', 'udp.blocked', 'bind.loopback', 'key.unknown', 'seed.foreign'],
  'seed.http',
]

export function checkMissingRing(view: GossipView, ring: RingView): Finding[] {
  // The agent already reports why it has no ring.
  const self = view.members.find((member) => member.self)
  if (self !== undefined && hasReported(self, ...ISOLATION_CODES)) return []
  // After a recovery, the survivors continue in a new ring, which this agent considers foreign to
  // the ring that it saw first.
  const [successorRing] = ring.foreignRings
  if (
    successorRing !== undefined &&
    ring.peers.length > 0 &&
    ring.peers.every(({ present }) => !present)
  ) {
    const evidence = { reason: 'ring-superseded', clusterId: successorRing.id } as const
    return [createFinding('node.outside', evidence, ['Restart this agent to join the new ring'])]
  }
  const clusterIds = [
    ...new Set([
      ...ring.peers.map(({ clusterId }) => clusterId),
      ...ring.foreignRings.map(({ id }) => id),
    ]),
  ]
  if (clusterIds.length > 1)
    return [createFinding('ring.several', { cluster: view.cluster, clusterIds })]
  if (ring.votedDigest !== '') return [createPendingBootstrapFinding(view, ring)]
  const outside = checkNotJoined(view, ring)
  if (outside !== undefined) return [outside]
  if (ring.obstacle !== null) {
    const { why: reason, steps } = ring.obstacle
    return [createFinding('ring.too-large', { reason }, steps)]
  }
  // Do not advise a bootstrap until the seeds are correct.
  return checkForeignSeeds(view, ring).length > 0 ? [] : [explainMissingRing(view, ring)]
}

/** The finding `ring.none`, for an agent that knows of no ring. */
export function explainMissingRing(
  gossipView: Pick<GossipView, 'members' | 'seeds' | 'selfAddressedToken'>,
  ring: Pick<RingView, 'bootstrap' | 'bootstrapFacts' | 'bootstrapWait'>,
): Finding {
  const view = withoutGossipOnly(gossipView)
  // An unresponsive seed may have a ring, and a second ring would never merge with it.
  // One that started later has made contact by itself, before it is pinged again.
  const live = new Set(gossipView.members.filter(isLiveMember).map(({ address }) => address))
  const seed = view.seeds.find(({ state, address }) => state === 'trying' && !live.has(address))
  const silentSeed = seed && {
    address: seed.address,
    ...(seed.leadsTo && { leadsTo: seed.leadsTo }),
  }
  const seedSteps = silentSeed === undefined ? [] : [adviseOnUnresponsiveSeed(silentSeed)]
  // The token proves that a ring exists, so no bootstrap is advised.
  const { selfAddressedToken } = gossipView
  if (selfAddressedToken !== undefined)
    return createFinding('ring.none', { selfAddressedToken, ...(silentSeed && { silentSeed }) }, [
      ...SELF_ADDRESSED_TOKEN_STEPS,
      ...seedSteps,
    ])
  const { bootstrap, bootstrapFacts = [], bootstrapWait } = ring
  const explain = ({ kind, what, steps }: BootstrapObservation): Finding =>
    createFinding('ring.none', { obstacle: { kind, what } }, steps)
  if (bootstrapWait !== undefined && bootstrapWait.kind !== 'unmet-seed')
    return explain(bootstrapWait)
  if (bootstrap !== null && bootstrap.present < bootstrap.expected) {
    const otherExpect = findOtherExpect(view.members, bootstrap.expected)
    const evidence = {
      bootstrap,
      ...(otherExpect.length > 0 && { otherExpect }),
      ...(silentSeed && { silentSeed }),
    }
    return createFinding('ring.none', evidence, [
      ...adviseOnUnmetExpect(view.members, bootstrap),
      ...seedSteps,
      ...adviseCheckPendingBootstrap(view),
      msg`If the cluster is meant to be smaller and no other agent has a ring, restart with a lower
        ${setting('expect')}`,
    ])
  }
  if (silentSeed !== undefined) return createFinding('ring.none', { silentSeed }, seedSteps)
  const { reason } = judgeBootstrap({ trigger: 'operator' }, bootstrapFacts)
  if (reason !== undefined) return explain(reason)
  const argv = ['murmur', 'cluster', 'bootstrap']
  // An agent without seeds cannot know whether its host was in a cluster before it lost its disk.
  const isAlone = view.seeds.length === 0 && view.members.length <= 1
  const checks = isAlone ? [REJOIN_INSTEAD] : adviseCheckPendingBootstrap(view)
  return createFinding('ring.none', {}, [...checks, { do: 'run', argv, when: 'all there' }])
}

export function adviseOnUnresponsiveSeed({ address, leadsTo }: UnresponsiveSeed): MessageText {
  if (leadsTo === 'self') return 'Use the addresses of other agents as seeds, or no seeds.'
  const seeds = msg`${setting('seeds')} or ${setting('join')}`
  if (leadsTo === undefined)
    return msg`Start the agent at ${address}. If it runs, open that port for UDP and TCP in the
      firewall of its host, or correct ${seeds}.`
  return msg`Check the log. After \`members.full\`, raise ${setting('maxMembers')}. After
    \`member.refused\`, check the clocks of both hosts. If the seed was removed from the cluster,
    correct ${seeds}.`
}

const SELF_ADDRESSED_TOKEN_STEPS = [
  msg`If the token is from another host, both hosts have that address. Restart the agent on that first
    host with ${setting('advertise', 'HOST:PORT')}, using an address that this host can reach`,
  msg`After that, or if this host issued the token before it lost its disk, run
    ${remoteCommand('cluster join-token')} on a member, and restart this agent with the new token`,
]

const REJOIN_INSTEAD = msg`Only an agent with ${setting('new')} or ${setting('expect')} creates a ring by
  itself. If this host already belongs to a cluster, do not bootstrap. Restart the agent
  with an empty ${setting('dataDir')} and the ${setting('join')} or ${setting('seeds')} that
  ${remoteCommand('cluster join-token')} on another host shows`

/**
 * If this node has lost its disk, other nodes may have committed to a bootstrap with its former
 * identity. Only they can tell, so refer the operator to one of them.
 */
function adviseCheckPendingBootstrap({ members }: Pick<GossipView, 'members'>): AdvisedStep[] {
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

/**
 * Reports a bootstrap in progress. The first ring record needs every member that it lists, so it
 * waits forever for one that has lost its disk.
 */
export function createPendingBootstrapFinding(
  { members }: GossipView,
  { votedDigest, initialMembers }: RingView,
): Finding {
  const up = new Set(members.filter(isLiveMember).map((each) => each.hostId))
  const down = initialMembers.filter(({ hostId }) => !up.has(hostId))
  const names = down.map(({ name }) => name)
  const evidence = {
    clusterId: votedDigest,
    down: down.map(({ name, hostId }) => ({ name, hostId })),
  }
  if (down.length === 0)
    return createFinding('ring.founding', evidence, [
      { do: 'wait', for: 'the ring exists once all of them have responded' },
    ])
  const others = initialMembers.filter(({ hostId }) => up.has(hostId)).map(({ name }) => name)
  // Exclude initial members by host ID, because agents on one host share a default name.
  const joiningNodes = members.filter(
    ({ hostId }) => up.has(hostId) && initialMembers.every((each) => each.hostId !== hostId),
  )
  const emptied = names.filter((name) => joiningNodes.some((member) => member.name === name))
  const restartStep: AdvisedStep = {
    do: 'mend',
    ...(emptied.length === 0
      ? { when: 'disk gone' }
      : { why: `since ${formatList(emptied)} restarted with an empty disk` }),
    how: `stop ${formatList(others)}, move their data directories aside (they contain no rows yet), and start all initial members again`,
  }
  const start: AdvisedStep = { do: 'start', nodes: names }
  return createFinding('ring.founding', evidence, [
    ...(emptied.length === 0 ? [start] : []),
    restartStep,
  ])
}

/**
 * Reports that other agents have a ring which this agent has not joined. A bootstrap must not be
 * advised then, because a second ring would accept writes and grant locks alongside the first.
 *
 * @returns undefined if this agent has a ring record, or if no live agent has one
 */
export function checkNotJoined(
  { members }: Pick<GossipView, 'members'>,
  {
    current,
    peers,
    unconfirmedRecords,
  }: Pick<RingView, 'current' | 'peers' | 'unconfirmedRecords'>,
): Finding | undefined {
  if (current !== null) return undefined
  const ringMembers = peers
    .filter(({ present }) => present)
    .map(({ hostId }) => ({ hostId, ...members.find((member) => member.hostId === hostId) }))
  const names = ringMembers.map(({ hostId, name }) => name ?? hostId)
  const [first] = names
  if (first === undefined) return undefined
  const [unconfirmed] = [...unconfirmedRecords].sort((a, b) => b.epoch - a.epoch)
  if (unconfirmed === undefined) {
    const self = members.flatMap((member) => (member.self ? member.hostId : []))
    const steps = adviseOnBlockedLink({ members }, self) ?? [JOINS_AUTOMATICALLY]
    return createFinding('node.outside', { reason: 'joining', members: names }, steps)
  }
  const { confirmed, needed } = unconfirmed
  if (ringMembers.every(({ role }) => role !== undefined && isApplicationHost({ role })))
    return createFinding('ring.frozen', { applicationHosts: names, confirmed, needed }, [
      'If the members of that ring are only down or cut off, bring them back. This agent then joins automatically',
      'If they had disks and are lost for good, stop all application hosts. Start those again once the new ring exists',
    ])
  const areAllEphemeral = ringMembers.every(({ facts }) =>
    facts?.some(({ key }) => key === EPHEMERAL_METADATA_KEY),
  )
  const start = areAllEphemeral
    ? 'Start the other voters. If they were ephemeral, the new agents bootstrap a new ring once the old ones have been gone for 10 s'
    : 'Start the other voters. This agent then joins automatically'
  return createFinding('ring.frozen', { members: names, confirmed, needed }, [
    manualStep(start),
    { do: 'run', argv: ['murmur', 'doctor'], on: first, why: 'to see which voters are missing' },
  ])
}
