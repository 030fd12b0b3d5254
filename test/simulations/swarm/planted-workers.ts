/**
 * Bugs for mutation tests of the versioned store and of the workers that stream and delete ranges.
 * The simulator runs these production classes. The bugs are applied only to test bundles.
 */
import type { PlantedBug } from './planted.ts'
import {
  corruptsRows,
  hasSingleReplica,
  hasManyRows,
  fillsDisk,
  fillsDiskWhileStreaming,
  hasLongKeys,
  losesHints,
  scansSlowly,
} from './scenario-filters.ts'

export const storageWorkerBugs: readonly PlantedBug[] = [
  {
    bug: 'a write is merged with the stored row while another write is in flight',
    file: 'features/kv/core/store/commit-queue.ts',
    right: `if (!this.isCommitting) void this.runCommitLoop()`,
    wrong: `void this.runCommitLoop()`,
  },
  {
    bug: 'a batch counts as stored although the disk rejected it',
    seed: 18,
    scenarioFilter: fillsDisk,
    file: 'features/kv/core/store/commit-queue.ts',
    right: `      for (const { reject } of tasks) reject(error)`,
    wrong: `      for (const { resolve } of tasks) resolve()`,
  },
  {
    bug: 'a movement is reported as streamed while its ranges are in flight',
    file: 'features/kv/core/streaming/range-streamer.ts',
    right: `const done = await Promise.all(transfers.map((transfer) => this.streamWithRetries(transfer)))`,
    wrong: `const done = [true]
    void Promise.all(transfers.map((transfer) => this.streamWithRetries(transfer)))`,
  },
  {
    bug: 'an interrupted stream counts as complete',
    seed: 1157,
    scenarioFilter: hasSingleReplica,
    file: 'features/kv/core/streaming/range-transfer.ts',
    right: `        this.timeoutMs = Math.min(2 * this.timeoutMs, MAX_SOURCE_TIMEOUT_MS)
      return false`,
    wrong: `        this.timeoutMs = Math.min(2 * this.timeoutMs, MAX_SOURCE_TIMEOUT_MS)
      this.sources.markCompleted(source)
      return true`,
  },
  {
    bug: 'a snapshot includes deleted rows from a stale disk',
    seed: 4,
    file: 'features/kv/core/streaming/snapshots.ts',
    right: `if (!isPurged(entry, merge)) yield entry`,
    wrong: `yield entry`,
  },
  {
    bug: 'the streaming journal does not distinguish between sources',
    scenarioFilter: losesHints,
    file: 'features/kv/core/streaming/streaming-journal.ts',
    right: `return \`\${move} \${spanId} \${source}\``,
    wrong: `return \`\${move} \${spanId} \${source.slice(0, 0)}\``,
  },
  {
    bug: 'a comparison by digests sends the equal buckets instead of the differing ones',
    scenarioFilter: losesHints,
    file: 'features/kv/core/streaming/streaming-source.ts',
    right: `buckets.has(hashes.findBucket(key)))`,
    wrong: `!buckets.has(hashes.findBucket(key)))`,
  },
  {
    bug: 'rows are deleted on the basis of an outdated record',
    file: 'features/kv/core/streaming/range-cleaner.ts',
    right: `cluster.epoch === this.epoch && !this.shutdown.isStopped`,
    wrong: `cluster.epoch >= this.epoch && !this.shutdown.isStopped`,
  },
  {
    bug: 'a handover of a few rows makes their owner scan the whole span',
    seed: 48,
    scenarioFilter: scansSlowly,
    file: 'features/kv/core/streaming/range-cleaner.ts',
    right: `if (maxBytes > MAX_UNCOMPARED_BYTES) {`,
    wrong: `if (maxBytes > 0) {`,
    also: [
      {
        file: 'features/kv/core/streaming/range-cleaner.ts',
        right: `DigestRequest.encode({ ...span, maxBytes })`,
        wrong: `DigestRequest.encode({ ...span, maxBytes: 2 ** 40 })`,
      },
    ],
  },
  {
    bug: 'streamed rows are verified repeatedly until the movement ends',
    seed: 385,
    scenarioFilter: hasManyRows,
    file: 'features/kv/core/streaming/span-transfer.ts',
    right: `await this.verifyDigests(request)`,
    wrong: `while (this.deps.isMoveActive()) await this.verifyDigests(request)`,
  },
  {
    bug: 'corrupt rows are served',
    seed: 12,
    scenarioFilter: corruptsRows,
    // The simulated disk decides which rows fail their checksum.
    file: '../simulations/swarm/ring/simulated-parts/row-store.ts',
    right: `return this.corruptKeys.size > 0 && this.corruptKeys.has(keyToString(key))`,
    wrong: `return false`,
  },
  {
    bug: 'one row that the engine rejects fails its whole batch',
    scenarioFilter: hasLongKeys,
    file: 'features/kv/core/store/commit-queue.ts',
    right: `if (
        half > 0 &&
        failures`,
    wrong: `if (half > 99 && failures`,
  },
  {
    bug: 'streaming to a full disk is retried without backoff',
    seed: 109,
    scenarioFilter: fillsDiskWhileStreaming,
    file: 'features/kv/core/streaming/source-selection.ts',
    right: `this.retryDelayMs = Math.min(retryDelayMs * 2, MAX_RETRY_DELAY_MS)`,
    wrong: `this.retryDelayMs = Math.min(retryDelayMs, 50)`,
    // A retry fetches no rows while the disk is known to be full, which would mask the bug.
    also: [
      {
        file: 'features/kv/core/streaming/range-transfer.ts',
        right: `if (diskFullError !== undefined) throw diskFullError`,
        wrong: ``,
      },
    ],
  },
  {
    bug: 'rows are deleted although an owner rejected their handover',
    file: 'features/kv/core/streaming/range-cleaner.ts',
    right: `await this.call(owner, HANDOVER_METHOD, HandoverRequest.encode({ epoch, by: self, rows }))`,
    wrong: `await this.call(owner, HANDOVER_METHOD, HandoverRequest.encode({ epoch, by: self, rows })).catch(() => 0)`,
  },
]
