/**
 * Declares every gossip metadata key that the agent itself publishes. An application can neither set
 * nor delete them. They have a separate quota, so application metadata can never prevent a node from
 * joining, voting or being repaired. The keys of optional features are declared here too, because
 * peers interpret a key whichever features its node runs.
 */

/**
 * What depends on a key: the ring protocol, the data planes of other nodes, or only reports and
 * other features of the agent.
 */
export type MetadataKeyRole = 'ring' | 'dataPlane' | 'agent'

/**
 * A deciding key spreads at once, as do the keys of applications. An informing key is for display: it
 * starts no gossip round, and may wait for the budget of `gossip/dissemination/informing-budget.ts`. If
 * a decision reads part of an informing key, `node/deciding-parts.ts` must list that part.
 */
type MetadataKeyPurpose = 'deciding' | 'informing'

const rolesByKey = new Map<string, MetadataKeyRole>()
const informingKeys = new Set<string>()
const sharedKeys = new Map<string, string>()

/** A key that `reserveKey` has declared. A feature can publish no other. */
export type ReservedKey = string & { readonly isReserved: true }

export function reserveKey(
  key: string,
  role: MetadataKeyRole,
  purpose: MetadataKeyPurpose,
): ReservedKey {
  rolesByKey.set(key, role)
  sharedKeys.set(key, key)
  if (purpose === 'informing') informingKeys.add(key)
  // oxlint-disable-next-line typescript/consistent-type-assertions -- the only source of the type
  return key as ReservedKey
}

/**
 * Returns the declared string for a decoded key, if it is reserved. The entries of all members then
 * share it, which saves memory and makes their keys quick to compare.
 */
export function toSharedKey(key: string): string {
  return sharedKeys.get(key) ?? key
}

export function isInformingKey(key: string): boolean {
  return informingKeys.has(key)
}

const OWNERS: Readonly<Record<MetadataKeyRole, string>> = {
  ring: 'the ring protocol',
  dataPlane: 'the data plane',
  agent: 'the agent',
}

/** Returns why an application must not set or delete a key, or undefined if it may. */
export function checkApplicationKey(key: string): string | undefined {
  const role = rolesByKey.get(key)
  return role && `the metadata key ${key} is reserved for ${OWNERS[role]}`
}

/** The role of each key below. All other keys belong to applications. */
export const RESERVED_METADATA_KEYS: ReadonlyMap<string, MetadataKeyRole> = rolesByKey

/** The tokens that a node starts with: 8 bytes each, big-endian, in the order generated. */
export const TOKENS_METADATA_KEY = reserveKey('tokens', 'ring', 'deciding')
/** The epoch and digest of the node's ring record, and its state as a voter. */
export const RING_METADATA_KEY = reserveKey('ring', 'ring', 'deciding')
/** On a voter of a large ring: which members have applied the latest record. */
export const PROGRESS_METADATA_KEY = reserveKey('ring.progress', 'ring', 'deciding')
/** The change requests that the node has pending. */
export const REQUESTS_METADATA_KEY = reserveKey('intents', 'ring', 'deciding')
/** The range movements for which the node has finished streaming. */
export const STREAMED_METADATA_KEY = reserveKey('copied', 'ring', 'deciding')
/** The node's part in bootstrapping the ring. */
export const BOOTSTRAP_METADATA_KEY = reserveKey('found', 'ring', 'deciding')
/** The epoch that the node's external store has applied, if the store reports one. */
export const STORE_EPOCH_METADATA_KEY = reserveKey('served', 'ring', 'deciding')
/** `kv` for the built-in store, `own` for an external one. Absent without a data plane. */
export const STORE_KIND_METADATA_KEY = reserveKey('keeps', 'ring', 'deciding')
/** Marks a node that never returns once stopped. An application may use the key `ephemeral`. */
export const EPHEMERAL_METADATA_KEY = reserveKey('ring.ephemeral', 'ring', 'deciding')
/** Marks a standby agent; see `cluster/changes/wire/standby-metadata.ts`. */
export const STANDBY_METADATA_KEY = reserveKey('ring.standby', 'ring', 'deciding')
/** The address at which members of its own datacenter reach the node, if it has a separate one. */
export const INTERNAL_ADDRESS_METADATA_KEY = reserveKey(
  'murmur.internalAddress',
  'ring',
  'deciding',
)

/** Whether the node's replicas serve requests, or why they do not: a `ReplicaState`. */
export const REPLICA_STATE_METADATA_KEY = reserveKey('murmur.replica', 'dataPlane', 'deciding')
/** The generation in which the node's replicas were last up to date. */
export const CAUGHT_UP_METADATA_KEY = reserveKey('current', 'dataPlane', 'deciding')
/** The epoch up to which the node has deleted the ranges that it no longer owns. */
export const CLEANED_METADATA_KEY = reserveKey('cleaned', 'dataPlane', 'deciding')
/** The writes that this coordinator could not deliver to other replicas. */
export const MISSED_WRITES_METADATA_KEY = reserveKey('missed', 'dataPlane', 'deciding')
/**
 * The session ID of the node's external store, while it is connected for repair. It changes with
 * every reconnection, because the store may have missed writes in between.
 */
export const EXTERNAL_STORE_METADATA_KEY = reserveKey('ownStore', 'dataPlane', 'deciding')

/** Whether the node's external store is connected, and its address. */
export const STORE_STATUS_METADATA_KEY = reserveKey('murmur.store', 'agent', 'deciding')
/** The size of the node's data. */
export const LOAD_METADATA_KEY = reserveKey('load', 'agent', 'informing')
/** The rows per second that the node reads or writes as a replica. */
export const REQUEST_RATE_METADATA_KEY = reserveKey('murmur.requests', 'agent', 'informing')
/** The progress of the node's streaming. */
export const STREAMING_METADATA_KEY = reserveKey('copying', 'agent', 'informing')
/** On a ring voter: its part in the latest epochs. */
export const VOTES_METADATA_KEY = reserveKey('murmur.votes', 'agent', 'informing')
/** The progress of the node's repair. */
export const REPAIR_METADATA_KEY = reserveKey('repair', 'agent', 'informing')
/** The problems that the node has found with itself. */
export const FINDINGS_METADATA_KEY = reserveKey('findings', 'agent', 'informing')
/** The members that the node reaches only through others. Absent if there are none. */
export const BROKEN_LINKS_METADATA_KEY = reserveKey('murmur.brokenLinks', 'agent', 'deciding')
/** The ID of the node's latest convergence probe. */
export const PROBE_METADATA_KEY = reserveKey('murmur.probe', 'agent', 'deciding')
/** The shard groups that the node's application has joined. */
export const SHARES_METADATA_KEY = reserveKey('shares', 'agent', 'deciding')
/** The address of the HTTP API. */
export const API_METADATA_KEY = reserveKey('apiAddress', 'agent', 'deciding')
/** `https` if the API uses TLS. Absent otherwise. */
export const SCHEME_METADATA_KEY = reserveKey('apiScheme', 'agent', 'deciding')
/** The application's URL and open channels. */
export const APPLICATION_METADATA_KEY = reserveKey('ownProgram', 'agent', 'deciding')
/** The agent's version, commit and feature level. */
export const BUILD_METADATA_KEY = reserveKey('murmur.build', 'agent', 'deciding')
/** The agent's values of the settings that all agents should share, where not the default. */
export const SETTINGS_METADATA_KEY = reserveKey('murmur.settings', 'agent', 'deciding')
/** The definitions of the agent's services. */
export const SERVICES_METADATA_KEY = reserveKey('services', 'agent', 'deciding')
/** The services that are not up, and why. */
export const UNHEALTHY_SERVICES_METADATA_KEY = reserveKey('services.unwell', 'agent', 'deciding')
/** The encryption mode and the labels of the node's keys. */
export const ENCRYPTION_METADATA_KEY = reserveKey('encryption', 'agent', 'deciding')
/**
 * The first key of a new keyring that is pending, because it shares no key with the current one.
 */
export const NEXT_KEY_METADATA_KEY = reserveKey('encryption.next', 'agent', 'deciding')
/** A key offered for rotation: wrapping key ID, offered key ID, nonce, encrypted key, tag. */
export const KEY_OFFER_METADATA_KEY = reserveKey('key.offer', 'agent', 'deciding')

/** Returns the value that a member has published under a key, given the member's entries. */
export function findMetadataValue(
  entries: readonly { readonly key: string; readonly value: Uint8Array }[],
  key: string,
): Uint8Array | undefined {
  return entries.find((entry) => entry.key === key)?.value
}
