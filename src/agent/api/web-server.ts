/** Node's HTTP server, and a graceful shutdown that does not drop accepted connections. */
import type { Server } from 'node:http'
import type { Server as SecureServer } from 'node:https'
import { Server as PortServer } from 'node:net'
import { setImmediate as yieldToEventLoop } from 'node:timers/promises'
import type { Millis } from '../../base/machine.ts'

export type WebServer = Server | SecureServer

/**
 * Not an `import`, which would evaluate every export of `node:http`. Some of those load `fetch`,
 * which costs 12 MiB per agent.
 */
export const { createServer, maxHeaderSize } = process.getBuiltinModule('node:http')

/** How long a closed server keeps serving existing connections. */
export const CLOSE_GRACE_MS: Millis = 100
/** Node's default length of the kernel's accept queue. */
const LISTEN_BACKLOG = 511

/** Closes only the listening socket. `server.close()` would also close idle connections. */
export function closePort<Web extends WebServer>(server: Web): Web {
  PortServer.prototype.close.call(server)
  return server
}

/** Resolves once the port is free. */
export async function closeServer(server: WebServer): Promise<void> {
  await drainAcceptQueue(server)
  closePort(server)
  // oxlint-disable-next-line murmur/scoped -- the grace period outlasts the agent on purpose
  setTimeout(() => void closeConnections(server), CLOSE_GRACE_MS).unref()
}

async function closeConnections(server: WebServer): Promise<void> {
  // On a busy machine the timer can fire before pending input is read, so let I/O run first.
  await yieldToEventLoop()
  await yieldToEventLoop()
  server.close()
  server.closeAllConnections()
}

/**
 * Node accepts one connection per tick. Closing the port would reset those still queued, and their
 * clients could not know whether the request was processed.
 */
async function drainAcceptQueue(server: WebServer): Promise<void> {
  let hasAccepted = true
  const onConnection = (): void => void (hasAccepted = true)
  server.on('connection', onConnection)
  await yieldToEventLoop()
  for (let remaining = LISTEN_BACKLOG; hasAccepted && remaining > 0; remaining--) {
    hasAccepted = false
    await yieldToEventLoop()
  }
  server.off('connection', onConnection)
}
