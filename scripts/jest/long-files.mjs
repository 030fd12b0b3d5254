/**
 * The test files that take longest, in the order in which they start. CI prints the slowest files of
 * each tier.
 */
export const LONG_FILES = [
  'test/deploy/chart.slow.test.ts',
  'test/simulations/swarm/seeds.slow.test.ts',
  'test/simulations/swarm/planted.slow.test.ts',
  'test/linearizability/judge.slow.test.ts',
  'test/released/rolling-upgrade.slow.test.ts',
  'test/book/lessons.slow.test.ts',
  'test/book/conclusions.slow.test.ts',
  'test/features/kv/core/batch-faults.test.ts',
  'test/book/book.test.ts',
  'test/entry/library.test.ts',
]
