/**
 * An in-memory replicated word store. It uses only the HTTP API of its agent, so it could equally
 * be a separate process in another language. Any store can coordinate a read or write of any word.
 * `own-data.ts` runs several.
 */
import { once } from 'node:events'
import { createServer, type Server } from 'node:http'
import * as v from 'valibot'
import { Watermarks } from './word-bounds.js'
import { containsToken, Range, computeToken, WordRing } from './word-ring.js'

const Peer = v.object({ hostId: v.string(), liveness: v.string() })
const Time = v.pipe(v.string(), v.transform(Date.parse))
const Quorum = v.object({ of: v.array(v.string()), needed: v.number() })
const Task = v.object({
  keyspace: v.string(),
  range: Range,
  source: v.nullable(Peer),
  others: v.array(Peer),
  quorums: v.array(Quorum),
  refills: v.optional(v.boolean()),
})
/** The events of `GET /v1/moves/events`. */
const CopyEvent = v.object({ move: v.string(), epoch: v.number(), tasks: v.array(Task) })
const MoveOverEvent = v.object({ move: v.string() })
const DropEvent = v.object({
  epoch: v.number(),
  ranges: v.array(v.object({ range: Range, owners: v.array(Peer) })),
})
const RepairSegment = v.object({ epoch: v.number(), range: Range, upTo: Time })
const RepairRound = v.object({
  ...RepairSegment.entries,
  round: v.string(),
  replicas: v.array(Peer),
})
/** The fields of `GET /v1/gossip` that are needed to find the other stores. */
const GossipResponse = v.object({
  members: v.array(
    v.object({
      hostId: v.string(),
      facts: v.array(v.object({ key: v.string(), text: v.optional(v.string()) })),
    }),
  ),
})
const ErrorResponse = v.object({ error: v.object({ code: v.string(), message: v.string() }) })
/** A word, the timestamp of its last write or deletion, and which of the two that was. */
const Row = v.tuple([v.string(), v.number(), v.picklist(['there', 'deleted'])])
/**
 * The rows and watermarks of a range, as exchanged between stores. `Watermarks` explains the
 * watermarks.
 */
const Rows = v.object({ promise: v.number(), floor: v.number(), rows: v.array(Row) })

type Row = v.InferOutput<typeof Row>
type Rows = v.InferOutput<typeof Rows>
type Task = v.InferOutput<typeof Task>

/** Each store gossips its URL under this key. */
const ADDRESS_METADATA_KEY = 'words'
/**
 * Worth retrying: the epoch has advanced, the agent is still catching up, or the agent's disk is
 * slow.
 */
const TRANSIENT_ERRORS = new Set(['epoch.other', 'store.failed'])
/** Limits the retries while another store has not reached an epoch yet. */
const MAX_ATTEMPTS = 20

export class WordStore {
  readonly name: string
  /** Deleted words stay as tombstones until all replicas have them. */
  private readonly rows = new Map<string, Row>()
  private readonly watermarks = new Watermarks()
  /** The fully copied ranges of each unfinished range movement. */
  private readonly copied = new Map<string, Set<string>>()
  private readonly ring = new WordRing()
  /**
   * False until the agent has accepted this store's epoch. Peer requests are rejected until then.
   */
  private isServing = false
  /** The URLs of the other stores, by host ID. */
  private readonly storeUrls = new Map<string, string>()
  private api = ''
  private server: Server | undefined

  constructor(name: string) {
    this.name = name
  }

  has(word: string): boolean {
    return this.rows.get(word)?.[2] === 'there'
  }

  get size(): number {
    return this.rows.size
  }

  /** Writes or deletes a word on a majority of its replicas. Can be called on any store. */
  async put(word: string, what: Row[2]): Promise<void> {
    await this.retryAcrossEpochs(word, async (epoch) => {
      const before = await this.readQuorum(word, epoch)
      if (before === undefined) return undefined
      // Exceed the stored timestamp, which may come from a faster clock; otherwise this write would
      // be ignored.
      const time = Math.max(Date.now(), (before?.[1] ?? 0) + 1)
      return this.writeQuorum([word, time, what], epoch)
    })
  }

  /** Reads from a majority of replicas whether a word exists. Can be called on any store. */
  async get(word: string): Promise<boolean> {
    return this.retryAcrossEpochs(word, async (epoch) => {
      const newest = await this.readQuorum(word, epoch)
      if (newest === undefined) return undefined
      if (newest === null) return false
      // Write the result back, so that later reads see it too, even if the range moves.
      return (await this.writeQuorum(newest, epoch)) && newest[2] === 'there'
    })
  }

  /**
   * Applies a write as a replica.
   * @returns false if the timestamp is at or below the write barrier
   */
  write(row: Row): boolean {
    const [word, time] = row
    const stored = this.rows.get(word)
    if (stored !== undefined && !isNewer(row, stored)) return true
    if (time <= this.watermarks.getForWord(word).promise) return false
    this.rows.set(word, row)
    return true
  }

  /** Starts serving next to an agent, and publishes this store's URL. */
  async start(api: string): Promise<void> {
    this.api = `http://${api}`
    this.isServing = false
    this.server = createServer((request, response) => {
      const body: Buffer[] = []
      request.on('data', (chunk: Buffer) => body.push(chunk))
      request.on('end', () => {
        const params = new URL(request.url ?? '', 'http://store').searchParams
        const result = this.handlePeerRequest(params, Buffer.concat(body).toString())
        response.writeHead(result === undefined ? 409 : 200).end(JSON.stringify(result))
      })
    }).unref()
    this.server.listen(0, '127.0.0.1')
    await once(this.server, 'listening')
    const address = this.server.address()
    const port = typeof address === 'object' && address !== null ? address.port : 0
    const body = `http://127.0.0.1:${port}`
    await fetch(`${this.api}/v1/facts/${ADDRESS_METADATA_KEY}`, { method: 'PUT', body })
    void this.followEvents('watch', this.server, () => this.adoptCurrentEpoch())
    void this.followEvents('moves/events?repair=true', this.server, (event, data) =>
      this.handleAgentEvent(event, data),
    )
  }

  /** Stops serving, but keeps the data. */
  stop(): void {
    this.server?.close()
    this.server = undefined
  }

  /** Handles an event stream of the agent. After a reconnect, repeated events are handled again. */
  private async followEvents(
    path: string,
    server: Server,
    operation: (event: string, data: unknown) => Promise<void>,
  ): Promise<void> {
    while (this.server === server) {
      try {
        for await (const { event, data } of readServerSentEvents(`${this.api}/v1/${path}`))
          await operation(event, data)
      } catch (error) {
        if (this.server === server) console.error(`${this.name}: ${String(error)}, trying again`)
      }
      await new Promise((resolve) => setTimeout(resolve, 500))
    }
  }

  /**
   * Adopts the current ring and reports its epoch until the agent accepts it. Range movements wait
   * for this report.
   */
  private async adoptCurrentEpoch(): Promise<void> {
    while (this.server !== undefined) {
      await this.ring.refresh(this.api)
      const { epoch } = this.ring
      if (epoch === 0) return
      const result = await fetch(`${this.api}/v1/store`, {
        method: 'PUT',
        body: JSON.stringify({ epoch }),
      })
      if (result.ok) {
        this.isServing = true
        return
      }
      const { error } = v.parse(ErrorResponse, await result.json())
      if (!TRANSIENT_ERRORS.has(error.code)) throw new Error(error.message)
      await new Promise((resolve) => setTimeout(resolve, 100))
    }
  }

  private async handleAgentEvent(event: string, data: unknown): Promise<void> {
    if (event === 'copy') await this.handleCopy(v.parse(CopyEvent, data))
    if (event === 'over') this.copied.delete(v.parse(MoveOverEvent, data).move)
    if (event === 'drop') await this.handleDrop(v.parse(DropEvent, data))
    // Run in the background, because other events can take long. The agent requests a failed round
    // again.
    if (event === 'promise') this.runRepairRound(v.parse(RepairRound, data)).catch(() => undefined)
    if (event === 'raise') this.purgeTombstones(v.parse(RepairSegment, data))
  }

  /**
   * Handles another store's request for a word or a range.
   * @returns undefined to reject the request
   */
  private handlePeerRequest(params: URLSearchParams, body: string): unknown {
    const epoch = Number(params.get('epoch'))
    const word = params.get('word')
    // A sender with a newer epoch must retry once this store has caught up.
    if (!this.isServing || epoch > this.ring.epoch) return undefined
    if (word !== null) {
      // The epoch fence. A store with asynchronous disk I/O must check it again before responding,
      // since the ring may change meanwhile.
      if (this.ring.checkEpoch(word, epoch) !== undefined) return undefined
      if (body === '') return this.rows.get(word) ?? null
      return this.write(v.parse(Row, JSON.parse(body))) ? null : undefined
    }
    const range: Range = [params.get('left') ?? '', params.get('right') ?? '']
    if (body !== '') this.merge(v.parse(Rows, JSON.parse(body)).rows)
    // Repair relies on this store accepting no older write after it has responded.
    this.watermarks.raise(range, { promise: Number(params.get('promise')) })
    return this.readRange(range)
  }

  /**
   * Retries until `operation` succeeds within one epoch and the word's replicas have not changed since.
   */
  private async retryAcrossEpochs<T>(
    word: string,
    operation: (epoch: number) => Promise<T | undefined>,
  ) {
    for (let tries = 0; tries < MAX_ATTEMPTS; tries++) {
      const { epoch } = this.ring
      const done = await operation(epoch)
      if (done !== undefined && this.ring.checkEpoch(word, epoch) === undefined) return done
      await new Promise((resolve) => setTimeout(resolve, 100))
      await this.ring.refresh(this.api)
    }
    throw new Error(`too few replicas of ${word} answer`)
  }

  /**
   * Returns the newest version among a majority of replicas, null if there is none, or undefined
   * without a quorum.
   */
  private async readQuorum(word: string, epoch: number): Promise<Row | null | undefined> {
    const reads = this.ring.findRange(word)?.reads ?? []
    const responses = await this.sendToReplicas(reads, { epoch, word })
    if (!hasMajority(reads, responses)) return undefined
    const rows = [...responses.values()].filter((row) => row !== null)
    return rows.sort((a, b) => (isNewer(a, b) ? -1 : 1))[0] ?? null
  }

  /** Writes to a majority of each replica set; there are two while the range moves. */
  private async writeQuorum(row: Row, epoch: number): Promise<true | undefined> {
    const { writes } = this.ring.findRange(row[0]) ?? { writes: [[]] }
    const acks = await this.sendToReplicas(new Set(writes.flat()), { epoch, word: row[0] }, row)
    return writes.every((set) => hasMajority(set, acks)) ? true : undefined
  }

  /** Returns the successful responses by host ID. */
  private async sendToReplicas(
    hostIds: Iterable<string>,
    what: { readonly epoch: number; readonly word: string },
    row?: Row,
  ): Promise<ReadonlyMap<string, Row | null>> {
    const responses = new Map<string, Row | null>()
    const requests = [...hostIds].map(async (hostId) => {
      const response = await this.send(hostId, { ...what, epoch: String(what.epoch) }, row)
      responses.set(hostId, v.parse(v.nullable(Row), response))
    })
    await Promise.allSettled(requests)
    return responses
  }

  private async handleCopy({ move, epoch, tasks }: v.InferOutput<typeof CopyEvent>): Promise<void> {
    let copied = 0
    const done = this.copied.get(move) ?? new Set<string>()
    this.copied.set(move, done)
    for (const task of tasks) {
      const name = [task.keyspace, ...task.range].join(' ')
      // Skip ranges finished before an interruption; a long copy might never finish if it always
      // restarted.
      if (!done.has(name)) copied += await this.copyRange(task, epoch)
      // A disk-based store must sync the rows and persist this progress here, so that neither is
      // lost.
      done.add(name)
    }
    console.log(`${this.name} copied ${copied} words of ${tasks.length} ranges`)
    await this.post(`moves/${move}/copied`)
  }

  /** @returns the number of words received */
  private async copyRange(task: Task, epoch: number): Promise<number> {
    const { range, source, others, quorums, refills } = task
    const received = new Set<string>()
    const floors = new Map<string, number>()
    const pullFrom = async ({ hostId, liveness }: v.InferOutput<typeof Peer>): Promise<void> => {
      if (liveness === 'down') return
      const from = await this.exchangeWithRetry(hostId, range, epoch).catch(() => undefined)
      if (from === undefined) return
      this.watermarks.raise(range, { promise: from.promise })
      this.merge(from.rows)
      for (const [word] of from.rows) received.add(word)
      floors.set(hostId, from.floor)
    }
    // Prefer the replica that loses the range, which has the acknowledged writes. If it does not
    // respond, merge enough other replicas to intersect every write quorum.
    if (source !== null) await pullFrom(source)
    if (floors.size === 0) {
      for (const other of others) await pullFrom(other)
      const isEnough = quorums.every(({ of, needed }) => {
        return of.filter((hostId) => floors.has(hostId)).length >= needed
      })
      // Throwing reconnects, and the agent resends the current state. The movement may then be over
      // or have another source.
      if (!isEnough) throw new Error('too few replicas are there')
    }
    if (floors.size === 0) return 0
    const floor = Math.min(...floors.values())
    // Remove old words that the sources lack: they were deleted while this node was not a replica,
    // or were rejected by all others as too late.
    for (const [word, time] of refills === true ? [] : this.readRange(range).rows)
      if (time <= floor && !received.has(word)) this.rows.delete(word)
    // Raise the floor only after all rows have arrived, because missing rows below it count as
    // deleted.
    this.watermarks.raise(range, { floor })
    return received.size
  }

  private async handleDrop({ epoch, ranges }: v.InferOutput<typeof DropEvent>): Promise<void> {
    let droppedCount = 0
    for (const { range, owners } of ranges) {
      // Reset the watermarks first: a floor without its rows would imply that they were all
      // deleted.
      this.watermarks.reset(range)
      const stored = this.readRange(range)
      if (stored.rows.length === 0) continue
      // Hand the rows to the current owners first, in case only this store has some of them.
      for (const { hostId } of owners)
        await this.exchangeWithRetry(hostId, range, epoch, { rows: stored })
      for (const row of stored.rows) {
        // Keep rows that were rewritten meanwhile, since the range may be moving back here.
        if (this.rows.get(row[0]) === row) this.rows.delete(row[0])
      }
      droppedCount += stored.rows.length
    }
    if (droppedCount > 0)
      console.log(`${this.name} dropped ${droppedCount} words that others keep now`)
    await this.post(`drops/${epoch}/dropped`)
  }

  /**
   * Merges the rows of the other replicas, and reports to the agent which replicas were reached.
   */
  private async runRepairRound({
    round,
    ...part
  }: v.InferOutput<typeof RepairRound>): Promise<void> {
    const { epoch, range, upTo, replicas } = part
    this.watermarks.raise(range, { promise: upTo })
    const reached: string[] = []
    for (const { hostId } of replicas) {
      const exchanged = this.exchange(hostId, range, epoch, { promise: upTo })
      const received = await exchanged.catch(() => undefined)
      if (received === undefined) continue
      this.merge(received.rows)
      reached.push(hostId)
    }
    // A disk-based store must sync the merged rows before reporting.
    await this.post(`repair/${round}/compared`, { reached })
  }

  /** All replicas match up to `upTo`, so older tombstones are no longer needed. */
  private purgeTombstones({ range, upTo }: v.InferOutput<typeof RepairSegment>): void {
    this.watermarks.raise(range, { floor: upTo })
    for (const [word, time, what] of this.readRange(range).rows)
      if (what === 'deleted' && time <= upTo) this.rows.delete(word)
  }

  /** Merges rows from another store; the newer version wins. */
  private merge(rows: readonly Row[]): void {
    for (const row of rows) {
      const [word, time, what] = row
      const stored = this.rows.get(word)
      if (stored !== undefined && !isNewer(row, stored)) continue
      if (time > this.watermarks.getForWord(word).floor) this.rows.set(word, row)
      // Below the floor, a live row that is missing here was deleted, so it is ignored. A tombstone
      // still deletes the older row.
      else if (what === 'deleted') this.rows.delete(word)
    }
  }

  private readRange(range: Range): Rows {
    const rows = [...this.rows.values()].filter(([word]) =>
      containsToken(range, computeToken(word)),
    )
    return { ...this.watermarks.getForRange(range), rows }
  }

  /**
   * Exchanges the rows of a range with another store, retrying until that store has reached the
   * epoch.
   */
  private async exchangeWithRetry(
    hostId: string,
    range: Range,
    epoch: number,
    what?: ExchangeOptions,
  ): Promise<Rows> {
    for (let tries = 0; tries < MAX_ATTEMPTS; tries++) {
      try {
        return await this.exchange(hostId, range, epoch, what)
      } catch (error) {
        if (!(error instanceof RetryableError)) throw error
        await new Promise((resolve) => setTimeout(resolve, 100))
      }
    }
    throw new Error(`${hostId} does not get to epoch ${epoch}`)
  }

  private async exchange(
    hostId: string,
    [left, right]: Range,
    epoch: number,
    { rows, promise = 0 }: ExchangeOptions = {},
  ): Promise<Rows> {
    const query = { left, right, promise: String(promise), epoch: String(epoch) }
    return v.parse(Rows, await this.send(hostId, query, rows))
  }

  /** @throws if the other store is unreachable or rejects the request */
  private async send(hostId: string, query: Record<string, string>, body?: unknown) {
    const url = this.storeUrls.get(hostId) ?? (await this.lookUpStoreUrl(hostId))
    const init = body === undefined ? {} : { method: 'POST', body: JSON.stringify(body) }
    const response = await fetch(`${url}?${new URLSearchParams(query).toString()}`, init).catch(
      (error: unknown) => {
        // The store may have restarted on another port.
        this.storeUrls.delete(hostId)
        throw error
      },
    )
    if (!response.ok) throw new RetryableError(`${hostId} refuses it`)
    const result: unknown = await response.json()
    return result
  }

  /** Looks up another store's URL in the gossiped metadata, and caches it. */
  private async lookUpStoreUrl(hostId: string): Promise<string> {
    const gossip = v.parse(GossipResponse, await (await fetch(`${this.api}/v1/gossip`)).json())
    const member = gossip.members.find((each) => each.hostId === hostId)
    const url = member?.facts.find(({ key }) => key === ADDRESS_METADATA_KEY)?.text
    if (url === undefined) throw new RetryableError(`nobody knows where the store of ${hostId} is`)
    this.storeUrls.set(hostId, url)
    return url
  }

  private async post(path: string, body?: unknown): Promise<void> {
    const sent = body === undefined ? {} : { body: JSON.stringify(body) }
    await fetch(`${this.api}/v1/${path}`, { method: 'POST', ...sent })
  }
}

interface ExchangeOptions {
  readonly rows?: Rows
  /** A write barrier: the other store must reject new writes up to this timestamp. */
  readonly promise?: number
}

/** The other store is not ready yet, but may accept the request soon. */
class RetryableError extends Error {}

/** A deletion wins a timestamp tie, so that all replicas keep the same version. */
function isNewer([, time, what]: Row, [, stored, was]: Row): boolean {
  return time === stored ? what === 'deleted' && was === 'there' : time > stored
}

function hasMajority(set: readonly string[], responses: ReadonlyMap<string, unknown>): boolean {
  return 2 * set.filter((hostId) => responses.has(hostId)).length > set.length
}

async function* readServerSentEvents(
  url: string,
): AsyncGenerator<{ event: string; data: unknown }> {
  const { body } = await fetch(url)
  if (body === null) return
  const reader = body.getReader()
  let text = ''
  const decoder = new TextDecoder()
  try {
    for (;;) {
      const read: { readonly value?: unknown } = await reader.read()
      if (!(read.value instanceof Uint8Array)) return
      text += decoder.decode(read.value, { stream: true })
      const blocks = text.split('\n\n')
      text = blocks.pop() ?? ''
      for (const block of blocks) {
        const [, event = '', data = ''] = /^event: (.*)\ndata: (.*)$/m.exec(block) ?? []
        if (event !== '') yield { event, data: JSON.parse(data) }
      }
    }
  } finally {
    // Close the stream before the caller reconnects, because an agent allows only a few listeners.
    await reader.cancel().catch(() => undefined)
  }
}
