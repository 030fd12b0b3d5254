/**
 * Reads that spare the link between datacenters. The coordinator first reads a replica in its own
 * datacenter, and sends the digest of that version to the remote replicas. A replica with the same
 * version omits it from its reply, and any other returns its own. A mismatch therefore costs no
 * further round trip, and the coordinator learns exactly what a plain read would have returned.
 *
 * The timestamp cannot serve as the digest: a client may retry a write with the same timestamp and
 * another value.
 */
import { sha256 } from '@noble/hashes/sha2.js'
import { compareBytes } from '../../../../base/wire/byte-order.ts'
import type { Hash } from '../digester.ts'
import { decodeReplicaReply, encodeReplicaReply, encodeReplicaRequest } from './request-codec.ts'
import type { ReplicaReply, ReplicaRowRequest } from './request.ts'

const DIGEST_BYTES = 32
/** For a shorter version, the digest would save too little. */
export const MIN_DIGESTED_VERSION_BYTES = 4 * DIGEST_BYTES
/** Stands for the coordinator's version in a reply. No real version is empty. */
const SAME_VERSION = new Uint8Array()

/** Whether a read sends the digest of the version that the coordinator has, if it has one. */
export function usesDigest(knownVersion: Uint8Array | undefined): knownVersion is Uint8Array {
  return knownVersion !== undefined && knownVersion.length >= MIN_DIGESTED_VERSION_BYTES
}

export class DigestReads {
  private readonly createHash: () => Hash

  /** @param createHash creates a SHA-256 that is faster than the default one */
  constructor(createHash: () => Hash = () => sha256.create()) {
    this.createHash = createHash
  }

  /** Encodes a read, followed by the digest of the version that the coordinator has. */
  encodeRequest(read: ReplicaRowRequest, knownVersion: Uint8Array): Uint8Array {
    const request = encodeReplicaRequest(read)
    const body = new Uint8Array(request.length + DIGEST_BYTES)
    body.set(request)
    body.set(this.computeDigest(knownVersion), request.length)
    return body
  }

  /**
   * Handles a request as a replica.
   * @param read handles the plain read
   */
  async handleRequest(
    body: Uint8Array,
    read: (request: Uint8Array) => Promise<Uint8Array>,
  ): Promise<Uint8Array> {
    const encoded = await read(body.subarray(0, -DIGEST_BYTES))
    const reply = decodeReplicaReply(encoded)
    if (reply?.answer.kind !== 'row' || reply.answer.value === null) return encoded
    const digest = this.computeDigest(reply.answer.value)
    if (compareBytes(digest, body.subarray(-DIGEST_BYTES)) !== 0) return encoded
    return encodeReplicaReply({ ...reply, answer: { kind: 'row', value: SAME_VERSION } })
  }

  private computeDigest(version: Uint8Array): Uint8Array {
    const hash = this.createHash()
    hash.update(version)
    return hash.digest()
  }
}

/** Puts the coordinator's version into a reply that omitted it. */
export function restoreOmittedVersion(reply: ReplicaReply, knownVersion: Uint8Array): ReplicaReply {
  const isOmitted = reply.answer.kind === 'row' && reply.answer.value?.length === 0
  return isOmitted ? { ...reply, answer: { kind: 'row', value: knownVersion } } : reply
}
