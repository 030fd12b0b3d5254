/**
 * Bugs for mutation tests of the drills. Each makes the cluster report a verdict that is not true.
 * They are applied only to test bundles.
 */
import type { PlantedBug } from './planted.ts'
import { drillsEpisode, drillsFault } from './scenario-filters.ts'

export const verdictBugs: readonly PlantedBug[] = [
  {
    bug: 'stop safety counts a node with lost rows as a replica',
    scenarioFilter: drillsFault('lost rows'),
    file: 'reports/availability.ts',
    right: `...absentReplicas, ...toHostIds(unhealthy)`,
    wrong: `...[...absentReplicas].filter((id) => impairedReplicas.get(id) !== 'lost-rows'), ...toHostIds(unhealthy)`,
  },
  {
    bug: 'a node that intends to stop confirms the stop of another',
    scenarioFilter: ({ drill }) => drill !== undefined,
    file: 'stops/safe-stop.ts',
    right: `this.intentions.has(intention) ? this.decide(replies) : [YIELDED]`,
    wrong: `this.decide(replies)`,
    also: [
      {
        file: 'stops/safe-stop.ts',
        right: `if (this.intentions.size > 0)`,
        wrong: `if (this.intentions.size < 0)`,
      },
    ],
  },
  {
    bug: 'a safe stop ignores that the other replicas cannot connect to each other',
    seed: 7,
    scenarioFilter: drillsFault('lost rows'),
    file: 'stops/confirmations.ts',
    right: `unreachable.push([hostId, reply.missed])`,
    wrong: `unreachable.push([hostId, []])`,
  },
  {
    bug: 'a safe stop counts on an external store that the others cannot reach',
    seed: 31,
    scenarioFilter: drillsFault('store down'),
    file: 'reports/metadata/store-metadata.ts',
    right: `new Set(reporters.flatMap(listUnreachable))`,
    wrong: `new Set(reporters.slice(0, 0).flatMap(listUnreachable))`,
  },
  {
    bug: 'small packets stand for a link',
    seed: 119,
    scenarioFilter: drillsEpisode('packet limit'),
    file: 'agent/health/link-monitor.ts',
    right: `Math.max(bytes.length, PADDED_BYTES)`,
    wrong: `bytes.length`,
    also: [
      {
        file: 'agent/health/link-monitor.ts',
        right: `new Uint8Array(ECHO_BYTES)`,
        wrong: `new Uint8Array()`,
      },
    ],
  },
  {
    bug: 'a node with lost rows counts as repaired without the rows from fast clocks',
    scenarioFilter: drillsFault('lost rows'),
    file: 'features/kv/core/repair/repairer.ts',
    right: `comparesAll ? MAX_HLC_TIME.millis : now`,
    wrong: `now`,
  },
  {
    bug: 'a node with lost rows counts towards a complete snapshot',
    seed: 71,
    scenarioFilter: drillsFault('lost rows'),
    file: 'features/kv/core/streaming/snapshots.ts',
    right: `(cluster.canServeRows(id) ||`,
    wrong: `(cluster.canServeRows(id) || cluster.getReplicaState(id) === 'lost-rows' ||`,
    also: [
      {
        file: 'features/kv/core/streaming/snapshots.ts',
        right: `acceptsLostRows: gaps !== undefined`,
        wrong: `acceptsLostRows: true`,
      },
      {
        file: 'features/kv/core/streaming/snapshots.ts',
        right: `acceptsLostRows: isPartial`,
        wrong: `acceptsLostRows: true`,
      },
    ],
  },
  {
    bug: 'the repair of lost rows waits for members that have none of them',
    seed: 71,
    scenarioFilter: drillsFault('lost rows'),
    file: 'features/kv/core/repair/repairer.ts',
    right: `isRecovery && allParticipated`,
    wrong: `isRecovery && this.membersPendingCleanup.length === 0 && allParticipated`,
  },
  {
    bug: 'the repair status reports no missed writes while a disk hangs',
    seed: 15,
    scenarioFilter: drillsFault('hanging disk'),
    file: 'reports/repair-status.ts',
    right: `impaired.has(hostId) || `,
    wrong: ``,
  },
  {
    bug: 'a node that has found its disk stale still counts as a replica',
    seed: 15,
    scenarioFilter: drillsFault('stale disk'),
    file: 'features/kv/core/row-services.ts',
    right: `onStaleDisk(this.recoverLostRows())`,
    wrong: `onStaleDisk(Promise.resolve(false))`,
  },
  {
    bug: 'a node with a slow disk counts as a replica',
    seed: 23,
    scenarioFilter: drillsFault('slow disk'),
    file: 'features/kv/core/disk-monitor.ts',
    right: `=== undefined ? delay :`,
    wrong: `=== undefined ? undefined :`,
  },
  {
    bug: 'the repair status omits a replica that is down without hints',
    seed: 103,
    scenarioFilter: drillsEpisode('coordinator leaves'),
    file: 'reports/repair-status.ts',
    right: `isDown(hostId) &&`,
    wrong: `false &&`,
  },
  {
    bug: 'a snapshot succeeds although it lacks the local quorum of a datacenter',
    seed: 55,
    scenarioFilter: drillsEpisode('datacenter outage'),
    file: 'features/kv/core/streaming/snapshot-coverage.ts',
    right: ` || hidesQuorum('EACH_QUORUM')`,
    wrong: ``,
  },
  {
    // Its scenario has one replica and sixty busy clients. Drawn drills write too rarely.
    bug: 'a node acknowledges writes while a snapshot opens its scans',
    file: 'features/kv/core/requests/ack-gate.ts',
    right: `if (this.holds.size === 0) acknowledge()`,
    wrong: `if (this.holds.size >= 0) acknowledge()`,
  },
]
