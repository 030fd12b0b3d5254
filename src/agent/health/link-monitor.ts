/**
 * Reports members that are up, but to which this agent cannot connect. Gossip needs only UDP, so
 * such a member looks healthy while ring changes, locks and requests for rows wait for it.
 *
 * A member is tested when a connection to it has failed, and otherwise in turn. Each agent tests
 * only its own outgoing connections, so a firewall that blocks one direction is found too.
 */
import type { Address, Millis } from '../../base/machine.js'
import type { Node } from '../../node/node.js'
import { createFinding, describeFinding } from '../../reports/finding.js'
import type { BlockedTcpLink } from '../../reports/findings/network-findings.js'
import type { ConnectTestResult } from '../../reports/suspected.js'
import { isGossipOnly, type Identity, type InstanceId } from '../../gossip/identity.js'
import { SELF } from '../../gossip/table/members.js'
import { judgePort } from './blocked-port.js'
import type { FindingReporter } from './local-findings.js'

export const TCP_CHECK_INTERVAL_MS: Millis = 3000
/** Without a sign of failure, one member is tested in this many rounds. */
const ROUNDS_PER_ROUTINE_TEST = 4
/** A member that has crashed is marked down before this many tests in a row have failed. */
const FAILURES_TO_CONFIRM = 4
/** Further members wait, which bounds the connections per round and the size of the finding. */
const MAX_TESTED_MEMBERS = 8
/** Limit on the failed connections that are remembered from one round to the next. */
const MAX_FAILED_ADDRESSES = 256

interface TcpLinkCheckDeps {
  /** The other agents that are up. */
  readonly listMembers: () => readonly Identity[]
  /** Whether this agent reaches a member directly over UDP. If not, see `link.broken`. */
  readonly isReachable: (member: Identity) => boolean
  /** Returns the address that this agent uses for a member's advertised one. */
  readonly getRoute: (address: Address) => Address
  readonly testConnection: (address: Address) => Promise<ConnectTestResult>
  /** Whether the member at an advertised address responds promptly to a ping. */
  readonly respondsOverUdp: (address: Address) => Promise<boolean>
  readonly findings: FindingReporter
  readonly warn: (text: string) => void
}

interface FailedLink {
  readonly tag: InstanceId
  readonly link: BlockedTcpLink
  /** The tests that have failed in a row. */
  readonly count: number
}

/** Lists the other agents that are alive. */
export function listAliveAgents({ table }: Node): Identity[] {
  const alive: Identity[] = []
  for (let index = SELF + 1; index < table.end; index++)
    if (table.has(index) && table.state(index) === 'alive') alive.push(table.identity(index))
  return alive.filter((peer) => !isGossipOnly(peer))
}

export class TcpLinkCheck {
  private readonly deps: TcpLinkCheckDeps
  /** The peers whose connections have failed since the last round. */
  private readonly failedAddresses = new Set<Address>()
  /** The links whose last test failed, by instance; bounded by `MAX_TESTED_MEMBERS`. */
  private failures = new Map<InstanceId, FailedLink>()
  private round = 0

  constructor(deps: TcpLinkCheckDeps) {
    this.deps = deps
  }

  handleFailedConnection(peer: Address): void {
    if (this.failedAddresses.size < MAX_FAILED_ADDRESSES) this.failedAddresses.add(peer)
  }

  /** Tests the members that are due. Call it every `TCP_CHECK_INTERVAL_MS`. */
  async runRound(): Promise<void> {
    const { findings, warn } = this.deps
    const failures = new Map<InstanceId, FailedLink>()
    const earlier = this.failures
    const due = this.takeDueMembers()
    const results = await Promise.all(due.map((member) => this.testLink(member)))
    for (const failure of results) if (failure !== undefined) failures.set(failure.tag, failure)
    this.failures = failures
    const confirmed = [...failures].filter(([, failure]) => isConfirmed(failure))
    if (confirmed.length === 0) {
      findings.clear('tcp.blocked')
      return
    }
    const finding = createFinding('tcp.blocked', { links: confirmed.map(([, { link }]) => link) })
    findings.report(finding)
    if (confirmed.some(([tag]) => !isConfirmed(earlier.get(tag))))
      warn(describeFinding(finding).text)
  }

  /**
   * The first failure only raises a doubt, so a healthy link needs no pings. Later ones count under
   * the rule of `blocked-port.ts`.
   * @returns undefined if the link is open
   */
  private async testLink({
    tag,
    name,
    hostId,
    ...member
  }: Identity): Promise<FailedLink | undefined> {
    const { getRoute, testConnection, respondsOverUdp } = this.deps
    const address = getRoute(member.address)
    const earlier = this.failures.get(tag)
    let failure: FailedLink | undefined
    const testPort = async (): Promise<boolean> => {
      const connection = await testConnection(address)
      if (connection === 'open') return true
      failure = {
        tag,
        count: (earlier?.count ?? 0) + 1,
        link: { name, hostId, address, connection },
      }
      return false
    }
    if (earlier === undefined) await testPort()
    else if ((await judgePort(testPort, () => respondsOverUdp(member.address))) === 'unknown')
      return earlier
    return failure
  }

  private takeDueMembers(): readonly Identity[] {
    const { failures, failedAddresses } = this
    const turn = ++this.round / ROUNDS_PER_ROUTINE_TEST
    if (!Number.isInteger(turn) && failures.size + failedAddresses.size === 0) return []
    const members = this.deps.listMembers()
    const due = new Set([
      ...members.filter(({ tag }) => failures.has(tag)),
      ...members.filter(({ address }) => failedAddresses.has(address)),
      ...members.filter((_, index) => index === turn % members.length),
    ])
    failedAddresses.clear()
    return [...due].filter(this.deps.isReachable).slice(0, MAX_TESTED_MEMBERS)
  }
}

function isConfirmed(failure: FailedLink | undefined): boolean {
  return failure !== undefined && failure.count >= FAILURES_TO_CONFIRM
}
