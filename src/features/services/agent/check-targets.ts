/**
 * Decides which hosts the HTTP checks of API clients may reach: this host, and the networks in the
 * setting `checkNetworks`. Otherwise a client could use the agent to send requests anywhere and
 * read the responses in the check output.
 */
import type { LookupAddress } from 'node:dns'
import { lookup } from 'node:dns/promises'
import { BlockList, isIPv6 } from 'node:net'
import { OperatorError } from '../../../agent/failure.ts'
import { isLocalAddress } from '../../../agent/net/advertised-address.ts'
import { msg, setting } from '../../../base/text/message.ts'

/** A connection to one of these reaches this host. */
const UNSPECIFIED_ADDRESSES = ['0.0.0.0', '::']

/** The operating system's view of the network. */
export interface HostNetwork {
  lookup(host: string): Promise<LookupAddress[]>
  isLocalAddress(address: string): boolean
}

const SYSTEM_NETWORK: HostNetwork = {
  lookup: (host) => lookup(host, { all: true }),
  isLocalAddress: (address) => UNSPECIFIED_ADDRESSES.includes(address) || isLocalAddress(address),
}

export class CheckTargets {
  private readonly allowedNetworks = new BlockList()
  private readonly network: HostNetwork

  /** @param allowedNetworks in CIDR notation */
  constructor(allowedNetworks: readonly string[], network = SYSTEM_NETWORK) {
    this.network = network
    for (const cidr of allowedNetworks) {
      const [address = '', prefix] = cidr.split('/')
      this.allowedNetworks.addSubnet(address, Number(prefix), getFamily(address))
    }
  }

  /**
   * Returns the addresses of a URL's host that a check may reach. The caller must connect to these,
   * because a second lookup could return others.
   *
   * @throws {OperatorError} if there are none
   */
  async resolve({ hostname }: URL): Promise<LookupAddress[]> {
    const host = hostname.replace(/^\[(.*)\]$/, '$1')
    const addresses = await this.network.lookup(host).catch(() => [])
    const allowed = addresses.filter(
      ({ address }) =>
        this.network.isLocalAddress(address) ||
        this.allowedNetworks.check(address, getFamily(address)),
    )
    if (allowed.length > 0) return allowed
    if (addresses.length === 0)
      throw new OperatorError(
        'services.elsewhere',
        `The host of the HTTP check (${host}) cannot be resolved.`,
        'Use an IP address, or a name that the host of the agent can resolve.',
      )
    throw new OperatorError(
      'services.elsewhere',
      `An HTTP check of another host (${host}) is not allowed.`,
      msg`Register the service with the agent on its own host, or start this agent with the host's
        network in ${setting('checkNetworks')}.`,
    )
  }
}

function getFamily(address: string): 'ipv4' | 'ipv6' {
  return isIPv6(address) ? 'ipv6' : 'ipv4'
}
