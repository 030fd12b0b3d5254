/** Bugs that harm no row, but make ordinary life noisy or slow. They are applied only to test bundles. */
import type { EpisodeKind } from '../../../simulations/swarm/life/draw-life.ts'
import type { PlantedBug } from '../swarm/planted.ts'

export interface LifeBug extends PlantedBug {
  /** The check that must find the bug. */
  readonly check: 'warnings' | 'waits' | 'level' | 'aging'
  /** The episodes that show it. */
  readonly episodes: readonly EpisodeKind[]
  /** The codes or collections that the violation must name. */
  readonly names?: readonly string[]
}

/** A line of the assembly that runs for every event of the node. */
const ON_EVENT = 'retireStaleConnections(event, this.platform)'

export const lifeBugs: readonly LifeBug[] = [
  {
    bug: 'a node that was cut off reports the others as unstable',
    check: 'warnings',
    episodes: ['loose cable'],
    file: 'reports/stability.ts',
    right: `isDoubtful === true ? 'doubted' : 'suspected'`,
    wrong: `'suspected'`,
  },
  {
    bug: 'a node whose verdicts were refuted confirms no stop',
    check: 'waits',
    episodes: ['loose cable'],
    file: 'stops/safe-stop.ts',
    right: `if (intendsToStop && from < self)`,
    wrong: `if (this.isUnstable(self)) return { kind: 'declined', reason: 'unstable' }
    if (intendsToStop && from < self)`,
  },
  {
    bug: 'each restart of another member resets the countdown of autoReplace',
    check: 'waits',
    episodes: ['dead host'],
    file: 'cluster/changes/state/downtime.ts',
    right: `Math.min(length, this.getProgress(hostId, now))`,
    wrong: `0 * length`,
  },
  {
    bug: 'a voter that restarts forgets the countdown of autoReplace',
    check: 'waits',
    episodes: ['dead host'],
    file: 'cluster/changes/state/saved-countdowns.ts',
    right: `progress >= WRITE_INTERVAL_MS`,
    wrong: `progress < 0`,
  },
  {
    bug: 'a dead ephemeral node outside the ring is never forgotten',
    check: 'level',
    episodes: ['ephemeral deployment'],
    file: 'cluster/changes/state/dead-ephemeral-nodes.ts',
    right: `if (dueAt <= now) outbox.forget(hostId)`,
    wrong: `if (dueAt <= now) continue`,
  },
  {
    bug: 'load reports keep the status from settling',
    check: 'waits',
    episodes: ['load reports'],
    file: 'reports/status.ts',
    right: `view.hasRecentChange === true && `,
    wrong: ``,
  },
  {
    bug: 'deleted tags fill the quota of metadata',
    check: 'level',
    episodes: ['tags'],
    file: 'gossip/dissemination/node-metadata.ts',
    right: `withMetadataEntry(current, entry).filter((each) => each.value !== null)`,
    wrong: `withMetadataEntry(current, entry)`,
  },
  {
    bug: 'a planned stop is logged as a warning',
    check: 'warnings',
    episodes: ['rolling restart'],
    file: 'agent/events/warning-filter.ts',
    right: `if (!this.isPlanned(entry)) return entry.level`,
    wrong: `if (entry.level !== undefined) return entry.level`,
  },
  {
    bug: 'no tombstone is ever dropped',
    check: 'level',
    episodes: ['growth'],
    file: 'gossip/table/tombstones.ts',
    right: `if (!this.checkCanAcknowledge()) return false`,
    wrong: `if (this.minAge > 0) return false`,
  },
  {
    // One life finds them all, and names each.
    bug: 'entries, timers and bytes leak',
    check: 'level',
    episodes: ['rolling restart', 'locks', 'keyspace'],
    names: [
      'leakedMap',
      'leakedSet',
      'leakedObject',
      'leakedInClosure',
      'TimerQueue.timers',
      'listenTo().callbacks',
      'disk leaked/*',
      'disk audit',
    ],
    file: 'agent/assembly.ts',
    right: ON_EVENT,
    wrong: `if (event.kind === 'member.up') {
      ;(this.leakedMap ??= new Map()).set(event.member.hostId + event.member.generation, 1)
      this.scope.every(5000, () => undefined)
      this.remember ??= ((leakedInClosure) => () => leakedInClosure.push(1))([])
      this.remember()
    }
    ${ON_EVENT}`,
    also: [
      { file: 'features/locks/agent/locks.ts', right: `removeAbortListener?.()`, wrong: `` },
      {
        file: 'locks/lock-registers.ts',
        right: `this.retained.set(name, register)`,
        wrong: `this.retained.set(name, register)
    ;(this.leakedObject ??= {})[name] = 1
    ;(this.leakedSet ??= new Set()).add(name)`,
      },
      {
        file: 'cluster/changes/state/saved-countdowns.ts',
        right: `const { outbox, peers } = this.deps`,
        wrong: `const { outbox, peers } = this.deps
    if (this.auditedEpoch !== record.epoch) {
      this.auditedEpoch = record.epoch
      outbox.persist('leaked/' + record.epoch, new Uint8Array(1))
      outbox.persist('audit', new Uint8Array(10 * record.epoch))
    }`,
      },
    ],
  },
  {
    bug: 'a member that is down is logged every second',
    check: 'warnings',
    episodes: ['dead host'],
    names: ['log member.down'],
    file: 'agent/assembly.ts',
    right: ON_EVENT,
    wrong: `if (event.kind === 'member.down')
      this.scope.every(1000, () => this.journal.emit(payload, this.logEvent))
    ${ON_EVENT}`,
  },
  {
    bug: 'a member that is down is critical',
    check: 'warnings',
    episodes: ['rolling restart'],
    names: ['finding node.down'],
    file: 'reports/finding.ts',
    right: `typeof critical === 'boolean' ? critical :`,
    wrong: `typeof critical === 'boolean' ? critical || code === 'node.down' :`,
  },
  {
    bug: 'the finding about pauses never clears',
    check: 'warnings',
    episodes: ['stalls'],
    names: ['finding node.stalled'],
    file: 'agent/health/process-pauses.ts',
    right: `return this.findings.clear('node.stalled')`,
    wrong: `return`,
  },
  {
    bug: 'each ring change resets the countdown of autoReplace',
    check: 'waits',
    episodes: ['dead host'],
    file: 'cluster/changes/state/downtime.ts',
    right: `this.searchedRecord = record`,
    wrong: `this.searchedRecord = record
      this.countdowns = new Map()`,
  },
]
