/** A listening socket that can be checked and reopened. */
import type { AddressInfo } from 'node:net'

export interface ListeningAddress {
  /** A label for messages, such as `UDP 10.0.0.1:7946` or `unix:/run/murmur.sock`. */
  readonly address: string
  stands(): boolean | Promise<boolean>
  /** Listens again after `stands` returned false. Rejects if that fails. */
  open(): Promise<unknown>
}

/** Whether the operating system reports the socket as bound to this port. */
export function isBoundTo(
  port: number,
  socket: { address(): AddressInfo | string | null },
): boolean {
  try {
    const found = socket.address()
    return typeof found === 'object' && found?.port === port
  } catch {
    // The descriptor is closed, or was never bound.
    return false
  }
}
