/**
 * Wraps the lock subsystem of an agent as a standalone state machine, so that it can be simulated
 * without the rest of the node.
 */
import type {
  Address,
  Channel,
  Effect,
  Machine,
  Millis,
  Ticket,
} from '../../../../src/base/machine.ts'
import type { LockCommand, LockEvent } from '../../../../src/locks/lock-event.ts'
import { Locks, type LocksOptions } from '../../../../src/locks/lock-subsystem.ts'
import type { LockVoters } from '../../../../src/cluster/record/record.ts'
import { SuspendableClock } from './suspendable-clock.ts'

export type LockInput =
  | LockCommand
  /** The agent has received a ring record with this voter configuration. */
  | { readonly kind: 'reconfigure'; readonly configuration: LockVoters }
  /** The agent starts a new generation, as it does after being declared dead. */
  | { readonly kind: 'new generation' }

export interface LockAgentOptions extends LocksOptions {
  /** The agent's initial generation. */
  readonly generation: number
  /** The ID of the agent's ring. */
  readonly ring: string
  /** Whether stream messages are sent as datagrams, which may be lost, duplicated or reordered. */
  readonly unreliableStreams: boolean
  /** Called when a message reveals a newer voter configuration. */
  readonly onOutdatedConfiguration: () => void
}

type Effects = readonly Effect<LockEvent>[]

export class LockAgent implements Machine<LockInput, LockEvent> {
  readonly locks: Locks
  readonly clock = new SuspendableClock()
  private readonly options: LockAgentOptions
  private generation: number

  constructor(options: LockAgentOptions, now: Millis) {
    this.options = options
    this.locks = new Locks(options, now)
    this.generation = options.generation
    this.locks.setGeneration(this.generation, now)
  }

  get wakeAt(): Millis {
    return this.clock.toUptime(this.locks.wakeAt)
  }

  receive(from: Address, bytes: Uint8Array, _via: Channel, uptime: Millis): Effects {
    const now = this.readClock(uptime)
    if (this.locks.receive(from, bytes, now).kind === 'newer-configuration')
      this.options.onOutdatedConfiguration()
    return this.collectEffects(now)
  }

  command(command: LockInput, uptime: Millis): Effects {
    const now = this.readClock(uptime)
    if (command.kind === 'reconfigure')
      this.locks.reconfigure(command.configuration, now, this.options.ring)
    else if (command.kind === 'new generation') this.locks.setGeneration(++this.generation, now)
    else this.locks.command(command, now)
    return this.collectEffects(now)
  }

  stored(ticket: Ticket, ok: boolean, uptime: Millis): Effects {
    const now = this.readClock(uptime)
    this.locks.stored(ticket, ok, now)
    return this.collectEffects(now)
  }

  /** Does nothing: the lock protocol retransmits requests that were lost with a closed stream. */
  closed(): Effects {
    return []
  }

  wake(uptime: Millis): Effects {
    const now = this.readClock(uptime)
    return this.collectEffects(now)
  }

  /** Returns the agent's time, after it has shortened its lease by any evidence of a suspend. */
  readClock(uptime: Millis): Millis {
    const now = this.clock.read(uptime)
    const by = this.clock.evidence.take()
    if (by > 0) this.locks.command({ kind: 'lock.shorten', by }, now)
    return now
  }

  private collectEffects(now: Millis): Effects {
    const effects = this.locks.step(now)
    return this.options.unreliableStreams ? effects.map(asDatagram) : effects
  }
}

function asDatagram(effect: Effect<LockEvent>): Effect<LockEvent> {
  return effect.kind === 'stream' ? { kind: 'send', to: effect.to, bytes: effect.bytes } : effect
}
