/**
 * Bugs for mutation tests of replica repair. Each removes one rule of the repair protocol. They are
 * applied only to test bundles.
 */
import type { PlantedBug } from './planted.ts'
import {
  hasDelayedWrites,
  movesDuringRepair,
  restoresBeforeMove,
  restoresDiskDuringRepair,
  usesDefaults,
} from './scenario-filters.ts'

export const replicaRepairBugs: readonly PlantedBug[] = [
  {
    bug: 'a replica that has restarted is repaired only at the steady pace',
    seed: 2,
    scenarioFilter: usesDefaults,
    file: 'features/kv/core/repair/schedule.ts',
    right: `this.mark(state, NEED.urgentRows)`,
    wrong: `this.mark(state, NEED.routine)`,
  },
  {
    bug: 'a row tombstone is purged regardless of the purge watermark',
    file: 'features/kv/core/store/write-rules.ts',
    right: `purgeWatermark === 0 ||
    !isUnguardedTombstone(value) ||
    getWatermarkTime(value) > purgeWatermark`,
    wrong: `!isUnguardedTombstone(value)`,
  },
  {
    bug: 'replicas accept streamed rows at or below the purge watermark',
    file: 'features/kv/core/store/write-rules.ts',
    right: `origin === 'copy' ? watermarks.purgeWatermark : watermarks.writeBarrier`,
    wrong: `origin === 'copy' ? 0 : watermarks.writeBarrier`,
  },
  {
    bug: 'streamed rows are rejected at the write barrier instead of the purge watermark',
    seed: 30_574,
    file: 'features/kv/core/store/write-rules.ts',
    right: `origin === 'copy' ? watermarks.purgeWatermark : watermarks.writeBarrier`,
    wrong: `watermarks.writeBarrier`,
  },
  {
    bug: 'a new replica adopts the purge watermark before it has the rows',
    seed: 49,
    file: 'features/kv/core/streaming/span-transfer.ts',
    right: `return raiseWatermarksTo(isComplete ? watermarks : { writeBarrier: watermarks.writeBarrier })`,
    wrong: `return raiseWatermarksTo(isComplete ? watermarks : watermarks)`,
    // The other replicas' majority would restore the rows that the new replica then rejects.
    also: [
      {
        file: 'features/kv/core/streaming/span-transfer.ts',
        right: `await this.settleDisputes(await this.findRejectedRows(rows))`,
        wrong: ``,
      },
    ],
  },
  {
    bug: 'a repair of only the reachable replicas counts as complete',
    file: 'features/kv/core/repair/round.ts',
    right: `if (!isEqual || !this.allParticipating || !mayRaise()) return result`,
    wrong: `if (!isEqual) return result`,
  },
  {
    bug: 'repair treats a row on a majority as deleted if one replica lacks it',
    seed: 30_574,
    file: 'features/kv/core/repair/round.ts',
    right: `if (holders.includes(hostId)) return 'has'`,
    wrong: `if (holders.includes(hostId)) return 'lacks'`,
  },
  {
    bug: 'a stream treats a row as deleted if one of its sources has lost it',
    seed: 5,
    file: 'features/kv/core/streaming/disputed-rows.ts',
    right: `: judgeStreamedRow(getWatermarkTime(newest), evidence, isPair)`,
    wrong: `: 'deleted'`,
  },
  {
    bug: 'a stream trusts one of two replicas',
    seed: 1070,
    scenarioFilter: restoresBeforeMove,
    file: 'features/kv/core/streaming/range-transfer.ts',
    right: `if (onlyIfAhead && !(await this.isAhead(watermarks))) continue`,
    wrong: `if (onlyIfAhead) continue`,
  },
  {
    bug: 'repair reports missing rows on every replica of a segment',
    seed: 29,
    file: 'features/kv/core/repair/round.ts',
    right: `replicasWithLoss.includes(to) ?`,
    wrong: `replicasWithLoss.length > 0 ?`,
  },
  {
    bug: 'a read treats a row on a majority as deleted if one replica lacks it',
    file: 'features/kv/core/requests/read-attempt.ts',
    right: `judgeRow(evidence, { isDisputed: true, tie }) === 'deleted'`,
    wrong: `true`,
  },
  {
    bug: 'a repair completes before a former replica has handed over its rows',
    scenarioFilter: movesDuringRepair,
    file: 'features/kv/core/repair/round.ts',
    right: `!this.allParticipating || !mayRaise()`,
    wrong: `!this.allParticipating`,
  },
  {
    bug: 'a handover in an earlier epoch counts for the current epoch',
    scenarioFilter: movesDuringRepair,
    file: 'features/kv/core/repair/cleanup-metadata.ts',
    right: `decodeNumberMetadata(cleanedEpochs.get(hostId)) < record.epoch`,
    wrong: `decodeNumberMetadata(cleanedEpochs.get(hostId)) === 0`,
  },
  {
    bug: 'rows are compared before the write barrier is raised',
    scenarioFilter: hasDelayedWrites,
    file: 'features/kv/core/repair/repair-replica.ts',
    right: `    await this.updateWatermarks(round, (current) => {
      before.push(current)
      return raiseWatermarksTo({ writeBarrier })(current)
    })
`,
    wrong: ``,
    also: [
      {
        file: 'features/kv/core/repair/repair-replica.ts',
        right: `    for (let from = 0; from < purgeable.length; from += PURGE_BATCH_TOMBSTONES)`,
        wrong: `    await this.updateWatermarks(round, raiseWatermarksTo({ writeBarrier: round.writeBarrier }))
    for (let from = 0; from < purgeable.length; from += PURGE_BATCH_TOMBSTONES)`,
      },
    ],
  },
  {
    bug: 'a repair round continues with a replica that has restarted',
    scenarioFilter: restoresDiskDuringRepair,
    file: 'features/kv/core/repair/round-admission.ts',
    right: `sessionId !== 0 && sessionId !== localSessionId`,
    wrong: `sessionId < 0`,
  },
  {
    bug: 'late writes are rejected only below the purge watermark',
    scenarioFilter: hasDelayedWrites,
    file: 'features/kv/core/store/write-rules.ts',
    right: `origin === 'copy' ? watermarks.purgeWatermark : watermarks.writeBarrier`,
    wrong: `watermarks.purgeWatermark`,
  },
  {
    bug: 'a new replica does not adopt the write barrier of its source',
    file: 'features/kv/core/streaming/span-transfer.ts',
    right: `return raiseWatermarksTo(isComplete ? watermarks : { writeBarrier: watermarks.writeBarrier })`,
    wrong: `return raiseWatermarksTo(isComplete ? { purgeWatermark: watermarks.purgeWatermark } : {})`,
  },
]
