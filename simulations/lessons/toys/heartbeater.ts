/**
 * The simplest failure detector: every node sends heartbeats to all others, and a node that was silent for too long counts
 * as down until its next heartbeat.
 */
import type { Address, Millis } from '../../../src/base/machine.ts'
import { Toy, type ToyContext, type Words } from './toy.ts'

export interface Opinion {
  readonly kind: 'up' | 'down'
  readonly peer: Address
}

export interface HeartbeatSettings {
  readonly period: Millis
  readonly timeout: Millis
}

// ANCHOR: heartbeater
export class Heartbeater extends Toy<Opinion> {
  private readonly settings: HeartbeatSettings
  /** When the last heartbeat of each peer arrived; bounded by the peers. */
  private readonly heard = new Map<Address, Millis>()
  /** The peers that are considered down; bounded by the peers. */
  private readonly down = new Set<Address>()
  private nextBeat: Millis

  constructor(settings: HeartbeatSettings, { peers, random, now }: ToyContext) {
    super()
    this.settings = settings
    for (const peer of peers) this.heard.set(peer, now)
    this.nextBeat = now + random.between(0, settings.period)
    this.wakeAt = this.nextBeat
  }

  protected onMessage(from: Address, _words: Words, now: Millis): void {
    this.heard.set(from, now)
    if (this.down.delete(from)) this.emit({ kind: 'up', peer: from })
  }

  protected due(now: Millis): void {
    if (now >= this.nextBeat) {
      for (const peer of this.heard.keys()) this.send(peer, 'alive')
      this.nextBeat += this.settings.period
    }
    this.wakeAt = this.nextBeat
    for (const [peer, last] of this.heard)
      this.checkDeadline(peer, last + this.settings.timeout, now)
  }

  private checkDeadline(peer: Address, deadline: Millis, now: Millis): void {
    if (this.down.has(peer)) return
    if (now < deadline) this.wakeAt = Math.min(this.wakeAt, deadline)
    else {
      this.down.add(peer)
      this.emit({ kind: 'down', peer })
    }
  }
}
// ANCHOR_END: heartbeater
