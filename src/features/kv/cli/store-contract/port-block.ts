/**
 * Reserves loopback ports for a test cluster. They lie below the range from which the kernel assigns
 * ports, so that no outgoing connection takes the port of a store while it restarts.
 */
import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import { bindSockets } from '../../../../agent/net/sockets.ts'
import { usageError } from '../../../../cli/failure.ts'

const FIRST_PORT = 30_100
const BLOCK_SIZE = 40
const BLOCK_COUNT = 64

export interface PortBlock {
  /** Returns the next unused port. */
  take(): number
  release(): Promise<void>
}

/** The first port of the block stays bound, which keeps concurrent runs out of it. */
export async function reservePortBlock(): Promise<PortBlock> {
  const offset = randomInt(BLOCK_COUNT)
  for (let block = 0; block < BLOCK_COUNT; block++) {
    let port = FIRST_PORT + ((offset + block) % BLOCK_COUNT) * BLOCK_SIZE
    const release = await tryBind(port)
    if (release === undefined) continue
    const others = Array.from({ length: BLOCK_SIZE - 1 }, (_, i) => isPortFree(port + 1 + i))
    if ((await Promise.all(others)).every(Boolean)) return { take: () => ++port, release }
    await release()
  }
  const lastPort = FIRST_PORT + BLOCK_COUNT * BLOCK_SIZE - 1
  throw usageError(`The test needs ${BLOCK_SIZE} free ports between ${FIRST_PORT} and ${lastPort}.`)
}

export async function isPortFree(port: number): Promise<boolean> {
  const release = await tryBind(port)
  await release?.()
  return release !== undefined
}

async function tryBind(port: number): Promise<(() => Promise<void>) | undefined> {
  const sockets = await bindSockets('127.0.0.1', port).catch(() => undefined)
  if (sockets === undefined) return undefined
  const { tcp, udp } = sockets
  tcp.on('connection', (socket) => socket.destroy())
  return async () => {
    await Promise.all([once(tcp.close(), 'close'), once(udp.close(), 'close')])
  }
}
