/**
 * Mutation tests for the randomized simulation (the swarm). Each bug is planted in a copy of the
 * code and must be detected by a randomly generated scenario, not by a test written for it.
 *
 * A bug has either a seed that generates such a scenario or a saved, shrunk scenario (`kept.ts`).
 * The regular suite tests the bugs that are easy to find. The soak tests all of them, and saves any
 * scenario that it had to search for.
 */
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { transform } from 'esbuild'
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { assertDefined } from '../../src/base/assert.js'
import type { Violation } from '../../simulations/checks/check.js'
import { Pool } from '../../simulations/laboratory/pool.js'
import type { Swarm } from '../../simulations/laboratory/swarm/task.js'
import { sample, soaking } from '../soak.js'
import { bundleThread, changed, changesOf, pathOf, plant } from './bundle.js'
import { fileOf, keep, KEPT, keptFor } from './kept.js'
import type { Planted } from './planted.js'
import { RUNS } from './runs.js'
import { NONE, type PlantedTask } from './planted-task.js'
import { drawn, firstFailure, runsFor, smaller, type Attempt } from './search.js'
import { isSwitchable, switches } from './switches.js'

/** One thread is enough if the recorded seed still detects the bug. */
const THREADS = sample(2, 1)

type Threads = Pool<PlantedTask, Violation | null>

export interface Quarry {
  /** The swarm whose scenarios detect these bugs. */
  readonly swarm: Swarm
  readonly bugs: readonly Planted[]
  /** The maximum number of seeds to search. */
  readonly seeds: number
}

export function hunt(...quarries: readonly Quarry[]): void {
  const all = quarries.flatMap(({ bugs, ...how }) => bugs.map((bug) => ({ ...bug, ...how })))
  const bugs = sample(
    all,
    all.filter(({ quick }) => quick),
  )
  let folder = ''
  let switched: Threads | undefined
  const moved: string[] = []
  /** Serialized runs that are known to pass without a bug. */
  const passed = new Set<string>()
  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), 'murmur-planted-'))
    switched = new Pool(await bundleThread(folder, 'switches', switches(bugs)), THREADS)
  })
  afterAll(async () => {
    if (moved.length > 0)
      console.log(
        `Found by other runs than before, which the soak writes to ${KEPT}:\n${moved.join('\n')}`,
      )
    await switched?.close()
    rmSync(folder, { recursive: true })
  })

  test('every planted bug matches the current source once and still compiles', async () => {
    const planted = all.flatMap(changesOf).map((change) => {
      const text = changed(readFileSync(join('src', pathOf(change)), 'utf8'), change)
      return transform(text, { loader: 'ts', sourcefile: change.file })
    })
    await Promise.all(planted)
  })

  test('every planted bug has a seed or a readable scenario, and every saved scenario has one bug', async () => {
    for (const bug of all) expect(bug.seed ?? (await keptFor(bug))?.seed).toBeGreaterThan(0)
    for (const file of readdirSync(KEPT))
      expect(all.filter((bug) => fileOf(bug) === `${KEPT}/${file}`)).toHaveLength(1)
  })

  test.each(bugs)(
    'the swarm detects the planted bug: $bug',
    async (bug) => {
      const shared = assertDefined(switched, 'the threads')
      const place = bugs.indexOf(bug)
      // A bug in code that runs at module load cannot be switched on, so it needs its own bundle.
      const own: Threads | undefined = isSwitchable(bug)
        ? undefined
        : new Pool(await bundleThread(folder, `bug-${place}`, plant(bug)), THREADS)
      const wrong: Attempt = (run) => (own ?? shared).ask({ ...run, bug: place })
      const right: Attempt = (run) => shared.ask({ ...run, bug: NONE })
      await find(bug, wrong, right).finally(() => own?.close())
    },
    900_000,
  )

  async function find(bug: (typeof bugs)[number], wrong: Attempt, right: Attempt): Promise<void> {
    const { swarm, seeds } = bug
    const kept = await keptFor(bug)
    const last = kept ?? drawn(swarm, assertDefined(bug.seed, 'a seed'))
    const isLast = (await wrong(last)) !== null
    const found = isLast ? last : await firstFailure(runsFor(bug, last, seeds), wrong, THREADS)
    const run = assertDefined(found, 'a run that finds the bug')
    // The run must pass without the bug. For the seeds that the regular suite runs, seeds.test.ts
    // already checks that.
    const text = JSON.stringify(run)
    const isShown = !soaking && isLast && kept === undefined && run.seed <= RUNS[swarm]
    if (!isShown && !passed.has(text)) expect(await right(run)).toBeNull()
    passed.add(text)
    if (isLast) return
    moved.push(`${bug.bug}: ${run.scenario.name}, seed ${run.seed}`)
    if (soaking) keep(bug, await smaller(run, wrong, right))
  }
}
