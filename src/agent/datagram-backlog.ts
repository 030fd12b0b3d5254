/**
 * Makes a process that is short of CPU time handle its newest datagrams first, in short turns.
 *
 * In the order of arrival, every ping would wait behind the whole backlog and be acked too late. Each
 * failed probe brings further pings from relays, and a suspicion brings them from all members, so the
 * backlog would keep itself alive. The protocols already allow for reordered and lost datagrams.
 */
import { DATAGRAM_TURN_MS, DatagramStack, SLOW_DATAGRAM_MS } from '../base/datagram-stack.js'
import type { Address } from '../base/machine.js'
import type { ServiceClock } from '../base/timers.js'

/** No member sends a larger datagram. One that arrives is not kept, which bounds the memory. */
const MAX_WAITING_BYTES = 2048

interface WaitingDatagram {
  readonly from: Address
  readonly bytes: Uint8Array
}

type DatagramHandler = (from: Address, bytes: Uint8Array) => void

export class DatagramBacklog {
  private readonly clock: Pick<ServiceClock, 'now' | 'after'>
  private readonly handle: DatagramHandler
  private readonly waiting = new DatagramStack<WaitingDatagram>()
  /** Defined while a turn is scheduled. Until then, the socket is only read. */
  private cancelTurn: (() => void) | undefined

  constructor(clock: Pick<ServiceClock, 'now' | 'after'>, handle: DatagramHandler) {
    this.clock = clock
    this.handle = handle
  }

  /** Handles a datagram at once if the process keeps up, and otherwise in a later turn. */
  receive(from: Address, bytes: Uint8Array): void {
    const receivedAt = this.clock.now()
    if (this.cancelTurn !== undefined && bytes.length <= MAX_WAITING_BYTES) {
      // A copy, because a custom transport may reuse its buffer.
      this.waiting.push({ from, bytes: new Uint8Array(bytes) }, receivedAt)
      return
    }
    this.handle(from, bytes)
    if (this.clock.now() - receivedAt >= SLOW_DATAGRAM_MS) this.scheduleTurn()
  }

  get isEmpty(): boolean {
    return this.waiting.isEmpty
  }

  clear(): void {
    this.waiting.clear()
    this.cancelTurn?.()
    this.cancelTurn = undefined
  }

  private scheduleTurn(): void {
    this.cancelTurn ??= this.clock.after(0, () => this.runTurn())
  }

  private runTurn(): void {
    this.cancelTurn = undefined
    const endAt = this.clock.now() + DATAGRAM_TURN_MS
    try {
      while (this.clock.now() < endAt) {
        const newest = this.waiting.takeNewest(this.clock.now())
        if (newest === undefined) return
        this.handle(newest.from, newest.bytes)
      }
    } finally {
      if (!this.isEmpty) this.scheduleTurn()
    }
  }
}
