/** Selects the nodes whose ownership is drawn before and after a change. */
import { compareNatural } from '../../../../base/text/natural-order.ts'
import { hasGained, hasHandedOver, type OwnershipChange } from '../../../common/cli/change-steps.ts'

/** Of a larger ring, only the nodes whose ownership has changed most are shown. */
const MAX_NODES_SHOWN = 8

/** @returns the nodes to draw and the number of the others, or undefined if no ownership has changed */
export function selectChangedOwners(
  nodes: readonly OwnershipChange[],
): { readonly shown: readonly OwnershipChange[]; readonly more: number } | undefined {
  if (!nodes.some((node) => hasGained(node) || hasHandedOver(node))) return undefined
  const getSize = (node: OwnershipChange): number => Math.abs(node.after - (node.before ?? 0))
  const owners = nodes.filter((node) => (node.before ?? 0) + node.after > 0)
  const shown = owners
    .toSorted((a, b) => getSize(b) - getSize(a))
    .slice(0, MAX_NODES_SHOWN)
    .sort((a, b) => compareNatural(a.name, b.name))
  return { shown, more: owners.length - shown.length }
}
