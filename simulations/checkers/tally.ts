/**
 * Coverage counters for a run. A count that stays 0 across a whole swarm means that the case was
 * never tested.
 */
import type { Millis } from '../../src/base/machine.ts'
import type { Node, NodeEvent } from '../../src/node/node.ts'
import { SELF } from '../../src/gossip/table/members.ts'
import { isGone } from '../../src/gossip/precedence.ts'
import type { VirtualHost } from '../engine/host.ts'
import type { SentMessage } from '../engine/network.ts'
import type { Check, HostStep, MemberChange } from './check.ts'

/** The keys are in print order. */
const INITIAL_COUNTS = {
  steps: 0,
  messages: 0,
  frames: 0,
  starts: 0,
  'members added': 0,
  suspicions: 0,
  refutations: 0,
  'members marked down': 0,
  'suspicions cleared': 0,
  'down members back up': 0,
  'tombstones made': 0,
  'tombstones dropped': 0,
  bans: 0,
  /** New generations that nodes chose without a restart. */
  'new generations': 0,
  'starts from disk': 0,
  syncs: 0,
  stalls: 0,
  'metadata updates': 0,
  nacks: 0,
  cuts: 0,
  views: 0,
  'store failures': 0,
} as const

type CountName = keyof typeof INITIAL_COUNTS
export type RunCounts = Record<CountName, number>

export class RunTally implements Check {
  readonly name = 'tally'
  readonly counts: RunCounts = { ...INITIAL_COUNTS }
  /** When any member table last changed. */
  lastChangeAt: Millis = 0
  /** The last node of each host; bounded by the hosts. */
  private readonly nodes = new Map<VirtualHost, Node>()

  onStart({ host, node }: HostStep): void {
    this.addNodeCounters(host)
    this.nodes.set(host, node)
    this.counts.starts++
    if (node.table.size > 1) this.counts['starts from disk']++
  }

  onChange({ change: { row, before, after }, now }: MemberChange): void {
    this.lastChangeAt = now
    const { counts } = this
    if (after === null) counts['tombstones dropped']++
    else if (row === SELF) {
      if (before !== null && after.incarnation > before.incarnation) counts.refutations++
    } else if (after.state !== before?.state) {
      if (after.state === 'suspect') counts.suspicions++
      else if (after.state === 'down') counts['members marked down']++
      else if (isGone(after.state)) counts['tombstones made']++
      else if (before === null) counts['members added']++
      else if (before.state === 'suspect') counts['suspicions cleared']++
      else if (before.state === 'down') counts['down members back up']++
    }
  }

  onStep(): void {
    this.counts.steps++
  }

  onSend({ via }: SentMessage): void {
    if (via === 'stream') this.counts.frames++
    else this.counts.messages++
  }

  onEvent(event: NodeEvent): void {
    const count = COUNT_BY_EVENT[event.kind]
    if (count !== undefined) this.counts[count]++
  }

  onEnd(hosts: readonly VirtualHost[]): void {
    for (const host of hosts) this.addNodeCounters(host)
    this.nodes.clear()
  }

  /** Adds the counters of a host's previous node, after that node has stopped. */
  private addNodeCounters(host: VirtualHost): void {
    const counted = this.nodes.get(host)?.counters() ?? {}
    this.counts.syncs += counted['syncs'] ?? 0
    this.counts.nacks += counted['nacks'] ?? 0
  }
}

const COUNT_BY_EVENT: Partial<Record<NodeEvent['kind'], CountName>> = {
  'self.banned': 'bans',
  'self.reborn': 'new generations',
  'node.stalled': 'stalls',
  'member.facts': 'metadata updates',
  'cut.detected': 'cuts',
  'view.changed': 'views',
  'store.failed': 'store failures',
}
