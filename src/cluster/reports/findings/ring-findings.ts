/** Findings about the ring record: bootstrap, quorum of the voters, and pending changes. */
import { manualStep } from '../../../base/advice.js'
import { findAwaited } from '../../../base/legacy-text.js'
import { toNounPhrase } from '../../../base/change-labels.js'
import { formatCount } from '../../../base/quantity.js'
import { formatList } from '../../../base/format-list.js'
import type { Address } from '../../../base/machine.js'
import { msg, setting } from '../../../base/message.js'
import type { HostId } from '../../../gossip/identity.js'
import type { SeedView } from '../../../gossip/view.js'
import type { ChangeRisk } from '../../changes/preview/change-risks.js'
import type { StreamStallCause } from '../../changes/wire/streaming-metadata.js'
import { PREVIOUS_RELEASE_LEVEL } from '../../record/features.js'
import { defineFinding, shortId, withVerb, type NodeEvidence } from './definition.js'

const NO_RING_IMPACT = 'Keyspaces, locks and shard groups are unavailable until there is a ring.'

/** A seed from which no gossip of a cluster has been received. */
export type UnresponsiveSeed = Pick<SeedView, 'address' | 'leadsTo'>

/** Returns the rest of a sentence that begins with the seed, such as "does not respond". */
export function describeUnresponsiveSeed({ leadsTo }: UnresponsiveSeed): string {
  if (leadsTo === 'self') return 'resolves to this agent itself'
  return leadsTo === 'refused' ? 'responds, but this agent rejects it' : 'does not respond'
}

/** Progress of the automatic bootstrap that the `expect` setting configures. */
export interface BootstrapProgress {
  readonly expected: number
  /** Running agents that have no ring and the same `expect`, including this one. */
  readonly present: number
}

export interface VoterCount {
  readonly voters: number
  readonly available: number
  readonly needed: number
}

function describeVoters({ voters, available, needed }: VoterCount): string {
  return `${available} of ${voters} ring voters ${available === 1 ? 'is' : 'are'} available, ${needed} needed`
}

type LostQuorum =
  /**
   * Reported by a member. `down` lists the addresses at which that member tries to reach the
   * missing voters.
   */
  | (VoterCount & {
      readonly epoch: number
      readonly down: readonly { readonly node: string; readonly address: Address }[]
    })
  /** Reported by an agent that wants to join. */
  | { readonly members: readonly string[]; readonly confirmed: number; readonly needed: number }

function describeLostQuorum(evidence: LostQuorum): string {
  if ('members' in evidence)
    return (
      `${withVerb(evidence.members, 'has', 'have')} a ring, but this agent cannot join it: ` +
      `${formatCount(evidence.confirmed, 'voter')} responded, ${evidence.needed} needed`
    )
  const down = evidence.down.map(({ node, address }) => `${node} at ${address}`)
  const missing = down.length === 0 ? '' : `; no response from ${formatList(down)}`
  return `The ring has no quorum at epoch ${evidence.epoch}: ${describeVoters(evidence)}${missing}`
}

export interface BlockedChangeEvidence {
  readonly id: string
  /** What the change does; '' if that is not known. */
  readonly change: string
  /** The planner's explanation. */
  readonly reason: string
  readonly waitingFor: readonly HostId[]
}

function describeBlocked(state: string, { id, change, reason }: BlockedChangeEvidence): string {
  const subject = change === '' ? `Change ${id}` : `The ${toNounPhrase(change)}`
  return `${subject} ${state}: ${findAwaited(reason) === undefined ? '' : 'it '}${reason}`
}

const STREAMING_FIXES: Readonly<Record<StreamStallCause, string>> = {
  '': 'No action is needed: streaming resumes automatically',
  full: 'Free disk space on that node. Streaming then resumes',
  damaged: 'Check the disk of that node. Streaming then resumes',
  row: 'Start the other replicas of that row, or write the row again. Streaming then resumes',
}

const UPGRADE_STEP = {
  do: 'run',
  argv: ['murmur', 'config', 'upgrade'],
  why: 'once all agents are upgraded',
} as const

export const RING_FINDINGS = {
  'ring.none': defineFinding<{
    readonly bootstrap?: BootstrapProgress
    readonly silentSeed?: UnresponsiveSeed
  }>({
    summary: 'the ring has not been bootstrapped',
    critical: false,
    cause: ({ bootstrap, silentSeed }) => {
      const reasons = [
        bootstrap &&
          `${bootstrap.present} of the ${bootstrap.expected} expected nodes ${bootstrap.present === 1 ? 'is' : 'are'} running`,
        silentSeed && `seed ${silentSeed.address} ${describeUnresponsiveSeed(silentSeed)}`,
      ].filter((reason) => reason !== undefined)
      return `There is no ring yet${reasons.length === 0 ? '' : `: ${reasons.join(', and ')}`}`
    },
    impact: NO_RING_IMPACT,
  }),

  'ring.several': defineFinding<{
    readonly cluster: string
    readonly clusterIds: readonly string[]
  }>({
    summary: 'a joining agent reaches two rings with the same name',
    critical: true,
    cause: ({ cluster, clusterIds }) =>
      `${clusterIds.length} rings are named ${cluster}: ${clusterIds.map(shortId).join(', ')}`,
    impact: 'This agent joins none of them.',
    steps: () => ['Give this agent seeds from only one of the rings'],
  }),

  'ring.founding': defineFinding<{
    readonly clusterId: string
    readonly down: readonly { readonly name: string; readonly hostId: HostId }[]
  }>({
    summary: 'the bootstrap is waiting for the other initial members',
    critical: false,
    cause: ({ clusterId, down }) =>
      `The bootstrap of ring ${shortId(clusterId)} is waiting for ` +
      (formatList(down.map(({ name, hostId }) => `${name} (${hostId})`)) ||
        'the other initial members'),
    impact: NO_RING_IMPACT,
  }),

  'ring.too-large': defineFinding<{ readonly reason: string }>({
    summary: 'the initial members request more tokens than the ring record can hold',
    critical: true,
    cause: ({ reason }) => `Cannot bootstrap the ring: ${reason}`,
    impact: NO_RING_IMPACT,
  }),

  'ring.foreign': defineFinding<
    NodeEvidence & {
      /** Set if only the address is known to belong to the other ring, not the node itself. */
      readonly address?: Address
      readonly otherClusterId: string
      readonly clusterId: string
      /** The only member of this ring, if it never had another one. */
      readonly soleFounder?: string
    }
  >({
    summary: 'a node belongs to a different ring with the same name',
    critical: true,
    cause: ({ node, address, otherClusterId, clusterId, soleFounder }) =>
      (address === undefined ? node : `The agent at the address of ${node} (${address})`) +
      ` belongs to ring ${shortId(otherClusterId)}, not to this ring ${shortId(clusterId)}` +
      (soleFounder === undefined ? '' : `, which ${soleFounder} bootstrapped alone`),
    impact:
      'Two rings run independently: they can grant the same lock and accept conflicting writes.',
  }),

  'ring.frozen': defineFinding<LostQuorum>({
    summary: 'the ring cannot change because its voters have no quorum',
    critical: true,
    cause: describeLostQuorum,
    impact: 'Nodes cannot join, leave or be replaced, and keyspaces cannot be changed.',
  }),

  'ring.recovering': defineFinding<{ readonly waitingFor: readonly string[] }>({
    summary: 'the recovery after the loss of a datacenter is waiting for survivors',
    critical: true,
    cause: ({ waitingFor }) =>
      `The recovery of the ring is waiting for ${formatList(waitingFor) || 'the local disk'}`,
    impact: 'The ring cannot change and no lock is granted until the recovery is complete.',
    steps: ({ waitingFor }) => [
      waitingFor.length === 0 ? '' : { do: 'start', nodes: waitingFor },
      { do: 'read', section: 'ring.recovering', when: 'late' },
    ],
  }),

  'voters.few': defineFinding<VoterCount>({
    summary: 'the ring loses its quorum if one more voter fails',
    critical: false,
    cause: describeVoters,
    impact: 'If one more voter fails, the ring cannot change.',
  }),

  'voter.mute': defineFinding<NodeEvidence>({
    summary: 'a ring voter has stopped voting because its disk is stale or failing',
    critical: true,
    cause: ({ node }) => `${node} has stopped voting because its disk is stale or failing`,
    impact: 'The node does not vote on ring changes and serves no rows.',
  }),

  'record.doubted': defineFinding<
    NodeEvidence & {
      readonly epoch: number
      readonly digest: string
      readonly confirmed: number
      readonly needed: number
    }
  >({
    summary: 'a node has a ring record that its voters do not confirm',
    critical: true,
    cause: ({ node, epoch, digest, confirmed, needed }) =>
      `${node} has a record for epoch ${epoch} (${shortId(digest)}) that does not follow from this ` +
      `agent's record: confirmed by ${formatCount(confirmed, 'voter')}, ${needed} needed`,
    impact: 'This agent ignores that record. One of the two nodes may have a stale disk.',
  }),

  'policy.waits': defineFinding<{
    readonly policy: 'autoReplace' | 'autoRebalance'
    /** The names of the nodes that autoReplace would remove. */
    readonly nodes: readonly string[]
    /** The warnings that a dry run of the change has. */
    readonly risks: readonly ChangeRisk[]
  }>({
    summary: 'a warning holds back a change by autoReplace or autoRebalance',
    critical: false,
    cause: ({ policy, nodes, risks }) => {
      const change = policy === 'autoReplace' ? `remove ${formatList(nodes)}` : 'even out the ring'
      return `${policy} will not ${change}, because ${risks[0]?.what ?? 'of a warning'}`
    },
    impact: ({ policy }) =>
      policy === 'autoReplace'
        ? 'The replicas of nodes that are down are not restored.'
        : 'Some nodes store more data and serve more requests than the others.',
    steps: ({ nodes, risks }) => {
      const full = risks.flatMap((risk) => ('node' in risk ? risk.node : []))
      const remedy =
        full.length === risks.length
          ? `free or add disk space on ${formatList(full)}. The change then starts by itself`
          : 'replace the lost nodes with new ones in the same racks'
      return nodes.length === 0
        ? [manualStep(`To even it out, ${remedy}`)]
        : [{ do: 'start', nodes }, manualStep(`Or ${remedy}`)]
    },
  }),

  'ring.uneven': defineFinding<{
    /** The name of the node that owns the most, relative to its fair share. */
    readonly fullest: string
    /** Ownership of the fullest node, relative to its fair share. */
    readonly imbalance: number
    /** Kept for the scripts that read it. A ring that autoRebalance will even out is no finding. */
    readonly autoRebalanceAfterSeconds: null
    /** Present if a rebalance helps only once the ring has this feature level. */
    readonly requiredLevel?: number
  }>({
    summary: 'a node owns much more than its fair share',
    critical: false,
    cause: ({ fullest, imbalance }) =>
      `${fullest} owns ${imbalance.toFixed(2)} times its fair share`,
    impact: ({ fullest }) =>
      `${fullest} stores more data and serves more requests than the others.`,
    steps: ({ requiredLevel }) => [
      ...(requiredLevel === undefined ? [] : [UPGRADE_STEP]),
      { do: 'run', argv: ['murmur', 'rebalance'] },
    ],
  }),

  'data.uneven': defineFinding<{
    /** The name of the node that stores the most, relative to its fair share. */
    readonly fullest: string
    /** Its data relative to its fair share, estimated from the sizes of the keyspaces. */
    readonly imbalance: number
    /** The keyspace with the most data. */
    readonly keyspace: string
    /** The imbalance after a rebalance for that keyspace. */
    readonly imbalanceAfter: number
    /** Present if the ring's feature level is too low for `balanceKeyspace`. */
    readonly requiredLevel?: number
  }>({
    summary: 'the ring is not balanced for the keyspace that has the most data',
    critical: false,
    cause: ({ fullest, imbalance, keyspace }) =>
      `${fullest} stores ${imbalance.toFixed(2)} times its fair share of the data, because the ring is balanced for another replication than that of ${keyspace}`,
    impact: ({ fullest, keyspace, imbalanceAfter }) =>
      `${fullest} fills its disk before the others. Balancing for ${keyspace} lowers the imbalance to ${imbalanceAfter.toFixed(2)}.`,
    steps: ({ keyspace, requiredLevel }) => [
      ...(requiredLevel === undefined ? [] : [UPGRADE_STEP]),
      { do: 'run', argv: ['murmur', 'config', 'set', 'balanceKeyspace', keyspace, '--wait'] },
      { do: 'run', argv: ['murmur', 'rebalance'] },
    ],
  }),

  'rack.small': defineFinding<{
    readonly keyspace: string
    readonly dc: string
    readonly rack: string
    readonly nodes: number
    /** The names of those nodes. */
    readonly members: readonly string[]
    readonly largestRack: string
    /** Ownership of a node in `rack`, relative to a node of equal weight in `largestRack`. */
    readonly ratio: number
  }>({
    summary: 'a rack has far fewer nodes than another, so they own much more',
    critical: false,
    cause: ({ keyspace, dc, rack, nodes, members, largestRack, ratio }) =>
      `Rack ${rack} in ${dc} has only ${formatCount(nodes, 'node')} (${formatList(members)}). A node there owns ` +
      `${ratio.toFixed(1)} times as much of ${keyspace} as one in ${largestRack}`,
    impact: 'Replicas go to different racks, so the nodes of the small rack fill up first.',
    steps: ({ rack, largestRack }) => [
      msg`Add nodes to ${rack}, or decommission its nodes and add them again with ${setting('rack', largestRack)}`,
    ],
  }),

  'features.unused': defineFinding<{ readonly level: number; readonly supportedLevel: number }>({
    summary: 'all members support a higher feature level than the ring uses',
    critical: false,
    cause: ({ level, supportedLevel }) =>
      `The ring uses feature level ${level}, but all members support level ${supportedLevel}`,
    impact: 'The features and safety checks of the higher level are off.',
    steps: () => [{ do: 'run', argv: ['murmur', 'config', 'upgrade'], when: 'final' }],
  }),

  'upgrade.unsupported': defineFinding<{
    readonly level: number
    /** The members that are not known to be upgraded. */
    readonly nodes: readonly string[]
  }>({
    summary: 'a rolling upgrade has started from a feature level that is too old',
    critical: false,
    cause: ({ level }) =>
      `The ring is at feature level ${level}, but a rolling upgrade is supported only from version 0.5.0 at level ${PREVIOUS_RELEASE_LEVEL}`,
    impact: 'Ring changes can stall, and requests can fail, until all agents are upgraded.',
    steps: ({ nodes }) => [
      manualStep(`Upgrade ${formatList(nodes)} now, and request no ring change until then`),
      UPGRADE_STEP,
    ],
  }),

  'intent.waits': defineFinding<BlockedChangeEvidence>({
    summary: 'a requested ring change is blocked',
    critical: false,
    cause: (evidence) => describeBlocked('cannot start', evidence),
    impact: 'The ring stays as it is meanwhile.',
  }),

  'movement.waits': defineFinding<BlockedChangeEvidence>({
    summary: 'a range movement is blocked',
    critical: false,
    cause: (evidence) => describeBlocked('is not making progress', evidence),
    impact: 'No data is lost, but later changes to the same ranges have to wait.',
  }),

  'copy.waits': defineFinding<
    NodeEvidence & {
      readonly move: string
      readonly reason: string
      /** '' if the wait ends without an operator. */
      readonly cause: StreamStallCause
      /**
       * Whether to suggest cancelling the movement. False if the movement is blocked too, because
       * that finding already suggests it.
       */
      readonly offersCancel: boolean
    }
  >({
    summary: 'streaming for a range movement is blocked',
    critical: ({ cause }) => cause !== '',
    cause: ({ node, move, reason }) =>
      `Streaming to ${node} for movement ${move} is waiting: ${reason}`,
    impact: 'The range movement cannot finish.',
    steps: ({ move, cause, offersCancel }) => [
      STREAMING_FIXES[cause],
      offersCancel ? { do: 'run', argv: ['murmur', 'cancel', move], when: 'unwanted' } : '',
    ],
  }),
}
