/** A randomized fault, and a property that must hold once the cluster has recovered. */
import type { Random } from '../../../src/base/random.js'
import type { Cluster } from '../given/cluster.js'

// ANCHOR: faults
/** Injects the fault, ten seconds after the start. The run then goes on for a minute. */
export function injectFault(_nodes: Cluster, _random: Random): void {
  // 1. Pick a target and a duration at random: nodes.fault({ kind: ..., nodes: [...] }).
}

/** Checks the property at the end of the run. */
export function findViolation(_nodes: Cluster): string | undefined {
  // 2. Examine nodes.told. Describe a violation in one sentence, or return undefined.
  // 3. Look for a false alarm long after the fault.
  return undefined
}
// ANCHOR_END: faults
