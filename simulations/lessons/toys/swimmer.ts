/**
 * A minimal SWIM: a node probes one member per period, falls back to indirect probes, suspects a
 * member before declaring it dead, and piggybacks updates on every message. A member's state is one
 * number that only grows: three times its incarnation, plus 0, 1 or 2 for alive, suspect or dead.
 */
import { NEVER, type Address, type Millis } from '../../../src/base/machine.ts'
import type { Random } from '../../../src/base/random.ts'
import { Toy, type ToyContext, type Words } from './toy.ts'

export interface Verdict {
  readonly kind: 'dead'
  readonly peer: Address
  readonly incarnation: number
  /** Whether this node declared the peer dead itself, rather than learning it by gossip. */
  readonly own: boolean
}

export interface SwimSettings {
  readonly period: Millis
  readonly timeout: Millis
  /** The number of indirect probes. */
  readonly relays: number
  /** The time that a suspect has to refute; 0 declares it dead at once. */
  readonly suspicion: Millis
}

const SUSPECT = 1
const DEAD = 2
/** The number of messages that carry each update. */
const RIDES = 8
const UPDATES_PER_MESSAGE = 6

export class Swimmer extends Toy<Verdict> {
  private readonly settings: SwimSettings
  private readonly self: Address
  private readonly random: Random
  /** The state of each member; bounded by the members. */
  private readonly states = new Map<Address, number>()
  /** The remaining transmissions of each member's update; bounded by the members. */
  private readonly updates = new Map<Address, number>()
  /** When each suspicion expires; bounded by the members. */
  private readonly suspectUntil = new Map<Address, Millis>()
  /** The members still to probe, in random order; filled again when it is empty. Bounded by the members. */
  private order: Address[] = []
  private probe = { target: '', relayAt: NEVER, endAt: NEVER }
  private nextProbe: Millis

  constructor(settings: SwimSettings, { self, peers, random, now }: ToyContext) {
    super()
    this.settings = settings
    this.self = self
    this.random = random
    for (const member of [self, ...peers]) this.states.set(member, 0)
    this.nextProbe = now + random.between(0, settings.period)
    this.wakeAt = this.nextProbe
  }

  // ANCHOR: swim-hear
  protected onMessage(
    from: Address,
    [word, subject = '', origin = '', ...updates]: Words,
    now: Millis,
  ): void {
    for (const item of updates) this.learn(item, now)
    if (word === 'ping') this.tell(from, 'ack', this.self, origin)
    if (word === 'relay') this.tell(subject, 'ping', subject, from)
    if (word === 'ack' && origin !== this.self) this.tell(origin, 'ack', subject, origin)
    if (word === 'ack' && origin === this.self && subject === this.probe.target) this.endProbe()
  }
  // ANCHOR_END: swim-hear

  protected due(now: Millis): void {
    if (now >= this.probe.endAt) this.suspectTarget(now)
    if (now >= this.probe.relayAt) this.probeIndirectly()
    if (now >= this.nextProbe) this.startProbe(now)
    for (const [suspect, end] of this.suspectUntil) if (now >= end) this.declareDead(suspect)
    this.wakeAt = Math.min(
      this.nextProbe,
      this.probe.relayAt,
      this.probe.endAt,
      ...this.suspectUntil.values(),
    )
  }

  private startProbe(now: Millis): void {
    const { period, timeout } = this.settings
    this.nextProbe = now + period
    if (this.order.length === 0) this.order = this.shuffleTargets()
    const target = this.order.pop()
    if (target === undefined) return
    this.probe = { target, relayAt: now + timeout, endAt: now + period * 0.95 }
    this.tell(target, 'ping', target, this.self)
  }

  private shuffleTargets(): Address[] {
    const others = [...this.states].filter(
      ([member, state]) => member !== this.self && state % 3 !== DEAD,
    )
    const order = others.map(([member]) => member)
    this.random.shuffle(order)
    return order
  }

  private probeIndirectly(): void {
    this.probe.relayAt = NEVER
    const { target } = this.probe
    const candidates = [...this.states.keys()].filter(
      (each) => each !== this.self && each !== target,
    )
    for (const relay of this.random.sample(candidates, this.settings.relays))
      this.tell(relay, 'relay', target, this.self)
  }

  private endProbe(): void {
    this.probe = { target: '', relayAt: NEVER, endAt: NEVER }
  }

  // ANCHOR: swim-accuse
  private suspectTarget(now: Millis): void {
    const { target } = this.probe
    this.endProbe()
    const state = this.states.get(target) ?? 0
    if (state % 3 !== 0) return
    if (this.settings.suspicion === 0) this.declareDead(target)
    else this.setState(target, state + SUSPECT, now)
  }

  private declareDead(suspect: Address): void {
    const state = this.states.get(suspect) ?? 0
    this.emit({ kind: 'dead', peer: suspect, incarnation: Math.floor(state / 3), own: true })
    this.setState(suspect, state - (state % 3) + DEAD, NEVER)
  }

  private learn(item: string, now: Millis): void {
    const [member = '', claim] = item.split('=')
    const state = Number(claim)
    if (state <= (this.states.get(member) ?? NEVER)) return
    if (state % 3 === DEAD && member !== this.self) {
      this.emit({ kind: 'dead', peer: member, incarnation: Math.floor(state / 3), own: false })
    }
    const alive = state - (state % 3) + 3
    // A node refutes a suspicion of itself with a higher incarnation.
    this.setState(member, member === this.self && state % 3 > 0 ? alive : state, now)
  }
  // ANCHOR_END: swim-accuse

  private setState(member: Address, state: number, now: Millis): void {
    this.states.set(member, state)
    this.updates.set(member, RIDES)
    if (state % 3 === SUSPECT) this.suspectUntil.set(member, now + this.settings.suspicion)
    else this.suspectUntil.delete(member)
    this.wakeAt = Math.min(this.wakeAt, this.suspectUntil.get(member) ?? NEVER)
  }

  private tell(to: Address, ...words: string[]): void {
    const piggybacked = [...this.updates]
      .sort(([, a], [, b]) => b - a)
      .slice(0, UPDATES_PER_MESSAGE)
    for (const [member, remaining] of piggybacked) {
      if (remaining === 1) this.updates.delete(member)
      else this.updates.set(member, remaining - 1)
    }
    this.send(
      to,
      ...words,
      ...piggybacked.map(([member]) => `${member}=${this.states.get(member) ?? 0}`),
    )
  }
}
