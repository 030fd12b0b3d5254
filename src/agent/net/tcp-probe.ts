/** Tests whether an address accepts TCP connections. */
import { connect } from 'node:net'
import { splitAddress } from '../../base/address.js'
import type { Address, Millis } from '../../base/machine.js'
import type { ConnectTestResult } from '../../reports/suspected.js'

/** Long enough for one SYN retransmission. */
const CONNECT_TIMEOUT_MS: Millis = 2000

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
    socket.once('timeout', () => finish('silent'))
  })
}
