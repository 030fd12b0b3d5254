/** The CPU time that the work of a simulated agent costs. */
import { STREAM_IDLE_TIMEOUT_MS } from '../../src/base/machine.ts'
import type { Address, Channel, Effect } from '../../src/base/machine.ts'
import { toMicros, type Micros } from './clock.ts'

/** Measured on real agents by `bench/cpu-costs.ts`. */
export const AGENT_CPU_COSTS_US = {
  /** Starting the process without a code cache, until it opens its sockets. */
  start: 330_000,
  /** Handling any input, such as a message or a timer. */
  step: 360,
  /** Sending a datagram or a frame. */
  send: 140,
  /** Each byte that is sent, received or written. */
  byte: 0.092,
  /** Opening or accepting a TCP connection, and closing it later. */
  connection: 380,
  /** Writing a key to disk. */
  write: 1200,
  /** Reacting to an event, and logging it. */
  event: 380,
  /** Computing the first ring record, for each of its bytes. */
  plannedByte: 2,
}

export type WorkKind = keyof typeof AGENT_CPU_COSTS_US
export type WorkAmounts = Partial<Record<WorkKind, number>>

/** Adds up the cost of one host's work. */
export class CpuMeter {
  /** All work so far. */
  readonly amounts: WorkAmounts = {}
  /** Its cost. */
  used: Micros = 0
  /** The part of `used` for which the process has not had a core yet. */
  owed: Micros = 0
  /** When the connection with each peer was last used; bounded by the addresses of the run. */
  private lastFrameAt: Map<Address, Micros> | undefined

  chargeStart(): void {
    this.charge('start')
  }

  chargeReceipt(from: Address, bytes: Uint8Array, via: Channel, now: Micros): void {
    this.charge('byte', bytes.length)
    if (via === 'stream') this.chargeConnection(from, now)
  }

  chargeStep(effects: readonly Effect<unknown>[], plannedBytes: number, now: Micros): void {
    this.charge('step')
    this.charge('plannedByte', plannedBytes)
    for (const effect of effects) {
      if (effect.kind === 'event') this.charge('event')
      else {
        this.charge(effect.kind === 'persist' ? 'write' : 'send')
        this.charge('byte', effect.bytes?.length ?? 0)
        if (effect.kind === 'stream') this.chargeConnection(effect.to, now)
      }
    }
  }

  /** Drops the work that an exited process has not done, and its connections. */
  endProcess(): void {
    this.used -= this.owed
    this.owed = 0
    this.lastFrameAt = undefined
  }

  /** Charges for a connection, unless the one with this peer is still open. */
  private chargeConnection(peer: Address, now: Micros): void {
    this.lastFrameAt ??= new Map()
    const idleTime = now - (this.lastFrameAt.get(peer) ?? -Infinity)
    if (idleTime > toMicros(STREAM_IDLE_TIMEOUT_MS)) this.charge('connection')
    this.lastFrameAt.set(peer, now)
  }

  private charge(kind: WorkKind, amount = 1): void {
    this.amounts[kind] = (this.amounts[kind] ?? 0) + amount
    const cost = AGENT_CPU_COSTS_US[kind] * amount
    this.used += cost
    this.owed += cost
  }
}
