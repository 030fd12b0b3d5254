/**
 * Merges a client's concurrent writes into one request, because an HTTP request costs both sides
 * far more than a row. The agent executes each write on its own, so every call gets the result or
 * the error that it would have got alone.
 */
import { setImmediate as nextTick, setTimeout as sleep } from 'node:timers/promises'
import { isAgentLocalError } from './agent-pool.ts'
import type { AgentRequests } from './agent-requests.ts'
import { ClientError, toClientError } from './client-error.ts'
import { DEFAULT_ROW_TIMEOUT_MS } from '../base/settings/row-timeout.ts'
import { validatePathParams } from './request-validation.ts'
import type { RouteInput, RouteResponse } from './api/route-types.ts'
import { onAbort } from './when-aborted.ts'

const PUT_ROUTE = 'PUT /v1/kv/:keyspace/:key'
const DELETE_ROUTE = 'DELETE /v1/kv/:keyspace/:key'
const MERGED_ROUTE = 'POST /v1/kv/:keyspace/writes'

/** More calls are sent in several requests, so that client, agent and replicas work in parallel. */
const MAX_MERGED_WRITES = 64
/**
 * A write with a longer key or value is sent alone. Even if JSON escapes every character, a merged
 * request thus stays below the agent's limit of 1 MiB.
 */
const MAX_MERGED_KEY_CHARS = 512
const MAX_MERGED_VALUE_LENGTH = 2048
/** With this many requests in flight, a write waits `BUSY_DELAY_MS` for others to join it. */
const BUSY_REQUEST_COUNT = 4
const BUSY_DELAY_MS = 1
/** The statuses with which a proxy rejects merged requests as such. */
const UNSUPPORTED_STATUSES: readonly number[] = [403, 404, 405, 413]
/** How long to send writes one by one after that. The proxy may be changed in the meantime. */
const UNSUPPORTED_PAUSE_MS = 60_000
/** The time that an agent may need to respond after a write has timed out there. */
const RESPONSE_MARGIN_MS = 1000

type WriteResponse = RouteResponse<typeof PUT_ROUTE>
type WireWrite = RouteInput<typeof MERGED_ROUTE>['body']['writes'][number]

export interface RowWrite {
  /** The keyspace and the query parameters. Writes are merged if these differ only in `seen`. */
  readonly query: Omit<RouteInput<typeof DELETE_ROUTE>, 'key'>
  readonly key: string
  /** null deletes the row. */
  readonly value: string | Uint8Array | null
  readonly signal: AbortSignal | undefined
}

interface Call {
  readonly write: RowWrite
  readonly resolve: (response: WriteResponse) => void
  readonly reject: (error: unknown) => void
}

export class WriteBatcher {
  private readonly requests: Pick<AgentRequests, 'callAny' | 'timeout'>
  /** The calls that are not sent yet, by their query; bounded by the waiting callers. */
  private readonly queues = new Map<string, Call[]>()
  private requestsInFlight = 0
  private pausedUntil = -Infinity

  constructor(requests: Pick<AgentRequests, 'callAny' | 'timeout'>) {
    this.requests = requests
  }

  /** Writes or deletes a row. Rejects with the signal's reason as soon as it aborts. */
  async write(write: RowWrite): Promise<WriteResponse> {
    const { query, key, value, signal } = write
    signal?.throwIfAborted()
    if (!this.canMerge(write)) return this.sendAlone(write)
    validatePathParams(PUT_ROUTE, { keyspace: query.keyspace, key })
    // The caller may reuse its buffer before the request is sent.
    const queued = value instanceof Uint8Array ? { ...write, value: new Uint8Array(value) } : write
    let unsubscribe: (() => void) | undefined
    try {
      return await new Promise((resolve, reject) => {
        const call: Call = { write: queued, resolve, reject }
        unsubscribe = signal && onAbort(signal, () => call.reject(signal.reason))
        this.enqueue(call)
      })
    } finally {
      unsubscribe?.()
    }
  }

  private canMerge(write: RowWrite): boolean {
    // The response waits for the slowest write. If the client gave up before the agent does, one
    // slow write would fail all others.
    const { timeout: clientTimeoutMs = Infinity } = this.requests
    const agentTimeoutMs = Number(write.query.timeout ?? DEFAULT_ROW_TIMEOUT_MS)
    if (clientTimeoutMs < agentTimeoutMs + RESPONSE_MARGIN_MS) return false
    return isSmall(write) && performance.now() >= this.pausedUntil
  }

  private enqueue(call: Call): void {
    const { keyspace, level, timeout, fence } = call.write.query
    const group = JSON.stringify([keyspace, level, timeout, fence].map(String))
    const queue = this.queues.get(group)
    if (queue !== undefined) return void queue.push(call)
    const calls = [call]
    this.queues.set(group, calls)
    const isBusy = this.requestsInFlight >= BUSY_REQUEST_COUNT
    void (isBusy ? sleep(BUSY_DELAY_MS) : nextTick()).then(() => {
      this.queues.delete(group)
      for (let from = 0; from < calls.length; from += MAX_MERGED_WRITES)
        void this.send(calls.slice(from, from + MAX_MERGED_WRITES).filter(isWaiting))
    })
  }

  /** Settles every call. */
  private async send(calls: readonly Call[]): Promise<void> {
    const [first] = calls
    this.requestsInFlight++
    try {
      if (calls.length > 1) await this.sendMerged(calls)
      else if (first !== undefined) first.resolve(await this.sendAlone(first.write))
    } catch (error) {
      // After a status from 400 to 499 nothing was written, and each call can get its own response.
      const status = calls.length > 1 && error instanceof ClientError ? error.status : 0
      if (UNSUPPORTED_STATUSES.includes(status))
        this.pausedUntil = performance.now() + UNSUPPORTED_PAUSE_MS
      for (const call of calls)
        if (status >= 400 && status < 500) this.resendAlone(call)
        else call.reject(error)
    } finally {
      this.requestsInFlight--
    }
  }

  private async sendMerged(calls: readonly Call[]): Promise<void> {
    let sent = calls
    // After a failover, the writes that were aborted in the meantime are left out.
    const getBody = (): RouteInput<typeof MERGED_ROUTE>['body'] => {
      sent = sent.filter(isWaiting)
      if (sent.length === 0) throw new Error('all writes of the request were aborted')
      return { writes: sent.map(({ write }) => toWireWrite(write)) }
    }
    // The last call has the latest `seen`.
    const query = calls.reduce((_, call) => call).write.query
    const input = { ...query, body: { writes: [] } }
    const { results } = await this.requests.callAny(MERGED_ROUTE, input, { getBody })
    if (results.length !== sent.length) {
      const message = `The agent sent ${results.length} results for ${sent.length} writes.`
      throw new ClientError({ code: 'answer.strange', message })
    }
    results.forEach((result, index) => {
      const call = sent[index]
      if (call === undefined) return
      if (!('status' in result)) return call.resolve(result)
      const error = toClientError(result, result.status)
      // The agent did not execute this write, so it can fail over.
      if (isAgentLocalError(error)) this.resendAlone(call)
      else call.reject(error)
    })
  }

  private resendAlone({ write, resolve, reject }: Call): void {
    this.sendAlone(write).then(resolve, reject)
  }

  private async sendAlone({ query, key, value, signal }: RowWrite): Promise<WriteResponse> {
    signal?.throwIfAborted()
    return value === null
      ? this.requests.callAny(DELETE_ROUTE, { ...query, key }, { signal })
      : this.requests.callAny(PUT_ROUTE, { ...query, key, body: value }, { signal })
  }
}

/** JavaScript callers may pass keys of other types. Those are checked when sent alone. */
function isSmall({ key, value }: RowWrite): boolean {
  const isShortKey = typeof key === 'string' && key.length <= MAX_MERGED_KEY_CHARS
  return isShortKey && (value?.length ?? 0) <= MAX_MERGED_VALUE_LENGTH
}

function isWaiting({ write }: Call): boolean {
  return write.signal?.aborted !== true
}

function toWireWrite({ key, value }: RowWrite): WireWrite {
  if (value === null) return { key, delete: true }
  if (typeof value === 'string') return { key, value }
  return { key, value: Buffer.from(value).toString('base64'), encoding: 'base64' }
}
