/**
 * Writes the agent's events to its log. An agent that starts in a large cluster emits `member.up` for
 * every member, which would bury the other lines and cost a quarter of its startup. So most of the
 * first member table is logged as one line. Listeners still receive every event.
 */
import type { Millis } from '../../base/machine.ts'
import type { HostId } from '../../gossip/identity.ts'
import type { Scope } from '../system/scope.ts'
import type { EmittedEvent } from './event-types.ts'
import type { Log } from './log.ts'

/** The most members that are logged one by one. Scripts wait for these lines in small clusters. */
export const MAX_LISTED_MEMBERS = 100

/**
 * The first table is complete after an interval without a new member, or after `MAX_INTERVALS`. An
 * overloaded agent pauses anti-entropy for seconds, so a shorter interval would end it early.
 */
const INTERVAL_MS: Millis = 15_000
const MAX_INTERVALS = 20

interface FirstTable {
  /** The members that started no later than this agent; bounded by the members. */
  readonly members: Set<HostId>
  omitted: number
}

export class EventLogger {
  private readonly log: Log
  private readonly scope: Scope
  /** From the first `member.up`, which is about this agent. */
  private ownGeneration: number | undefined
  /** Undefined once it is complete. */
  private firstTable: FirstTable | undefined = { members: new Set(), omitted: 0 }

  constructor(log: Log, scope: Scope) {
    this.log = log
    this.scope = scope
    scope.defer(() => this.finishFirstTable())
  }

  readonly write = (entry: EmittedEvent): void => {
    const table = this.firstTable
    if (table === undefined || entry.event !== 'member.up') return this.log.event(entry)
    const generation = Number(entry.details['generation'])
    this.ownGeneration ??= generation
    // A join, a restart or a recovery is news, and is always logged.
    if (generation > this.ownGeneration || table.members.has(entry.hostId))
      return this.log.event(entry)
    const { size } = table.members.add(entry.hostId)
    // The wait starts with the first peer, because a seed may take long to respond.
    if (size === 2) this.scope.spawn(() => this.waitUntilComplete(table))
    if (size > MAX_LISTED_MEMBERS && !this.log.writes('debug')) table.omitted++
    else this.log.event(entry)
  }

  private async waitUntilComplete({ members }: FirstTable): Promise<void> {
    for (let interval = 0; interval < MAX_INTERVALS; interval++) {
      const before = members.size
      const isRunning = await this.scope.sleep(INTERVAL_MS)
      if (!isRunning || members.size === before) break
    }
    this.finishFirstTable()
  }

  private finishFirstTable(): void {
    const table = this.firstTable
    this.firstTable = undefined
    if (table === undefined || table.omitted === 0) return
    const { members, omitted } = table
    this.log.say(
      'info',
      `Found ${members.size} members, of which ${omitted} are not listed above. The log level debug lists all.`,
    )
  }
}
