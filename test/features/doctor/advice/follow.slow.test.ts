/**
 * In every failure state, checks the doctor's findings, and follows its advice literally until none
 * is left, from each agent and starting with each finding. Afterwards there must be one ring, no
 * acknowledged row may be lost, and writes must be at least as available as before. No lock may
 * have two holders at any time.
 */
import { describe, expect, test } from '@jest/globals'
import { formatSteps, type AdvisedStep } from '../../../../src/base/text/advice.ts'
import type { Finding } from '../../../../src/reports/finding.ts'
import { assertDefined } from '../../../../src/base/assert.ts'
import { diagnoseHost, listStepLabels, runChecksAt, runCliAt } from './findings.ts'
import type { VirtualHost } from '../../../../simulations/engine/host.ts'
import { LAYOUT_CODES } from '../../../../simulations/swarm/ring/simulated-parts/advice-follower.ts'
import { SimulatedOperator } from '../../../../simulations/swarm/ring/simulated-parts/advised-operator.ts'
import { LockWorkload, LOCK_NAMES } from './lock-workload.ts'
import { RowModel } from './row-model.ts'
import { withRecoveredAndOldRing, SELF_REPORTED_FINDINGS, STATES, type Scenario } from './states.ts'
import { soaking } from '../../../harness/soak.ts'

/** Advice that needs more rounds than this to reach a healthy cluster counts as a dead end. */
const MAX_ROUNDS = 12

/**
 * Returns the step lists of the findings that need action now, critical ones first, without
 * duplicates.
 */
function listActionableAdvice(findings: readonly Finding<string>[]): readonly AdvisedStep[][] {
  const relevant = findings.filter(({ code }) => !LAYOUT_CODES.has(code))
  const criticalFirst = [...relevant].sort((a, b) => Number(b.grave) - Number(a.grave))
  const stepsByAdvice = new Map(criticalFirst.map(({ steps, next }) => [next, [...steps]]))
  const isDue = (step: AdvisedStep): boolean => step.do !== 'wait' && step.when !== 'late'
  return [...stepsByAdvice.values()].filter((steps) => steps.some(isDue))
}

/**
 * @param followAll whether the first round also follows the advice of all other findings before
 *   diagnosing again
 */
async function followAdviceUntilHealthy(
  scenario: Scenario,
  hostName: string,
  firstFindingIndex: number,
  followAll = false,
): Promise<void> {
  const { world } = scenario
  const operator = new SimulatedOperator(
    scenario,
    assertDefined(
      world.hosts.find((h) => h.name === hostName),
      hostName,
    ),
    async (at, argv) => {
      const { exitCode, err } = await runCliAt(world, at, argv)
      return exitCode === 0 ? '' : err.text
    },
  )
  const rows = new RowModel(world)
  const locks = new LockWorkload(world)
  const writesBefore = rows.write()
  const trail: string[] = []
  for (let round = 0; ; round++) {
    const findings = diagnoseHost(world, operator.host)
    const adviceLists = listActionableAdvice(findings)
    if (adviceLists.length === 0) break
    const steps = adviceLists[round === 0 ? firstFindingIndex % adviceLists.length : 0] ?? []
    const members = operator.host.node?.record?.record.members.map(({ hostId }) => hostId)
    trail.push(
      `${operator.host.name}: ${findings.map(({ code }) => code).join()} ${members?.join()}: ${formatSteps(steps)}`,
    )
    expect({ trail, isNew: new Set(trail).size === trail.length }).toEqual({ trail, isNew: true })
    expect({ trail, round }).toEqual({ trail, round: Math.min(round, MAX_ROUNDS) })
    await operator.followSteps(steps)
    if (followAll && round === 0)
      for (const otherSteps of adviceLists)
        if (otherSteps !== steps) await operator.followSteps(otherSteps)
    for (let i = 0; i < 30; i++) {
      world.run(1000)
      rows.write()
      locks.releaseAndReacquire()
    }
  }
  const rings = new Set(
    world.hosts.flatMap(({ node }) => (node?.record ? [node.ringView().clusterId] : [])),
  )
  if (scenario.hasNoRing !== true) {
    locks.granted.clear()
    // After a recovery, the lock voters grant nothing until all leases of the previous ring have
    // expired.
    for (let i = 0; i < 90 && locks.granted.size < LOCK_NAMES.length; i++) {
      world.run(1000)
      locks.releaseAndReacquire()
    }
  }
  const isGranted = scenario.hasNoRing === true || locks.granted.size === LOCK_NAMES.length
  expect({ trail, doubleGrants: locks.doubleGrants, isGranted }).toEqual({
    trail,
    doubleGrants: 0,
    isGranted: true,
  })
  const writesAfter = rows.write()
  expect({ trail, rings: rings.size }).toEqual({
    trail,
    rings: scenario.hasNoRing === true ? rings.size : 1,
  })
  if (operator.mayHaveLostData) return
  expect({ trail, lost: rows.countLostRows(), isWritten: writesAfter >= writesBefore }).toEqual({
    trail,
    lost: 0,
    isWritten: true,
  })
}

test('the lock workload detects double grants when two rings run side by side', () => {
  const { world } = withRecoveredAndOldRing({ isPartitioned: true })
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

describe.each(STATES)('$title', (state) => {
  // This scenario is only inspected. Each test that follows advice builds its own.
  const scenario = state.build()
  const live = scenario.hosts.filter(({ node }) => node !== undefined)

  test('reports the expected findings, whose checks run, and advises no harmful step', async () => {
    const { diagnosedHosts, required, named = [], forbidden } = state
    const diagnosed = live.filter(({ name }) => diagnosedHosts?.includes(name) ?? true)
    expect(diagnosed).not.toHaveLength(0)
    for (const host of diagnosed) {
      const findings = diagnoseHost(scenario.world, host)
      const codes = findings.map(({ code }) => code)
      const steps = findings.flatMap((each) => each.steps.flatMap(listStepLabels))
      expect({ host: host.name, codes }).toEqual({
        host: host.name,
        codes: expect.arrayContaining([...required]),
      })
      for (const term of named) expect(findings.map(({ next }) => next).join()).toContain(term)
      expect({
        host: host.name,
        forbidden: [...codes, ...steps].filter((each) => forbidden.some((label) => label === each)),
      }).toEqual({
        host: host.name,
        forbidden: [],
      })
    }
    const asked = assertDefined(diagnosed[0], 'a running host')
    // An injected finding has no cause that a check could show.
    const provoked = diagnoseHost(scenario.world, asked).filter(({ code }) =>
      SELF_REPORTED_FINDINGS.every((injected) => injected !== code),
    )
    await runChecksAt(scenario.world, asked, provoked)
  })

  const listAdviceOf = (host: VirtualHost) =>
    listActionableAdvice(diagnoseHost(scenario.world, host))
  // Identical advice leads to the same outcome, so each distinct advice is tested once.
  const startingPoints = new Map(
    live.flatMap((host) =>
      listAdviceOf(host).map((steps, i) => [formatSteps(steps), [host.name, i] as const] as const),
    ),
  )
  const starts = [...startingPoints.values()]
  const hasFurtherAdvice = (name: string): boolean =>
    live.some((host) => host.name === name && listAdviceOf(host).length > 1)
  // Without further advice, following all of it at once is the same run as following the first.
  const inTurn = starts.filter(([name], i) => soaking || i === 0 || !hasFurtherAdvice(name))
  const atOnce = starts.filter(([name]) => hasFurtherAdvice(name))
  if (inTurn.length > 0)
    test.each(inTurn)(
      'following the advice of %s, starting with finding %i, restores the cluster',
      async (name, firstFindingIndex) => {
        await followAdviceUntilHealthy(state.build(), name, firstFindingIndex)
      },
    )
  if (atOnce.length > 0)
    test.each(atOnce)(
      'following all advice of %s at once, finding %i first, restores the cluster',
      async (name, firstFindingIndex) => {
        await followAdviceUntilHealthy(state.build(), name, firstFindingIndex, true)
      },
    )
  if (findDownHostIds(scenario).size > 0 && scenario.hasNoRing !== true)
    test.each(starts)(
      'following the advice of %s from finding %i restores the cluster if the down machines are lost',
      async (name, firstFindingIndex) => {
        const freshScenario = state.build()
        await followAdviceUntilHealthy(
          { ...freshScenario, lostForGood: findDownHostIds(freshScenario) },
          name,
          firstFindingIndex,
        )
      },
    )
})
