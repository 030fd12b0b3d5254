/**
 * Completes advice with the flags that a new agent needs to join this particular cluster, which the
 * ring record alone does not provide.
 */
import { getMemberStatus } from '../gossip/member-status.ts'
import { formatSteps, type AdvisedStep } from '../base/text/advice.ts'
import { isLoopback, splitAddress } from '../base/address.ts'
import type { Address } from '../base/machine.ts'
import { withoutGossipOnly } from '../gossip/gossip-only.ts'
import { DEFAULT_CLUSTER_NAME } from '../gossip/identity.ts'
import type { GossipView } from '../gossip/view.ts'
import { getStoreKinds } from '../cluster/changes/wire/streaming-metadata.ts'
import type { BannedNode } from '../cluster/record/record.ts'
import { listRejoinAsNewNodeSteps, describeBan } from '../cluster/recovery-advice.ts'
import { hasReported } from './metadata/findings-metadata.ts'
import { findEncryptionState, hasKeyring, reportsNoKey } from './metadata/encryption-metadata.ts'

/** More than one seed is advised, because a seed may be down when the new agent starts. */
const MAX_ADVISED_SEEDS = 3

export const NO_KEY_FLAGS: readonly string[] = ['--encryption', 'off']

/** The flag that enables each kind of store. */
export const FLAG_BY_STORE_KIND: Readonly<Record<string, string>> = {
  kv: '--kv',
  own: '--external-data',
}

/**
 * Explains that this node was permanently removed from the ring and restarted with its old data,
 * and gives the next steps.
 */
export function describeBannedNode(banned: BannedNode, view: GossipView): string {
  const steps = addClusterFlags(listRejoinAsNewNodeSteps(banned.name), view)
  return `${describeBan('This node', banned)}. ${formatSteps(steps)}`
}

type StartAgentStep = Extract<AdvisedStep, { readonly do: 'replace' | 'join' }>

/** Whether a step starts a new agent. */
export function isStartAgentStep(step: AdvisedStep): step is StartAgentStep {
  return step.do === 'replace' || step.do === 'join'
}

/**
 * Adds this cluster's flags to the steps that start a new agent (in the field `more`), and seeds if
 * there is no join token.
 */
export function addClusterFlags(
  steps: readonly AdvisedStep[],
  view: GossipView,
): readonly AdvisedStep[] {
  if (!steps.some(isStartAgentStep)) return steps
  const live = withoutGossipOnly(view).members.filter((member) => getMemberStatus(member) === 'up')
  const self = live.find((member) => member.self)
  const known = [...(self ? [self] : []), ...live.filter((member) => !member.self)]
  const hasKeys = self !== undefined && hasKeyring(findEncryptionState(self.facts))
  // This agent may have been rejected for its kind of store.
  const accepted = known.find((member) => !hasReported(member, 'node.outside'))
  const storeFlag = FLAG_BY_STORE_KIND[getStoreKinds(view).get(accepted?.hostId ?? view.self) ?? '']
  // An agent that is to be stopped or replaced cannot serve as a seed.
  const stopped = steps.flatMap((step) =>
    step.do === 'stop' || step.do === 'replace' ? [step.node] : [],
  )
  const staying = known.filter(
    ({ name, hostId }) => !stopped.includes(name) && !stopped.includes(hostId),
  )
  // A node that is to leave its own single-node ring knows no other members, so use the seeds
  // already in the advice.
  const advisedSeeds = steps.flatMap((step) => (isStartAgentStep(step) ? (step.seeds ?? []) : []))
  const seeds =
    staying.length === 0
      ? advisedSeeds
      : staying.slice(0, MAX_ADVISED_SEEDS).map(({ address }) => address)
  const modes = live.map(({ facts }) => findEncryptionState(facts).mode)
  const more = [
    ...(hasKeys ? getEncryptionRolloutFlags(modes) : getTokenlessJoinFlags(view.cluster, seeds)),
    ...(reportsNoKey(self?.facts ?? []) ? NO_KEY_FLAGS : []),
    ...(storeFlag === undefined ? [] : [storeFlag]),
  ]
  return steps.map((step) => {
    if (!isStartAgentStep(step)) return step
    return {
      ...removeClusterFlags(step),
      ...(!hasKeys && seeds.length > 0 && { seeds }),
      ...(more.length > 0 && { more }),
    }
  })
}

/** Removes flags added by another agent, which were valid only on that agent's host. */
function removeClusterFlags({ seeds: _, more: __, ...step }: StartAgentStep): StartAgentStep {
  return step
}

/**
 * An agent with a join token accepts only encrypted traffic by default, which is too early while
 * other agents do not encrypt yet.
 */
export function getEncryptionRolloutFlags(modes: readonly string[]): string[] {
  const isPlain = modes.some((mode) => ['off', 'accept'].includes(mode))
  return isPlain ? ['--encryption', 'accept'] : []
}

/** Without a join token, an agent neither knows the cluster name nor listens for other hosts. */
export function getTokenlessJoinFlags(cluster: string, seeds: readonly Address[]): string[] {
  const remoteSeed = seeds.map(splitAddress).find((at) => at && !isLoopback(at.host))
  const wildcard = remoteSeed?.host.includes(':') === true ? '[::]' : '0.0.0.0'
  return [
    ...(remoteSeed === undefined ? [] : ['--bind', `${wildcard}:${remoteSeed.port}`]),
    ...(cluster === DEFAULT_CLUSTER_NAME ? [] : ['--cluster', cluster]),
  ]
}
