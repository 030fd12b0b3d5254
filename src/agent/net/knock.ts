/** Tests whether an address accepts TCP connections. */
import { connect } from 'node:net'
import { splitAddress } from '../../base/address.js'
import type { Address, Millis } from '../../base/machine.js'
import type { Knock } from '../../cluster/reports/suspected.js'

/** Long enough for one SYN retransmission. */
const TCP_PATIENCE: Millis = 2000

/** Connects and closes without sending any data. */
export function knockAt(address: Address): Promise<Knock> {
  const parts = splitAddress(address)
  if (parts === undefined) return Promise.resolve('silent')
  return new Promise((resolve) => {
    const socket = connect({ ...parts, timeout: TCP_PATIENCE })
    const end = (answer: Knock): void => {
      socket.destroy()
      resolve(answer)
    }
    socket.once('connect', () => end('open'))
    socket.once('error', ({ code }: NodeJS.ErrnoException) =>
      end(code === 'ECONNREFUSED' ? 'refused' : 'silent'),
    )
    socket.once('timeout', () => end('silent'))
  })
}
