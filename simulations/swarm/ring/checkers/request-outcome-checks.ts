/**
 * Checks that the operator's last request wins: the later of two values of a setting persists, a
 * join cancelled while queued stays cancelled, and a node joins with the settings of its last
 * start. A change that needs no dead node must be applied promptly, even if others are blocked.
 */
import type { Millis } from '../../../../src/base/machine.ts'
import type { ChangeRequest } from '../../../../src/cluster/change-request.ts'
import {
  findRingMember,
  getRingVoters,
  type RingRecord,
} from '../../../../src/cluster/record/record.ts'
import { majority } from './quorums.ts'
import type { VirtualHost } from '../../../engine/host.ts'
import type { RequestEndCode } from '../../../../src/cluster/changes/requests/request-texts.ts'

/**
 * A value that an operator requested for a setting. `since` is when a quorum of voters became
 * available to apply it.
 */
interface RequestedSetting {
  /** The request ID. */
  readonly id: string
  readonly value: string
  readonly by: VirtualHost
  since: Millis | null
}

export interface RequestViolation {
  readonly host: VirtualHost
  readonly what: string
}

/**
 * A quorum that is available for this long must apply a setting. Ballots take several seconds on
 * slow disks.
 */
const SETTING_DEADLINE_MS: Millis = 60_000

export class RequestOutcomeChecks {
  /** The last value of each setting; bounded by the scenario. */
  private readonly settings = new Map<string, RequestedSetting>()
  /**
   * Joining nodes whose join was cancelled, with their start count at the time; bounded by the
   * scenario.
   */
  private readonly cancelled = new Map<VirtualHost, number>()
  /**
   * Nodes whose request was rejected or withdrawn, with their start count at the time; bounded by
   * the scenario.
   */
  private readonly rejected = new Map<VirtualHost, number>()
  private readonly isExpectedToJoin: (host: VirtualHost) => boolean

  constructor(isExpectedToJoin: (host: VirtualHost) => boolean) {
    this.isExpectedToJoin = isExpectedToJoin
  }

  recordRequest(by: VirtualHost, { id, change }: ChangeRequest): void {
    if (change.kind === 'configure')
      this.settings.set(change.name, { id, value: change.value, by, since: null })
  }

  /** Records that a host withdrew one of its own requests. */
  recordWithdrawal(host: VirtualHost, changeKind: string, code: RequestEndCode): void {
    if (changeKind === 'join' && code.startsWith('cancel'))
      this.cancelled.set(host, host.startCount)
    // A node whose join the voters have rolled back must ask again, unless it is banned.
    if (code !== 'rolled-back') this.recordRejection(host)
  }

  recordRejection(host: VirtualHost): void {
    this.rejected.set(host, host.startCount)
  }

  /** Returns the settings that have just missed their deadline. Each is reported only once. */
  takeOverdueSettings(record: RingRecord, hosts: Hosts, now: Millis): RequestViolation[] {
    const open = [...this.settings].filter(([name, setting]) => isPending(record, name, setting))
    if (open.length === 0) return []
    const up = new Set(hosts.flatMap(({ node, hostId }) => (node === undefined ? [] : [hostId])))
    const voters = getRingVoters(record)
    const hasQuorum =
      voters.filter(({ hostId }) => up.has(hostId)).length >= majority(voters.length)
    return open.flatMap(([name, setting]) => {
      if (!hasQuorum) setting.since = null
      else setting.since ??= now
      if (setting.since === null || now - setting.since < SETTING_DEADLINE_MS) return []
      setting.since = Infinity
      return [
        {
          host: setting.by,
          what: `${name} is not ${setting.value} after ${SETTING_DEADLINE_MS} ms`,
        },
      ]
    })
  }

  /** Returns the violations found after convergence. */
  findViolations(record: RingRecord, hosts: Hosts): RequestViolation[] {
    const settings = [...this.settings].flatMap(([name, setting]) => {
      const { value, by } = setting
      const what = `${name} is ${getSettingValue(record, name)}, and ${value} was requested last`
      return isPending(record, name, setting) ? [{ host: by, what }] : []
    })
    const nodes = hosts.flatMap((host) => {
      const member = findRingMember(record, host.hostId)
      if (member === undefined) return []
      const found: string[] = []
      if (this.cancelled.get(host) === host.startCount)
        found.push('joined after its join was cancelled')
      if (member.rack !== host.rack)
        found.push(`is in ${member.rack}, and was started for ${host.rack}`)
      if (findRingMember(record, host.replaces) !== undefined)
        found.push('joined beside the node that it replaces')
      return found.map((what) => ({ host, what }))
    })
    const outside = this.findPendingJoiners(record, hosts).map((host) => {
      return { host, what: 'runs to join the ring, and never does' }
    })
    return [...settings, ...nodes, ...outside]
  }

  /** Returns the running nodes that have neither joined the ring nor been rejected. */
  findPendingJoiners(record: RingRecord, hosts: Hosts): Hosts {
    const known = new Set([...record.members, ...record.banned].map(({ hostId }) => hostId))
    return hosts.filter(
      (host) =>
        host.node !== undefined &&
        !known.has(host.hostId) &&
        this.isExpectedToJoin(host) &&
        this.rejected.get(host) !== host.startCount,
    )
  }
}

type Hosts = readonly VirtualHost[]

/** Whether a setting still differs from the requested value, and the request was not rejected. */
function isPending(record: RingRecord, name: string, { id, value }: RequestedSetting): boolean {
  const isRejected = record.settled.some((each) => each.id === id && each.outcome === 'refused')
  return getSettingValue(record, name) !== value && !isRejected
}

function getSettingValue({ config }: RingRecord, name: string): string {
  return config.find((setting) => setting.name === name)?.value ?? ''
}
