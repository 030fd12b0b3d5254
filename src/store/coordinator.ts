/**
 * Reads and writes at a quorum. Both take two rounds, as in the ABD register (Attiya, Bar-Noy and
 * Dolev, 1995), so they are linearizable whatever the clocks show.
 */
import { errorMessage } from '../base/text/error-details.ts'
import { onAbort } from '../client/when-aborted.ts'
import type { MissedWriteTable } from './missed-writes.ts'
import type { PeerCall, PeerReply } from './peer-messages.ts'
import type { KeyspaceRoutes, Routing } from './routing.ts'
import type { StoreRow } from './row-storage.ts'
import type { StoreRuntime } from './runtime.ts'
import { computeKeyToken } from './token-intervals.ts'

const OPERATION_TIMEOUT_MS = 5000
const RETRY_DELAY_MS = 100
export const TIMESTAMP_DIGITS = 20

/** No quorum responded in time. A write that fails in this way may still take effect. */
export class NoQuorumError extends Error {
  override readonly name = 'NoQuorumError'
}

export class QuorumCoordinator {
  private readonly routing: Routing
  private readonly call: PeerCall
  private readonly missed: MissedWriteTable
  private readonly runtime: StoreRuntime

  constructor(routing: Routing, call: PeerCall, missed: MissedWriteTable, runtime: StoreRuntime) {
    this.routing = routing
    this.call = call
    this.missed = missed
    this.runtime = runtime
  }

  async read(keyspace: string, key: string): Promise<Uint8Array | null> {
    const token = computeKeyToken(key)
    return this.retry(keyspace, async (table, signal) => {
      const { newest, isUnanimous } = await this.readQuorum(table, token, key, signal)
      if (newest === undefined) return null
      const isSettled = isUnanimous && table.find(token).writes.length === 1
      if (!isSettled) await this.writeQuorums(table, newest, signal)
      return newest.value
    })
  }

  async write(keyspace: string, key: string, value: Uint8Array | null): Promise<void> {
    const token = computeKeyToken(key)
    // Retries keep the version. With a new one, the write could take effect twice.
    let version: string | undefined
    return this.retry(keyspace, async (table, signal) => {
      version ??= createVersionAfter(
        (await this.readQuorum(table, token, key, signal)).newest,
        this.runtime,
      )
      await this.writeQuorums(table, { token, key, version, value }, signal)
    })
  }

  private async retry<T>(
    keyspace: string,
    attempt: (table: KeyspaceRoutes, signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    const signal = this.runtime.timeout(OPERATION_TIMEOUT_MS)
    for (;;) {
      try {
        this.routing.getHostId()
        return await attempt(this.routing.table.getKeyspace(keyspace), signal)
      } catch (cause) {
        // If the agent is unreachable, the next attempt uses the same routes.
        this.routing.refresh().catch(() => undefined)
        await this.runtime.sleep(RETRY_DELAY_MS)
        if (signal.aborted) throw new NoQuorumError(`No quorum: ${errorMessage(cause)}.`, { cause })
      }
    }
  }

  private async readQuorum(table: KeyspaceRoutes, token: bigint, key: string, signal: AbortSignal) {
    const { epoch, label: keyspace } = table
    const replies = await gatherMajorities([table.find(token).reads], signal, (to) =>
      this.call({ kind: 'read', to, epoch, keyspace, token, key }, signal),
    )
    const [newest] = replies
      .flatMap(({ rows = [] }) => rows)
      .sort((a, b) => (a.version > b.version ? -1 : 1))
    return {
      newest,
      isUnanimous: replies.every(({ rows }) => rows?.[0]?.version === newest?.version),
    }
  }

  private async writeQuorums(
    table: KeyspaceRoutes,
    row: StoreRow,
    signal: AbortSignal,
  ): Promise<void> {
    const { epoch, label: keyspace } = table
    const calls = new Map<string, Promise<PeerReply>>()
    try {
      await gatherMajorities(table.find(row.token).writes, signal, (to) => {
        const reply = this.call({ kind: 'write', to, epoch, keyspace, rows: [row] }, signal)
        calls.set(to, reply)
        return reply
      })
    } finally {
      // Only now do the other replicas have the row, so that one that failed can fetch it.
      for (const [hostId, reply] of calls)
        reply.catch(() => this.missed.add(hostId, keyspace, { first: row.token, last: row.token }))
    }
  }
}

/**
 * Calls every replica. Settles as soon as a majority of each set has replied, or no longer can. It
 * watches the signal itself, because local storage does not.
 */
function gatherMajorities(
  sets: readonly (readonly string[])[],
  signal: AbortSignal,
  call: (hostId: string) => Promise<PeerReply>,
): Promise<PeerReply[]> {
  const replies = new Map<string, PeerReply>()
  const failed = new Set<string>()
  const hasMajorities = (counts: (hostId: string) => boolean): boolean =>
    sets.every((set) => 2 * set.filter(counts).length > set.length)
  let unsubscribe: (() => void) | undefined
  return new Promise<PeerReply[]>((resolve, reject) => {
    signal.throwIfAborted()
    unsubscribe = onAbort(signal, () => reject(new Error('too few replicas responded in time')))
    if (!hasMajorities(() => true)) reject(new Error('the key has no replicas'))
    for (const hostId of new Set(sets.flat()))
      call(hostId).then(
        (reply) => {
          replies.set(hostId, reply)
          if (hasMajorities((each) => replies.has(each))) resolve([...replies.values()])
        },
        (error: unknown) => {
          failed.add(hostId)
          if (!hasMajorities((each) => !failed.has(each)))
            reject(new Error(errorMessage(error), { cause: error }))
        },
      )
  }).finally(() => unsubscribe?.())
}

/** A version is a time in milliseconds, and a random suffix that orders concurrent writes. */
function createVersionAfter(row: StoreRow | undefined, runtime: StoreRuntime): string {
  const previous = Number(row?.version.slice(0, TIMESTAMP_DIGITS) ?? 0)
  const time = Math.max(runtime.wallTime(), previous + 1)
  return `${String(time).padStart(TIMESTAMP_DIGITS, '0')}-${runtime.randomUuid()}`
}
