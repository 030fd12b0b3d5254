/** Helpers for the servers that play services in tests. */
import { once } from 'node:events'
import { type AddressInfo, type ListenOptions, type Server } from 'node:net'

/** Listens on a free loopback port unless the options say otherwise, and returns the port. */
export async function listen(server: Server, options: ListenOptions = {}): Promise<number> {
  await once(server.listen({ port: 0, host: '127.0.0.1', ...options }), 'listening')
  return (server.address() as AddressInfo).port
}
