/** A replicated store on the ring, made from the builder's storage and transport. */
import { errorMessage } from '../base/error-details.js'
import { DEFAULT_API } from '../client/address.js'
import { anySignal } from '../client/any-signal.js'
import { ClientError } from '../client/client-error.js'
import type { DataPlaneTask } from '../client/client.js'
import { abortableSleep } from '../client/when-aborted.js'
import { QuorumCoordinator, type PeerCall } from './coordinator.js'
import { LocalRows } from './local-rows.js'
import { decodeReply, decodeRequest, encodeMessage } from './peer-messages.js'
import { RangeTasks } from './range-tasks.js'
import { serveRequest } from './replica.js'
import { Routing } from './routing.js'
import type { RowStorage, StoreTransport } from './row-storage.js'
import { FollowedAgent } from './followed-agent.js'
import { computeKeyToken } from './token-intervals.js'

const RETRY_DELAY_MS = 500
/** How often the size is reported, and the other stores' addresses are fetched. */
const REPORT_INTERVAL_MS = 10_000
/** Responses that only mean "not yet" or "no longer". */
const ROUTINE_ERROR_CODES = ['ring.none', 'epoch.other']
const ENDED_TASK_CODES = ['move.unknown', 'drop.unknown']

/** Options of a {@link ReplicatedStore}. */
export interface ReplicatedStoreOptions {
  /** The API address of this node's agent. The default is 127.0.0.1:7980. */
  readonly agent?: string | undefined
  /** An API token with the role `rows`, if the agent requires one. */
  readonly token?: string | undefined
  readonly keyspace: string
  /** Where other stores reach this one, in the form that `send` takes. */
  readonly address: string
  readonly storage: RowStorage
  readonly send: StoreTransport
  /** Receives the errors of background work, which is retried. The default prints them. */
  readonly onError?: ((error: Error) => void) | undefined
}

/**
 * One node of a replicated key-value store, beside an agent with `--external-data`. Reads and writes
 * are linearizable. It takes no part in repair, so tombstones are never purged.
 */
export class ReplicatedStore {
  private readonly options: ReplicatedStoreOptions
  private readonly agent: FollowedAgent
  private readonly local: LocalRows
  private readonly routing: Routing
  private readonly coordinator: QuorumCoordinator
  private readonly rangeTasks: RangeTasks
  /** The running tasks, by movement ID or `drop`. */
  private readonly runningTasks = new Map<string, AbortController>()
  private isAddressInDoubt = false

  /** @throws {TypeError} if the agent's address is invalid */
  constructor(options: ReplicatedStoreOptions) {
    const call: PeerCall = (...request) => this.call(...request)
    this.options = options
    this.agent = new FollowedAgent(options.agent ?? DEFAULT_API, options.token)
    this.local = new LocalRows(options.storage)
    this.routing = new Routing(() => this.agent.fetchRoutes(options.keyspace))
    this.coordinator = new QuorumCoordinator(this.routing, call)
    this.rangeTasks = new RangeTasks(this.routing, this.local, call)
  }

  /**
   * Follows the agent, and streams and drops ranges, until the signal aborts. It waits for an agent
   * that is not running.
   * @throws {ClientError} `store.changed` if the storage has lost this node's data
   */
  async run(signal: AbortSignal = new AbortController().signal): Promise<void> {
    const id = await this.local.loadId()
    const stop = new AbortController()
    const running = anySignal([signal, stop.signal])
    const loops = [
      () => this.followRecords(id, running),
      () => this.reportPeriodically(id, running),
      () => this.followTasks(running),
    ].map((loop) => this.retry('follow the agent', running, loop).finally(() => stop.abort()))
    const results = await Promise.allSettled(loops)
    this.routing.servingHostId = undefined
    for (const result of results) if (result.status === 'rejected') throw result.reason
  }

  /**
   * Reads from a quorum. Returns null if the key has no value.
   * @throws {TypeError} if the key has a lone surrogate, as do `put` and `delete`
   * @throws {NoQuorumError} after five seconds without a quorum
   */
  get(key: string): Promise<Uint8Array | null> {
    return this.coordinator.read(key)
  }

  /** @throws {NoQuorumError} after five seconds without a quorum */
  put(key: string, value: Uint8Array): Promise<void> {
    return this.coordinator.write(key, value)
  }

  /** @throws {NoQuorumError} after five seconds without a quorum */
  delete(key: string): Promise<void> {
    return this.coordinator.write(key, null)
  }

  /** Returns the value that this node has, which may be outdated. For tests and diagnosis. */
  async getLocal(key: string): Promise<Uint8Array | null> {
    const row = await this.local.find(this.routing.table.keyspace, computeKeyToken(key), key)
    return row?.value ?? null
  }

  /** Answers a message that another store has passed to its `send`. It never rejects. */
  async handle(message: string): Promise<string> {
    try {
      return encodeMessage(await serveRequest(decodeRequest(message), this.routing, this.local))
    } catch (error) {
      return encodeMessage({ error: errorMessage(error) })
    }
  }

  private async call(...[request, address, signal]: Parameters<PeerCall>): ReturnType<PeerCall> {
    if (request.to === this.routing.servingHostId)
      return serveRequest(request, this.routing, this.local)
    try {
      if (address === undefined) throw new Error('its address is not known yet')
      const reply = decodeReply(await this.options.send(address, encodeMessage(request), signal))
      if (reply.error !== undefined) throw new Error(reply.error)
      return reply
    } catch (cause) {
      this.isAddressInDoubt = true
      throw new Error(`store ${address ?? request.to}: ${errorMessage(cause)}`, { cause })
    }
  }

  private async followRecords(id: string, signal: AbortSignal): Promise<void> {
    for await (const { generation } of this.agent.watchRecords(signal)) {
      await this.routing.enterGeneration(generation)
      await this.adoptEpoch(id)
    }
  }

  private async reportPeriodically(id: string, signal: AbortSignal): Promise<void> {
    for (let waitedMs = 0; !signal.aborted; waitedMs += RETRY_DELAY_MS) {
      const isDue = this.isAddressInDoubt || waitedMs >= REPORT_INTERVAL_MS
      if (isDue && this.routing.servingHostId !== undefined) {
        this.isAddressInDoubt = false
        waitedMs = 0
        await this.adoptEpoch(id)
      }
      await abortableSleep(RETRY_DELAY_MS, signal)
    }
  }

  /** Enforces the current routes first, because movements advance as soon as they are reported. */
  private async adoptEpoch(id: string): Promise<void> {
    const { address, storage } = this.options
    const { client } = this.agent
    const hostId = this.routing.servingHostId ?? (await client.info()).hostId
    const bytes = await storage.size?.()
    await this.routing.refresh()
    await client.reportStoreEpoch(this.routing.table.epoch, {
      id,
      address,
      ...(bytes !== undefined && { bytes }),
    })
    this.routing.servingHostId = hostId
  }

  private async followTasks(signal: AbortSignal): Promise<void> {
    for await (const task of this.agent.client.dataPlaneTasks({ signal })) {
      // An `over` event is lost if the connection is down, but a drop also means that nothing moves.
      const name = 'move' in task ? task.move : 'drop'
      for (const [each, controller] of this.runningTasks) {
        if (each !== name && each !== 'drop' && name !== 'drop') continue
        controller.abort()
        this.runningTasks.delete(each)
      }
      if (task.kind !== 'copy' && task.kind !== 'drop') continue
      const controller = new AbortController()
      this.runningTasks.set(name, controller)
      const running = anySignal([signal, controller.signal])
      const what = task.kind === 'copy' ? 'stream ranges' : 'drop ranges'
      // The only error that ends the retries also ends `run`, at the next report.
      this.retry(what, running, () => this.runTask(task, running)).catch(() => undefined)
    }
  }

  private async runTask(
    task: Extract<DataPlaneTask, { kind: 'copy' | 'drop' }>,
    signal: AbortSignal,
  ): Promise<void> {
    const { client } = this.agent
    // Until the agent has accepted the ID, the storage may hold another node's rows.
    while (this.routing.servingHostId === undefined) {
      await abortableSleep(RETRY_DELAY_MS, signal)
      signal.throwIfAborted()
    }
    if (task.kind === 'copy') await this.rangeTasks.stream(task, signal)
    else if (task.epoch < this.routing.table.epoch) return
    else await this.rangeTasks.drop(task, signal)
    signal.throwIfAborted()
    try {
      await (task.kind === 'copy' ? client.copied(task.move) : client.dropped(task.epoch))
    } catch (error) {
      if (!hasCode(error, ENDED_TASK_CODES)) throw error
    }
  }

  /** Repeats `work` until it succeeds or the signal aborts. Reports an error once, until it changes. */
  private async retry(what: string, signal: AbortSignal, work: () => Promise<void>): Promise<void> {
    const { onError = ({ message }) => console.error(message) } = this.options
    let lastMessage = ''
    for (;;) {
      try {
        await work()
        return
      } catch (cause) {
        if (hasCode(cause, ['store.changed'])) throw cause
        if (signal.aborted) return
        const message = `Cannot ${what} yet, retrying: ${errorMessage(cause)}`
        if (message !== lastMessage && !hasCode(cause, ROUTINE_ERROR_CODES))
          onError(new Error(message, { cause }))
        lastMessage = message
      }
      await abortableSleep(RETRY_DELAY_MS, signal)
    }
  }
}

function hasCode(error: unknown, codes: readonly string[]): boolean {
  return error instanceof ClientError && codes.includes(error.code)
}
