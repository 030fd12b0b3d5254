/** Which bans mean that a request to take a node out of the ring has had its effect. */
import type { BannedNode } from '../../record/record.ts'

/** A node that is replaced while it joins is `cancelled`. The first ban of each kind is the usual one. */
export const CONFIRMING_BANS = {
  leave: ['left'],
  replace: ['replaced', 'cancelled'],
  remove: ['removed', 'replaced', 'cancelled', 'left'],
} as const

export type DepartureKind = keyof typeof CONFIRMING_BANS

export function confirmsDeparture({ as }: BannedNode, kind: DepartureKind): boolean {
  return CONFIRMING_BANS[kind].some((each) => each === as)
}
