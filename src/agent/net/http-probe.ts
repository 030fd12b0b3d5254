/** Tests whether a port serves HTTP instead of gossip. */
import { connect } from 'node:net'
import { splitAddress } from '../../base/address.ts'
import type { Address, Millis } from '../../base/machine.ts'

const RESPONSE_TIMEOUT_MS: Millis = 2000

/**
 * The first byte of a TLS handshake. No HTTP request begins with it, so an HTTP server responds with
 * an error. A gossip port waits for more, with or without a keyring, and counts no rejection.
 */
const PROBE = Uint8Array.of(0x16)

/** Resolves to false for HTTPS, which also waits for more. */
export function servesHttp(address: Address): Promise<boolean> {
  const parts = splitAddress(address)
  if (parts === undefined) return Promise.resolve(false)
  return new Promise((resolve) => {
    const socket = connect({ ...parts, timeout: RESPONSE_TIMEOUT_MS })
    const finish = (isHttp: boolean): void => {
      socket.destroy()
      resolve(isHttp)
    }
    socket.once('data', (bytes) => finish(bytes.toString('latin1').startsWith('HTTP/')))
    for (const event of ['error', 'timeout', 'close']) socket.on(event, () => finish(false))
    socket.end(PROBE)
  })
}
