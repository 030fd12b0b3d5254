/** A randomized fault, and a property that must hold once the cluster has recovered. */
import type { Address } from '../../../src/base/machine.js'
import type { Random } from '../../../src/base/random.js'
import type { Cluster } from '../given/cluster.js'

// ANCHOR: faults
/** The end of the run, in which the fault is long over. */
const CALM_MS = 20_000

/** Blocks all inbound traffic of one node, as a misconfigured firewall would. */
export function injectFault({ names, fault }: Cluster, random: Random): void {
  const target = random.pick(names)
  const others = names.filter((name) => name !== target)
  fault({ kind: 'cut', from: others, to: [target], span: random.between(15_000, 25_000) })
}

/** No node has crashed, so none may be marked down late, or stay down. Returns a violation, if any. */
export function findViolation({ told, names, addressOf, now }: Cluster): string | undefined {
  const nameOf = (peer: Address): string => names.find((name) => addressOf(name) === peer) ?? peer
  const lastEvents = new Map<string, { by: string; peer: Address; kind: string }>()
  for (const { at, by, event } of told) {
    if (event.kind === 'down' && at > now - CALM_MS)
      return `${by} marked ${nameOf(event.peer)} down without a cause`
    if (event.kind === 'up' || event.kind === 'down')
      lastEvents.set(`${by} ${event.peer}`, { by, peer: event.peer, kind: event.kind })
  }
  const violation = [...lastEvents.values()].find(({ kind }) => kind === 'down')
  return violation && `${violation.by} still sees ${nameOf(violation.peer)} as down`
}
// ANCHOR_END: faults
