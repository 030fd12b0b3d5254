/**
 * The SWIM failure detector (Das, Gupta and Motivala, 2002): direct and indirect probes, suspicion
 * with refutation, and membership updates piggybacked on the probes.
 */
import { NEVER, type Address, type Millis } from '../../../src/base/machine.ts'
import type { Random } from '../../../src/base/random.ts'
import { Part, type Start } from '../given/node.ts'

const ALIVE = 0
const SUSPECT = 1
const DEAD = 2
/** An unknown member counts as dead in incarnation -1, so that any update supersedes it. */
const UNKNOWN = DEAD - 3
/** How often a node sends each update. With fewer, about one node in a thousand misses it. */
const MAX_TRANSMISSIONS = 12
const NO_PROBE = { target: '', relayAt: NEVER, endAt: NEVER }

// ANCHOR: swim
export class Swim extends Part {
  protected readonly self: Address
  private readonly random: Random
  /** Each member's state, as 3 * incarnation + ALIVE, SUSPECT or DEAD. The larger value wins. */
  protected readonly states = new Map<Address, number>()
  /** The remaining transmissions of the update about each member. */
  private readonly transmissionsLeft = new Map<Address, number>()
  /** When each suspect will be declared dead. */
  private readonly suspicionDeadlines = new Map<Address, Millis>()
  private suspicionTimeout: Millis = 5000
  private order: Address[] = []
  private probe = NO_PROBE
  private nextProbeAt: Millis

  constructor({ self, peers, random, now }: Start) {
    super()
    this.self = self
    this.random = random
    for (const each of [self, ...peers]) this.states.set(each, ALIVE)
    this.wakeAt = this.nextProbeAt = now + random.between(0, 1000)
  }

  /** `timeout MS` sets the suspicion timeout. Chapter 19 uses it. */
  override command([word, value]: readonly string[]): void {
    if (word === 'timeout') this.suspicionTimeout = Number(value)
  }

  override receive(from: Address, words: readonly string[], now: Millis): void {
    const [word, subject = '', origin = '', ...updates] = words
    for (const item of updates) {
      const [member = '', reported] = item.split('=')
      this.applyUpdate(member, Number(reported), now)
    }
    if (word === 'ping') this.sendWithUpdates(from, 'ack', this.self, origin)
    if (word === 'relay') this.sendWithUpdates(subject, 'ping', subject, from)
    if (word === 'ack' && origin !== this.self) this.sendWithUpdates(origin, 'ack', subject, origin)
    if (word === 'ack' && origin === this.self && subject === this.probe.target)
      this.probe = NO_PROBE
  }

  // ANCHOR: due
  override due(now: Millis): void {
    if (now >= this.probe.endAt) this.suspectTarget(now)
    if (now >= this.probe.relayAt) this.probeIndirectly()
    if (now >= this.nextProbeAt) this.ping(now)
    for (const [suspect, end] of this.suspicionDeadlines)
      if (now >= end) this.applyUpdate(suspect, (this.states.get(suspect) ?? 0) + 1, now)
    this.wakeAt = Math.min(
      this.nextProbeAt,
      this.probe.relayAt,
      this.probe.endAt,
      ...this.suspicionDeadlines.values(),
    )
  }
  // ANCHOR_END: due

  private ping(now: Millis): void {
    this.nextProbeAt = now + 1000
    if (this.order.length === 0) {
      this.order = [...this.states.keys()].filter((each) => each !== this.self)
      this.random.shuffle(this.order)
    }
    const target = this.order.pop()
    if (target === undefined) return
    this.probe = { target, relayAt: now + 300, endAt: now + 950 }
    this.sendWithUpdates(target, 'ping', target, this.self)
  }

  private probeIndirectly(): void {
    const { target } = this.probe
    this.probe = { ...this.probe, relayAt: NEVER }
    const candidates = [...this.states.keys()].filter(
      (each) => each !== this.self && each !== target,
    )
    for (const relay of this.random.sample(candidates, 3))
      this.sendWithUpdates(relay, 'relay', target, this.self)
  }

  private suspectTarget(now: Millis): void {
    const { target } = this.probe
    this.probe = NO_PROBE
    const state = this.states.get(target) ?? DEAD
    if (state % 3 === ALIVE) this.applyUpdate(target, state + SUSPECT, now)
  }

  protected applyUpdate(member: Address, reported: number, now: Millis): void {
    const before = this.states.get(member) ?? UNKNOWN
    // A node refutes every report that it is suspect or dead, with a higher incarnation.
    const mustRefute = member === this.self && reported % 3 !== ALIVE
    if (reported <= before && !mustRefute) return
    const state = mustRefute ? Math.max(before, reported - (reported % 3) + 3) : reported
    this.states.set(member, state)
    this.transmissionsLeft.set(member, MAX_TRANSMISSIONS)
    this.suspicionDeadlines.delete(member)
    if (state % 3 === SUSPECT) this.suspicionDeadlines.set(member, now + this.suspicionTimeout)
    const wasUp = (before + 3) % 3 !== DEAD
    const isUp = state % 3 !== DEAD
    if (wasUp !== isUp) this.tell({ kind: isUp ? 'up' : 'down', peer: member })
    this.wakeAt = Math.min(this.wakeAt, this.suspicionDeadlines.get(member) ?? NEVER)
  }

  /** The members whose state is sent even after their updates have expired. */
  protected listAlwaysIncluded(to: Address): Address[] {
    // A recipient can refute only what it hears of.
    const isSuspectOrDead = (this.states.get(to) ?? ALIVE) % 3 !== ALIVE
    return isSuspectOrDead ? [this.self, to] : [this.self]
  }

  /** Sends a message, and piggybacks the least-sent updates on it. */
  private sendWithUpdates(to: Address, ...words: readonly string[]): void {
    const selected = [...this.transmissionsLeft].sort(([, a], [, b]) => b - a).slice(0, 6)
    for (const [member, remaining] of selected)
      if (remaining === 1) this.transmissionsLeft.delete(member)
      else this.transmissionsLeft.set(member, remaining - 1)
    const included = new Set([...this.listAlwaysIncluded(to), ...selected.map(([each]) => each)])
    this.send(
      to,
      ...words,
      ...[...included].map((each) => `${each}=${this.states.get(each) ?? ALIVE}`),
    )
  }
}
// ANCHOR_END: swim
