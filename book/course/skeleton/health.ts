/**
 * Phi accrual and local health around SWIM. SWIM only raises suspicions, and phi decides how long
 * each suspect may stay silent. While this node receives nothing, the clock of both stops.
 */
import { NEVER, type Address, type Millis } from '../../../src/base/machine.ts'
import { Part, type NodeEvent, type Start } from '../given/node.ts'

// ANCHOR: health
class PhiAccrual {
  /** The earliest time at which a suspect's phi reaches the threshold. */
  get wakeAt(): Millis {
    return NEVER // 2.
  }

  beginSilence(_peer: Address, _now: Millis): void {
    // 2. Record the start of the silence, the estimate and the deadline.
    // 5. Take the estimate from this member's history.
  }

  /** Returns whether to emit `up`: the peer was marked down, or is new. */
  endSilence(_peer: Address, _now: Millis): boolean {
    // 3. The peer is no longer a suspect.
    // 5. Learn from the silence.
    return true
  }

  /** Returns the suspects whose phi has reached the threshold, each once per silence. */
  takeOverdue(_now: Millis): Address[] {
    return [] // 3.
  }

  phi(_peer: Address, _now: Millis): number {
    return 0 // 4.
  }
}

export class LocalHealth extends Part {
  protected readonly inner: Part
  protected readonly accrual = new PhiAccrual()
  /** The clock of `inner` and `accrual`. */
  protected time: Millis

  constructor({ now }: Start, inner: Part) {
    super()
    this.inner = inner
    this.time = now
    inner.send = (...message) => this.send(...message)
    inner.save = (...text) => this.save(...text)
    inner.tell = (event) => this.onInnerEvent(event)
    inner.command(['timeout', '0'], now)
    this.schedule()
  }

  override receive(_from: Address, _words: readonly string[], now: Millis): void {
    // 7. If this message ends an isolation, add to the stopped time.
    this.advanceClock(now)
    // 1. Forward the message to `inner`, with `this.time`.
    // 9. Handle a call or its reply yourself, and remember the sender.
    this.schedule()
  }

  override due(now: Millis): void {
    // 9. If it is time to call a member, do only that.
    this.advanceClock(now)
    // 1. Call `inner.due` if its deadline has come, and emit `down` for each overdue suspect.
    this.schedule()
  }

  /** `phi PEER` responds with that member's current phi. */
  override command([word, peer = '']: readonly string[], now: Millis): void {
    if (word !== 'phi') return
    this.advanceClock(now)
    this.tell({ kind: 'answer', text: String(this.accrual.phi(peer, this.time)) })
  }

  /** With a timeout of 0, SWIM's `down` is only a suspicion, and its `up` a refutation. */
  private onInnerEvent(event: NodeEvent): void {
    if (event.kind === 'down') this.accrual.beginSilence(event.peer, this.time)
    else if (event.kind !== 'up' || this.accrual.endSilence(event.peer, this.time)) this.tell(event)
  }

  private advanceClock(now: Millis): void {
    this.time = now // 6. Stop the clock while this node is isolated.
  }

  private schedule(): void {
    // 1. Wake at the earlier deadline of `inner` and `accrual`.
    // 8. Convert that deadline to real time.
    // 9. Wake earlier if the next call comes first.
    this.wakeAt = NEVER
  }
}
// ANCHOR_END: health
