/** Tests that the scenarios show the cost of the failure detector's settings. */
import { describe, expect, test } from '@jest/globals'
import * as v from 'valibot'
import {
  computeExcludedRate,
  describeRunBound,
  describeSweepBound,
} from '../../../simulations/command/false-alarm-bound.ts'
import { simulate, sweep } from '../../../simulations/command/library/simulate.ts'
import type { ScenarioName } from '../../../simulations/command/library/types.ts'
import { shortenToScope } from '../../../simulations/command/memory.ts'
import { GroupTally } from '../../../simulations/command/sweep/tally.ts'
import { namedScenarios } from '../../../simulations/scenarios/built-in/catalogue.ts'
import { createNodes, createScenario } from '../../../simulations/scenarios/built-in/cluster.ts'
import { runCli } from '../../../src/cli/run.ts'
import { FakeContext } from '../../cli/fake-context.ts'

/** Small clusters, and faults whose length lies between the tolerances of the two thresholds. */
const OPTIONS: Readonly<Record<string, Record<string, number>>> = {
  loss: { span: 10_000 },
  stall: { stalled: 1, stop: 3000, run: 10_000, span: 60_000 },
  noise: { span: 10_000 },
}

const CRASH = { kind: 'crash' as const, nodes: ['n2'] }

const offering = namedScenarios.filter(({ settings }) => settings.includes('phiThreshold'))

test.each(offering)(
  '$name offers phiThreshold, which changes a main measure',
  async ({ name, measures }) => {
    const [low, high] = await sweep({
      scenario: name as ScenarioName,
      options: { nodes: name === 'small' ? 3 : 8, ...OPTIONS[name] },
      vary: { phiThreshold: [2, 16] },
      seeds: [1, 2],
      threads: 0,
    })
    const changed = measures.filter((key) => {
      const means = [low, high].map((group) => group?.measures[key]?.mean ?? 0)
      return Math.max(...means) > 1.5 * Math.min(...means)
    })
    expect(changed).not.toEqual([])
  },
)

describe('the second run', () => {
  const scenario = (kind: 'crash' | 'outage', deadHost: boolean) => ({
    nodes: 6,
    settled: true,
    deadHost,
    steps: [{ at: 15_000, fault: { kind, nodes: ['n6'] } }],
  })

  test('measures what an outage would, and leaves the first run as it is', async () => {
    const [both, crash, outage] = await Promise.all([
      simulate({ scenario: scenario('crash', true) }),
      simulate({ scenario: scenario('crash', false) }),
      simulate({ scenario: scenario('outage', false) }),
    ])
    expect(both).toMatchObject(crash)
    expect(both.measures).toMatchObject({
      deadHostFirstMs: outage.measures.detectionFirstMs,
      deadHostLastMs: outage.measures.detectionLastMs,
      deadHostCoverage: 100,
    })
  })

  test('lasts as long as the settings need, whatever the duration of the first', async () => {
    const { measures } = await simulate({
      scenario: 'detection',
      options: { nodes: 5, duration: 20_000 },
      settings: { phiAcceptablePause: 60_000 },
    })
    expect(measures.simulatedMs).toBe(20_000)
    expect(measures.deadHostLastMs).toBeGreaterThan(60_000)
  })

  test('of a file outlasts the acceptable pause', async () => {
    const { measures } = await simulate({
      scenario: {
        ...scenario('crash', true),
        nodes: 2,
        recoveryPhase: 0,
        steps: [{ at: 0, fault: CRASH }],
      },
      settings: { phiAcceptablePause: 60_000 },
      measures: ['deadHostLastMs'],
    })
    expect(measures.deadHostLastMs).toBeGreaterThan(60_000)
  })

  test('of a file gets overtime for a patient detector', async () => {
    const { measures } = await simulate({
      scenario: { ...scenario('crash', true), recoveryPhase: 0 },
      settings: { phiAcceptablePause: 0, crashTimeout: 5000 },
    })
    expect(measures).toMatchObject({ detectionCoverage: 100, deadHostCoverage: 100 })
  })

  test('counts in the estimate of memory', () => {
    const phases = { steps: [{ at: 9000, fault: CRASH }], faultPhase: 9000, recoveryPhase: 9000 }
    const planned = createScenario('crash', { nodes: createNodes(2), ...phases })
    expect(shortenToScope(planned, ['deadHost']).duration).toBeGreaterThan(9000)
  })

  test('is skipped if no requested measure needs it', async () => {
    const run = (measure: 'detectionLastMs' | 'deadHostLastMs') =>
      simulate({ scenario: 'detection', options: { nodes: 5 }, measures: [measure] })
    expect((await run('detectionLastMs')).measures.deadHostLastMs).toBeUndefined()
    expect((await run('deadHostLastMs')).measures.deadHostLastMs).toBeGreaterThan(1400)
  })

  test('needs a crash', async () => {
    await expect(simulate({ scenario: scenario('outage', true) })).rejects.toThrow('deadHost')
  })
})

describe('--profile', () => {
  const run = async (flags: string) => {
    const context = new FakeContext()
    const code = await runCli(`simulate detection --nodes 5 --json ${flags}`.split(' '), context)
    return { code, text: context.out.text }
  }
  const Groups = v.object({
    groups: v.array(v.object({ varied: v.unknown(), spreads: v.unknown() })),
  })

  test('with a list gives the results of each profile', async () => {
    const [list, wan] = await Promise.all([
      run('--profile lan,wan'),
      run('--profile wan --seeds 1'),
    ])
    const { groups } = v.parse(Groups, JSON.parse(list.text))
    expect(groups.map(({ varied }) => varied)).toEqual([{ profile: 'lan' }, { profile: 'wan' }])
    expect(v.parse(Groups, JSON.parse(wan.text)).groups).toEqual([{ ...groups[1], varied: {} }])
    expect(groups[0]?.spreads).not.toEqual(groups[1]?.spreads)
  })

  test.each(['--profile lan,van', '--set profile=van', '--profile lan --set profile=wan'])(
    'rejects %s',
    async (flags) => {
      expect((await run(flags)).code).toBe(2)
    },
  )
})

test('no false alarm in an hour excludes three an hour, and any false alarm has no such bound', () => {
  expect(computeExcludedRate(3_600_000)).toBe(3)
  const summary = { simulatedMs: 90_000, troubledCalledDown: 17 }
  const numbers = describeRunBound({ ...summary, falseAlarms: 0 })
    .join()
    .match(/\d+/g)
  expect(numbers).toEqual(['90', '120', '95', '17'])
  expect(describeRunBound({ ...summary, falseAlarms: 1 })).toEqual([])
})

test('the bound of a sweep is the weakest of the rows without a false alarm', () => {
  const group = (falseAlarms: number, simulatedMs: number) => {
    const tally = new GroupTally('murmur', {})
    for (let run = 0; run < 2; run++) tally.add({ falseAlarms, simulatedMs })
    return tally.group
  }
  const [bound] = describeSweepBound([group(0, 45_000), group(0, 90_000), group(1, 1000)])
  expect(bound?.match(/\d+/g)).toEqual(['90', '0', '120', '95', '0'])
})

test.each([
  ['--seed 1', /\b20\b\D+540\b/],
  ['--seeds 1-2', /\b40\b\D+270\b/],
])('the output of %s has the simulated time and its bound', async (seeds, bound) => {
  const context = new FakeContext()
  const line = `simulate detection --nodes 3 --duration 20s --compare none ${seeds}`
  await runCli(line.split(' '), context)
  expect(context.out.text).toMatch(bound)
})
