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

const rolesByKey = new Map<string, MetadataKeyRole>()

/** A key that `reserveKey` has declared. A feature can publish no other. */
export type ReservedKey = string & { readonly isReserved: true }

export function reserveKey(key: string, role: MetadataKeyRole): ReservedKey {
  rolesByKey.set(key, role)
  // oxlint-disable-next-line typescript/consistent-type-assertions -- the only source of the type
  return key as ReservedKey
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
export const TOKENS_METADATA_KEY = reserveKey('tokens', 'ring')
/** The epoch and digest of the node's ring record, and its state as a voter. */
export const RING_METADATA_KEY = reserveKey('ring', 'ring')
/** On a voter of a large ring: which members have applied the latest record. */
export const PROGRESS_METADATA_KEY = reserveKey('ring.progress', 'ring')
/** The change requests that the node has pending. */
export const REQUESTS_METADATA_KEY = reserveKey('intents', 'ring')
/** The range movements for which the node has finished streaming. */
export const STREAMED_METADATA_KEY = reserveKey('copied', 'ring')
/** The node's part in bootstrapping the ring. */
export const BOOTSTRAP_METADATA_KEY = reserveKey('found', 'ring')
/** The epoch that the node's external store has applied, if the store reports one. */
export const STORE_EPOCH_METADATA_KEY = reserveKey('served', 'ring')
/** `kv` for the built-in store, `own` for an external one. Absent without a data plane. */
export const STORE_KIND_METADATA_KEY = reserveKey('keeps', 'ring')
/** Marks a node that never returns once stopped. An application may use the key `ephemeral`. */
export const EPHEMERAL_METADATA_KEY = reserveKey('ring.ephemeral', 'ring')
/** The address at which members of its own datacenter reach the node, if it has a separate one. */
export const INTERNAL_ADDRESS_METADATA_KEY = reserveKey('murmur.internalAddress', 'ring')

/** Whether the node's replicas serve requests, or why they do not: a `ReplicaState`. */
export const REPLICA_STATE_METADATA_KEY = reserveKey('murmur.replica', 'dataPlane')
/** The generation in which the node's replicas were last up to date. */
export const CAUGHT_UP_METADATA_KEY = reserveKey('current', 'dataPlane')
/** The epoch up to which the node has deleted the ranges that it no longer owns. */
export const CLEANED_METADATA_KEY = reserveKey('cleaned', 'dataPlane')
/** The writes that this coordinator could not deliver to other replicas. */
export const MISSED_WRITES_METADATA_KEY = reserveKey('missed', 'dataPlane')
/**
 * The session ID of the node's external store, while it is connected for repair. It changes with
 * every reconnection, because the store may have missed writes in between.
 */
export const EXTERNAL_STORE_METADATA_KEY = reserveKey('ownStore', 'dataPlane')

/** Whether the node's external store is connected, and its address. */
export const STORE_STATUS_METADATA_KEY = reserveKey('murmur.store', 'agent')
/** The size of the node's data. */
export const LOAD_METADATA_KEY = reserveKey('load', 'agent')
/** The progress of the node's streaming. */
export const STREAMING_METADATA_KEY = reserveKey('copying', 'agent')
/** On a ring voter: its part in the latest epochs. */
export const VOTES_METADATA_KEY = reserveKey('murmur.votes', 'agent')
/** The progress of the node's repair. */
export const REPAIR_METADATA_KEY = reserveKey('repair', 'agent')
/** The problems that the node has found with itself. */
export const FINDINGS_METADATA_KEY = reserveKey('findings', 'agent')
/** The members that the node reaches only through others. Absent if there are none. */
export const BROKEN_LINKS_METADATA_KEY = reserveKey('murmur.brokenLinks', 'agent')
/** The shard groups that the node's application has joined. */
export const SHARES_METADATA_KEY = reserveKey('shares', 'agent')
/** The address of the HTTP API. */
export const API_METADATA_KEY = reserveKey('apiAddress', 'agent')
/** `https` if the API uses TLS. Absent otherwise, and on older agents. */
export const SCHEME_METADATA_KEY = reserveKey('apiScheme', 'agent')
/** The application's URL and open channels. */
export const APPLICATION_METADATA_KEY = reserveKey('ownProgram', 'agent')
/** The agent's version, commit and feature level. */
export const BUILD_METADATA_KEY = reserveKey('murmur.build', 'agent')
/** The agent's values of the settings that all agents should share, where not the default. */
export const SETTINGS_METADATA_KEY = reserveKey('murmur.settings', 'agent')
/** The definitions of the agent's services. */
export const SERVICES_METADATA_KEY = reserveKey('services', 'agent')
/** The services that are not up, and why. */
export const UNHEALTHY_SERVICES_METADATA_KEY = reserveKey('services.unwell', 'agent')
/** The encryption mode and the labels of the node's keys. */
export const ENCRYPTION_METADATA_KEY = reserveKey('encryption', 'agent')
/**
 * The first key of a new keyring that is pending, because it shares no key with the current one.
 */
export const NEXT_KEY_METADATA_KEY = reserveKey('encryption.next', 'agent')
/** A key offered for rotation: wrapping key ID, offered key ID, nonce, encrypted key, tag. */
export const KEY_OFFER_METADATA_KEY = reserveKey('key.offer', 'agent')

/** Returns the value that a member has published under a key, given the member's entries. */
export function findMetadataValue(
  entries: readonly { readonly key: string; readonly value: Uint8Array }[],
  key: string,
): Uint8Array | undefined {
  return entries.find((entry) => entry.key === key)?.value
}
