/** What a new agent has to be told to come into this very cluster: steps from the record alone do not know it. */
import { sayAll, type AdvisedStep } from '../../base/advice.js'
import { isLoopback, splitAddress } from '../../base/address.js'
import type { Address } from '../../base/machine.js'
import { USUAL_CLUSTER } from '../../gossip/identity.js'
import type { GossipView } from '../../gossip/view.js'
import { keptIn } from '../changes/copy-fact.js'
import type { Banned } from '../record/record.js'
import { joiningAnew, whyBanned } from '../recovery-advice.js'
import { encryptionIn } from './encryption-fact.js'

/** Agents that a new one contacts first; one of them may be down when it starts. */
const SEEDS = 3

/** The flags for rows, by what the members keep. */
export const DATA_FLAGS: Readonly<Record<string, string>> = { kv: '--kv', own: '--own-data' }

/** What became of this node, which left the ring for good and was started again with its old data, with the next steps. */
export function sayBanned(banned: Banned, view: GossipView): string {
  const steps = asTypedHere(joiningAnew(banned.name), view)
  return `${whyBanned('This node', banned)}. ${sayAll(steps)}`
}

type Starting = Extract<AdvisedStep, { readonly do: 'replace' | 'join' }>

/** Whether a step starts a new agent. */
export function isStarting(step: AdvisedStep): step is Starting {
  return step.do === 'replace' || step.do === 'join'
}

/** The steps as they are typed here: with the flags of the others, and with seeds where there is no code. */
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
  // Nobody answers any more where an agent is to be stopped or replaced.
  const stopped = steps.flatMap((step) =>
    step.do === 'stop' || step.do === 'replace' ? [step.node] : [],
  )
  const staying = known.filter(
    ({ name, hostId }) => !stopped.includes(name) && !stopped.includes(hostId),
  )
  // A node that is to leave a ring of its own knows nobody else: the advice names whom it met.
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

/** What another agent has put there was right at its host. */
function untyped({ seeds: _, more: __, ...asked }: Starting): Starting {
  return asked
}

/** With a code an agent encrypts, and hears nothing else: too early while others do not encrypt yet. */
export function unsealed(modes: readonly string[]): string[] {
  const isPlain = modes.some((mode) => ['off', 'accept'].includes(mode))
  return isPlain ? ['--encryption', 'accept'] : []
}

/** Without a code it neither knows the name of the cluster nor listens to other hosts. */
export function unkeyed(cluster: string, seeds: readonly Address[]): string[] {
  const elsewhere = seeds.map(splitAddress).find((at) => at && !isLoopback(at.host))
  const everywhere = elsewhere?.host.includes(':') === true ? '[::]' : '0.0.0.0'
  return [
    ...(elsewhere === undefined ? [] : ['--bind', `${everywhere}:${elsewhere.port}`]),
    ...(cluster === USUAL_CLUSTER ? [] : ['--cluster', cluster]),
  ]
}
