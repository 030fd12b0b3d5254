/** A fake view of the network, in which one address of this host plays another host. */
import { isIP } from 'node:net'
import type { HostNetwork } from '../../../src/features/services/agent/check-targets.ts'

/** A connection to it reaches a server on 127.0.0.1, the only loopback address of macOS. */
export const FOREIGN_ADDRESS = '0.0.0.0'

/** @param hosts the addresses of each name; other names do not resolve */
export function createHostNetwork(hosts: Readonly<Record<string, string[]>> = {}): HostNetwork {
  return {
    lookup: (host) => {
      const addresses = isIP(host) === 0 ? hosts[host] : [host]
      if (addresses === undefined) return Promise.reject(new Error(`${host} not found`))
      return Promise.resolve(addresses.map((address) => ({ address, family: isIP(address) })))
    },
    isLocalAddress: (address) => address !== FOREIGN_ADDRESS,
  }
}
