/** Tests the replay of real pauses in `murmur simulate cluster --since`. */
import { expect, test } from '@jest/globals'
import { replayPauses } from '../../../simulations/command/cluster/pause-replay.ts'
import { selectPauses, type RealPause } from '../../../simulations/command/cluster/real-pauses.ts'
import { resolveScenario } from '../../../simulations/command/library/resolve.ts'
import type { SimulationPlan } from '../../../simulations/command/plan.ts'
import type { Sweep } from '../../../simulations/command/sweep/plan.ts'
import { parseSeeds } from '../../../simulations/command/sweep/seeds.ts'
import { DEFAULT_VARIANT } from '../../../simulations/protocols/configurations.ts'
import { assertDefined } from '../../../src/base/assert.ts'
import type { HistoryResponse } from '../../../src/client/api/history-schemas.ts'
import { FakeContext } from '../../cli/fake-context.ts'

type Item = HistoryResponse['items'][number]

const DAY_MS = 86_400_000
const toIso = (time: number): string => new Date(time).toISOString()

function createItem(node: string, at: number, event: string, more: Partial<Item> = {}): Item {
  const time = toIso(at)
  return {
    node,
    hostId: node,
    time,
    last: time,
    event,
    agents: 1,
    uncertain: false,
    own: [],
    ...more,
  }
}

function select(items: Item[]) {
  const gaps = { omitted: 0, missing: [], late: [], cut: [] }
  return selectPauses({ since: toIso(0), until: toIso(0), agents: 2, items, ...gaps }, ['n1', 'n2'])
}

test('the longest pauses are replayed with their neighbours, and the others are counted', () => {
  const stall = (node: string, at: number, millis: number) =>
    createItem(node, at, 'node.stalled', { millis })
  const { replayed, omitted } = select([
    ...Array.from({ length: 100 }, (_, day) => stall('n1', (day + 1) * DAY_MS, 5000)),
    stall('n2', DAY_MS + 10_000, 300),
    stall('n2', 1.5 * DAY_MS, 400),
    stall('unsimulated', DAY_MS, 9000),
  ])
  expect(replayed).toHaveLength(101)
  expect(replayed[1]).toMatchObject({ member: 1, lateness: 300 })
  expect(omitted.map(({ lateness }) => lateness)).toEqual([9000, 400])
})

test('a silent down without a pause is unexplained, unlike a stop or a crash', () => {
  const down = (at: number, detail: string, own: Item['own'] = []) =>
    createItem('n1', at, 'member.down', { detail, own })
  expect(
    select([
      down(1000, 'silence', [{ time: toIso(9000), event: 'node.stalled', millis: 8500 }]),
      down(20_000, 'silence'),
      down(30_000, 'stop'),
      down(40_000, 'crash'),
    ]),
  ).toMatchObject({
    replayed: [{ end: 9000, causedDown: true }],
    unexplainedDowns: [{ node: 'n1', time: toIso(20_000) }],
  })
})

async function replay(pauses: readonly RealPause[]) {
  const scenario = { nodes: { count: 6 }, settled: true, steps: [] }
  const sweep: Pick<Sweep, 'combinations' | 'variants' | 'seeds' | 'buildPlan'> = {
    combinations: ['0', '30000'].map((phiAcceptablePause) => ({
      given: {},
      set: [],
      varied: { phiAcceptablePause },
    })),
    variants: [DEFAULT_VARIANT],
    seeds: assertDefined(parseSeeds('1-2'), 'seeds'),
    buildPlan: ({ varied }, seed) =>
      ({ scenario: resolveScenario({ scenario }, varied, seed) }) as SimulationPlan,
  }
  return (await replayPauses(sweep, pauses, 0, new FakeContext())).map(({ downs }) => downs)
}

test('each row counts the pauses that cause a down, over a month and with a suspend', async () => {
  const pause = (member: number, day: number, lateness: number) =>
    ({ member, end: day * DAY_MS, lateness, causedDown: false }) as const
  expect(
    await replay([pause(0, 1, 300), pause(1, 2, 20_000), pause(2, 2, 20_000), pause(1, 30, 3e7)]),
  ).toEqual([
    [3, 3],
    [1, 1],
  ])
})

test('without pauses, a row has no count instead of 0', async () => {
  expect(await replay([])).toEqual([[], []])
})
