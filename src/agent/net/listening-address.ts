/** A listening socket that can be checked and reopened. */
import type { AddressInfo } from 'node:net'

export interface ListeningAddress {
  /** A label for messages, such as `UDP 10.0.0.1:7946` or `unix:/run/murmur.sock`. */
  readonly address: string
  isListening(): boolean | Promise<boolean>
  /** Listens again after `isListening` returned false. Rejects if that fails. */
  reopen(): Promise<unknown>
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
