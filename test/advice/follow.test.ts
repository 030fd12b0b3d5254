/**
 * Follows the doctor's advice literally until none is left, in every failure state, from each agent
 * and starting with each finding. Afterwards there must be one ring, no acknowledged row may be
 * lost, and writes must be at least as available as before. No lock may have two holders at any
 * time.
 */
import { describe, expect, test } from '@jest/globals'
import { formatSteps, type AdvisedStep } from '../../src/base/advice.js'
import type { Finding } from '../../src/cluster/reports/finding.js'
import { assertDefined } from '../../src/base/assert.js'
import { diagnoseHost, runCliAt } from './findings.js'
import { SimulatedOperator } from '../../simulations/data/advised-operator.js'
import { LockWorkload, LOCK_NAMES } from './lock-workload.js'
import { RowModel } from './row-model.js'
import { withRecoveredAndOldRing, STATES, type Scenario } from './states.js'
import { sample, soaking } from '../soak.js'

/** This finding asks for more machines than the operator has, so it cannot be resolved. */
const IGNORED_FINDING = 'keyspace.few-nodes'
/** Advice that needs more rounds than this to reach a healthy cluster counts as a dead end. */
const MAX_ROUNDS = 12

/**
 * Returns the step lists of the findings that need action now, critical ones first, without
 * duplicates.
 */
function listActionableAdvice(found: readonly Finding<string>[]): readonly AdvisedStep[][] {
  const left = found.filter(({ code }) => code !== IGNORED_FINDING)
  const grave = [...left].sort((a, b) => Number(b.grave) - Number(a.grave))
  const all = new Map(grave.map(({ steps, next }) => [next, [...steps]]))
  const isDue = (step: AdvisedStep): boolean => step.do !== 'wait' && step.when !== 'late'
  return [...all.values()].filter((steps) => steps.some(isDue))
}

/**
 * @param followAll whether the first round also follows the advice of all other findings before
 *   diagnosing again
 */
async function followAdviceUntilHealthy(
  scene: Scenario,
  hostName: string,
  first: number,
  followAll = false,
): Promise<void> {
  const { world } = scene
  const operator = new SimulatedOperator(
    scene,
    assertDefined(
      world.hosts.find((h) => h.name === hostName),
      hostName,
    ),
    async (at, argv) => (await runCliAt(world, at, argv)).err.text,
  )
  const rows = new RowModel(world)
  const locks = new LockWorkload(world)
  const before = rows.write()
  const seen: string[] = []
  for (let round = 0; ; round++) {
    const found = diagnoseHost(world, operator.host)
    const todo = listActionableAdvice(found)
    if (todo.length === 0) break
    const steps = todo[round === 0 ? first % todo.length : 0] ?? []
    const members = operator.host.node?.record?.record.members.map(({ hostId }) => hostId)
    seen.push(
      `${operator.host.name}: ${found.map(({ code }) => code).join()} ${members?.join()}: ${formatSteps(steps)}`,
    )
    expect({ seen, isNew: new Set(seen).size === seen.length }).toEqual({ seen, isNew: true })
    expect({ seen, round }).toEqual({ seen, round: Math.min(round, MAX_ROUNDS) })
    await operator.followSteps(steps)
    if (followAll && round === 0)
      for (const others of todo) if (others !== steps) await operator.followSteps(others)
    for (let i = 0; i < 30; i++) {
      world.run(1000)
      rows.write()
      locks.releaseAndReacquire()
    }
  }
  const rings = new Set(
    world.hosts.flatMap(({ node }) => (node?.record ? [node.ringView().clusterId] : [])),
  )
  if (scene.hasNoRing !== true) {
    locks.granted.clear()
    // After a recovery, the lock voters grant nothing until all leases of the previous ring have
    // expired.
    for (let i = 0; i < 90 && locks.granted.size < LOCK_NAMES.length; i++) {
      world.run(1000)
      locks.releaseAndReacquire()
    }
  }
  const isGranted = scene.hasNoRing === true || locks.granted.size === LOCK_NAMES.length
  expect({ seen, doubled: locks.doubleGrants, isGranted }).toEqual({
    seen,
    doubled: 0,
    isGranted: true,
  })
  const after = rows.write()
  expect({ seen, rings: rings.size }).toEqual({
    seen,
    rings: scene.hasNoRing === true ? rings.size : 1,
  })
  if (operator.mayHaveLostData) return
  expect({ seen, lost: rows.countLostRows(), isWritten: after >= before }).toEqual({
    seen,
    lost: 0,
    isWritten: true,
  })
}

test('the lock workload detects double grants when two rings run side by side', () => {
  const { world } = withRecoveredAndOldRing()
  const locks = new LockWorkload(world)
  for (let i = 0; i < 120 && locks.doubleGrants === 0; i++) {
    world.run(1000)
    locks.releaseAndReacquire()
  }
  expect(locks.doubleGrants).toBeGreaterThan(0)
})

/**
 * Returns the host IDs of the hosts that are down. One variant of the test treats these machines as
 * permanently lost.
 */
function findDownHostIds({ hosts }: Scenario): ReadonlySet<string> {
  return new Set(hosts.flatMap(({ node, hostId }) => (node === undefined ? [hostId] : [])))
}

describe.each(STATES)('$when', (state) => {
  const scene = state.build()
  const live = scene.hosts.filter(({ node }) => node !== undefined)
  // Identical advice leads to the same outcome, so each distinct advice is tested once.
  const startingPoints = new Map(
    live.flatMap((host) =>
      listActionableAdvice(diagnoseHost(scene.world, host)).map((steps, i) => {
        return [formatSteps(steps), [host.name, i] as const] as const
      }),
    ),
  )
  const all = [...startingPoints.values()]
  if (startingPoints.size > 0)
    test.each(sample(all, all.slice(0, 1)))(
      'following the advice of %s, starting with finding %i, restores the cluster',
      async (name, first) => {
        await followAdviceUntilHealthy(state.build(), name, first)
      },
    )
  if (!soaking) return
  if (startingPoints.size > 1)
    test.each(all)(
      'following all advice of %s at once, finding %i first, restores the cluster',
      async (name, first) => {
        await followAdviceUntilHealthy(state.build(), name, first, true)
      },
    )
  if (findDownHostIds(scene).size > 0 && scene.hasNoRing !== true)
    test.each(all)(
      'following the advice of %s from finding %i restores the cluster if the down machines are lost',
      async (name, first) => {
        const again = state.build()
        await followAdviceUntilHealthy(
          { ...again, lostForGood: findDownHostIds(again) },
          name,
          first,
        )
      },
    )
})
