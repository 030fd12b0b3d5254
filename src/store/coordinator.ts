/**
 * Reads and writes at a quorum. Both take two rounds, as in the ABD register (Attiya, Bar-Noy and
 * Dolev, 1995), so they are linearizable whatever the clocks show.
 */
import { randomUUID } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { errorMessage } from '../base/error-details.js'
import type { PeerReply, PeerRequest } from './peer-messages.js'
import type { StoreRoutes, Routing } from './routing.js'
import type { StoreRow } from './row-storage.js'
import { computeKeyToken } from './token-intervals.js'

const OPERATION_TIMEOUT_MS = 5000
const RETRY_DELAY_MS = 100
const TIMESTAMP_DIGITS = 20

/** Sends a request to a store, and rejects unless it was served. */
export type PeerCall = (
  request: PeerRequest,
  address: string | undefined,
  signal: AbortSignal,
) => Promise<PeerReply>

/** No quorum responded in time. A write that fails in this way may still take effect. */
export class NoQuorumError extends Error {
  override readonly name = 'NoQuorumError'
}

export class QuorumCoordinator {
  private readonly routing: Routing
  private readonly call: PeerCall

  constructor(routing: Routing, call: PeerCall) {
    this.routing = routing
    this.call = call
  }

  async read(key: string): Promise<Uint8Array | null> {
    const token = computeKeyToken(key)
    return this.retry(async (table, signal) => {
      const { newest, isUnanimous } = await this.readQuorum(table, token, key, signal)
      if (newest === undefined) return null
      const isSettled = isUnanimous && table.find(token).writes.length === 1
      if (!isSettled) await this.writeQuorums(table, newest, signal)
      return newest.value
    })
  }

  async write(key: string, value: Uint8Array | null): Promise<void> {
    const token = computeKeyToken(key)
    // Retries keep the version. With a new one, the write could take effect twice.
    let version: string | undefined
    return this.retry(async (table, signal) => {
      version ??= createVersionAfter((await this.readQuorum(table, token, key, signal)).newest)
      await this.writeQuorums(table, { token, key, version, value }, signal)
    })
  }

  private async retry<T>(
    attempt: (table: StoreRoutes, signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    const signal = AbortSignal.timeout(OPERATION_TIMEOUT_MS)
    for (;;) {
      try {
        if (this.routing.servingHostId === undefined)
          throw new Error('the store is not serving yet')
        return await attempt(this.routing.table, signal)
      } catch (cause) {
        // If the agent is unreachable, the next attempt uses the same routes.
        this.routing.refresh().catch(() => undefined)
        await sleep(RETRY_DELAY_MS)
        if (signal.aborted) throw new NoQuorumError(`No quorum: ${errorMessage(cause)}.`, { cause })
      }
    }
  }

  private async readQuorum(table: StoreRoutes, token: bigint, key: string, signal: AbortSignal) {
    const { epoch, keyspace } = table
    const replies = await gatherMajorities([table.find(token).reads], (to) =>
      this.call({ kind: 'read', to, epoch, keyspace, token, key }, table.getAddress(to), signal),
    )
    const [newest] = replies
      .flatMap(({ rows }) => rows)
      .sort((a, b) => (a.version > b.version ? -1 : 1))
    return {
      newest,
      isUnanimous: replies.every(({ rows }) => rows[0]?.version === newest?.version),
    }
  }

  private async writeQuorums(
    table: StoreRoutes,
    row: StoreRow,
    signal: AbortSignal,
  ): Promise<void> {
    const { epoch, keyspace } = table
    await gatherMajorities(table.find(row.token).writes, (to) =>
      this.call({ kind: 'write', to, epoch, keyspace, rows: [row] }, table.getAddress(to), signal),
    )
  }
}

/** Calls every replica. Settles as soon as a majority of each set has replied, or no longer can. */
function gatherMajorities(
  sets: readonly (readonly string[])[],
  call: (hostId: string) => Promise<PeerReply>,
): Promise<PeerReply[]> {
  const replies = new Map<string, PeerReply>()
  const failed = new Set<string>()
  const hasMajorities = (counts: (hostId: string) => boolean): boolean =>
    sets.every((set) => 2 * set.filter(counts).length > set.length)
  return new Promise((resolve, reject) => {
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
  })
}

/** A version is a time in milliseconds, and a random suffix that orders concurrent writes. */
function createVersionAfter(row: StoreRow | undefined): string {
  const previous = Number(row?.version.slice(0, TIMESTAMP_DIGITS) ?? 0)
  const time = Math.max(Date.now(), previous + 1)
  return `${String(time).padStart(TIMESTAMP_DIGITS, '0')}-${randomUUID()}`
}
