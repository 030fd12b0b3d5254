/**
 * Seeds of each swarm, a few here and thousands in the soak, held to every property; and in the soak nothing
 * that the checkers look at may have failed to happen.
 *
 * - gossip: clusters in trouble.
 * - ring: operators who contradict each other, crashes, lost and old disks, partitions, and clients that
 *   write and read throughout. Nothing acknowledged is lost.
 * - locks: voters that restart, stand still, lose their place and refuse writes, while callers on every
 *   agent want the same few names. Never two hold one, and after a calm everybody has had every lock.
 */
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { assertDefined } from '../../src/base/assert.js'
import { Pool } from '../../simulations/laboratory/pool.js'
import type { SwarmAnswer, SwarmTask } from '../../simulations/laboratory/swarm/task.js'
import { survey } from '../../simulations/laboratory/swarm/survey.js'
import { sample, soaking } from '../soak.js'
import { bundleWorker } from './bundle.js'
import { RUNS } from './runs.js'

/** Other test files have the second core. */
const THREADS = sample(2, 1)

let folder = ''
let pool: Pool<SwarmTask, SwarmAnswer> | undefined
beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), 'murmur-swarm-'))
  pool = new Pool<SwarmTask, SwarmAnswer>(await bundleWorker(folder, 'worker'), THREADS)
})
afterAll(async () => {
  await pool?.close()
  rmSync(folder, { recursive: true })
})

test.each(['gossip', 'ring', 'locks'] as const)(
  'all seeds of %s pass, and thousands show something of every kind',
  async (swarm) => {
    const runs = RUNS[swarm]
    const what = { swarm, first: 1, runs, threads: THREADS }
    const found = await survey(assertDefined(pool, 'the threads'), what)
    expect(found.failures).toEqual([])
    // What is rare need not have befallen a few seeds.
    if (soaking) expect(found.idle).toEqual([])
    expect(found.runs).toBe(runs)
    if (swarm === 'gossip') expect(found.nodeHours).toBeGreaterThan(runs / 20)
  },
  7_200_000,
)
