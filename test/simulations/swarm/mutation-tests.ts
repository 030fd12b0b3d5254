/**
 * Mutation tests for the randomized simulation (the swarm). Each bug is planted in a copy of the
 * code and must be detected by the swarm's general checks, not by a test written for it.
 *
 * A bug has either a seed whose scenario shows it, or a saved scenario (in `saved/`).
 * If that run no longer detects the bug, the test warns and searches for another, and the soak saves it.
 */
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { transform } from 'esbuild'
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { assertDefined } from '../../../src/base/assert.js'
import type { Violation } from '../../../simulations/checkers/check.js'
import { WorkerPool as Pool } from '../../../simulations/command/worker-pool.js'
import type { SwarmKind } from '../../../simulations/command/swarm/task.js'
import { sample, soaking } from '../../harness/soak.js'
import { bundleEntry, applySourceChange, listSourceChanges, getSourcePath } from './bundle.js'
import { getScenarioPath, saveRun, SAVED_SCENARIOS_DIR, loadSavedRun } from './saved-scenarios.js'
import type { PlantedBug } from './planted.js'
import { isSeedOfSuite } from './seed-counts.js'
import { NO_BUG, type PlantedTask } from './planted-task.js'
import {
  drawRun,
  findFirstFailure,
  generateCandidateRuns,
  shrinkRun,
  type RunExecutor,
} from './search.js'
import { createSwitchPlugin } from './switches.js'

/** One thread is enough if the recorded seed still detects the bug. */
const THREADS = sample(2, 1)

type WorkerPool = Pool<PlantedTask, Violation | null>

export interface BugGroup {
  /** The swarm whose scenarios detect these bugs. */
  readonly swarm: SwarmKind
  readonly bugs: readonly PlantedBug[]
  /** The maximum number of seeds to search. */
  readonly seeds: number
}

export function defineMutationTests(...groups: readonly BugGroup[]): void {
  const bugs = groups.flatMap(({ bugs, ...group }) => bugs.map((bug) => ({ ...bug, ...group })))
  let folder = ''
  let pool: WorkerPool | undefined
  /** Serialized runs that are known to pass without a bug. */
  const passed = new Set<string>()
  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), 'murmur-planted-'))
    const entry = 'test/simulations/swarm/thread.ts'
    const thread = await bundleEntry(entry, join(folder, 'thread.mjs'), [createSwitchPlugin(bugs)])
    pool = new Pool(thread, THREADS)
  })
  afterAll(async () => {
    await pool?.close()
    rmSync(folder, { recursive: true })
  })

  test('every planted bug matches the current source once and still compiles', async () => {
    const planted = bugs.flatMap(listSourceChanges).map((change) => {
      const text = applySourceChange(
        readFileSync(join('src', getSourcePath(change)), 'utf8'),
        change,
      )
      return transform(text, { loader: 'ts', sourcefile: change.file })
    })
    await Promise.all(planted)
  })

  test('every planted bug has a seed or a readable scenario, and every saved scenario has one bug', async () => {
    for (const bug of bugs) expect(bug.seed ?? (await loadSavedRun(bug))?.seed).toBeGreaterThan(0)
    for (const file of readdirSync(SAVED_SCENARIOS_DIR))
      expect(
        bugs.filter((bug) => getScenarioPath(bug) === `${SAVED_SCENARIOS_DIR}/${file}`),
      ).toHaveLength(1)
  })

  test.each(bugs)(
    'the swarm detects the planted bug: $bug',
    async (bug) => {
      const threads = assertDefined(pool, 'the threads')
      const runWithBug: RunExecutor = (run) => threads.run({ ...run, bug: bugs.indexOf(bug) })
      const runWithoutBug: RunExecutor = (run) => threads.run({ ...run, bug: NO_BUG })
      await expectDetection(bug, runWithBug, runWithoutBug)
    },
    900_000,
  )

  async function expectDetection(
    bug: (typeof bugs)[number],
    runWithBug: RunExecutor,
    runWithoutBug: RunExecutor,
  ): Promise<void> {
    const { swarm, seeds } = bug
    const savedRun = await loadSavedRun(bug)
    const recordedRun = savedRun ?? drawRun(swarm, assertDefined(bug.seed, 'a seed'))
    const isStillDetected = (await runWithBug(recordedRun)) !== null
    if (!isStillDetected)
      console.warn(
        `The recorded run no longer detects this bug, so up to ${seeds} seeds are searched: ${bug.bug}\n` +
          `To save a new run in ${SAVED_SCENARIOS_DIR}, use: npm run regenerate -- planted`,
      )
    const detectingRun = isStillDetected
      ? recordedRun
      : await findFirstFailure(generateCandidateRuns(bug, recordedRun, seeds), runWithBug, THREADS)
    const run = assertDefined(detectingRun, 'a run that finds the bug')
    // The run must pass without the bug. CI checks that once for each recorded run: here, or with
    // the other seeds of its swarm.
    const text = JSON.stringify(run)
    const isCheckedElsewhere =
      isStillDetected && (soaking || (savedRun === undefined && isSeedOfSuite(swarm, run.seed)))
    if (!isCheckedElsewhere && !passed.has(text)) expect(await runWithoutBug(run)).toBeNull()
    passed.add(text)
    if (soaking && !isStillDetected) saveRun(bug, await shrinkRun(run, runWithBug, runWithoutBug))
  }
}
