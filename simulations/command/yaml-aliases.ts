/** Resolves the aliases of a generated scenario, of which there may be one for each link. */
import { isAlias, isCollection, isNode, isPair, isScalar, type Document } from 'yaml'

/** Counts each value and each character of a string. No scenario file exceeds it without aliases. */
export const MAX_EXPANDED_SIZE = 8_000_000

/**
 * Replaces each alias by the node that it names, in one pass. The library would search the whole
 * document for each, and limits their number instead of the size to which they expand.
 *
 * @throws {TypeError} if they expand too far, or one has no finished anchor
 */
export function inlineAliases(document: Document): void {
  /** An anchor maps to undefined while its node is being read. */
  const anchors = new Map<string, { node: unknown; size: number } | undefined>()
  let size = 0
  const inline = (node: unknown): unknown => {
    if (size > MAX_EXPANDED_SIZE)
      throw new TypeError(`its aliases expand to more than ${MAX_EXPANDED_SIZE} characters`)
    if (isAlias(node)) {
      const target = anchors.get(node.source)
      if (target === undefined)
        throw new TypeError(`the alias *${node.source} does not follow the value of its anchor`)
      size += target.size
      return target.node
    }
    const anchor = isNode(node) ? node.anchor : undefined
    const before = size
    if (anchor !== undefined) anchors.set(anchor, undefined)
    if (isPair(node)) Object.assign(node, { key: inline(node.key), value: inline(node.value) })
    else size += isScalar(node) && typeof node.value === 'string' ? 1 + node.value.length : 1
    if (isCollection(node)) Object.assign(node, { items: node.items.map(inline) })
    if (anchor !== undefined) anchors.set(anchor, { node, size: size - before })
    return node
  }
  inline(document.contents)
  // Checks the size with the last alias.
  inline(null)
}
