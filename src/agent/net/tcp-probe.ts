/** Tests whether an address accepts TCP connections, and whether a process serves them. */
import { connect } from 'node:net'
import { splitAddress } from '../../base/address.ts'
import type { Address, Millis } from '../../base/machine.ts'
import type { ConnectTestResult } from '../../reports/suspected.ts'

/** Long enough for one SYN retransmission. */
const CONNECT_TIMEOUT_MS: Millis = 2000
/** A process that takes longer is overloaded or paused. */
const PROMPT_RESPONSE_MS: Millis = 1000

/** Connects and closes without sending any data. */
export function probeTcpPort(address: Address): Promise<ConnectTestResult> {
  const parts = splitAddress(address)
  if (parts === undefined) return Promise.resolve('silent')
  return new Promise((resolve) => {
    const socket = connect({ ...parts, timeout: CONNECT_TIMEOUT_MS })
    const finish = (result: ConnectTestResult): void => {
      socket.destroy()
      resolve(result)
    }
    socket.once('connect', () => finish('open'))
    socket.once('error', ({ code }: NodeJS.ErrnoException) =>
      finish(code === 'ECONNREFUSED' ? 'refused' : 'silent'),
    )
    // After a pause of this process, timers run before the waiting I/O events.
    // oxlint-disable-next-line murmur/scoped -- runs within the same turn of the event loop
    socket.once('timeout', () => setImmediate(() => finish('silent')))
  })
}

/**
 * Whether the process at an address promptly closes a connection that this side has ended. The kernel
 * accepts connections for a paused process too, but does not close them.
 */
export function respondsOverTcp(address: Address): Promise<boolean> {
  const parts = splitAddress(address)
  if (parts === undefined) return Promise.resolve(false)
  return new Promise((resolve) => {
    const socket = connect({ ...parts, timeout: PROMPT_RESPONSE_MS })
    const finish = (hasResponded: boolean): void => {
      socket.destroy()
      resolve(hasResponded)
    }
    socket.once('end', () => finish(true))
    socket.once('error', () => finish(false))
    socket.once('timeout', () => finish(false))
    socket.end().resume()
  })
}
