/**
 * Runs a state machine in real time: passes it inputs with the current time, performs its effects
 * in order, and keeps one timer for its next deadline. After a process pause, pending socket input
 * is read before deadlines fire.
 */
import { forAll } from '../base/for-all.js'
import { NEVER, type Address, type Channel, type Effect } from '../base/machine.js'
import type { Ending, Hold, Machine, Millis, Ticket } from '../base/machine.js'
import { LONGEST_TIMER, monotonic } from './system/clock.js'

/**
 * A timer that fires later than this indicates a pause. Datagrams that would have moved the
 * deadline may be waiting in the sockets, so they are read first.
 */
const LATE: Millis = 4
/** Limit on the event loop ticks spent reading such datagrams. One tick reads about 32. */
const TURNS = 64

/**
 * Performs a machine's effects. In an agent, messages go to `net/wires.ts`, writes to
 * `disk/store.ts`, and events to `running.ts`. A handler must not re-enter the driver
 * synchronously, except through `command`.
 */
export interface Outlets<Event> {
  send(to: Address, bytes: Uint8Array): void
  stream(to: Address, bytes: Uint8Array, hold?: Hold): void
  persist(ticket: Ticket, key: string, bytes: Uint8Array | null): void
  event(event: Event): void
}

export class Driver<Command, Event> {
  private readonly machine: Machine<Command, Event>
  private readonly outlets: Outlets<Event>
  private timer: NodeJS.Timeout | undefined
  /** The deadline for which the timer is set. */
  private armedFor: Millis = NEVER
  /** Counts datagrams and frames. If a tick leaves it unchanged, the sockets are empty. */
  private heard = 0
  /** True while pending datagrams are read ahead of an overdue deadline. */
  private yielding = false
  /** While true, the effects of further commands are deferred to keep their order. */
  private performing = false
  private stopped = false
  /** The deferred effects. Bounded: one entry per re-entrant command. */
  private waiting: (readonly Effect<Event>[])[] = []

  constructor(machine: Machine<Command, Event>, outlets: Outlets<Event>) {
    this.machine = machine
    this.outlets = outlets
  }

  receive(from: Address, bytes: Uint8Array, via: Channel): void {
    if (this.stopped) return
    this.heard++
    this.perform(this.machine.receive(from, bytes, via, monotonic()))
  }

  /**
   * Runs a command and performs its effects. They are also returned, so that the caller can detect
   * a rejection.
   */
  command(command: Command): readonly Effect<Event>[] {
    if (this.stopped) return []
    const effects = this.machine.command(command, monotonic())
    this.perform(effects)
    return effects
  }

  stored(ticket: Ticket, ok: boolean): void {
    if (!this.stopped) this.perform(this.machine.stored(ticket, ok, monotonic()))
  }

  closed(peer: Address, why: Ending): void {
    if (!this.stopped) this.perform(this.machine.closed(peer, why, monotonic()))
  }

  /** Cancels the timer and ignores all further input. */
  stop(): void {
    this.stopped = true
    clearTimeout(this.timer)
  }

  private perform(effects: readonly Effect<Event>[]): void {
    if (this.performing) {
      this.waiting.push(effects)
      return
    }
    this.performing = true
    try {
      this.performAll(effects)
      for (let more = this.waiting.shift(); more !== undefined; more = this.waiting.shift()) {
        this.performAll(more)
      }
    } finally {
      this.performing = false
      this.arm()
    }
  }

  private performAll(effects: readonly Effect<Event>[]): void {
    forAll(effects, (effect) => {
      switch (effect.kind) {
        case 'send':
          this.outlets.send(effect.to, effect.bytes)
          break
        case 'stream':
          this.outlets.stream(effect.to, effect.bytes, effect.hold)
          break
        case 'persist':
          this.outlets.persist(effect.ticket, effect.key, effect.bytes)
          break
        case 'event':
          this.outlets.event(effect.event)
      }
    })
  }

  /**
   * If the deadline moved later, the timer is left alone: firing early is cheaper than resetting
   * it.
   */
  private arm(): void {
    const at = this.machine.wakeAt
    if (this.yielding || this.stopped || at >= this.armedFor) return
    clearTimeout(this.timer)
    this.armedFor = at
    const wait = Math.ceil(at - monotonic())
    this.timer = setTimeout(this.ring, Math.min(Math.max(wait, 1), LONGEST_TIMER))
  }

  private readonly ring = (): void => {
    this.armedFor = NEVER
    const late = monotonic() - this.machine.wakeAt
    if (late < 0) this.arm()
    else if (late > LATE) this.yieldTurn(TURNS)
    else this.wake()
  }

  private yieldTurn(turns: number): void {
    const heard = this.heard
    this.yielding = true
    setImmediate(() => {
      if (this.heard !== heard && turns > 1) {
        this.yieldTurn(turns - 1)
        return
      }
      this.yielding = false
      this.wake()
    })
  }

  private wake(): void {
    if (!this.stopped) this.perform(this.machine.wake(monotonic()))
  }
}
