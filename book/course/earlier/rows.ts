/** Stores rows on three replicas. A request needs a majority that uses the coordinator's ring. */
import { NEVER, type Address, type Millis } from '../../../src/base/machine.js'
import { Part, type Start, type NodeEvent } from '../given/node.js'
import { ringAt, type Ring } from '../given/ring.js'
import { isNewer, packed, unpacked, unwritten, type Row } from '../given/row.js'
import { replicasOf, ringOf, tokenOf, type RingEntry } from '../solution/ring.js'
import { isWritten, stages, type Replicas, type Stage } from '../solution/stages.js'

const REPLICATION_FACTOR = 3
const TICK = 200
const REQUEST_TIMEOUT = 3000
const AFTER: Stage = { name: 'after', writes: ['new'], reads: 'new', copies: false }

interface Request {
  readonly isWrite: boolean
  /** The phase. A write starts with a read, which finds the highest timestamp of the key. */
  what: 'read' | 'write'
  row: Row
  readonly until: Millis
  /** Each replica's response under the current ring. */
  readonly answers: Map<Address, Row>
  isTold: boolean
}

export class Rows extends Part {
  /** The rows that this node stores, by key. */
  readonly rows = new Map<string, Row>()
  /** The ring that this node uses. Chapters 26 to 29 read it too. */
  epoch = 0
  ring!: Ring
  private posts: readonly RingEntry[][] = []
  /** A cache for the current ring. */
  private readonly keepers = new Map<string, Replicas>()
  private readonly requests = new Map<string, Request>()

  constructor(start: Start) {
    super()
    const { epoch, ring } = ringAt(start)
    this.follow(epoch, ring)
    for (const [name, text] of start.disk)
      if (name.startsWith('row ')) this.rows.set(name.slice(4), unpacked(text))
  }

  /** The replicas of a key, before the move and after it. */
  keepersOf(key: string): Replicas {
    const known = this.keepers.get(key)
    if (known !== undefined) return known
    const place = tokenOf(key)
    const [old, after] = this.posts.map((posts) => replicasOf(posts, place, REPLICATION_FACTOR))
    const found = { old: old ?? [], new: after ?? [] }
    this.keepers.set(key, found)
    return found
  }

  /** The replicas that receive a request in the current stage. */
  copiesFor(what: string, key: string): ReadonlySet<Address> {
    const keepers = this.keepersOf(key)
    return new Set(this.stageFor(what).writes.flatMap((which) => keepers[which]))
  }

  /** Whether enough replicas have responded. */
  isEnough(what: string, key: string, answered: ReadonlySet<Address>): boolean {
    return isWritten(this.stageFor(what), this.keepersOf(key), answered)
  }

  override noticed(event: NodeEvent): void {
    if (event.kind === 'ring') this.follow(event.epoch, JSON.parse(event.members) as Ring)
  }

  override command([what = '', id = '', key = '', ...words]: readonly string[], now: Millis): void {
    const request: Request = {
      isWrite: what === 'write',
      what: 'read',
      row: { key, value: words.join(' '), time: 0 },
      until: now + REQUEST_TIMEOUT,
      answers: new Map(),
      isTold: false,
    }
    this.requests.set(id, request)
    this.ask(id, request)
    this.wakeAt = Math.min(this.wakeAt, now + TICK)
  }

  override due(now: Millis): void {
    for (const [id, request] of this.requests)
      if (now >= request.until) this.end(id, request)
      else if (!request.isTold) this.ask(id, request)
    this.wakeAt = this.requests.size > 0 ? now + TICK : NEVER
  }

  override receive(from: Address, words: readonly string[], now: Millis): void {
    const [what, epoch = '', id = '', text = ''] = words
    if (this.isFenced(Number(epoch))) return this.pass('ballot', ['show', from], now)
    const row = unpacked(text)
    if (what === 'write') this.keep(row, () => this.send(from, 'ack', epoch, id, text))
    if (what === 'read')
      this.send(from, 'version', epoch, id, packed(this.rows.get(row.key) ?? unwritten(row.key)))
    if (what === 'version') this.count(from, id, 'read', row)
    if (what === 'ack') this.count(from, id, 'write', row)
  }

  /** Stores the newer version. @param then called once that is durable */
  keep(row: Row, then?: () => void): void {
    if (isNewer(row, this.rows.get(row.key))) this.rows.set(row.key, row)
    this.save(`row ${row.key}`, packed(this.rows.get(row.key)), then)
  }

  /** The epoch check: a sender with another ring is sent this one, and retries. */
  protected isFenced(epoch: number): boolean {
    return epoch !== this.epoch
  }

  private follow(epoch: number, ring: Ring): void {
    this.epoch = epoch
    this.ring = ring
    this.posts = [ring.old, ring.members].map(ringOf)
    this.keepers.clear()
    // Responses under another ring do not count.
    for (const { answers } of this.requests.values()) answers.clear()
  }

  private ask(id: string, { what, row, answers }: Request): void {
    for (const copy of this.copiesFor(what, row.key))
      if (!answers.has(copy)) this.send(copy, what, this.epoch, id, packed(row))
  }

  private count(from: Address, id: string, phase: Request['what'], answer: Row): void {
    const request = this.requests.get(id)
    if (request?.what !== phase) return
    const { what, row, answers } = request
    answers.set(from, answer)
    if (request.isTold || !this.isEnough(what, row.key, new Set(answers.keys()))) return
    const { value, time } = this.newestOf([...answers.values()])
    if (request.isWrite && what === 'read') {
      request.what = 'write'
      request.row = { ...row, time: Math.max(time, 0) + 1 }
      answers.clear()
      return this.ask(id, request)
    }
    request.isTold = true
    this.tell(what === 'read' ? { kind: 'read', id, value } : { kind: 'acked', id })
  }

  protected newestOf(answers: readonly Row[]): Row {
    return answers.reduce((a, b) => (isNewer(b, a) ? b : a))
  }

  /** The replica sets in which a request needs a majority, by the table of chapter 15. */
  private stageFor(what: string): Stage {
    const stage = stages.at(this.ring.stage) ?? AFTER
    return what === 'read' ? { ...stage, writes: [stage.reads] } : stage
  }

  /** Some replicas may have missed an acknowledged write. */
  private end(id: string, { what, row, answers, isTold }: Request): void {
    this.requests.delete(id)
    if (!isTold) return this.tell({ kind: 'failed', id })
    if (what === 'read') return
    for (const copy of this.copiesFor(what, row.key))
      if (!answers.has(copy)) this.tell({ kind: 'missed', copy, key: row.key })
  }
}
