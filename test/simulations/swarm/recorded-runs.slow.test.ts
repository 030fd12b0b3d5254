/**
 * The correct code must pass the run that is recorded for each planted bug. Those runs reach rare
 * conditions, so they also find new faults. `planted.release.test.ts` runs them with their bugs.
 */
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { transform } from 'esbuild'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { lifeBugs } from '../life/planted-life.ts'
import { applySourceChange, getSourcePath, listSourceChanges } from './bundle.ts'
import { directedBugs } from './planted-directed.ts'
import { NO_BUG } from './planted-task.ts'
import { getScenarioPath, loadSavedRun, SAVED_SCENARIOS_DIR } from './saved-scenarios.ts'
import { isSeedOfSuite } from './seed-counts.ts'
import { loadRecordedRun, swarmBugs, type SwarmBug } from './swarm-bugs.ts'
import { openSwarmPool, type SwarmPool } from './swarm-pool.ts'

/** This file runs at a low priority, so on a busy machine a run takes many times its CPU time. */
const TIMEOUT_MS = 3_600_000

/** The results by serialized run, because several bugs can share one. */
const results = new Map<string, ReturnType<SwarmPool['run']>>()

let pool: SwarmPool
beforeAll(async () => {
  pool = await openSwarmPool([], 1)
})
afterAll(() => pool.close())

function runsWithOtherSeeds(bug: SwarmBug): boolean {
  if (existsSync(getScenarioPath(bug))) return false
  return bug.seed !== undefined && isSeedOfSuite(bug.swarm, bug.seed)
}

test('every planted bug matches the current source once and still compiles', async () => {
  const bugs = [...swarmBugs, ...lifeBugs, ...directedBugs]
  const planted = bugs.flatMap(listSourceChanges).map((change) => {
    const source = readFileSync(join('src', getSourcePath(change)), 'utf8')
    return transform(applySourceChange(source, change), { loader: 'ts', sourcefile: change.file })
  })
  await Promise.all(planted)
})

test('every planted bug has a seed or a readable scenario, and every saved scenario has one bug', async () => {
  for (const bug of swarmBugs)
    expect(bug.seed ?? (await loadSavedRun(bug))?.seed).toBeGreaterThan(0)
  for (const file of readdirSync(SAVED_SCENARIOS_DIR))
    expect(
      swarmBugs.filter((bug) => getScenarioPath(bug) === `${SAVED_SCENARIOS_DIR}/${file}`),
    ).toHaveLength(1)
})

test.each(swarmBugs.filter((bug) => !runsWithOtherSeeds(bug)))(
  'the correct code passes the run that detects the planted bug: $bug',
  async (bug) => {
    const run = await loadRecordedRun(bug)
    const text = JSON.stringify(run)
    if (!results.has(text)) results.set(text, pool.run({ ...run, bug: NO_BUG }))
    expect(await results.get(text)).toBeNull()
  },
  TIMEOUT_MS,
)
