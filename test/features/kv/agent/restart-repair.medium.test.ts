/**
 * Tests, with the repair timings of real agents, that a replica which restarts on a rolled-back disk
 * gets its rows back within seconds. Nothing shows the rollback: no hint exists, and no watermark has
 * risen since the backup. One that returns without a restart gets them at the steady pace.
 */
import { expect, test } from '@jest/globals'
import { injectFault, type Fault } from '../../../../simulations/engine/fault.ts'
import {
  checkRepairAfterRestart,
  writePast,
} from '../../../../simulations/swarm/ring/checkers/repair-schedule-checks.ts'
import type { RingScenario } from '../../../../simulations/swarm/ring/ring-scenario.ts'
import type { Millis } from '../../../../src/base/machine.ts'
import { AssembledRing } from './assembled-ring.ts'

const KEYS = Array.from({ length: 40 }, (_, i) => `k${i}`)
/** At the steady pace, each agent would need a minute for its four segments. */
const REPAIR_LIMIT_MS: Millis = 30_000
/** The others mark a silent member down within this time. */
const ABSENCE_MS: Millis = 12_000
/** With one token per agent. */
const STEADY_PASS_MS: Millis = 80_000
const REAL_TIMINGS = { repairTimes: undefined, repairInterval: undefined }
const BUILT_IN = { initialSize: 3, tokens: 4 }
const EXTERNAL = { ...BUILT_IN, repairInterval: 500, storeFailureInterval: 1e9 }

function restartHost(ring: AssembledRing): void {
  ring.restart('n3', () => {
    ring.disk('n3').runningStore = undefined
    ring.disk('n3').restoreBackup()
  })
}

function restartStore(ring: AssembledRing): void {
  ring.call('n3', ({ storeRoutes }) => storeRoutes?.stopStore())
  ring.disk('n3').restoreBackup()
}

function restartAll(ring: AssembledRing): void {
  for (const name of ['n1', 'n2']) ring.restart(name)
  restartHost(ring)
}

function restartWhileOneIsDown(ring: AssembledRing): void {
  ring.world.crash(ring.host('n2'))
  restartHost(ring)
}

/** The only other replica that runs sees no restart until its pause has ended. */
async function restartWhileOneIsPaused(ring: AssembledRing): Promise<void> {
  injectFault(ring.world, { kind: 'stall', nodes: ['n1'], span: 30_000 })
  restartWhileOneIsDown(ring)
  await ring.advance(30_000)
}

interface Case {
  readonly event: string
  readonly scenario: Partial<RingScenario>
  readonly act: (ring: AssembledRing) => unknown
}

test.each<Case>([
  { event: 'a restart', scenario: BUILT_IN, act: restartHost },
  { event: 'a restart of all agents', scenario: BUILT_IN, act: restartAll },
  { event: 'a restart beside a dead replica', scenario: BUILT_IN, act: restartWhileOneIsDown },
  { event: 'a restart beside a paused replica', scenario: BUILT_IN, act: restartWhileOneIsPaused },
  { event: 'a restart of an external store', scenario: EXTERNAL, act: restartStore },
  { event: 'a restart of an external store and its agent', scenario: EXTERNAL, act: restartHost },
])('rows that were rolled back return promptly after $event', async ({ scenario, act }) => {
  const ring = await AssembledRing.start(scenario, REAL_TIMINGS)
  // Otherwise, some requests between external stores fail at random.
  ring.isRecoveryPhase = true
  const disk = ring.disk('n3')
  const isRepaired = (name: string): boolean =>
    typeof ring.repairReport(name)?.keyspaces[0]?.upTo === 'number'
  expect(await ring.waitFor(() => ['n1', 'n2', 'n3'].every(isRepaired), 300_000, 1000)).toBe(true)
  disk.takeBackup()
  for (const key of KEYS) expect(await ring.request('write', key, 'ALL')).toBe(true)
  const bytes = disk.measure()
  expect(bytes).toBeGreaterThan(0)

  await act(ring)
  await ring.waitFor(() => disk.measure() === bytes, REPAIR_LIMIT_MS, 250)
  expect(disk.measure()).toBe(bytes)
})

test.each<Fault>([
  { kind: 'stall', nodes: ['n3'], span: ABSENCE_MS },
  { kind: 'partition', sides: [['n3']], span: ABSENCE_MS },
])('a replica that returns from a $kind also repairs the ranges that it leads', async (fault) => {
  const ring = await AssembledRing.start({ initialSize: 3 }, REAL_TIMINGS)
  await ring.advance(STEADY_PASS_MS)
  const isRepaired = writePast(ring, ring.host('n3'))
  expect(isRepaired()).toBe(false)

  injectFault(ring.world, fault)
  expect(await ring.waitFor(isRepaired, ABSENCE_MS + STEADY_PASS_MS)).toBe(true)
})

test.each([20_000, -20_000])(
  'a replica whose clock is off by %d ms gets the rows of the past when it restarts',
  async (offset) => {
    const ring = await AssembledRing.start({ initialSize: 3 }, REAL_TIMINGS)
    injectFault(ring.world, { kind: 'clock offset', nodes: ['n3'], offset })
    await checkRepairAfterRestart(ring, ring.host('n3'))
    expect(ring.checks.violations).toEqual([])
  },
)
