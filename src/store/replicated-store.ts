/** A replicated store on the ring, made from the builder's storage and transport. */
import { describeOldNode, OLD_NODE_CODE } from '../base/node-version.ts'
import { DEFAULT_API } from '../client/address.ts'
import { runChecksIfAsked } from './builder-checks.ts'
import { FollowedAgent } from './followed-agent.ts'
import type { RowStorage, StoreTransport } from './row-storage.ts'
import { systemRuntime } from './runtime.ts'
import type { OwnRanges, StoreCallOptions, StoreKeyspace, KeyReplica } from './store-keyspace.ts'
import { StoreNode } from './store-node.ts'
import { checkOptions, type OptionNames } from '../base/settings/option-names.ts'

/** Options of a {@link ReplicatedStore}. */
export interface ReplicatedStoreOptions {
  /** The API address of this node's agent. The default is 127.0.0.1:7980. */
  readonly agent?: string | undefined
  /** An API token with the role `rows`, if the agent requires one. */
  readonly token?: string | undefined
  /** The keyspace of the store's own methods. {@link ReplicatedStore.keyspace} gives the others. */
  readonly keyspace: string
  /** Where other stores reach this one, in the form that `send` takes. */
  readonly address: string
  readonly storage: RowStorage
  readonly send: StoreTransport
  /** Receives the errors of background work, which is retried. The default prints them. */
  readonly onError?: ((error: Error) => void) | undefined
  /**
   * Called if the store sees that its node was decommissioned, removed or replaced. The agent then
   * stops, so abort `run`. The default passes an error to `onError`.
   */
  readonly onRemoved?: (() => void) | undefined
}

const STORE_OPTIONS: OptionNames<ReplicatedStoreOptions> = {
  agent: true,
  token: true,
  keyspace: true,
  address: true,
  storage: true,
  send: true,
  onError: true,
  onRemoved: true,
}

/** The last store of this process that was started for each agent, by the agent's URL. */
const startedStores = new Map<string, { readonly address: string; readonly signal: AbortSignal }>()

/**
 * One node of a replicated key-value store, beside an agent with `--external-data`. It serves all
 * keyspaces of the ring. Reads and writes are linearizable. A replica that has missed writes catches
 * up by itself. Tombstones are never purged.
 */
export class ReplicatedStore implements StoreKeyspace, AsyncDisposable {
  private readonly options: ReplicatedStoreOptions
  private readonly agent: FollowedAgent
  private readonly storeNode: StoreNode
  private readonly defaultKeyspace: StoreKeyspace
  /** The calls of `run` in progress, by what ends each. */
  private readonly runs = new Map<AbortController, Promise<void>>()

  /**
   * @throws {TypeError} if the agent's address is invalid
   * @throws {Error} with the code `runtime.unsupported`, if Node.js is too old
   */
  constructor(options: ReplicatedStoreOptions) {
    const oldNode = describeOldNode(process.versions)
    if (oldNode !== undefined) throw Object.assign(new Error(oldNode), { code: OLD_NODE_CODE })
    checkOptions(options, STORE_OPTIONS)
    this.options = options
    this.agent = new FollowedAgent(options.agent ?? DEFAULT_API, options.token)
    this.storeNode = new StoreNode(options, this.agent, systemRuntime)
    this.defaultKeyspace = this.keyspace(options.keyspace)
  }

  /**
   * Follows the agent, streams and drops ranges, and catches up, until the signal aborts. It waits
   * for an agent that is not running, or is behind the highest epoch that the store has served.
   * @throws {ClientError} `store.changed` if the storage has lost this node's data, or
   *   `store.foreign` if it belongs to another ring
   * @throws {Error} if this process already runs a store with another address for the agent
   */
  async run(signal: AbortSignal = new AbortController().signal): Promise<void> {
    const stop = new AbortController()
    const running = AbortSignal.any([signal, stop.signal])
    this.claimAgent(running)
    const ended = runChecksIfAsked(this.options).then(() => this.storeNode.run(running))
    this.runs.set(stop, ended)
    try {
      await ended
    } finally {
      this.runs.delete(stop)
      stop.abort()
    }
  }

  /** Ends `run`, as its signal does, and waits for that. It does not close your storage. */
  async [Symbol.asyncDispose](): Promise<void> {
    for (const stop of this.runs.keys()) stop.abort()
    await Promise.allSettled(this.runs.values())
  }

  /** Returns any keyspace of the ring. It need not exist yet. */
  keyspace(name: string): StoreKeyspace {
    return this.storeNode.keyspace(name)
  }

  get(key: string, options?: StoreCallOptions): Promise<Uint8Array | null> {
    return this.defaultKeyspace.get(key, options)
  }

  put(key: string, value: Uint8Array, options?: StoreCallOptions): Promise<void> {
    return this.defaultKeyspace.put(key, value, options)
  }

  delete(key: string, options?: StoreCallOptions): Promise<void> {
    return this.defaultKeyspace.delete(key, options)
  }

  getLocal(key: string): Promise<Uint8Array | null> {
    return this.defaultKeyspace.getLocal(key)
  }

  getReplicas(key: string): KeyReplica[] {
    return this.defaultKeyspace.getReplicas(key)
  }

  getOwnRanges(): OwnRanges {
    return this.defaultKeyspace.getOwnRanges()
  }

  /** Answers a message that another store has passed to its `send`. It never rejects. */
  handle(message: string): Promise<string> {
    return this.storeNode.handle(message)
  }

  /** An agent knows one ID and one address. It would take a second store for one that lost its data. */
  private claimAgent(signal: AbortSignal): void {
    const { address } = this.options
    const other = startedStores.get(this.agent.url)
    if (other?.signal.aborted === false && other.address !== address)
      throw new Error(
        'An agent takes only one store, and this process already runs one for it. Call keyspace() of that store for another keyspace.',
      )
    startedStores.set(this.agent.url, { address, signal })
  }
}
