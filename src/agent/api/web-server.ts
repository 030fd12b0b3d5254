/** Node's HTTP server, and a graceful shutdown that does not drop accepted connections. */
import type { Server } from 'node:http'
import type { Server as SecureServer } from 'node:https'
import { Server as PortServer } from 'node:net'
import { setImmediate as turn } from 'node:timers/promises'
import type { Millis } from '../../base/machine.js'

export type WebServer = Server | SecureServer

/**
 * Not an `import`, which would evaluate every export of `node:http`. From Node 22 on, some of those
 * load `fetch`, which costs 12 MiB per agent.
 */
export const { createServer, maxHeaderSize } = process.getBuiltinModule('node:http')

/** How long a closed server keeps serving existing connections. */
const LAST_ANSWERS: Millis = 100
/** Node's default length of the kernel's accept queue. */
const WAITING = 511

/** Closes only the listening socket. `server.close()` would also close idle connections. */
export function closePort<Web extends WebServer>(server: Web): Web {
  PortServer.prototype.close.call(server)
  return server
}

/** Resolves once the port is free. */
export async function closeServer(server: WebServer): Promise<void> {
  await emptied(server)
  closePort(server)
  setTimeout(() => void end(server), LAST_ANSWERS).unref()
}

async function end(server: WebServer): Promise<void> {
  // On a busy machine the timer can fire before pending input is read, so let I/O run first.
  await turn()
  await turn()
  server.close()
  server.closeAllConnections()
}

/**
 * Node accepts one connection per tick. Closing the port would reset those still queued, and their
 * clients could not know whether the request was processed.
 */
async function emptied(server: WebServer): Promise<void> {
  let came = true
  const note = (): void => void (came = true)
  server.on('connection', note)
  await turn()
  for (let left = WAITING; came && left > 0; left--) {
    came = false
    await turn()
  }
  server.off('connection', note)
}
