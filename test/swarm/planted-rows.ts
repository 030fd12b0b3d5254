/**
 * Bugs for mutation tests of reads and writes under full disks, wrong clocks and slow replicas.
 * They are applied only to test bundles.
 */
import type { PlantedBug } from './planted.js'
import { hasHangingDisk, hasPermanentlyDeadNode } from './stories.js'

export const rowRequestBugs: readonly PlantedBug[] = [
  {
    bug: 'a write that the disk refused is acknowledged',
    seed: 17,
    file: 'features/kv/core/requests/replica.ts',
    right: `return this.complete(ticket, createRejection(reason))`,
    wrong: `return this.complete(ticket, { kind: 'written' })`,
  },
  {
    bug: 'a write is stamped by the clock of its coordinator alone',
    seed: 3,
    quick: true,
    file: 'features/kv/core/requests/data-plane.ts',
    right: `const entry = attemptedEntry ?? (again && encodePut(request, key, again))`,
    wrong: `const entry = attemptedEntry ?? this.timestampWrite(request, key, now)`,
  },
  {
    bug: 'what the new holder of a lock read is not kept under its token',
    seed: 9,
    file: 'features/kv/core/requests/steps.ts',
    right: `const rewriteResult = yield createOperation(target, { kind: 'write', entry: { key, value } })`,
    wrong: `const rewriteResult = { kind: 'written' }`,
  },
  {
    bug: 'rows that cannot be given hold up those behind them',
    story: hasPermanentlyDeadNode,
    file: 'features/kv/core/repair/hint-replayer.ts',
    right: `      this.deliveredRows += succeeded.filter(Boolean).length`,
    wrong: `      this.deliveredRows += succeeded.filter(Boolean).length
      if (!succeeded.includes(true)) return delivered`,
    also: [
      {
        file: 'features/kv/core/repair/hint-replayer.ts',
        right: `count += delivered.length`,
        wrong: `count += delivered.length
      if (delivered.length === 0) return count`,
      },
    ],
  },
  {
    bug: 'a read waits for the replicas that it asked first, however long',
    seed: 67,
    story: hasHangingDisk,
    file: 'features/kv/core/requests/coordinator.ts',
    right: `const hedgeAt = now + HEDGE_DELAY_MS`,
    wrong: `const hedgeAt = now + HEDGE_DELAY_MS * 100`,
  },
  {
    bug: 'a question that is late ends all others on its connection',
    file: 'base/pending-calls.ts',
    right: `if (this.owner.receivedCount() === receivedAtStart) this.owner.onUnresponsive()`,
    wrong: `if (this.owner.receivedCount() === receivedAtStart) this.failAll(new Error('broken') as RpcError)`,
  },
]
