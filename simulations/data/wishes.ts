/**
 * Checks that an operator gets what was asked for last: the later of two values of a setting stays, a join that was
 * cancelled while it waited stays cancelled, and a node joins as the settings of its last start say. Changes that need no
 * node that is down are made soon, whatever else waits.
 */
import type { Millis } from '../../src/base/machine.js'
import type { ChangeRequest } from '../../src/cluster/change-request.js'
import {
  majority,
  findRingMember,
  getRingVoters,
  type RingRecord,
} from '../../src/cluster/record/record.js'
import type { VirtualHost } from '../host.js'
import type { RequestEndCode } from '../../src/cluster/changes/request-texts.js'

/** A value that an operator gives to a setting, and since when a majority of the voters could have agreed on it. */
interface Setting {
  /** That of the request. */
  readonly id: string
  readonly value: string
  readonly by: VirtualHost
  since: Millis | null
}

/** What is wrong, and at which host. */
export interface Complaint {
  readonly host: VirtualHost
  readonly what: string
}

/** A majority that is there for so long agrees on a setting. Ballots on slow disks take some seconds. */
const SOON: Millis = 60_000

export class Wishes {
  /** The last value of each setting; bounded by the scenario. */
  private readonly settings = new Map<string, Setting>()
  /** Newcomers whose join was cancelled, with their life then; bounded by the scenario. */
  private readonly cancelled = new Map<VirtualHost, number>()
  /** Newcomers that were told why they stay outside, with their life then; bounded by the scenario. */
  private readonly told = new Map<VirtualHost, number>()

  /** An operator has asked a host for this. */
  asked(by: VirtualHost, { id, wish }: ChangeRequest): void {
    if (wish.kind === 'configure')
      this.settings.set(wish.name, { id, value: wish.value, by, since: null })
  }

  /** A host has given up a wish of its own. */
  withdrawn(host: VirtualHost, wish: string, code: RequestEndCode): void {
    if (wish === 'join' && code.startsWith('cancel')) this.cancelled.set(host, host.life)
    this.refused(host)
  }

  /** A host was told why it may not do what it wishes. */
  refused(host: VirtualHost): void {
    this.told.set(host, host.life)
  }

  /** Looks whether settings are late. @returns those that have just become so */
  late(record: RingRecord, hosts: Hosts, now: Millis): Complaint[] {
    const open = [...this.settings].filter(([name, setting]) => isOpen(record, name, setting))
    if (open.length === 0) return []
    const up = new Set(hosts.flatMap(({ node, hostId }) => (node === undefined ? [] : [hostId])))
    const voters = getRingVoters(record)
    const isPossible =
      voters.filter(({ hostId }) => up.has(hostId)).length >= majority(voters.length)
    return open.flatMap(([name, setting]) => {
      if (!isPossible) setting.since = null
      else setting.since ??= now
      if (setting.since === null || now - setting.since < SOON) return []
      setting.since = Infinity
      return [{ host: setting.by, what: `${name} is not ${setting.value} after ${SOON} ms` }]
    })
  }

  /** What is wrong when all agree. */
  problems(record: RingRecord, hosts: Hosts): Complaint[] {
    const settings = [...this.settings].flatMap(([name, setting]) => {
      const { value, by } = setting
      const what = `${name} is ${valueOf(record, name)}, and ${value} was requested last`
      return isOpen(record, name, setting) ? [{ host: by, what }] : []
    })
    const nodes = hosts.flatMap((host) => {
      const member = findRingMember(record, host.hostId)
      if (member === undefined) return []
      const found: string[] = []
      if (this.cancelled.get(host) === host.life) found.push('joined after its join was cancelled')
      if (member.rack !== host.rack)
        found.push(`is in ${member.rack}, and was started for ${host.rack}`)
      if (findRingMember(record, host.replaces) !== undefined)
        found.push('joined beside the node that it replaces')
      return found.map((what) => ({ host, what }))
    })
    const outside = this.outside(record, hosts).map((host) => {
      return { host, what: 'runs to join the ring, and never does' }
    })
    return [...settings, ...nodes, ...outside]
  }

  /** Nodes that run to join the ring, have not, and were not told why. */
  outside(record: RingRecord, hosts: Hosts): Hosts {
    const known = new Set([...record.members, ...record.banned].map(({ hostId }) => hostId))
    return hosts.filter(
      (host) =>
        host.node !== undefined && !known.has(host.hostId) && this.told.get(host) !== host.life,
    )
  }
}

type Hosts = readonly VirtualHost[]

/** Whether a setting has another value than was asked for, and the ring has not refused that. */
function isOpen(record: RingRecord, name: string, { id, value }: Setting): boolean {
  const isRefused = record.settled.some((each) => each.id === id && each.outcome === 'refused')
  return valueOf(record, name) !== value && !isRefused
}

function valueOf({ config }: RingRecord, name: string): string {
  return config.find((setting) => setting.name === name)?.value ?? ''
}
