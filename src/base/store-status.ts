/**
 * The state of an external store, and the one definition of when its replica is up. The CLI and the
 * dashboard use it too.
 */
import { redactSecrets, stripUrl } from './text/secrets.ts'

/**
 * A store is `up` while it is connected to a running agent, has reported its ID and an epoch, and is
 * neither silent nor ahead of that agent. It is `rejected` after it has reported another ID than
 * before. The order is that of the gossiped encoding.
 */
export const STORE_STATES = ['down', 'up', 'rejected'] as const
export type StoreState = (typeof STORE_STATES)[number]

/** The external store of a node. */
export interface StoreStatus {
  readonly state: StoreState
  /** Where other stores reach it. Null until the store has reported an address. */
  readonly address: string | null
}

/** Returns a store's address as it may be shown: without a user, a password, a query or a token. */
export function redactStoreAddress(address: string): string {
  // A password may contain any character, and an address need not be a URL: `user:password@host`.
  return redactSecrets(stripUrl(address).replace(/(?<=:\/\/).*@|^[^/@]*:(?!\/\/).*@/, ''))
}

interface Replica {
  /** The liveness of the agent. */
  readonly liveness: 'up' | 'suspect' | 'down'
  /** Whether the reporting agent is still searching for that agent. */
  readonly unknown?: boolean | undefined
  readonly store?: StoreStatus | undefined
}

/** Whether a node's agent is running, but its external store is not up. */
export function isStoreDown({ liveness, store }: Replica): boolean {
  return liveness !== 'down' && store !== undefined && store.state !== 'up'
}

/** A replica is up only if both its agent and its store are. */
export function getReplicaLiveness(replica: Replica): Replica['liveness'] | 'unknown' {
  if (replica.unknown) return 'unknown'
  return isStoreDown(replica) ? 'down' : replica.liveness
}
