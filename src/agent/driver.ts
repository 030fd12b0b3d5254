/**
 * Runs a state machine in real time: passes it inputs with the current time, performs its effects
 * in order, and keeps one timer for its next deadline. After a process pause, pending socket input
 * is read before deadlines fire.
 */
// oxlint-disable murmur/scoped -- public class, and an error of the machine must be fatal
import { forEachDeferringErrors } from '../base/collections/for-all.ts'
import { NEVER, type Address, type Channel, type Effect } from '../base/machine.ts'
import type { StreamCloseReason, StreamHoldMode, Machine, Millis, Ticket } from '../base/machine.ts'
import { MAX_TIMER_MS } from '../base/timers.ts'
import { monotonic } from './system/clock.ts'

/**
 * A timer that fires later than this indicates a pause. Datagrams that would have moved the
 * deadline may be waiting in the sockets, so they are read first.
 */
const STALL_THRESHOLD_MS: Millis = 4
/** Limit on the event loop ticks spent reading such datagrams. One tick reads about 32. */
const MAX_CATCH_UP_TICKS = 64

/**
 * Performs a machine's effects. In an agent, messages go to `net/transport.ts`, writes to
 * `disk/state-store.ts`, and events to `assembly.ts`. A handler must not re-enter the driver
 * synchronously, except through `command`.
 */
export interface EffectHandlers<Event> {
  send(to: Address, bytes: Uint8Array): void
  stream(to: Address, bytes: Uint8Array, hold?: StreamHoldMode): void
  persist(ticket: Ticket, key: string, bytes: Uint8Array | null): void
  event(event: Event): void
}

/** Runs a state machine in real time, on the clock of `performance.now()` plus any suspends. */
export class Driver<Command, Event> {
  private readonly machine: Machine<Command, Event>
  private readonly handlers: EffectHandlers<Event>
  private timer: NodeJS.Timeout | undefined
  /** The deadline for which the timer is set. */
  private timerDeadline: Millis = NEVER
  /** Counts datagrams and frames. If a tick leaves it unchanged, the sockets are empty. */
  private receivedCount = 0
  /** True while pending datagrams are read ahead of an overdue deadline. */
  private isCatchingUp = false
  /** While true, the effects of further commands are deferred to keep their order. */
  private isPerforming = false
  private isStopped = false
  /** The deferred effects. Bounded: one entry per re-entrant command. */
  private deferredEffects: (readonly Effect<Event>[])[] = []

  constructor(machine: Machine<Command, Event>, handlers: EffectHandlers<Event>) {
    this.machine = machine
    this.handlers = handlers
  }

  receive(from: Address, bytes: Uint8Array, via: Channel): void {
    if (this.isStopped) return
    this.receivedCount++
    this.perform(this.machine.receive(from, bytes, via, monotonic()))
  }

  /**
   * Runs a command and performs its effects. They are also returned, so that the caller can detect
   * a rejection.
   */
  command(command: Command): readonly Effect<Event>[] {
    if (this.isStopped) return []
    const effects = this.machine.command(command, monotonic())
    this.perform(effects)
    return effects
  }

  stored(ticket: Ticket, ok: boolean): void {
    if (!this.isStopped) this.perform(this.machine.stored(ticket, ok, monotonic()))
  }

  closed(peer: Address, why: StreamCloseReason): void {
    if (!this.isStopped) this.perform(this.machine.closed(peer, why, monotonic()))
  }

  /** Cancels the timer and ignores all further input. */
  stop(): void {
    this.isStopped = true
    clearTimeout(this.timer)
  }

  [Symbol.dispose](): void {
    this.stop()
  }

  private perform(effects: readonly Effect<Event>[]): void {
    if (this.isPerforming) {
      this.deferredEffects.push(effects)
      return
    }
    this.isPerforming = true
    try {
      this.performAll(effects)
      for (
        let deferred = this.deferredEffects.shift();
        deferred !== undefined;
        deferred = this.deferredEffects.shift()
      ) {
        this.performAll(deferred)
      }
    } finally {
      this.isPerforming = false
      this.armTimer()
    }
  }

  private performAll(effects: readonly Effect<Event>[]): void {
    forEachDeferringErrors(effects, (effect) => {
      switch (effect.kind) {
        case 'send':
          this.handlers.send(effect.to, effect.bytes)
          break
        case 'stream':
          this.handlers.stream(effect.to, effect.bytes, effect.hold)
          break
        case 'persist':
          this.handlers.persist(effect.ticket, effect.key, effect.bytes)
          break
        case 'event':
          this.handlers.event(effect.event)
      }
    })
  }

  /**
   * If the deadline moved later, the timer is left alone: firing early is cheaper than resetting
   * it.
   */
  private armTimer(): void {
    const deadline = this.machine.wakeAt
    if (this.isCatchingUp || this.isStopped || deadline >= this.timerDeadline) return
    clearTimeout(this.timer)
    this.timerDeadline = deadline
    const delayMs = Math.ceil(deadline - monotonic())
    this.timer = setTimeout(this.onTimer, Math.min(Math.max(delayMs, 1), MAX_TIMER_MS))
  }

  private readonly onTimer = (): void => {
    this.timerDeadline = NEVER
    const latenessMs = monotonic() - this.machine.wakeAt
    if (latenessMs < 0) this.armTimer()
    else if (latenessMs > STALL_THRESHOLD_MS) this.readInputThenWake(MAX_CATCH_UP_TICKS)
    else this.wake()
  }

  private readInputThenWake(ticksLeft: number): void {
    const countBefore = this.receivedCount
    this.isCatchingUp = true
    setImmediate(() => {
      if (this.receivedCount !== countBefore && ticksLeft > 1) {
        this.readInputThenWake(ticksLeft - 1)
        return
      }
      this.isCatchingUp = false
      this.wake()
    })
  }

  private wake(): void {
    if (!this.isStopped) this.perform(this.machine.wake(monotonic()))
  }
}
