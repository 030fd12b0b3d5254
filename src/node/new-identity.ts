/** What an ephemeral node carries over when it restarts under a new host ID. */
import type { Address, Millis } from '../base/machine.ts'
import {
  BOOTSTRAP_METADATA_KEY,
  BROKEN_LINKS_METADATA_KEY,
  EPHEMERAL_METADATA_KEY,
  PROGRESS_METADATA_KEY,
  REQUESTS_METADATA_KEY,
  RING_METADATA_KEY,
  STORE_EPOCH_METADATA_KEY,
  STREAMED_METADATA_KEY,
  TOKENS_METADATA_KEY,
} from '../base/metadata-keys.ts'
import type { Gossip } from '../gossip/gossip.ts'
import { hostIdFromWords } from '../gossip/identity.ts'
import { isReliedOn } from '../gossip/role.ts'
import { NO_RING_OR_LOCKS } from './restored-state.ts'
import type { NodeOptions } from './node-components.ts'

/**
 * How many addresses a node carries over to a new identity, which equals gossip's limit on seeds.
 * At least half is reserved for current members.
 */
const MAX_CARRIED_SEEDS = 64
/**
 * Metadata keys published by ring consensus and the node itself. They are not carried over to a new
 * identity.
 */
const IDENTITY_BOUND_METADATA_KEYS: ReadonlySet<string> = new Set([
  TOKENS_METADATA_KEY,
  EPHEMERAL_METADATA_KEY,
  RING_METADATA_KEY,
  PROGRESS_METADATA_KEY,
  REQUESTS_METADATA_KEY,
  STREAMED_METADATA_KEY,
  BOOTSTRAP_METADATA_KEY,
  STORE_EPOCH_METADATA_KEY,
  BROKEN_LINKS_METADATA_KEY,
])

/**
 * The options that apply only to the first host ID of a process, with the values for later ones.
 */
export const FRESH_START_OPTIONS = {
  restored: null,
  restoredRing: NO_RING_OR_LOCKS,
  replaces: '',
} as const

/** @param wall the time in epoch milliseconds */
export function withNewIdentity(options: NodeOptions, wall: number): NodeOptions {
  const random = options.random.fork('anew')
  const hostId = hostIdFromWords(random.bits(), random.bits(), random.bits(), random.bits())
  return { ...options, hostId, random, wall }
}

/** Returns the metadata that the node's host or its users have published. */
export function listCarriedMetadata(
  gossip: Gossip,
): readonly { readonly key: string; readonly value: Uint8Array }[] {
  return gossip.nodeMetadata.localEntries.flatMap(({ key, value }) =>
    value === null || IDENTITY_BOUND_METADATA_KEYS.has(key) ? [] : [{ key, value }],
  )
}

/** Returns the addresses through which the new identity finds the cluster. */
export function listCarriedSeeds(gossip: Gossip, now: Millis): readonly Address[] {
  // The address of a dead member may belong to another service by now.
  const livePeers = gossip
    .view(now)
    .members.filter((member) => !member.self && isReliedOn(member) && member.liveness !== 'down')
  const addresses = [...gossip.seeds.views().slice(0, MAX_CARRIED_SEEDS / 2), ...livePeers].map(
    ({ address }) => address,
  )
  return [...new Set(addresses)].slice(0, MAX_CARRIED_SEEDS)
}
