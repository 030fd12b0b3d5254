/** The checks with which an agent diagnoses its own network, and the events that trigger them. */
import type { LinkObserver } from '../../base/link-observer.ts'
import type { Millis } from '../../base/machine.ts'
import type { Node, NodeEvent } from '../../node/node.ts'
import { LastingConditions } from '../events/lasting-conditions.ts'
import { AddressFamilyCheck } from '../health/address-family.ts'
import { ConnectivityMonitor } from '../health/connectivity-monitor.ts'
import { listDirectPeers } from '../health/link-monitor.ts'
import type { LocalFindings } from '../health/local-findings.ts'
import { servesHttp } from '../net/http-probe.ts'
import { respondsOverUdp, routesToSelf } from '../net/identity-check.ts'
import { probeTcpPort, respondsOverTcp } from '../net/tcp-probe.ts'
import { monotonic, wallTime } from '../system/clock.ts'
import type { Scope } from '../system/scope.ts'
import type { AgentComponents } from './components.ts'

/** The agent connects to one member in turn at this interval. */
const ROUTINE_CONNECTION_INTERVAL_MS: Millis = 12_000

export class NetworkChecks {
  readonly connectivity: ConnectivityMonitor
  private readonly addressFamily: AddressFamilyCheck
  private readonly node: Node
  private readonly scope: Scope
  private readonly links: LinkObserver
  private readonly endpoints: AgentComponents['transport']['endpoints']
  private turn = 0

  /** @param scope runs the diagnoses, which a stop does not wait for */
  constructor(
    components: AgentComponents,
    scope: Scope,
    findings: LocalFindings,
    links: LinkObserver,
  ) {
    const { address, node, transport } = components
    this.node = node
    this.scope = scope
    this.links = links
    this.endpoints = transport.endpoints
    this.addressFamily = new AddressFamilyCheck({
      address,
      canSendTo: (to) => transport.datagrams.canSendTo(to),
      findings,
    })
    this.connectivity = createConnectivityMonitor(components, findings)
  }

  start(): void {
    this.scope.every(ROUTINE_CONNECTION_INTERVAL_MS, () => this.connectToNextMember())
  }

  /** Gives an unused link the traffic by which a firewall shows, before anything needs the link. */
  private async connectToNextMember(): Promise<void> {
    const members = listDirectPeers(this.node)
    const address = members[++this.turn % members.length]?.address
    if (address !== undefined && (await probeTcpPort(this.endpoints.getRoute(address))) !== 'open')
      this.links.reportFailure(address)
  }

  handleEvent(event: NodeEvent): void {
    const { connectivity, scope } = this
    this.addressFamily.handleEvent(event)
    switch (event.kind) {
      case 'member.up':
      case 'seed.joined':
      case 'cluster.foreign':
        connectivity.clearResolvedFindings()
        break
      case 'member.refuted':
        scope.spawn(() => connectivity.handleRefutation(event.member.hostId))
        break
      case 'node.stalled':
        connectivity.handleLocalPause()
        break
      case 'seed.silent':
        scope.spawn(() => connectivity.diagnoseSilentSeed(event.address))
        break
      default:
    }
  }
}

function createConnectivityMonitor(
  components: AgentComponents,
  findings: LocalFindings,
): ConnectivityMonitor {
  const { address, configuration, encryption, features, log, node, scopes, transport } = components
  return new ConnectivityMonitor({
    address,
    isTokenSelfAddressed: components.isTokenSelfAddressed,
    findings,
    log: new LastingConditions(scopes.node, (level, text) => log.say(level, text)).sayOnce,
    view: (only) => node.view(monotonic(), only),
    seeds: () => node.seeds(),
    identity: (memberId) => node.identityOf(memberId),
    getRoute: (to) => transport.endpoints.getRoute(to),
    evidence: (memberId) => node.evidence(memberId),
    now: wallTime,
    sleep: (delayMs) => scopes.node.sleep(delayMs),
    canSendTo: (to) => transport.datagrams.canSendTo(to),
    isRejectedBy: async (seed) =>
      node.lazyRingView().foreignRings.some(({ from }) => from === seed) ||
      ((await encryption?.waitIfRejectedBy(seed)) ?? false),
    routesToSelf: (seed) => routesToSelf(seed, configuration.cluster, transport),
    respondsOverUdp: (seed) => respondsOverUdp(seed, configuration.cluster, transport.datagrams),
    respondsOverTcp,
    servesHttp,
    detectOneSidedEncryption: async (seed) => {
      // The test sends plaintext, which a seed that is only slow would later report.
      const [handshake = 'unknown'] = (await encryption?.probeSeeds([seed])) ?? []
      if (handshake !== 'unknown') return undefined
      // An agent without a keyring needs this diagnosis too.
      const all = [...features.enabled, ...(await features.loadDisabled('keyring'))]
      const security = all.find((feature) => feature.security)?.security
      const hasKeys = encryption !== undefined
      return security?.detectOneSidedEncryption(seed, configuration.cluster, hasKeys)
    },
    isMember: () => node.record !== undefined,
  })
}
