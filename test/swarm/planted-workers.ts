/**
 * Bugs for mutation tests of the versioned store and of the workers that stream and delete ranges.
 * The simulator runs these production classes. The bugs are applied only to test bundles.
 */
import type { PlantedBug } from './planted.js'
import {
  hasSingleReplica,
  hasManyRows,
  fillsDisk,
  fillsDiskWhileStreaming,
  hasLongKeys,
  scansSlowly,
} from './stories.js'

export const storageWorkerBugs: readonly PlantedBug[] = [
  {
    bug: 'a write is judged by what is held while another one is on its way to the disk',
    file: 'features/kv/core/store/versioned-store.ts',
    right: `if (!this.isCommitting) void this.runCommitLoop()`,
    wrong: `void this.runCommitLoop()`,
  },
  {
    bug: 'a batch that the disk refused counts as stored',
    seed: 18,
    quick: true,
    story: fillsDisk,
    file: 'features/kv/core/store/versioned-store.ts',
    right: `      for (const { reject } of tasks) reject(error)`,
    wrong: `      for (const { resolve } of tasks) resolve()`,
  },
  {
    bug: 'a movement is said to be copied while its ranges are on their way',
    seed: 140,
    file: 'features/kv/core/streaming/range-streamer.ts',
    right: `const done = await Promise.all(transfers.map((transfer) => this.streamWithRetries(transfer)))`,
    wrong: `const done = [true]
    void Promise.all(transfers.map((transfer) => this.streamWithRetries(transfer)))`,
  },
  {
    bug: 'a copy that broke off counts as whole',
    seed: 237,
    story: hasSingleReplica,
    file: 'features/kv/core/streaming/range-streamer.ts',
    right: `        this.timeoutMs = Math.min(2 * this.timeoutMs, MAX_SOURCE_TIMEOUT_MS)
      return false`,
    wrong: `        this.timeoutMs = Math.min(2 * this.timeoutMs, MAX_SOURCE_TIMEOUT_MS)
      this.sources.markCompleted(source)
      return true`,
  },
  {
    bug: 'a snapshot has rows that were deleted, from an earlier copy of a disk',
    seed: 118,
    file: 'features/kv/core/streaming/snapshots.ts',
    right: `if (!this.isPurged(entry, sources)) yield entry`,
    wrong: `yield entry`,
  },
  {
    bug: 'a journal takes the copy of one source for that of another',
    file: 'features/kv/core/streaming/streaming-journal.ts',
    right: `return \`\${move} \${spanId} \${source}\``,
    wrong: `return \`\${move} \${spanId} \${source.slice(0, 0)}\``,
  },
  {
    bug: 'rows are deleted by a record that is no longer the last',
    file: 'features/kv/core/streaming/range-cleaner.ts',
    right: `cluster.epoch === epoch && !this.shutdown.isStopped`,
    wrong: `cluster.epoch >= epoch && !this.shutdown.isStopped`,
  },
  {
    bug: 'to take a few rows back, their owner reads all that lie between them',
    seed: 48,
    story: scansSlowly,
    file: 'features/kv/core/streaming/range-cleaner.ts',
    right: `if (maxBytes > MAX_UNCOMPARED_BYTES) {`,
    wrong: `if (maxBytes > 0) {`,
    also: [
      {
        file: 'features/kv/core/streaming/range-cleaner.ts',
        right: `encodeDigestRequest({ ...span, maxBytes })`,
        wrong: `encodeDigestRequest(span)`,
      },
    ],
  },
  {
    bug: 'a copy is compared with its source for as long as the movement lasts',
    seed: 385,
    story: hasManyRows,
    file: 'features/kv/core/streaming/range-streamer.ts',
    right: `  await verifyDigests(from, request, deps)
  await`,
    wrong: `  while (deps.isMoveActive()) await verifyDigests(from, request, deps)
  await`,
  },
  {
    bug: 'one row that the engine does not take has all refused that are written with it',
    seed: 97,
    story: hasLongKeys,
    file: 'features/kv/core/store/versioned-store.ts',
    right: `if (
        half > 0 &&
        failures`,
    wrong: `if (half > 99 && failures`,
  },
  {
    bug: 'rows that the disk has no room for are sent again and again, with hardly a pause',
    seed: 109,
    story: fillsDiskWhileStreaming,
    file: 'features/kv/core/streaming/range-streamer.ts',
    right: `this.retryDelayMs = Math.min(retryDelayMs * 2, MAX_RETRY_DELAY_MS)`,
    wrong: `this.retryDelayMs = Math.min(retryDelayMs, 50)`,
  },
  {
    bug: 'rows are deleted though an owner refused them',
    seed: 152,
    file: 'features/kv/core/streaming/range-cleaner.ts',
    right: `if (!isUnknownMethodError(error)) throw error
        return call(LEGACY_HANDOVER_METHOD, rows)`,
    wrong: `      if (!isUnknownMethodError(error)) return new Uint8Array()
      return call(LEGACY_HANDOVER_METHOD, rows)`,
  },
]
