import { expect, test } from '@jest/globals'
import { Throughput } from '../../../src/agent/api/responses/throughput.ts'

test('Throughput counts requests in 10 s buckets for 10 minutes, and keeps cumulative totals', () => {
  let now = 1_000_000
  const throughput = new Throughput(() => now)
  for (let i = 0; i < 100; i++) throughput.recordRequest('read', now - (i < 98 ? 2.5 : 700))
  now += 20_000
  throughput.recordRequest('write', now - 10)

  const { reads, writes } = throughput.getRecent()
  expect(reads.counts).toEqual([...Array.from({ length: 57 }, () => 0), 100, 0, 0])
  expect(writes.counts.at(-1)).toBe(1)
  expect(reads.medianMs).toBeGreaterThan(2)
  expect(reads.medianMs).toBeLessThan(3)
  expect(reads.p99Ms).toBeGreaterThan(512)
  expect(reads.p99Ms).toBeLessThan(768)

  now += 10 * 60_000
  expect(throughput.getRecent().reads).toEqual({
    counts: Array.from({ length: 60 }, () => 0),
    medianMs: null,
    p99Ms: null,
  })
  const [read] = throughput.getTotals()
  expect(read).toMatchObject({ kind: 'read', count: 100 })
  expect(read?.seconds).toBeCloseTo(98 * 0.0025 + 2 * 0.7)
  // Histogram buckets are cumulative, so the counts never decrease.
  expect(read?.atMost).toEqual([...(read?.atMost ?? [])].sort((a, b) => a - b))
  expect(read?.atMost.at(-1)).toBe(100)
})

test("the summary has the percentiles and the cluster's failures of the last ten minutes only", () => {
  let now = 1_000_000
  const throughput = new Throughput(() => now)
  for (let i = 0; i < 100; i++)
    throughput.recordRequest('read', now - (i < 90 ? 2.5 : i < 98 ? 40 : 700))
  for (const code of ['ok', 'kv.guarded', 'kv.timeout', 'kv.busy']) throughput.recordOutcome(code)
  now += 5 * 60_000
  throughput.recordOutcome('kv.timeout')
  const none = { requests: 0, medianMs: null, p95Ms: null, p99Ms: null }
  expect(throughput.summarize()).toEqual({
    reads: { requests: 100, medianMs: 2.56, p95Ms: 42, p99Ms: 640 },
    writes: none,
    failures: [
      ['kv.timeout', 2],
      ['kv.busy', 1],
    ],
  })
  now += 5 * 60_000
  expect(throughput.summarize()).toEqual({
    reads: none,
    writes: none,
    failures: [['kv.timeout', 1]],
  })
})
