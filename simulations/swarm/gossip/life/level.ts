/** Checks that after the quiet end, each table, queue and disk is as large as the living cluster needs. */
import type { CheckContext } from '../../../checkers/check-context.ts'
import type { Check } from '../../../checkers/check.ts'
import type { VirtualHost } from '../../../engine/host.ts'

/** An idle node has a probe and a few heartbeats in flight at most. */
const MAX_IDLE_LENGTHS: Readonly<Record<string, number>> = { probes: 4, contacts: 4 }
/** The keys on a disk that are not members, such as the node's generation. */
const MAX_OTHER_KEYS = 4

export class LevelCheck implements Check {
  readonly name = 'level'
  private readonly context: CheckContext

  constructor(context: CheckContext) {
    this.context = context
  }

  onEnd(hosts: readonly VirtualHost[]): void {
    for (const host of hosts) {
      const limit = (what: string, size: number, needed: number): void => {
        if (size > needed) this.context.report(host, `has ${size} ${what}, and needs ${needed}`)
      }
      limit('table entries', host.node?.table.end ?? 0, hosts.length)
      limit('stored keys', host.disk.size, hosts.length + MAX_OTHER_KEYS)
      for (const { name, length } of host.node?.queues() ?? [])
        limit(name, length, MAX_IDLE_LENGTHS[name] ?? 0)
    }
  }
}
