/** Resets API connections. Node can reset only a TCP socket, and does not expose that of a TLS socket. */
import type { Socket } from 'node:net'
import type { WebServer } from './web-server.ts'

/** The TCP socket under each TLS socket. */
const tcpSockets = new WeakMap<Socket, Socket>()

/** Lets `resetConnection` reset the connections of an HTTPS server. */
export function trackTcpSockets(server: WebServer): void {
  /** Bounded by the server's connections. */
  const byPeer = new Map<string, Socket>()
  const toKey = (socket: Socket): string =>
    `${socket.localAddress} ${socket.remoteAddress} ${socket.remotePort}`
  server.on('connection', (socket: Socket) => {
    const key = toKey(socket)
    byPeer.set(key, socket)
    socket.once('close', () => byPeer.delete(key))
  })
  server.on('secureConnection', (socket: Socket) => {
    const tcpSocket = byPeer.get(toKey(socket))
    if (tcpSocket !== undefined) tcpSockets.set(socket, tcpSocket)
  })
}

/** Closes a connection, and discards what the kernel has yet to deliver. `destroy` would not. */
export function resetConnection(socket: Socket): void {
  const tcpSocket = 'encrypted' in socket ? tcpSockets.get(socket) : socket
  // A socket that is shutting down cannot be reset.
  if (socket.writable) tcpSocket?.resetAndDestroy()
  socket.destroy()
}
