/**
 * Judges this agent's TCP links, and reports the blocked ones as `tcp.blocked`. The doctor, the stop
 * check and the reasons for a waiting movement all read that finding. Gossip needs only UDP, so the
 * member at the other end looks healthy while ring changes, locks and requests for rows wait for it.
 *
 * A connection that fails or stalls puts its link in doubt. The link is blocked if new connections
 * fail too, under the rule of `blocked-port.ts`. They carry a request that costs the peer no work, so
 * that a hanging disk is not taken for a blocked link. Each agent judges only its outgoing
 * connections, so a firewall that blocks one direction is found too.
 */
import type { LinkObserver } from '../../base/link-observer.ts'
import type { Address, Millis } from '../../base/machine.ts'
import { RpcError, unknownMethodError, type Service } from '../../base/rpc.ts'
import { getBackoffFactor } from '../../base/timers.ts'
import type { Identity, InstanceId } from '../../gossip/identity.ts'
import { entersRing } from '../../gossip/role.ts'
import { SELF } from '../../gossip/table/members.ts'
import type { Node } from '../../node/node.ts'
import { createFinding, describeFinding } from '../../reports/finding.ts'
import type { BlockedTcpLink } from '../../reports/findings/network-findings.ts'
import type { ConnectTestResult } from '../../reports/suspected.ts'
import type { SafeStopDeps } from '../../stops/safe-stop.ts'
import type { Scope, Timer } from '../system/scope.ts'
import { judgePort } from './blocked-port.ts'
import type { FindingReporter } from './local-findings.ts'

export const LINK_SERVICE = 'link'
export const ECHO_METHOD = `${LINK_SERVICE}/echo`

/** More than a jumbo frame, and less than TCP's initial window, so it costs no further round trip. */
const ECHO_BYTES = 10_000
/** Three packets on Ethernet. A stop makes hundreds of calls, which larger ones would slow. */
const PADDED_BYTES = 3000
/** The pause before each round of tests. By the first, most members that have crashed are down. */
const ROUND_INTERVAL_MS: Millis = 3000
/** A link is blocked once this many tests in a row have failed. Each gets twice as long as the last. */
const FAILURES_TO_CONFIRM = 3
/** Those of TCP, of TLS and of the request. */
const ROUND_TRIPS_PER_TEST = 3
/** Further members wait, which bounds the connections per round and the size of the finding. */
const MAX_TESTED_MEMBERS = 8
/** Limit on the failed connections that are remembered from one round to the next. */
const MAX_FAILED_ADDRESSES = 256
/** Allows for one retransmission in each direction. */
const RETRANSMISSION_MS: Millis = 400
/** A response may take this many times as long as the failure detector waits for an ack. */
const ACK_TIMES_PER_RESPONSE = 2

type Answering = Pick<Service, 'answer'>

export interface LinkMonitorDeps {
  readonly scope: Scope
  /** The other agents that are up, and that this one reaches directly over UDP. */
  readonly listMembers: () => readonly Identity[]
  /** How long the failure detector now waits for an ack; undefined unless a live member has the address. */
  readonly getAckTimeout: (address: Address) => Millis | undefined
  /** Returns the address that this agent uses for a member's advertised one. */
  readonly getRoute: (address: Address) => Address
  /** Whether the member at an advertised address responds promptly to a ping. */
  readonly respondsOverUdp: (address: Address) => Promise<boolean>
  readonly callOverNewConnection: SafeStopDeps['call']
  readonly findings: FindingReporter
  readonly warn: (text: string) => void
}

interface FailedLink {
  readonly tag: InstanceId
  readonly link: BlockedTcpLink
  /** The tests that have failed in a row. */
  readonly count: number
}

/** Lists the other agents that are alive. One that only relays reach is left to `link.broken`. */
export function listDirectPeers(node: Node): Identity[] {
  const { table } = node
  const alive: Identity[] = []
  for (let index = SELF + 1; index < table.end; index++)
    if (table.has(index) && table.state(index) === 'alive') alive.push(table.identity(index))
  return alive.filter((peer) => entersRing(peer) && node.findRelays(peer.hostId) === undefined)
}

/** Serves the calls of `LinkMonitor.call`, whose responses must carry several packets too. */
export function withPaddedResponses(service: Answering): Answering {
  return { answer: (...request) => service.answer(...request).then((body) => pad(body)) }
}

export const linkService: Answering = {
  answer: (method, body) =>
    method === ECHO_METHOD ? Promise.resolve(body) : Promise.reject(unknownMethodError(method)),
}

export class LinkMonitor implements LinkObserver {
  private readonly deps: LinkMonitorDeps
  /** The peers whose connections have failed since the last round began. */
  private readonly failedAddresses = new Set<Address>()
  /** The links whose last test failed, by instance; bounded by `MAX_TESTED_MEMBERS`. */
  private failures = new Map<InstanceId, FailedLink>()
  private readonly roundTimer: Timer
  private isTesting = false

  constructor(deps: LinkMonitorDeps) {
    this.deps = deps
    this.roundTimer = deps.scope.timer(() => this.runRound())
  }

  getResponseTimeout(peer: Address): Millis {
    return RETRANSMISSION_MS + ACK_TIMES_PER_RESPONSE * (this.deps.getAckTimeout(peer) ?? 0)
  }

  async answersProbes(peer: Address): Promise<boolean> {
    return this.deps.getAckTimeout(peer) !== undefined && (await this.deps.respondsOverUdp(peer))
  }

  reportFailure(peer: Address): void {
    if (this.failedAddresses.size < MAX_FAILED_ADDRESSES) this.failedAddresses.add(peer)
    if (!this.isTesting) this.roundTimer.start(ROUND_INTERVAL_MS)
  }

  /**
   * Sends a request whose success shows that the link carries rows: over a new connection, and padded
   * with zeros, which its recipient must ignore. A failure puts the link in doubt.
   */
  readonly call: SafeStopDeps['call'] = async (to, method, body, timeout) => {
    try {
      return await this.deps.callOverNewConnection(to, method, pad(body), timeout)
    } catch (error) {
      if (classifyError(error) !== 'open') this.reportFailure(to)
      throw error
    }
  }

  private async runRound(): Promise<void> {
    const earlier = this.failures
    this.isTesting = true
    const results = await Promise.all(this.takeDueMembers().map((each) => this.testLink(each)))
    this.isTesting = false
    if (this.deps.scope.isClosed) return
    this.failures = new Map(results.flatMap((each) => (each ? [[each.tag, each] as const] : [])))
    this.updateFinding(earlier)
    if (this.failures.size + this.failedAddresses.size > 0) this.roundTimer.start(ROUND_INTERVAL_MS)
  }

  private takeDueMembers(): readonly Identity[] {
    const { failures, failedAddresses } = this
    const members = this.deps.listMembers()
    const due = new Set([
      ...members.filter(({ tag }) => failures.has(tag)),
      ...members.filter(({ address }) => failedAddresses.has(address)),
    ])
    failedAddresses.clear()
    return [...due].slice(0, MAX_TESTED_MEMBERS)
  }

  /** @returns undefined unless the link has failed since it last worked */
  private async testLink({
    tag,
    name,
    hostId,
    address,
  }: Identity): Promise<FailedLink | undefined> {
    const earlier = this.failures.get(tag)
    const count = earlier?.count ?? 0
    let failure: FailedLink | undefined
    const testPort = async (): Promise<boolean> => {
      const connection = await this.echo(address, Math.min(count, FAILURES_TO_CONFIRM - 1))
      if (connection === 'open') return true
      const link = { name, hostId, address: this.deps.getRoute(address), connection }
      failure = { tag, link, count: count + 1 }
      return false
    }
    const port = await judgePort(testPort, () => this.answersProbes(address))
    return port === 'unknown' ? earlier : failure
  }

  private echo(to: Address, doublings: number): Promise<ConnectTestResult> {
    const timeout = ROUND_TRIPS_PER_TEST * this.getResponseTimeout(to) * getBackoffFactor(doublings)
    return this.deps
      .callOverNewConnection(to, ECHO_METHOD, new Uint8Array(ECHO_BYTES), timeout)
      .then(() => 'open', classifyError)
  }

  private updateFinding(earlier: ReadonlyMap<InstanceId, FailedLink>): void {
    const { findings, warn } = this.deps
    const confirmed = [...this.failures.values()].filter(isConfirmed)
    if (confirmed.length === 0) return findings.clear('tcp.blocked')
    const finding = createFinding('tcp.blocked', { links: confirmed.map(({ link }) => link) })
    findings.report(finding)
    if (confirmed.some(({ tag }) => !isConfirmed(earlier.get(tag))))
      warn(describeFinding(finding).text)
  }
}

function isConfirmed(failure: FailedLink | undefined): boolean {
  return failure !== undefined && failure.count >= FAILURES_TO_CONFIRM
}

/** A rejection has crossed the link. */
function classifyError(error: unknown): ConnectTestResult {
  const kind = error instanceof RpcError ? error.kind : undefined
  if (kind === 'unreachable') return 'refused'
  return kind === 'timeout' || kind === 'broken' ? 'silent' : 'open'
}

function pad(bytes: Uint8Array): Uint8Array {
  const padded = new Uint8Array(Math.max(bytes.length, PADDED_BYTES))
  padded.set(bytes)
  return padded
}
