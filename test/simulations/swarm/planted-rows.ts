/**
 * Bugs for mutation tests of reads and writes under full disks, wrong clocks and slow replicas.
 * They are applied only to test bundles.
 */
import type { PlantedBug } from './planted.ts'
import {
  fillsDisk,
  forwardsWrites,
  hasHangingDisk,
  hasPermanentlyDeadNode,
} from './scenario-filters.ts'

export const rowRequestBugs: readonly PlantedBug[] = [
  {
    bug: 'a write is acknowledged although the disk rejected it',
    seed: 18,
    scenarioFilter: fillsDisk,
    file: 'features/kv/core/requests/replica.ts',
    right: `return this.complete(ticket, createRejection(reason))`,
    wrong: `return this.complete(ticket, { kind: 'written' })`,
  },
  {
    bug: 'a write timestamp depends only on the clock of its coordinator',
    file: 'features/kv/core/requests/data-plane.ts',
    right: `const entry = attemptedEntry ?? (again && encodePut(request, key, again))`,
    wrong: `const entry = attemptedEntry ?? this.timestampWrite(request, key, now)`,
  },
  {
    bug: 'a batch is timestamped without a timestamp query',
    file: 'features/kv/core/requests/write-steps.ts',
    right: `const timestampResult = yield createOperation(target, { kind: 'moment', key })`,
    wrong: `const timestampResult = { kind: 'moment', latest: MIN_HLC_TIME }`,
  },
  {
    bug: 'the timestamp query of a batch ends without a quorum',
    file: 'features/kv/core/requests/coordinator.ts',
    right: `return new QueryAttempt(command, getRequirements(reads), createTargets(order), isPreWrite)`,
    wrong: `const needed = getRequirements(reads).map((each) => (command.kind === 'moment' ? { ...each, count: 1 } : each))
      return new QueryAttempt(command, needed, createTargets(order), isPreWrite)`,
  },
  {
    bug: 'a write joins a timestamp query that is already in flight',
    file: 'features/kv/core/requests/key-value.ts',
    right: `const bytes = estimateWriteMemory(request)`,
    wrong: `if (request.ask.kind === 'moment') {
      const inFlight = ((this as any).queries ??= new Map())
      const id = to + request.epoch
      const query = inFlight.get(id) ?? this.transport.send(request, REPLICA_TIMEOUT_MS).finally(() => inFlight.delete(id))
      inFlight.set(id, query)
      return void query.then((reply: BatchReply) => this.handleReply(effect, reply))
    }
    const bytes = estimateWriteMemory(request)`,
  },
  {
    bug: 'every row of a batch gets the result of the first',
    file: 'features/kv/core/requests/data-plane.ts',
    right: `const value = results[index]`,
    wrong: `const value = results[Math.min(index, 0)]`,
  },
  {
    bug: 'a batched read returns the version of the first replica that responds',
    file: 'features/kv/core/requests/data-plane.ts',
    right: `const rowResponse = request.ask.kind === 'write' ? WRITTEN : ({ kind: 'row', value } as const)`,
    wrong: `const first = ((call.step as any).first ??= { kind: 'row', value })
      const rowResponse = request.ask.kind === 'write' ? WRITTEN : first`,
  },
  {
    bug: 'a batch is acknowledged without a quorum',
    seed: 4,
    file: 'features/kv/core/requests/attempts.ts',
    right: `if (response?.kind === 'written' || response?.kind === 'open') tally.accept(replica)`,
    wrong: `if (response?.kind === 'written') for (const id of this.targets.order) tally.accept(id)
      else if (response?.kind === 'open') tally.accept(replica)`,
  },
  {
    bug: 'the acknowledgement of a forwarder counts for replicas that have not responded',
    scenarioFilter: forwardsWrites,
    file: 'features/kv/core/requests/forwarder.ts',
    right: `return encodeForwardReply(replies)`,
    wrong: `return encodeForwardReply(replies.map((reply) => reply ?? replies.find(Boolean) ?? null))`,
  },
  {
    bug: 'a row read by a new lock holder is not rewritten under its fencing token',
    seed: 9,
    file: 'features/kv/core/requests/steps.ts',
    right: `const rewriteResult = yield createOperation(target, { kind: 'write', entry: { key, value } })`,
    wrong: `const rewriteResult = { kind: 'written' }`,
  },
  {
    bug: 'undeliverable hints block the hints behind them',
    seed: 1148,
    scenarioFilter: hasPermanentlyDeadNode,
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
      // Batches need the bug too, or they deliver the rows before the one-by-one replay sees them.
      {
        file: 'features/kv/core/repair/hint-batches.ts',
        right: `const delivered: Uint8Array[] = []`,
        wrong: `if (rows.length < keys.length) return []
    const delivered: Uint8Array[] = []`,
      },
    ],
  },
  {
    bug: 'a read does not hedge against slow replicas',
    seed: 67,
    scenarioFilter: hasHangingDisk,
    file: 'features/kv/core/requests/attempt-targets.ts',
    right: `return sentAt + Math.min(delay, MAX_RETRY_DELAY_MS, (deadline - sentAt) / 2)`,
    wrong: `return sentAt + 100 * HEDGE_DELAY_MS`,
  },
  {
    bug: 'one RPC timeout fails all other calls on its connection',
    file: 'features/common/core/rpc/pending-calls.ts',
    right: `if (this.owner.receivedCount() === receivedAtStart) this.owner.onUnresponsive()`,
    wrong: `if (this.owner.receivedCount() === receivedAtStart) this.failAll(new Error('broken') as RpcError)`,
  },
]
