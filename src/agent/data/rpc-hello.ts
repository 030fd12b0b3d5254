/**
 * How a connection of the data plane begins: with eight bytes that no frame of gossip begins with, so that both
 * can share a port, and then an introduction. Nodes of different clusters never exchange a row.
 */
import { beginning, encoded, struct, text, type Infer } from '../../base/codec.js'

/** A frame of gossip begins with its length, which is at most 1 MiB, so its first byte is 0. */
export const MAGIC = Buffer.from('MURMdat1', 'latin1')

/** The longest introduction that is accepted. It leaves room for fields of later releases. */
export const INTRODUCTION_BYTES = 4096

const Hello = struct({
  cluster: text(64),
  /** '' where this node belongs to no ring yet. */
  clusterId: text(64),
  /** Where other nodes reach this one. */
  address: text(64),
})
/** Who a node is, and of which cluster. */
export type Introduction = Infer<typeof Hello>

export function introductionBytes(introduction: Introduction): Uint8Array {
  return encoded(Hello, introduction, 3 * 65)
}

export function readIntroduction(bytes: Uint8Array): Introduction | undefined {
  return beginning(Hello, bytes)
}

/** Why two nodes must not exchange rows; undefined when they may. */
export function objection(own: Introduction, other: Introduction): string | undefined {
  if (own.cluster !== other.cluster)
    return `this node belongs to cluster ${own.cluster}, not ${other.cluster}`
  if (own.clusterId === other.clusterId || own.clusterId === '' || other.clusterId === '')
    return undefined
  const [ours, theirs] = [own.clusterId.slice(0, 12), other.clusterId.slice(0, 12)]
  return `this node belongs to ring ${ours} of cluster ${own.cluster}, not ring ${theirs}`
}
