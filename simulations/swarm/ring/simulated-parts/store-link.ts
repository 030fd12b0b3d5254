/**
 * The connection from a simulated store to its agent, in place of HTTP. Events arrive late, reports
 * arrive late or twice, and the connection can break.
 */
import type { Millis } from '../../../../src/base/machine.ts'
import type { Random } from '../../../../src/base/random.ts'
import type { StoreProbe, StoreProbeAnswer, StoreProgress } from '../../../../src/client/client.ts'
import { onAbort } from '../../../../src/client/when-aborted.ts'
import type { AgentLink, AgentTask, WatchedRecord } from '../../../../src/store/agent-link.ts'
import type { SimulatedRuntime } from './store-runtime.ts'

const REQUEST_DELAY_MS: Millis = 1
const REQUEST_TIMEOUT_MS: Millis = 5000
const RECONNECT_DELAY_MS: Millis = 200
/** The maximum delay of a late or duplicated report. */
const MAX_REPORT_DELAY_MS: Millis = 4000
/** One in this many reports is late, and as many are duplicated. */
const FAULTY_REPORT_ONE_IN = 4
/** All events of a connection have the same delay, so that they arrive in order. */
const EVENT_DELAYS_MS: readonly Millis[] = [1, 20, 500]

type Subscribe<T> = (listener: (event: T) => void) => () => void

/** The agent's side of the routes that a store uses. A report of an ended task has no effect. */
export interface StoreApi {
  readonly hostId: string
  getCluster(): Awaited<ReturnType<AgentLink['fetchCluster']>>
  getRanges(keyspace: string): Awaited<ReturnType<AgentLink['fetchRanges']>>
  /** Resolves once the epoch is on the agent's disk. */
  reportEpoch(epoch: number): Promise<void>
  reportProgress(progress: StoreProgress): void
  reportStreamed(move: string): void
  reportCleaned(epoch: number): void
  reportCompared(round: string, reached: readonly string[]): void
  answerProbe(id: string, answer: StoreProbeAnswer): void
  readonly subscribeToProbes: Subscribe<StoreProbe>
  readonly subscribeToRecords: Subscribe<WatchedRecord>
  readonly subscribeToTasks: Subscribe<AgentTask>
}

interface Connection {
  readonly api: StoreApi
  readonly eventDelay: Millis
  /** Each ends one event stream; bounded by the library's three streams. */
  readonly streams: Set<() => void>
}

export class SimulatedAgentLink implements AgentLink {
  readonly client: AgentLink['client'] = {
    dataPlaneTasks: (options) => this.follow((api) => api.subscribeToTasks, options?.signal),
    copied: (move) => this.report((api) => api.reportStreamed(move)),
    dropped: (epoch) => this.report((api) => api.reportCleaned(epoch)),
    compared: (round, reached) => this.report((api) => api.reportCompared(round, reached)),
    reportStoreEpoch: (epoch) => this.report((api) => api.reportEpoch(epoch)),
    reportStoreProgress: (progress) => this.request((api) => api.reportProgress(progress)),
    storeProbes: (options) => this.follow((api) => api.subscribeToProbes, options?.signal),
    answerStoreProbe: (id, answer) => this.request((api) => api.answerProbe(id, answer)),
  }
  private readonly runtime: SimulatedRuntime
  private readonly random: Random
  private readonly hasLateReports: () => boolean
  private connection: Connection | undefined

  constructor(runtime: SimulatedRuntime, random: Random, hasLateReports: () => boolean) {
    this.runtime = runtime
    this.random = random
    this.hasLateReports = hasLateReports
  }

  connect(api: StoreApi): void {
    this.disconnect()
    this.connection = { api, eventDelay: this.random.pick(EVENT_DELAYS_MS), streams: new Set() }
  }

  disconnect(): void {
    for (const end of this.connection?.streams ?? []) end()
    this.connection = undefined
  }

  fetchHostId(): Promise<string> {
    return this.request((api) => api.hostId)
  }

  fetchCluster(): ReturnType<AgentLink['fetchCluster']> {
    return this.request((api) => api.getCluster())
  }

  fetchRanges(keyspace: string): ReturnType<AgentLink['fetchRanges']> {
    return this.request((api) => api.getRanges(keyspace))
  }

  /** A run has too few rows to reach any limit. */
  fetchStreamThroughput(): Promise<number> {
    return Promise.resolve(0)
  }

  watchRecords(signal: AbortSignal): AsyncIterable<WatchedRecord> {
    return this.follow((api) => api.subscribeToRecords, signal)
  }

  private async request<T>(
    handle: (api: StoreApi) => T | Promise<T>,
    delay = REQUEST_DELAY_MS,
  ): Promise<T> {
    await this.runtime.sleep(delay)
    if (this.connection === undefined) throw new Error('the agent is unreachable')
    const response = handle(this.connection.api)
    if (!(response instanceof Promise)) return response
    return new Promise((resolve, reject) => {
      const onTimeout = (): void => reject(new Error('the agent does not respond'))
      const cancelTimeout = this.runtime.after(REQUEST_TIMEOUT_MS, onTimeout)
      void response.then(resolve, reject).finally(cancelTimeout)
    })
  }

  private report(handle: (api: StoreApi) => void | Promise<void>): Promise<void> {
    const { random } = this
    const drawDelay = (): Millis => random.between(0, MAX_REPORT_DELAY_MS)
    if (random.int(FAULTY_REPORT_ONE_IN) === 0)
      this.request(handle, drawDelay()).catch(() => undefined)
    const isLate = random.int(FAULTY_REPORT_ONE_IN) === 0 && this.hasLateReports()
    return this.request(handle, isLate ? drawDelay() : REQUEST_DELAY_MS)
  }

  /** Like `followEventStream`, subscribes again whenever the connection has broken. */
  private async *follow<T>(
    select: (api: StoreApi) => Subscribe<T>,
    signal: AbortSignal | undefined,
  ): AsyncGenerator<T> {
    while (signal?.aborted !== true) {
      if (this.connection !== undefined) yield* this.stream(this.connection, select, signal)
      await this.runtime.sleep(RECONNECT_DELAY_MS, signal)
    }
  }

  /** Yields the events of one subscription. Those that were sent before its end still arrive. */
  private async *stream<T>(
    { api, eventDelay, streams }: Connection,
    select: (api: StoreApi) => Subscribe<T>,
    signal: AbortSignal | undefined,
  ): AsyncGenerator<T> {
    const results: IteratorResult<T, undefined>[] = []
    let wake = (): void => undefined
    const send = (result: IteratorResult<T, undefined>): void => {
      this.runtime.after(eventDelay, () => {
        results.push(result)
        wake()
      })
    }
    const unsubscribe = select(api)((value) => send({ value }))
    const end = (): void => {
      if (!streams.delete(end)) return
      unsubscribe()
      send({ done: true, value: undefined })
    }
    streams.add(end)
    const ignoreAbort = signal && onAbort(signal, end)
    try {
      for (;;) {
        const result = results.shift()
        if (result === undefined) await new Promise<void>((resolve) => (wake = resolve))
        else if (result.done === true) return
        else yield result.value
      }
    } finally {
      ignoreAbort?.()
      end()
    }
  }
}
