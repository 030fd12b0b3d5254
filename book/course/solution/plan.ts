/** The planner: a pure function from a ring and the known change requests to the next ring. */
import type { Address } from '../../../src/base/machine.ts'
import { namesOf, type Ring, type ChangeRequest, type ChangeRequests } from '../given/agreed.ts'
import { rebalance, tokensFor } from './balance.ts'

// ANCHOR: plan
/** Returns whether a request is newer than the last applied one, and would change the ring. */
function isPending(ring: Ring, node: Address, { to, number }: ChangeRequest): boolean {
  const current = namesOf(ring.members).includes(node) ? 'in' : 'out'
  return number > (ring.granted[node]?.number ?? 0) && to !== current
}

/** Returns the ring with all pending requests applied, or undefined if there is nothing to do. */
export function nextRing(ring: Ring, requests: ChangeRequests): Ring | undefined {
  const unsorted = [...requests].filter(([node, request]) => isPending(ring, node, request))
  const pending = new Map(unsorted.sort(([a], [b]) => (a < b ? -1 : 1)))
  const remaining = ring.members.filter(({ name }) => !pending.has(name))
  if (pending.size === 0 || remaining.length === 0) return undefined
  let members = remaining.length < ring.members.length ? rebalance(remaining) : remaining
  for (const [name, { to }] of pending)
    if (to === 'in') members = [...members, { name, rack: '', tokens: tokensFor(members) }]
  const granted = { ...ring.granted, ...Object.fromEntries(pending) }
  return { epoch: ring.epoch + 1, members, granted, old: ring.members, stage: 'settled' }
}
// ANCHOR_END: plan
