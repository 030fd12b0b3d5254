/**
 * The SWIM failure detector (Das, Gupta and Motivala, 2002): direct and indirect probes, suspicion
 * with refutation, and membership updates piggybacked on the probes.
 */
import { NEVER, type Address, type Millis } from '../../../src/base/machine.ts'
import { Part, type Start } from '../given/node.ts'

// ANCHOR: swim
export class Swim extends Part {
  protected suspicionTimeout: Millis = 5000
  private nextProbeAt: Millis
  private relayAt = NEVER

  constructor({ now, random }: Start) {
    super()
    // Keep each member's state.
    this.wakeAt = this.nextProbeAt = now + random.between(0, 1000)
  }

  /** `timeout MS` sets the suspicion timeout. Chapter 19 uses it. */
  override command([word, value]: readonly string[]): void {
    if (word === 'timeout') this.suspicionTimeout = Number(value)
  }

  override receive(_from: Address, _words: readonly string[], _now: Millis): void {
    // 2. Reply to a `ping` with an `ack`.
    // 4. An ack ends the probe of its sender, and shows that this member is up.
  }

  override due(now: Millis): void {
    // 1. Once a second, ping the next member of a shuffled list.
    if (now >= this.nextProbeAt) this.nextProbeAt = now + 1000
    // 3. Without an ack after 950 ms, declare it dead: this.tell({ kind: 'down', peer }).
    this.wakeAt = Math.min(this.nextProbeAt, this.relayAt)
  }
}
// ANCHOR_END: swim
