/**
 * A replicated value. A client writes to all replicas and waits for W acks, then reads from all and
 * takes the newest of the first R responses. The class plays both roles.
 */
import { NEVER, type Address, type Millis } from '../../../src/base/machine.ts'
import { Toy, type ToyContext, type Words } from './toy.ts'

export interface Read {
  readonly kind: 'read'
  readonly stale: boolean
  /** The time until R replicas had responded. */
  readonly took: Millis
}

export interface QuorumSettings {
  readonly write: number
  readonly read: number
  /** The time from the acknowledged write to the read. */
  readonly gap: Millis
}

// ANCHOR: keeper
export class QuorumNode extends Toy<Read> {
  private readonly settings: QuorumSettings
  /** The replicas, for a client; bounded by the cluster. */
  private readonly peers: readonly Address[]
  private version = 0
  private phase: 'idle' | 'writes' | 'reads' = 'idle'
  private responses = 0
  private newestRead = 0
  private readStartedAt: Millis = 0

  constructor(settings: QuorumSettings, { peers }: ToyContext) {
    super()
    this.settings = settings
    this.peers = peers
  }

  protected override onCommand([word]: Words): void {
    if (word !== 'write') return
    this.version++
    this.phase = 'writes'
    this.responses = 0
    for (const peer of this.peers) this.send(peer, 'put', this.version)
  }

  protected onMessage(from: Address, [word, first, second]: Words, now: Millis): void {
    const version = Number(first)
    const round = Number(second)
    if (word === 'put') {
      this.version = Math.max(this.version, version)
      this.send(from, 'ok', version)
    }
    if (word === 'get') this.send(from, 'has', this.version, version)
    if (word === 'ok' && version === this.version) this.handleWriteAck(now)
    if (word === 'has' && round === this.version) this.handleReadReply(version, now)
  }

  private handleWriteAck(now: Millis): void {
    if (this.phase !== 'writes' || ++this.responses < this.settings.write) return
    this.phase = 'idle'
    this.wakeAt = now + this.settings.gap
  }

  protected due(now: Millis): void {
    this.wakeAt = NEVER
    this.phase = 'reads'
    this.responses = 0
    this.newestRead = 0
    this.readStartedAt = now
    for (const peer of this.peers) this.send(peer, 'get', this.version)
  }

  private handleReadReply(version: number, now: Millis): void {
    if (this.phase !== 'reads') return
    this.newestRead = Math.max(this.newestRead, version)
    if (++this.responses < this.settings.read) return
    this.emit({
      kind: 'read',
      stale: this.newestRead < this.version,
      took: now - this.readStartedAt,
    })
    this.phase = 'idle'
  }
}
// ANCHOR_END: keeper
