/**
 * Warns a script that names a departing node by its address. A ban has no address, so a repeat would
 * find no node, or the next one at that address.
 */
import { isIP } from 'node:net'
import { splitAddress } from '../../base/address.ts'
import { escapeText } from '../../base/text/escape-text.ts'
import { findMatchingNodes, type NodeIdentifiers } from '../../gossip/member-status.ts'
import { printLine, type CommandContext } from '../command-context.ts'

type ListedNode = NodeIdentifiers & { readonly state?: unknown }

const RISK =
  'is an address. Once its node has left, a repeat of this command fails, or means the next node at that address.'

/** @param nodes the nodes that the agent lists */
export function warnOfAddresses(
  references: readonly string[],
  nodes: readonly ListedNode[],
  { err }: Pick<CommandContext, 'err'>,
): void {
  for (const reference of references) {
    const advice = adviseOnAddress(reference, findMatchingNodes(nodes, reference))
    if (advice !== undefined) printLine(err, escapeText(`Warning: ${reference} ${RISK} ${advice}`))
  }
}

/** A node may be named after its address, and that name is remembered. */
function adviseOnAddress(reference: string, matches: readonly ListedNode[]): string | undefined {
  // Gossip lists a node that has left for a while, beside the next one at its address.
  const present = matches.filter(({ state }) => state !== 'left')
  const [node, ...others] = present.length > 0 ? present : matches
  if (matches.some(({ name, hostId }) => name === reference || hostId === reference.toLowerCase()))
    return undefined
  if (node !== undefined && others.length === 0) return `Use the host ID ${node.hostId} instead.`
  const isAddress = node !== undefined || isIP(splitAddress(reference)?.host ?? reference) !== 0
  return isAddress ? 'Use the host ID instead.' : undefined
}
