/**
 * Tests disks that corrupt rows under client load. Corrupt data must never be returned to clients
 * or streamed.
 */
import { afterEach, expect, jest, test } from '@jest/globals'
import { runRing } from '../../../../simulations/swarm/ring/ring-run.ts'
import type { RingScenario } from '../../../../simulations/swarm/ring/ring-scenario.ts'
import { RowStore } from '../../../../simulations/swarm/ring/simulated-parts/row-store.ts'

const NODE_NAMES = ['n1', 'n2', 'n3', 'n4']
const corruptRowsStep = (at: number, node: string) =>
  ({ at, action: { kind: 'corrupt rows', node, oneIn: 2 } }) as const

/** n4 joins during the run, so that streaming also reads corrupt rows. */
const scenario: RingScenario = {
  name: 'rotting rows',
  initialSize: 3,
  nodes: NODE_NAMES.map((name) => ({ name, dc: 'dc1', rack: 'r1', startAt: 0 })),
  links: [],
  tokens: 4,
  replicationFactor: 3,
  load: { clients: 4, keys: 8, pause: 100 },
  maxRowLatency: 5,
  maxWriteLatency: 0,
  steps: [
    corruptRowsStep(3000, 'n1'),
    { at: 3500, action: { kind: 'start', nodes: ['n4'] } },
    corruptRowsStep(6000, 'n2'),
    corruptRowsStep(9000, 'n3'),
  ],
  faultPhase: 12_000,
}

afterEach(() => {
  jest.restoreAllMocks()
})

test('clients never read corrupt data while stored rows are being corrupted', async () => {
  const { violations, counts } = await runRing(scenario, 1)
  expect(violations).toEqual([])
  expect(counts.reads).toBeGreaterThan(50)
})

test('with checksums disabled, the history checker detects the corruption', async () => {
  jest.spyOn(RowStore.prototype, 'isCorrupt').mockReturnValue(false)
  const { violations } = await runRing(scenario, 1)
  expect(violations.map(({ check }) => check)).toContain('history')
})

/**
 * The replication factor rises from 2 to 3 while disks fail writes. Then the only old replica of a
 * write at consistency ONE is corrupted.
 */
const corruptionDuringMove: RingScenario = {
  name: 'damaged while its range moves',
  initialSize: 3,
  nodes: NODE_NAMES.slice(0, 3).map((name) => ({ name, dc: 'dc1', rack: 'rack1', startAt: 0 })),
  links: [],
  tokens: 1,
  replicationFactor: 2,
  load: { clients: 6, keys: 10, pause: 40, fencing: false },
  maxRowLatency: 4,
  maxWriteLatency: 0,
  steps: [
    { at: 0, action: { kind: 'slow disk', nodes: ['n3'], maxLatency: 500, span: 5786 } },
    {
      at: 1530,
      action: { kind: 'request', by: 'n1', request: { kind: 'alter', replicationFactor: 3 } },
    },
    { at: 2161, action: { kind: 'disk', nodes: ['n3'], storing: 'fails', span: 300 } },
    { at: 2250, action: { kind: 'restart', nodes: ['n3'], disk: 'kept' } },
    { at: 3584, action: { kind: 'disk', nodes: ['n1', 'n2', 'n3'], storing: 'fails', span: 1500 } },
    { at: 5408, action: { kind: 'corrupt rows', node: 'n2', oneIn: 1 } },
  ],
  faultPhase: 5418,
}

test('a write at ONE may survive only on a new replica if its sole old replica is corrupt', async () => {
  const { violations, counts } = await runRing(corruptionDuringMove, 4)
  expect(violations).toEqual([])
  expect(counts['rows corrupted']).toBeGreaterThan(0)
})
