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
  readonly findings: FindingReporter
  readonly warn: (text: string) => void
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
  /** The tests that have failed in a row, by instance; bounded by `MAX_TESTED_MEMBERS`. */
  private failures = new Map<InstanceId, number>()
  private round = 0

  constructor(deps: TcpLinkCheckDeps) {
    this.deps = deps
  }

  handleFailedConnection(peer: Address): void {
    if (this.failedAddresses.size < MAX_FAILED_ADDRESSES) this.failedAddresses.add(peer)
  }

  /** Tests the members that are due. Call it every `TCP_CHECK_INTERVAL_MS`. */
  async runRound(): Promise<void> {
    const { getRoute, testConnection, findings, warn } = this.deps
    const failures = new Map<InstanceId, number>()
    const tests = this.takeDueMembers().map(async ({ tag, name, hostId, address: advertised }) => {
      const address = getRoute(advertised)
      const connection = await testConnection(address)
      if (connection === 'open') return []
      const count = (this.failures.get(tag) ?? 0) + 1
      failures.set(tag, count)
      return count < FAILURES_TO_CONFIRM ? [] : [{ name, hostId, address, connection }]
    })
    const links: BlockedTcpLink[] = (await Promise.all(tests)).flat()
    this.failures = failures
    if (links.length === 0) {
      findings.clear('tcp.blocked')
      return
    }
    const finding = createFinding('tcp.blocked', { links })
    findings.report(finding)
    if ([...failures.values()].includes(FAILURES_TO_CONFIRM)) warn(describeFinding(finding).text)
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
