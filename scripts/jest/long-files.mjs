/**
 * The test files that take longest, in the order in which they start. CI prints the slowest files of
 * each tier.
 */
export const LONG_FILES = [
  'test/simulations/swarm/seeds.slow.test.ts',
  'test/simulations/swarm/planted.slow.test.ts',
  'test/linearizability/judge.slow.test.ts',
  'test/released/rolling-upgrade.slow.test.ts',
  'test/book/lessons.slow.test.ts',
  'test/deploy/chart.slow.test.ts',
  'test/book/languages.slow.test.ts',
  'test/examples/entry-points.slow.test.ts',
  'test/features/feature-folders.slow.test.ts',
  'test/book/course.slow.test.ts',
  'test/deploy/operator.slow.test.ts',
  'test/features/dashboard/dashboard.slow.test.ts',
  'test/store/contract.slow.test.ts',
  'test/features/consul/postgresql.slow.test.ts',
  'test/released/data.slow.test.ts',
  'test/cluster/simulated/streaming-summaries.slow.test.ts',
  'test/book/conclusions.slow.test.ts',
  'test/book/book.test.ts',
  'test/entry/library.test.ts',
  'test/features/kv/core/batch-faults.test.ts',
  'test/cluster/proposals.test.ts',
  'test/released/planner.test.ts',
  'test/features/kv/core/contract.test.ts',
  'test/end-to-end/smoke.test.ts',
  'test/decoders/encoder-limits.test.ts',
  'test/features/kv/core/overwrite-filter.test.ts',
  'test/features/kv/core/repair-model.test.ts',
]
