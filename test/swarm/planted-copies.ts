/**
 * Bugs for mutation tests of replica repair. Each removes one rule of the repair protocol. They are
 * applied only to test bundles.
 */
import type { PlantedBug } from './planted.js'
import { hasDelayedWrites, movesDuringRepair, restoresDiskDuringRepair } from './stories.js'

export const replicaRepairBugs: readonly PlantedBug[] = [
  {
    bug: 'a mark is dropped by its age',
    file: 'features/kv/core/store/write-rules.ts',
    right: `purgeWatermark === 0 ||
    !isUnguardedTombstone(value) ||
    getWatermarkTime(value) > purgeWatermark`,
    wrong: `!isUnguardedTombstone(value)`,
  },
  {
    bug: 'replicas take old rows at or below the floor from anybody',
    seed: 30_574,
    file: 'features/kv/core/store/write-rules.ts',
    right: `origin === 'copy' ? watermarks.purgeWatermark : watermarks.writeBarrier`,
    wrong: `origin === 'copy' ? 0 : watermarks.writeBarrier`,
  },
  {
    bug: 'copies are refused at the promise too, as if it were the floor',
    seed: 30_574,
    file: 'features/kv/core/store/write-rules.ts',
    right: `origin === 'copy' ? watermarks.purgeWatermark : watermarks.writeBarrier`,
    wrong: `watermarks.writeBarrier`,
  },
  {
    bug: 'a new replica takes over the floor of its source before the rows',
    seed: 49,
    file: 'features/kv/core/streaming/range-streamer.ts',
    right: `return raiseWatermarksTo(isComplete ? watermarks : { writeBarrier: watermarks.writeBarrier })`,
    wrong: `return raiseWatermarksTo(isComplete ? watermarks : watermarks)`,
  },
  {
    bug: 'a proof of the replicas that are there is taken for all',
    seed: 15,
    file: 'features/kv/core/repair/round.ts',
    right: `if (!isEqual || !this.allParticipating || !mayRaise()) return result`,
    wrong: `if (!isEqual) return result`,
  },
  {
    bug: 'whoever lacks a row is believed that it was deleted, though most replicas hold it',
    seed: 30_574,
    file: 'features/kv/core/repair/round.ts',
    right: `const isOnMajority = holders.length >= majority(this.replicas.length)`,
    wrong: `const isOnMajority = holders.length > this.replicas.length`,
  },
  {
    bug: 'a read believes one replica that a row was deleted, though most hold it',
    file: 'features/kv/core/requests/coordinator.ts',
    right: `holders.length < majority(order.length)`,
    wrong: `true`,
  },
  {
    bug: 'a proof is taken while a former replica has still to hand over',
    story: movesDuringRepair,
    file: 'features/kv/core/repair/round.ts',
    right: `!this.allParticipating || !mayRaise()`,
    wrong: `!this.allParticipating`,
  },
  {
    bug: 'whoever has handed over under an earlier record is believed to hold nothing under this one',
    story: movesDuringRepair,
    file: 'features/kv/core/repair/cleanup-metadata.ts',
    right: `decodeNumberMetadata(cleanedEpochs.get(hostId)) < record.epoch`,
    wrong: `decodeNumberMetadata(cleanedEpochs.get(hostId)) === 0`,
  },
  {
    bug: 'rows are compared before the promise is made',
    story: hasDelayedWrites,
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
    bug: 'a round goes on with a replica that was started anew',
    seed: 419,
    story: restoresDiskDuringRepair,
    file: 'features/kv/core/repair/round-admission.ts',
    right: `sessionId !== 0 && sessionId !== localSessionId`,
    wrong: `sessionId < 0`,
  },
  {
    bug: 'late writes are refused only once the floor has risen',
    story: hasDelayedWrites,
    file: 'features/kv/core/store/write-rules.ts',
    right: `origin === 'copy' ? watermarks.purgeWatermark : watermarks.writeBarrier`,
    wrong: `watermarks.purgeWatermark`,
  },
  {
    bug: 'a new replica takes over no promise of its source',
    file: 'features/kv/core/streaming/range-streamer.ts',
    right: `return raiseWatermarksTo(isComplete ? watermarks : { writeBarrier: watermarks.writeBarrier })`,
    wrong: `return raiseWatermarksTo(isComplete ? { purgeWatermark: watermarks.purgeWatermark } : {})`,
  },
]
