/** Bugs that harm no row, but make ordinary life noisy or slow. They are applied only to test bundles. */
import type { EpisodeKind } from '../../../simulations/swarm/life/draw-life.js'
import type { PlantedBug } from '../swarm/planted.js'

export interface LifeBug extends PlantedBug {
  /** The check that must find the bug. */
  readonly check: 'warnings' | 'waits' | 'level' | 'aging'
  /** The kind of episode that shows it. */
  readonly episode: EpisodeKind
}

export const lifeBugs: readonly LifeBug[] = [
  {
    bug: 'a node that was cut off reports the others as unstable',
    check: 'warnings',
    episode: 'loose cable',
    file: 'reports/stability.ts',
    right: `isDoubtful === true ? 'doubted' : 'suspected'`,
    wrong: `'suspected'`,
  },
  {
    bug: 'a node whose verdicts were refuted confirms no stop',
    check: 'waits',
    episode: 'loose cable',
    file: 'stops/safe-stop.ts',
    right: `if (intendsToStop && from < self)`,
    wrong: `if (this.isUnstable(self)) return { kind: 'declined', reason: 'unstable' }
    if (intendsToStop && from < self)`,
  },
  {
    bug: 'each restart of another member resets the countdown of autoReplace',
    check: 'waits',
    episode: 'dead host',
    file: 'cluster/changes/state/downtime.ts',
    right: `Math.min(length, this.getProgress(hostId, now))`,
    wrong: `0 * length`,
  },
  {
    bug: 'a voter that restarts forgets the countdown of autoReplace',
    check: 'waits',
    episode: 'dead host',
    file: 'cluster/changes/state/saved-countdowns.ts',
    right: `progress >= WRITE_INTERVAL_MS`,
    wrong: `progress < 0`,
  },
  {
    bug: 'a dead ephemeral node outside the ring is never forgotten',
    check: 'level',
    episode: 'ephemeral deployment',
    file: 'cluster/changes/state/dead-ephemeral-nodes.ts',
    right: `if (dueAt <= now) outbox.forget(hostId)`,
    wrong: `if (dueAt <= now) continue`,
  },
  {
    bug: 'load reports keep the status from settling',
    check: 'waits',
    episode: 'load reports',
    file: 'reports/status.ts',
    right: `view.hasRecentChange === true && `,
    wrong: ``,
  },
  {
    bug: 'deleted tags fill the quota of metadata',
    check: 'level',
    episode: 'tags',
    file: 'gossip/dissemination/node-metadata.ts',
    right: `withMetadataEntry(current, entry).filter((each) => each.value !== null)`,
    wrong: `withMetadataEntry(current, entry)`,
  },
  {
    bug: 'a planned stop is logged as a warning',
    check: 'warnings',
    episode: 'rolling restart',
    file: 'agent/events/warning-filter.ts',
    right: `if (!this.isPlanned(entry)) return entry.level`,
    wrong: `if (entry.level !== undefined) return entry.level`,
  },
  {
    bug: 'no tombstone is ever dropped',
    check: 'level',
    episode: 'growth',
    file: 'gossip/table/tombstones.ts',
    right: `if (!this.checkCanAcknowledge()) return false`,
    wrong: `if (this.minAge > 0) return false`,
  },
]
