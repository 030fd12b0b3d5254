/**
 * The handshake of a data-plane connection. It starts with an eight-byte magic that no gossip frame
 * starts with, so that both protocols can share a port. The node's identity follows, so that nodes
 * of different clusters never exchange rows.
 */
import {
  decodePrefix,
  encodeToBytes,
  struct,
  text,
  type Infer,
} from '../../../../base/wire/codec.ts'

/** A gossip frame starts with its length, which is at most 1 MiB, so its first byte is always 0. */
export const RPC_MAGIC = Buffer.from('MURMdat1', 'latin1')

/** Leaves space for fields that later versions may add. */
export const MAX_HANDSHAKE_BYTES = 4096

const HandshakeCodec = struct({
  cluster: text(64),
  /** Empty if this node has not joined a ring yet. */
  clusterId: text(64),
  /** The address at which other nodes reach this node. */
  address: text(64),
})
/** Identifies a node and its cluster. */
export type RpcHandshake = Infer<typeof HandshakeCodec>

export function encodeRpcHandshake(handshake: RpcHandshake): Uint8Array {
  return encodeToBytes(HandshakeCodec, handshake, 3 * 65)
}

export function decodeRpcHandshake(bytes: Uint8Array): RpcHandshake | undefined {
  return decodePrefix(HandshakeCodec, bytes)
}

/** Returns the reason why two nodes must not exchange rows, or undefined if they may. */
export function findClusterMismatch(local: RpcHandshake, remote: RpcHandshake): string | undefined {
  if (local.cluster !== remote.cluster)
    return `this node belongs to cluster ${local.cluster}, not ${remote.cluster}`
  if (local.clusterId === remote.clusterId || local.clusterId === '' || remote.clusterId === '')
    return undefined
  const ours = local.clusterId.slice(0, 12)
  const theirs = remote.clusterId.slice(0, 12)
  return `this node belongs to ring ${ours} of cluster ${local.cluster}, not ring ${theirs}`
}
