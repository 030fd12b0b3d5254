/**
 * Completes advice with the flags that a new agent needs to join this particular cluster, which the
 * ring record alone does not provide.
 */
import { sayAll, type AdvisedStep } from '../../base/advice.js'
import { isLoopback, splitAddress } from '../../base/address.js'
import type { Address } from '../../base/machine.js'
import { USUAL_CLUSTER } from '../../gossip/identity.js'
import type { GossipView } from '../../gossip/view.js'
import { keptIn } from '../changes/copy-fact.js'
import type { Banned } from '../record/record.js'
import { joiningAnew, whyBanned } from '../recovery-advice.js'
import { encryptionIn } from './encryption-fact.js'

/** More than one seed is advised, because a seed may be down when the new agent starts. */
const SEEDS = 3

/** The flag that enables each kind of store. */
export const DATA_FLAGS: Readonly<Record<string, string>> = { kv: '--kv', own: '--own-data' }

/**
 * Explains that this node was permanently removed from the ring and restarted with its old data,
 * and gives the next steps.
 */
export function sayBanned(banned: Banned, view: GossipView): string {
  const steps = asTypedHere(joiningAnew(banned.name), view)
  return `${whyBanned('This node', banned)}. ${sayAll(steps)}`
}

type Starting = Extract<AdvisedStep, { readonly do: 'replace' | 'join' }>

/** Whether a step starts a new agent. */
export function isStarting(step: AdvisedStep): step is Starting {
  return step.do === 'replace' || step.do === 'join'
}

/**
 * Adds this cluster's flags to the steps that start a new agent, and seeds if there is no join
 * token.
 */
export function asTypedHere(
  steps: readonly AdvisedStep[],
  view: GossipView,
): readonly AdvisedStep[] {
  if (!steps.some(isStarting)) return steps
  const live = view.members.filter(({ liveness, gone }) => liveness === 'up' && gone === null)
  const self = live.find((member) => member.self)
  const known = [...(self ? [self] : []), ...live.filter((member) => !member.self)]
  const hasKeys = self !== undefined && encryptionIn(self.facts).keys.length > 0
  const data = DATA_FLAGS[keptIn(view).get(view.self) ?? '']
  // An agent that is to be stopped or replaced cannot serve as a seed.
  const stopped = steps.flatMap((step) =>
    step.do === 'stop' || step.do === 'replace' ? [step.node] : [],
  )
  const staying = known.filter(
    ({ name, hostId }) => !stopped.includes(name) && !stopped.includes(hostId),
  )
  // A node that is to leave its own single-node ring knows no other members, so use the seeds
  // already in the advice.
  const met = steps.flatMap((step) => (isStarting(step) ? (step.seeds ?? []) : []))
  const seeds = staying.length === 0 ? met : staying.slice(0, SEEDS).map(({ address }) => address)
  const modes = live.map(({ facts }) => encryptionIn(facts).mode)
  const more = [
    ...(hasKeys ? unsealed(modes) : unkeyed(view.cluster, seeds)),
    ...(data === undefined ? [] : [data]),
  ]
  return steps.map((step) => {
    if (!isStarting(step)) return step
    return {
      ...untyped(step),
      ...(!hasKeys && seeds.length > 0 && { seeds }),
      ...(more.length > 0 && { more }),
    }
  })
}

/** Removes flags added by another agent, which were valid only on that agent's host. */
function untyped({ seeds: _, more: __, ...asked }: Starting): Starting {
  return asked
}

/**
 * An agent with a join token accepts only encrypted traffic by default, which is too early while
 * other agents do not encrypt yet.
 */
export function unsealed(modes: readonly string[]): string[] {
  const isPlain = modes.some((mode) => ['off', 'accept'].includes(mode))
  return isPlain ? ['--encryption', 'accept'] : []
}

/** Without a join token, an agent neither knows the cluster name nor listens for other hosts. */
export function unkeyed(cluster: string, seeds: readonly Address[]): string[] {
  const elsewhere = seeds.map(splitAddress).find((at) => at && !isLoopback(at.host))
  const everywhere = elsewhere?.host.includes(':') === true ? '[::]' : '0.0.0.0'
  return [
    ...(elsewhere === undefined ? [] : ['--bind', `${everywhere}:${elsewhere.port}`]),
    ...(cluster === USUAL_CLUSTER ? [] : ['--cluster', cluster]),
  ]
}
