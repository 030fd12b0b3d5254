/**
 * Runs each randomized simulation (swarm) and checks all its properties on hundreds of seeds.
 * These are too few to reach every monitored kind of event, which the soak's swarms require.
 *
 * - gossip: membership under faults.
 * - ring: conflicting operator requests, crashes, lost and stale disks and partitions, while
 *   clients read and write. No acknowledged write may be lost.
 * - locks: voters restart, pause, are replaced and fail disk writes, while all agents contend for a
 *   few locks. No lock may have two holders, and after the faults end every caller must get every
 *   lock.
 *
 * The same runs show which protocol code, and which combinations of features, no seed reaches.
 */
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { getOrCompute } from '../../../src/base/collections/cache.ts'
import { WorkerPool } from '../../../simulations/command/worker-pool.ts'
import type {
  SwarmKind,
  SwarmResponse,
  SwarmTask,
} from '../../../simulations/command/swarm/task.ts'
import { surveySeeds, type SwarmSurvey } from '../../../simulations/command/swarm/survey.ts'
import { findCombinationGaps } from '../../../simulations/swarm/ring/drills/combinations.ts'
import {
  FIRST_EXCHANGE_ROUND,
  getExchangeOfSeed,
} from '../../../simulations/swarm/ring/generators/draw-exchanges.ts'
import { bundleCoveredWorker } from './bundle.ts'
import { formatCoverage, mapCoverageToFiles, requestCoverage } from './coverage.ts'
import { findCoverageGaps, findObsoleteRules, PROTOCOL_FOLDERS } from './coverage-rules.ts'
import { SEEDS_PER_SWARM } from './seed-counts.ts'

/** With one thread, this file would outlast all others. */
const THREADS = 2
const SWARMS = ['gossip', 'ring', 'locks'] as const
const EXCHANGE_PROCEDURES = ['successor', 'window']
const TIMEOUT_MS = 7_200_000

let folder = ''
let bundles: Awaited<ReturnType<typeof bundleCoveredWorker>>
let pool: WorkerPool<SwarmTask, SwarmResponse>
beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), 'murmur-swarm-'))
  bundles = await bundleCoveredWorker(folder)
  pool = new WorkerPool(bundles.thread, THREADS)
})
afterAll(async () => {
  await pool.close()
  rmSync(folder, { recursive: true })
})

const surveys = new Map<SwarmKind, Promise<SwarmSurvey>>()

/** Runs the seeds of a swarm, unless another test has done so. */
function getSurvey(swarm: SwarmKind): Promise<SwarmSurvey> {
  const options = { swarm, firstSeed: 1, runs: SEEDS_PER_SWARM[swarm], threads: THREADS }
  return getOrCompute(surveys, swarm, () => surveySeeds(pool, options))
}

const exchangeSurveys = new Map<string, Promise<SwarmSurvey[]>>()

/** Runs the first round of exchanges by one procedure, unless another test has done so. */
function getExchangeSurveys(procedure: string): Promise<SwarmSurvey[]> {
  const seeds = FIRST_EXCHANGE_ROUND.filter((it) => getExchangeOfSeed(it).procedure === procedure)
  const run = (firstSeed: number) =>
    surveySeeds(pool, { swarm: 'ring', firstSeed, runs: 1, threads: 1 })
  return getOrCompute(exchangeSurveys, procedure, () => Promise.all(seeds.map(run)))
}

test.each(EXCHANGE_PROCEDURES)(
  'exchanges by the %s procedure pass in every layout, with faults and cancellations at every step',
  async (procedure) => {
    const runs = await getExchangeSurveys(procedure)
    expect(runs.flatMap(({ failures }) => failures)).toEqual([])
    const situations = [
      ...['streamed rows checked', 'exchanges among live members', 'exchanges for another weight'],
      ...['aborts from prepare', 'aborts from read-new', 'disks deleted'],
    ]
    const isReached = (name: string): boolean => runs.some(({ counts }) => (counts[name] ?? 0) > 0)
    expect(situations.filter((name) => !isReached(name))).toEqual([])
    expect(isReached('successors joined')).toBe(procedure === 'successor')
  },
  TIMEOUT_MS,
)

test.each(SWARMS)(
  'all seeds of the %s swarm pass',
  async (swarm) => {
    const runs = SEEDS_PER_SWARM[swarm]
    const survey = await getSurvey(swarm)
    expect(survey.failures).toEqual([])
    expect(survey.runs).toBe(runs)
    if (swarm === 'gossip') expect(survey.nodeHours).toBeGreaterThan(runs / 20)
  },
  TIMEOUT_MS,
)

test(
  'nine ring seeds in ten end with a sound ring, and so with all checks of warnings and waits',
  async () => {
    const { counts, runs } = await getSurvey('ring')
    expect(counts['quiet ends']).toBeGreaterThanOrEqual(0.9 * runs)
  },
  TIMEOUT_MS,
)

test(
  "a third of the ring seeds check a deadline of the agents' own repair schedule",
  async () => {
    const { counts, runs } = await getSurvey('ring')
    expect(counts['repair deadlines']).toBeGreaterThanOrEqual(runs / 3)
  },
  TIMEOUT_MS,
)

test(
  'the ring seeds restart, recover and rebuild rings beside application hosts',
  async () => {
    const { counts } = await getSurvey('ring')
    for (const episodes of ['restarts', 'recoveries', 'rebuilds'])
      expect(counts[`${episodes} beside hosts`]).toBeGreaterThan(0)
  },
  TIMEOUT_MS,
)

test(
  'the ring seeds combine every operation with every possible kind and state of node',
  async () => {
    const { combinations } = await getSurvey('ring')
    expect(findCombinationGaps(Object.keys(combinations))).toEqual([])
  },
  TIMEOUT_MS,
)

test(
  'the seeds reach every protocol file, and every function that decides a vote, a quorum, a timestamp or a deletion',
  async () => {
    for (const swarm of SWARMS) await getSurvey(swarm)
    for (const procedure of EXCHANGE_PROCEDURES) await getExchangeSurveys(procedure)
    const reports = await requestCoverage(bundles.thread, THREADS)
    const files = mapCoverageToFiles(
      reports,
      readFileSync(bundles.worker, 'utf8'),
      PROTOCOL_FOLDERS,
    )
    mkdirSync('coverage', { recursive: true })
    writeFileSync('coverage/swarm.txt', formatCoverage(files))
    expect(findCoverageGaps(files)).toEqual([])
    expect(findObsoleteRules(files)).toEqual([])
  },
  TIMEOUT_MS,
)
