/** A model of a host's interfaces and of DNS, on which an agent checks its address and restarts. */
import {
  AddressWatch,
  type AddressMove,
  type AddressEnvironment,
} from '../../../src/agent/health/address-watch.ts'
import {
  chooseAdvertisedAddress,
  splitValidAddress,
} from '../../../src/agent/net/advertised-address.ts'
import type { Finding } from '../../../src/reports/finding.ts'

export const OLD = '10.0.0.3'
export const NEW = '10.0.0.33'
export const MANAGEMENT = '192.168.0.3'
export const BRIDGE = '172.17.0.1'
export const PUBLIC = '203.0.113.5'
export const OTHER_PUBLIC = '203.0.113.6'
export const LOOPBACK = '127.0.0.1'
export const ANY = '0.0.0.0'
export const NAME = 'db1.example.com'

export interface Conditions {
  /** In the order of the system's list. */
  readonly assigned: readonly string[]
  /** Addresses of interfaces without a cable, which the system does not list. */
  readonly unplugged?: readonly string[]
  /** The addresses of `NAME`. Each answer starts with the next one. */
  readonly named?: readonly string[]
  /** The source address of the route to the seed. */
  readonly routed?: string | undefined
}

export interface Setup {
  readonly bind: string
  readonly advertise?: string
  readonly isAlone?: boolean
  /** As with `ip_nonlocal_bind`. */
  readonly bindsAnything?: boolean
  /** Such an agent never restarts. */
  readonly isEmbedded?: boolean
}

export class WatchedHost {
  /** The host that the agent advertises. */
  host = ''
  /** Set if a start has failed, which ends the process. */
  hasFailed = false
  readonly moves: string[] = []
  readonly findings = new Map<string, Finding>()
  reports = 0
  isAlone: boolean
  private readonly setup: Setup
  private now: Conditions
  private lookups = 0
  private watch: AddressWatch | undefined
  private pendingMove: AddressMove | undefined

  private constructor(setup: Setup, conditions: Conditions) {
    this.setup = setup
    this.now = conditions
    this.isAlone = setup.isAlone === true
  }

  static async start(setup: Setup, conditions: Conditions): Promise<WatchedHost> {
    const watched = new WatchedHost(setup, conditions)
    await watched.startAgent(undefined)
    return watched
  }

  async run(conditions: Conditions, checks: number): Promise<void> {
    this.now = conditions
    for (let check = 0; check < checks; check++) {
      if (this.watch?.isNeeded === true) await this.watch.check()
      const move = this.pendingMove
      this.pendingMove = undefined
      if (move === undefined || this.setup.isEmbedded === true) continue
      await this.startAgent(move)
      this.moves.push(this.host)
    }
  }

  private async startAgent(lastMove: AddressMove | undefined): Promise<void> {
    const { bind, advertise } = this.setup
    const boundHost = lastMove?.boundHost ?? this.resolve(bind)
    const given = lastMove === undefined ? advertise : splitValidAddress(lastMove.to)[0]
    const host = given === undefined ? await this.choose(boundHost ?? ANY) : this.resolve(given)
    this.findings.clear()
    this.watch = undefined
    this.hasFailed = host === undefined || boundHost === undefined || !this.canBind(boundHost)
    if (this.hasFailed || host === undefined || boundHost === undefined) return
    this.host = host
    this.watch = new AddressWatch({
      address: `${host}:7946`,
      settings: {
        bind: `${bind}:7946`,
        advertise: advertise === undefined ? '' : `${advertise}:7946`,
      },
      boundHost,
      lastMove,
      network: this.createNetwork(boundHost),
      hasRemotePeers: () => !this.isAlone,
      findings: {
        report: (finding) => void this.findings.set(finding.code, finding),
        clear: (code) => void this.findings.delete(code),
      },
      onLost: () => this.reports++,
      onMove: (move) => (this.pendingMove = move),
    })
  }

  private createNetwork(boundHost: string): AddressEnvironment {
    const getSubnet = (host: string): string => host.slice(0, host.lastIndexOf('.'))
    return {
      canBind: (host) => Promise.resolve(this.canBind(host)),
      isListed: (host) => host === LOOPBACK || this.now.assigned.includes(host),
      isVirtual: (host) => host === BRIDGE,
      captureSubnet: (host) => (other) => getSubnet(other) === getSubnet(host),
      lookUp: () => Promise.resolve(this.lookUp()),
      findRouteSource: () => Promise.resolve(this.now.routed),
      choose: () => this.choose(boundHost),
      resolveBind: () => Promise.resolve(this.resolve(this.setup.bind)),
    }
  }

  private canBind(host: string): boolean {
    const { assigned, unplugged = [] } = this.now
    const own = [ANY, LOOPBACK, ...assigned, ...unplugged]
    return this.setup.bindsAnything === true || own.includes(host)
  }

  private resolve(host: string): string | undefined {
    return host === NAME ? this.lookUp()[0] : host
  }

  private lookUp(): readonly string[] {
    const { named = [] } = this.now
    const first = this.lookups++ % named.length
    return [...named.slice(first), ...named.slice(0, first)]
  }

  private async choose(boundHost: string): Promise<string> {
    const { assigned, routed } = this.now
    const chosen = await chooseAdvertisedAddress(
      { host: boundHost, port: 7946, version: 4 },
      {
        interfaces: assigned.map((address) => {
          const name = address === BRIDGE ? 'docker0' : 'eth0'
          return { name, address, family: 'IPv4', internal: false }
        }),
        seeds: routed === undefined ? [] : ['10.0.0.1:7946'],
        resolver: { addresses: (host) => Promise.resolve([host]) },
        findSourceAddress: () => Promise.resolve(routed),
        log: () => undefined,
      },
    )
    return splitValidAddress(chosen)[0]
  }
}
