/** TCP connections in virtual time, which can be slow, lose packets, freeze and break. */
import type { Socket } from 'node:net'
import { Duplex } from 'node:stream'

/** Linux's first retransmission timeout, which doubles with each loss. */
const FIRST_RETRANSMISSION_MS = 200

/** One end of a connection. It holds what it has written until that has reached the other end. */
class End extends Duplex {
  /** `null` closes the connection. */
  readonly unsent: { at: number; bytes: Buffer | null }[] = []
  retransmitAfter = FIRST_RETRANSMISSION_MS
  private readonly getArrivalTime: () => number

  constructor(getArrivalTime: () => number) {
    super({ read: () => undefined })
    this.getArrivalTime = getArrivalTime
  }

  readonly setTimeout = (): void => undefined
  readonly setKeepAlive = (): void => undefined

  override _write(bytes: Buffer, _: string, done: () => void): void {
    this.unsent.push({ at: this.getArrivalTime(), bytes })
    done()
  }

  /** The kernel still sends what a process has written before it closed the socket or ended. */
  override _destroy(_: Error | null, done: () => void): void {
    this.unsent.push({ at: this.getArrivalTime(), bytes: null })
    done()
  }
}

function toSocket(end: Duplex): Socket {
  // oxlint-disable-next-line typescript/no-unsafe-class-instance-assignment -- it has all that the RPC uses
  return end as Socket
}

export class Connection {
  /** Until then, all its packets are lost. */
  frozenUntil = 0
  private readonly ends: readonly [End, End]

  constructor(getDelay: () => number) {
    const createEnd = (): End => new End(() => performance.now() + getDelay())
    this.ends = [createEnd(), createEnd()]
  }

  get client(): Socket {
    return toSocket(this.ends[0])
  }

  get server(): Socket {
    return toSocket(this.ends[1])
  }

  /** Delivers the bytes that are due. If packets are lost, they wait for the next retransmission. */
  transmit(isNetworkOut: boolean): void {
    const now = performance.now()
    for (const [from, to] of [this.ends, this.ends.toReversed()] as (readonly [End, End])[])
      for (let [next] = from.unsent; next !== undefined && next.at <= now; [next] = from.unsent)
        if (isNetworkOut || now < this.frozenUntil) {
          next.at = now + from.retransmitAfter
          from.retransmitAfter *= 2
        } else {
          from.unsent.shift()
          from.retransmitAfter = FIRST_RETRANSMISSION_MS
          if (next.bytes === null) to.destroy()
          else if (!to.destroyed) to.push(next.bytes)
        }
  }
}
