/**
 * Serializes and restores a node's complete state. The restored node produces the same effects for
 * the same inputs. A recording of a node's inputs, kept for replay, starts with such a snapshot.
 */
import { Node } from '../../../node/node.ts'
import * as classes from './node-classes.ts'
import { readSnapshot } from './snapshot-reader.ts'
import { writeSnapshot, type SnapshotClasses } from './snapshot-writer.ts'

export const nodeClasses: SnapshotClasses = classes

export function serializeNode(node: Node): Uint8Array {
  return writeSnapshot(node, nodeClasses)
}

/** Returns undefined if the bytes are not a node snapshot from this release. */
export function deserializeNode(bytes: Uint8Array): Node | undefined {
  const decoded = readSnapshot(bytes, nodeClasses)
  return decoded.kind === 'decoded' && decoded.root instanceof Node ? decoded.root : undefined
}
