/**
 * The handshake of a data-plane connection. It starts with an eight-byte magic that no gossip frame
 * starts with, so that both protocols can share a port. The node's identity follows, so that nodes
 * of different clusters never exchange rows.
 */
import { beginning, encoded, struct, text, type Infer } from '../../base/codec.js'

/** A gossip frame starts with its length, which is at most 1 MiB, so its first byte is always 0. */
export const MAGIC = Buffer.from('MURMdat1', 'latin1')

/** Leaves space for fields that later versions may add. */
export const INTRODUCTION_BYTES = 4096

const Hello = struct({
  cluster: text(64),
  /** Empty if this node has not joined a ring yet. */
  clusterId: text(64),
  /** The address at which other nodes reach this node. */
  address: text(64),
})
/** Identifies a node and its cluster. */
export type Introduction = Infer<typeof Hello>

export function introductionBytes(introduction: Introduction): Uint8Array {
  return encoded(Hello, introduction, 3 * 65)
}

export function readIntroduction(bytes: Uint8Array): Introduction | undefined {
  return beginning(Hello, bytes)
}

/** Returns the reason why two nodes must not exchange rows, or undefined if they may. */
export function objection(own: Introduction, other: Introduction): string | undefined {
  if (own.cluster !== other.cluster)
    return `this node belongs to cluster ${own.cluster}, not ${other.cluster}`
  if (own.clusterId === other.clusterId || own.clusterId === '' || other.clusterId === '')
    return undefined
  const [ours, theirs] = [own.clusterId.slice(0, 12), other.clusterId.slice(0, 12)]
  return `this node belongs to ring ${ours} of cluster ${own.cluster}, not ring ${theirs}`
}
