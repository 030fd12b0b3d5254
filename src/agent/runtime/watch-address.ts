/** Connects the check of the advertised address to the system's interfaces and to DNS. */
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { isIP } from 'node:net'
import { isLoopback, splitAddress } from '../../base/address.js'
import { errorCodes } from '../../base/error-details.js'
import type { Address } from '../../base/machine.js'
import { ADDRESS_CHECK_INTERVAL_MS, AddressWatch } from '../health/address-watch.js'
import type { FindingReporter } from '../health/local-findings.js'
import {
  captureSubnet,
  findSourceTowardsSeeds,
  isProvisionalAddress,
  isVirtualAddress,
  isWildcard,
  splitValidAddress,
} from '../net/advertised-address.js'
import { resolveLastingAddress } from '../net/lasting-address.js'
import { getIpVersion } from '../net/endpoints.js'
import { monotonic } from '../system/clock.js'
import type { Scope } from '../system/scope.js'
import type { AgentComponents } from './components.js'

/** @param onMoved called if the address is lost, and a restart would advertise a valid one */
export function watchAddress(
  { address, configuration, log, node, resolver, transport }: AgentComponents,
  scope: Scope,
  findings: FindingReporter,
  onMoved: (to: Address) => void,
): void {
  const { bound } = transport
  const [givenHost] = splitValidAddress(configuration.advertise)
  const isGiven = givenHost !== '' && !isWildcard(givenHost)
  const isName = isGiven && isIP(givenHost) === 0
  const isChosenByOperator = isGiven ? !isName : !isWildcard(bound.host)
  // An operator may choose such an address on purpose, and a host never loses it.
  if (isLoopback(bound.host) || (isChosenByOperator && isProvisionalAddress(getHost(address))))
    return
  const isRemote = (peer: string): boolean =>
    getHost(peer) !== 'localhost' && !isProvisionalAddress(getHost(peer))
  const watch = new AddressWatch({
    address,
    findings,
    isAssigned,
    isInSubnet: captureSubnet(getHost(address)),
    isVirtual: !isGiven && isWildcard(bound.host) && isVirtualAddress(getHost(address)),
    findRouteSource: async () => {
      const source = await findSourceTowardsSeeds(configuration.seeds, resolver, bound.version)
      return source === undefined || isProvisionalAddress(source) ? undefined : source
    },
    lookUpName: async () =>
      isName ? await resolver.addresses(givenHost).catch(() => undefined) : undefined,
    chooseAgain: async () => {
      const choosing = resolveLastingAddress(configuration, bound, resolver, () => undefined)
      const chosen = await choosing.catch(() => undefined)
      return chosen !== undefined && !isGiven && isVirtualAddress(getHost(chosen))
        ? undefined
        : chosen
    },
    hasRemotePeers: () =>
      node.seeds().some((seed) => isRemote(seed.address)) ||
      node.view(monotonic()).members.some((member) => isRemote(member.address)),
    onLost: (replacement) => {
      const instead = replacement === undefined ? '' : ` It can be reached at ${replacement}.`
      log.say('warn', `The advertised address ${address} does not lead to this agent.${instead}`)
      if (replacement !== undefined) onMoved(replacement)
    },
  })
  scope.every(ADDRESS_CHECK_INTERVAL_MS, () => watch.check(), 0)
}

function getHost(address: string): string {
  return splitAddress(address)?.host ?? ''
}

/**
 * Tries to bind to the address. Node's list of interfaces would not do: it omits an interface whose
 * cable is unplugged, although that keeps its address.
 */
async function isAssigned(host: string): Promise<boolean | undefined> {
  const socket = createSocket(getIpVersion(host) === 4 ? 'udp4' : 'udp6')
  try {
    const listening = once(socket, 'listening')
    socket.bind({ address: host, port: 0, exclusive: true })
    await listening
    return true
  } catch (error) {
    // Any other error, such as a lack of file descriptors, leaves the question open.
    return errorCodes(error).includes('EADDRNOTAVAIL') ? false : undefined
  } finally {
    socket.close()
  }
}
