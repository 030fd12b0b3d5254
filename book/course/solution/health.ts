/**
 * Phi accrual and local health around SWIM. SWIM only raises suspicions, and phi decides how long
 * each suspect may stay silent. While this node receives nothing, the clock of both stops.
 */
import type { Address, Millis } from '../../../src/base/machine.ts'
import { Part, type NodeEvent, type Start } from '../given/node.ts'

// ANCHOR: health
/** A suspect is marked down when its phi reaches this value. */
const THRESHOLD = 8
/** The estimate for a member without recent silences. Its phi reaches 8 after 5.5 seconds. */
const BASE_ESTIMATE_MS = 300
/** How long a silence is remembered after its end. */
const WINDOW_MS = 60_000
/** The share of each remembered silence that is added to the estimate. */
const HISTORY_WEIGHT = 1 / 30
/** A longer silence is an outage, and is not learned. */
const MAX_LEARNED_MS = 20_000

/** The node assumes that it is isolated after receiving nothing for this long. */
const ISOLATION_TIMEOUT_MS = 3000
/** The longest time for which the clock stops. After that, the other nodes are presumed dead. */
const MAX_ISOLATION_MS = 20_000
/** How long the clock stays stopped after an isolation, so that refutations can arrive. */
const REFUTATION_GRACE_MS = 3000
/** A node that receives nothing calls a member this often. The reply prevents an isolation. */
const CALL_INTERVAL_MS = 2000

interface Suspect {
  readonly since: Millis
  readonly estimate: Millis
}

interface Silence {
  readonly duration: Millis
  readonly endedAt: Millis
}

export class PhiAccrual {
  private readonly suspects = new Map<Address, Suspect>()
  /** When the phi of each suspect reaches the threshold. One that is down has no deadline. */
  private readonly deadlines = new Map<Address, Millis>()
  private readonly history = new Map<Address, Silence[]>()

  get wakeAt(): Millis {
    return Math.min(...this.deadlines.values())
  }

  // ANCHOR: phi
  beginSilence(peer: Address, now: Millis): void {
    const estimate = this.estimate(peer, now)
    this.suspects.set(peer, { since: now, estimate })
    this.deadlines.set(peer, now + THRESHOLD * estimate * Math.LN10)
  }

  phi(peer: Address, now: Millis): number {
    const suspect = this.suspects.get(peer)
    return suspect === undefined ? 0 : (now - suspect.since) / (suspect.estimate * Math.LN10)
  }

  protected estimate(peer: Address, now: Millis): Millis {
    const total = this.listRecent(peer, now).reduce((sum, { duration }) => sum + duration, 0)
    return BASE_ESTIMATE_MS + HISTORY_WEIGHT * total
  }
  // ANCHOR_END: phi

  /** Returns whether to emit `up`: the peer was marked down, or is new. */
  endSilence(peer: Address, now: Millis): boolean {
    const suspect = this.suspects.get(peer)
    if (suspect !== undefined) this.learn(peer, now - suspect.since, now)
    this.suspects.delete(peer)
    return !this.deadlines.delete(peer)
  }

  /** Returns the suspects whose phi has reached the threshold, each once per silence. */
  takeOverdue(now: Millis): Address[] {
    const overdue = [...this.deadlines].filter(([, at]) => now >= at).map(([peer]) => peer)
    for (const peer of overdue) this.deadlines.delete(peer)
    return overdue
  }

  protected learn(peer: Address, duration: Millis, now: Millis): void {
    if (duration > MAX_LEARNED_MS) return
    this.history.set(peer, [...this.listRecent(peer, now), { duration, endedAt: now }])
  }

  protected listRecent(peer: Address, now: Millis): Silence[] {
    return this.history.get(peer)?.filter(({ endedAt }) => now - endedAt < WINDOW_MS) ?? []
  }
}

export class LocalHealth extends Part {
  protected readonly inner: Part
  protected accrual = new PhiAccrual()
  /** The total time for which the clock has been stopped. */
  protected stoppedTime = 0
  /** The clock of `inner` and `accrual`, which never goes back. */
  private time: Millis
  private lastMessageAt: Millis
  /** All known members, in the order in which to call them. */
  protected contacts: Address[]
  /** A real time, so that a node whose clock has stopped is still heard. */
  protected callAt: Millis

  constructor({ now, peers }: Start, inner: Part) {
    super()
    this.inner = inner
    this.time = this.lastMessageAt = now
    this.contacts = [...peers]
    this.callAt = now + CALL_INTERVAL_MS
    inner.send = (...message) => this.send(...message)
    inner.save = (...text) => this.save(...text)
    inner.tell = (event) => this.onInnerEvent(event)
    inner.command(['timeout', '0'], now)
    this.wakeAt = Math.min(inner.wakeAt, this.callAt)
  }

  override receive(from: Address, words: readonly string[], now: Millis): void {
    const isolated = this.isolatedTime(now)
    if (isolated > 0) this.stoppedTime += isolated + REFUTATION_GRACE_MS
    this.lastMessageAt = now
    this.callAt = now + CALL_INTERVAL_MS
    this.advanceClock(now)
    if (words[0] === 'anybody?') this.send(from, 'here')
    else if (words[0] !== 'here') this.inner.receive(from, words, this.time)
    this.putFirst(from)
    this.schedule()
  }

  override due(now: Millis): void {
    if (now >= this.callAt) return this.call(now)
    // Rounding must not put the time before the deadline, or it would be due forever.
    this.time = Math.max(this.advanceClock(now), this.deadline)
    if (this.time >= this.inner.wakeAt) this.inner.due(this.time)
    for (const peer of this.accrual.takeOverdue(this.time)) this.tell({ kind: 'down', peer })
    this.schedule()
  }

  /** `phi PEER` responds with that member's current phi. */
  override command([word, peer = '']: readonly string[], now: Millis): void {
    if (word !== 'phi') return
    this.tell({ kind: 'answer', text: String(this.accrual.phi(peer, this.advanceClock(now))) })
  }

  /** With a timeout of 0, SWIM's `down` is only a suspicion, and its `up` a refutation. */
  protected onInnerEvent(event: NodeEvent): void {
    if (event.kind === 'up') this.putFirst(event.peer)
    if (event.kind === 'down') this.accrual.beginSilence(event.peer, this.time)
    else if (event.kind !== 'up' || this.accrual.endSilence(event.peer, this.time)) this.tell(event)
  }

  /** The member goes last, and only its reply makes it the first again. */
  private call(now: Millis): void {
    const member = this.contacts.shift()
    if (member !== undefined) {
      this.send(member, 'anybody?')
      this.contacts.push(member)
    }
    this.callAt = now + CALL_INTERVAL_MS
    this.schedule()
  }

  protected putFirst(member: Address): void {
    this.contacts = [member, ...this.contacts.filter((each) => each !== member)]
  }

  // ANCHOR: isolated
  private advanceClock(now: Millis): Millis {
    return (this.time = Math.max(this.time, now - this.stoppedTime - this.isolatedTime(now)))
  }

  /** How much of the time since the last message is attributed to this node's own isolation. */
  protected isolatedTime(now: Millis): Millis {
    return Math.min(MAX_ISOLATION_MS, Math.max(0, now - this.lastMessageAt - ISOLATION_TIMEOUT_MS))
  }
  // ANCHOR_END: isolated

  /** The next deadline, on the clock that stops. */
  protected get deadline(): Millis {
    return Math.min(this.inner.wakeAt, this.accrual.wakeAt)
  }

  /** Converts the next deadline to real time, and wakes earlier for a call. */
  protected schedule(): void {
    const real = this.deadline + this.stoppedTime
    const wakeAt = this.isolatedTime(real) === 0 ? real : real + MAX_ISOLATION_MS
    this.wakeAt = Math.min(wakeAt, this.callAt)
  }
}
// ANCHOR_END: health
