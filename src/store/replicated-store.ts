/** A replicated store on the ring, made from the builder's storage and transport. */
import { errorMessage } from '../base/error-details.js'
import { DEFAULT_API } from '../client/address.js'
import { anySignal } from '../client/any-signal.js'
import { ClientError } from '../client/client-error.js'
import { abortableSleep } from '../client/when-aborted.js'
import { runChecksIfAsked } from './builder-checks.js'
import { StoreCatchUp } from './catch-up.js'
import { QuorumCoordinator } from './coordinator.js'
import { FollowedAgent } from './followed-agent.js'
import { LocalRows } from './local-rows.js'
import { MissedWriteTable } from './missed-writes.js'
import { PageTransfer } from './page-transfer.js'
import {
  decodeReply,
  decodeRequest,
  encodeMessage,
  PeerError,
  PeerRejection,
} from './peer-messages.js'
import type { PeerCall, PeerReply, PeerRequest } from './peer-messages.js'
import { RangeTasks } from './range-tasks.js'
import { serveRequest, type ReplicaDeps } from './replica.js'
import { hasCode, Retrier, RETRY_DELAY_MS } from './retry.js'
import { AGENT_BEHIND_CODE, RingBinding, type AgentRing } from './ring-binding.js'
import { Routing } from './routing.js'
import type { RowStorage, StoreTransport } from './row-storage.js'
import { createStoreKeyspace } from './store-keyspace.js'
import type { OwnRanges, StoreKeyspace, KeyReplica } from './store-keyspace.js'
import { TaskRunner } from './task-runner.js'
import { Throttle } from './throttle.js'

/** How often the size is reported, and the other stores' addresses are fetched. */
const REPORT_INTERVAL_MS = 10_000
/** How often missed writes are passed on and pulled, and progress is reported. */
const POLL_INTERVAL_MS = 1000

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

/** The last store of this process that was started for each agent, by the agent's URL. */
const startedStores = new Map<string, { readonly address: string; readonly signal: AbortSignal }>()

/**
 * One node of a replicated key-value store, beside an agent with `--external-data`. It serves all
 * keyspaces of the ring. Reads and writes are linearizable. A replica that has missed writes catches
 * up by itself. Tombstones are never purged.
 */
export class ReplicatedStore implements StoreKeyspace {
  private readonly options: ReplicatedStoreOptions
  private readonly agent: FollowedAgent
  private readonly binding: RingBinding
  private readonly replica: ReplicaDeps
  private readonly coordinator: QuorumCoordinator
  private readonly catchUp: StoreCatchUp
  private readonly tasks: TaskRunner
  private readonly retrier: Retrier
  private readonly defaultKeyspace: StoreKeyspace
  private isAddressInDoubt = false
  /** Whether the store has stopped serving, because its agent is at an earlier epoch. */
  private isSuspended = false
  /** Whether the agent may still show a stream or a missed write. */
  private hasReportedWork = true
  private removedHostId: string | undefined

  /** @throws {TypeError} if the agent's address is invalid */
  constructor(options: ReplicatedStoreOptions) {
    const call: PeerCall = (request, signal) => this.call(request, signal)
    const agent = new FollowedAgent(options.agent ?? DEFAULT_API, options.token)
    const local = new LocalRows(options.storage)
    const binding = new RingBinding(local, async () => (await agent.client.info()).hostId)
    const routing = new Routing(() => agent.fetchRoutes((ring) => this.checkRing(ring)))
    const missed = new MissedWriteTable()
    const throttle = new Throttle()
    const transfer = new PageTransfer(local, call, throttle)
    this.options = options
    this.agent = agent
    this.binding = binding
    this.replica = { routing, local, missed, throttle }
    this.coordinator = new QuorumCoordinator(routing, call, missed)
    this.catchUp = new StoreCatchUp({ routing, local, missed, transfer, call })
    this.retrier = new Retrier((error) => {
      if (!this.isRemoved) this.reportError(error)
    })
    this.tasks = new TaskRunner({
      client: agent.client,
      routing,
      rangeTasks: new RangeTasks(routing, local, transfer),
      catchUp: this.catchUp,
      retrier: this.retrier,
    })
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
    const running = anySignal([signal, stop.signal])
    this.claimAgent(running)
    this.binding.reset()
    try {
      await runChecksIfAsked(this.options)
      const id = await this.replica.local.loadId()
      const { retrier } = this
      const loops = [
        retrier.run('follow the ring', running, () => this.followRecords(id, running)),
        retrier.run('report to the agent', running, () => this.reportPeriodically(id, running)),
        retrier.run('follow the tasks', running, () => this.tasks.follow(running)),
        this.poll('report progress', running, () => this.reportProgress()),
        this.poll('pass on missed writes', running, () => this.catchUp.notifyReplicas(running)),
        this.poll('fetch missed writes', running, () => this.catchUp.pullMissed(running)),
      ]
      const results = await Promise.allSettled(
        loops.map((loop) => loop.finally(() => stop.abort())),
      )
      for (const result of results) if (result.status === 'rejected') throw result.reason
    } finally {
      stop.abort()
      this.replica.routing.servingHostId = undefined
    }
  }

  /** Returns any keyspace of the ring. It need not exist yet. */
  keyspace(name: string): StoreKeyspace {
    return createStoreKeyspace(name, { ...this.replica, coordinator: this.coordinator })
  }

  get(key: string): Promise<Uint8Array | null> {
    return this.defaultKeyspace.get(key)
  }

  put(key: string, value: Uint8Array): Promise<void> {
    return this.defaultKeyspace.put(key, value)
  }

  delete(key: string): Promise<void> {
    return this.defaultKeyspace.delete(key)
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
  async handle(message: string): Promise<string> {
    try {
      return encodeMessage(await serveRequest(decodeRequest(message), this.replica))
    } catch (error) {
      return encodeMessage({ error: errorMessage(error) })
    }
  }

  private get isRemoved(): boolean {
    const { removedHostId } = this
    return removedHostId !== undefined && removedHostId === this.replica.routing.servingHostId
  }

  private reportError(error: Error): void {
    const { onError = ({ message }) => console.error(message) } = this.options
    onError(error)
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

  /** Errors name the node, because an address may contain credentials. */
  private async call(request: PeerRequest, signal: AbortSignal): Promise<PeerReply> {
    const { routing } = this.replica
    if (request.to === routing.servingHostId) return serveRequest(request, this.replica)
    const node = routing.table.nodes.get(request.to)
    try {
      const address = node?.store?.address ?? undefined
      if (address === undefined) throw new Error('its address is not known yet')
      const reply = decodeReply(await this.options.send(address, encodeMessage(request), signal))
      if (reply.error !== undefined) throw new PeerRejection(reply.error)
      return reply
    } catch (cause) {
      this.isAddressInDoubt = true
      throw new PeerError(`store of ${node?.name ?? request.to}: ${errorMessage(cause)}`, { cause })
    }
  }

  private async checkRing(ring: AgentRing): Promise<void> {
    await this.binding.check(ring).catch((error: unknown) => {
      if (hasCode(error, [AGENT_BEHIND_CODE])) {
        this.isSuspended = true
        this.replica.routing.servingHostId = undefined
      }
      throw error
    })
  }

  private async followRecords(id: string, signal: AbortSignal): Promise<void> {
    const { routing } = this.replica
    for await (const { generation, banned } of this.agent.watchRecords(signal)) {
      if (banned.some(({ hostId }) => hostId === routing.servingHostId)) await this.checkRemoval()
      await routing.enterGeneration(generation)
      await this.adoptEpoch(id)
    }
  }

  /** The store's host ID is also banned if its agent has replaced itself, and has a new one. */
  private async checkRemoval(): Promise<void> {
    const { servingHostId } = this.replica.routing
    const info = await this.agent.client.info().catch(() => undefined)
    if (this.isRemoved || (info !== undefined && info.hostId !== servingHostId)) return
    this.removedHostId = servingHostId
    if (this.options.onRemoved) this.options.onRemoved()
    else this.reportError(new Error('This node has left the ring for good. Stop its store.'))
  }

  private async reportPeriodically(id: string, signal: AbortSignal): Promise<void> {
    const { routing, local } = this.replica
    for (let waitedMs = 0; !signal.aborted; waitedMs += RETRY_DELAY_MS) {
      local.roundCache.expire()
      const { isAddressInDoubt } = this
      this.isAddressInDoubt = false
      const isReportDue = waitedMs >= REPORT_INTERVAL_MS && routing.servingHostId !== undefined
      if (isReportDue || this.isSuspended) {
        waitedMs = 0
        await this.adoptEpoch(id)
      } else if (isAddressInDoubt) await routing.refresh()
      await abortableSleep(RETRY_DELAY_MS, signal)
    }
  }

  /** Enforces the current routes first, because movements advance as soon as they are reported. */
  private async adoptEpoch(id: string): Promise<void> {
    const { address, storage } = this.options
    const { routing, throttle } = this.replica
    const { client } = this.agent
    // An agent that loses its directory returns with another host ID.
    const { hostId } = await client.info()
    throttle.bytesPerSecond = await this.agent.fetchStreamThroughput()
    const bytes = await storage.size?.()
    await routing.refresh()
    await client.reportStoreEpoch(routing.table.epoch, {
      id,
      address,
      ...(bytes !== undefined && { bytes }),
    })
    await this.binding.save(hostId)
    routing.servingHostId = hostId
    this.isSuspended = false
  }

  private async reportProgress(): Promise<void> {
    const { streams } = this.tasks
    const behind = [...new Set(this.replica.missed.list().map(({ hostId }) => hostId))]
    const hasWork = streams.length + behind.length > 0
    if (!hasWork && !this.hasReportedWork) return
    await this.agent.client.reportStoreProgress({ streams, behind }).catch((error: unknown) => {
      // Agents of version 0.3.0 lack the route.
      if (!(error instanceof ClientError && error.status === 404)) throw error
    })
    this.hasReportedWork = hasWork
  }

  private async poll(what: string, signal: AbortSignal, work: () => Promise<void>): Promise<void> {
    while (!signal.aborted) {
      if (this.replica.routing.servingHostId !== undefined)
        await work().catch((error: unknown) => {
          if (!signal.aborted) this.retrier.report(what, error)
        })
      await abortableSleep(POLL_INTERVAL_MS, signal)
    }
  }
}
