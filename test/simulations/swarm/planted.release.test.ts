/**
 * Mutation tests for the randomized simulation (the swarm). Each bug is planted in a copy of the
 * code and must be detected by the swarm's general checks, not by a test written for it.
 *
 * A bug has either a seed whose scenario shows it, or a saved scenario (in `saved/`).
 * If that run no longer detects the bug, the test warns and searches for another, and the soak saves it.
 */
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { assertDefined } from '../../../src/base/assert.ts'
import { sample, soaking } from '../../harness/soak.ts'
import { NO_BUG } from './planted-task.ts'
import { saveRun, SAVED_SCENARIOS_DIR } from './saved-scenarios.ts'
import { findFirstFailure, generateCandidateRuns, shrinkRun, type RunExecutor } from './search.ts'
import { loadRecordedRun, swarmBugs } from './swarm-bugs.ts'
import { openSwarmPool, type SwarmPool } from './swarm-pool.ts'

/** One thread is enough if the recorded seed still detects the bug. */
const THREADS = sample(2, 1)

let pool: SwarmPool
beforeAll(async () => {
  pool = await openSwarmPool(swarmBugs, THREADS)
})
afterAll(() => pool.close())

test.each(swarmBugs)(
  'the swarm detects the planted bug: $bug',
  async (bug) => {
    const runWithBug: RunExecutor = (run) => pool.run({ ...run, bug: swarmBugs.indexOf(bug) })
    const runWithoutBug: RunExecutor = (run) => pool.run({ ...run, bug: NO_BUG })
    const recordedRun = await loadRecordedRun(bug)
    // `recorded-runs.slow.test.ts` checks that this run passes without the bug.
    if ((await runWithBug(recordedRun)) !== null) return

    console.warn(
      `The recorded run no longer detects this bug, so up to ${bug.seeds} seeds are searched: ${bug.bug}\n` +
        `To save a new run in ${SAVED_SCENARIOS_DIR}, use: npm run regenerate -- planted`,
    )
    const candidates = generateCandidateRuns(bug, recordedRun, bug.seeds)
    const found = await findFirstFailure(candidates, runWithBug, THREADS)
    const run = assertDefined(found, 'a run that finds the bug')
    expect(await runWithoutBug(run)).toBeNull()
    if (soaking) saveRun(bug, await shrinkRun(run, runWithBug, runWithoutBug))
  },
  900_000,
)
