/** Helpers for the servers that play services in tests. */
import { once } from 'node:events'
import { createServer, type AddressInfo, type ListenOptions, type Server } from 'node:net'

/** Listens on a free loopback port unless the options say otherwise, and returns the port. */
export async function listen(server: Server, options: ListenOptions = {}): Promise<number> {
  await once(server.listen({ port: 0, host: '127.0.0.1', ...options }), 'listening')
  return (server.address() as AddressInfo).port
}

/** Returns distinct ports that were free a moment ago. */
export async function findFreePorts(count: number): Promise<number[]> {
  const servers = Array.from({ length: count }, () => createServer())
  const ports = await Promise.all(servers.map((server) => listen(server)))
  await Promise.all(servers.map((server) => once(server.close(), 'close')))
  return ports
}
