/** Connects the check of the advertised address to the system's interfaces and to DNS. */
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { errorCodes } from '../../base/text/error-details.ts'
import {
  ADDRESS_CHECK_INTERVAL_MS,
  AddressWatch,
  type AddressMove,
  type AddressEnvironment,
} from '../health/address-watch.ts'
import type { FindingReporter } from '../health/local-findings.ts'
import {
  captureSubnet,
  findSourceTowardsSeeds,
  isLocalAddress,
  isProvisionalAddress,
  isVirtualAddress,
  resolveInternalAddress,
  splitValidAddress,
} from '../net/advertised-address.ts'
import { canonicalAddress, getIpVersion } from '../net/endpoints.ts'
import { resolveLastingAddress } from '../net/lasting-address.ts'
import { resolveHost } from '../net/sockets.ts'
import { monotonic } from '../system/clock.ts'
import type { Scope } from '../system/scope.ts'
import type { AgentComponents } from './components.ts'

/** @param onMove called if the agent should restart at another address */
export function watchAddress(
  components: AgentComponents,
  scope: Scope,
  findings: FindingReporter,
  onMove: (move: AddressMove) => void,
): void {
  const { address, configuration, log, node, options, transport } = components
  const isRemote = (peer: string): boolean => !isProvisionalAddress(getHost(peer))
  const watch = new AddressWatch({
    address,
    settings: configuration,
    boundHost: transport.bound.host,
    lastMove: options.lastMove,
    network: connectEnvironment(components),
    findings,
    hasRemotePeers: () =>
      node.seeds().some((seed) => isRemote(seed.address)) ||
      node
        .view(monotonic())
        .members.some((member) => member.hostId !== node.self && isRemote(member.address)),
    onLost: (replacement) => {
      const instead = replacement === undefined ? '' : ` It can be reached at ${replacement}.`
      log.say('warn', `The advertised address ${address} does not lead to this agent.${instead}`)
    },
    onMove,
  })
  if (watch.isNeeded) scope.every(ADDRESS_CHECK_INTERVAL_MS, () => watch.check(), 0)
}

function connectEnvironment({
  address,
  configuration,
  resolver,
  transport: { bound },
}: AgentComponents): AddressEnvironment {
  return {
    canBind,
    isListed: isLocalAddress,
    isVirtual: isVirtualAddress,
    captureSubnet,
    lookUp: async (name) => {
      const hosts = await resolver.addresses(name).catch(() => [])
      return hosts.map((host) => getHost(canonicalAddress(host, bound.port)))
    },
    findRouteSource: () => findSourceTowardsSeeds(configuration.seeds, resolver, bound.version),
    choose: () =>
      resolveLastingAddress(configuration, bound, resolver, () => undefined)
        .then(getHost)
        .catch(() => undefined),
    resolveBind: () =>
      resolveInternalAddress(configuration, bound, address)
        .then(() => resolveHost(getHost(configuration.bind), 'bind'))
        .catch(() => undefined),
  }
}

function getHost(address: string): string {
  return splitValidAddress(address)[0]
}

async function canBind(host: string): Promise<boolean | undefined> {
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
