/** Weight changes in the ring swarm: it draws them, and they keep every invariant under load. */
import { expect, test } from '@jest/globals'
import { drawRingScenario } from '../../../simulations/swarm/ring/generators/draw-ring.ts'
import { RingRun } from '../../../simulations/swarm/ring/ring-run.ts'
import type {
  ScenarioRequest,
  RingScenario,
  RingStep,
} from '../../../simulations/swarm/ring/ring-scenario.ts'

const requestAt = (at: number, by: string, request: ScenarioRequest): RingStep => ({
  at,
  action: { kind: 'request', by, request },
})
const reweight = (at: number, by: string, weight: number): RingStep =>
  requestAt(at, by, { kind: 'reweight', node: 'n2', weight })

test('more than one scenario in twenty changes a weight', () => {
  const drawn = Array.from({ length: 200 }, (_, i) => drawRingScenario(i + 1)).filter(({ steps }) =>
    steps.some(({ action }) => action.kind === 'request' && action.request.kind === 'reweight'),
  )
  expect(drawn.length).toBeGreaterThan(10)
})

test.each<[string, number, readonly RingStep[]]>([
  [
    'a crash of the node and of the agent that took the request',
    0.25,
    [
      reweight(2000, 'n1', 0.25),
      { at: 2600, action: { kind: 'crash', nodes: ['n1', 'n2'] } },
      { at: 7000, action: { kind: 'start', nodes: ['n1', 'n2'] } },
    ],
  ],
  [
    'a second request at another agent',
    0.75,
    [reweight(2000, 'n1', 0.25), reweight(2400, 'n3', 0.75)],
  ],
  ['a return to the first weight', 0.5, [reweight(2000, 'n1', 0.25), reweight(2400, 'n3', 0.5)]],
  [
    'a cancellation',
    0.5,
    [
      // The hung disks keep the movement from completing before it is cancelled.
      { at: 1900, action: { kind: 'disk hang', nodes: ['n1', 'n3', 'n4', 'n5'], span: 8000 } },
      reweight(2000, 'n1', 0.25),
      // A cancel does nothing before its agent has seen the movement.
      ...Array.from({ length: 40 }, (_, i) => requestAt(2200 + 200 * i, 'n5', { kind: 'cancel' })),
    ],
  ],
])(
  'a weight change with %s loses no row and ends at the weight %d',
  async (name, weight, steps) => {
    const scenario: RingScenario = {
      ...{
        name,
        steps,
        initialSize: 5,
        tokens: 8,
        replicationFactor: 3,
        maxRowLatency: 400,
        maxWriteLatency: 20,
        faultPhase: 12_000,
      },
      nodes: ['n1', 'n2', 'n3', 'n4', 'n5'].map((node) => ({
        name: node,
        dc: 'dc1',
        rack: 'rack1',
        startAt: 0,
      })),
      load: { clients: 4, keys: 40, pause: 250 },
      links: [{ link: { delay: { kind: 'uniform', from: 0.2, to: 0.8 }, loss: 0 } }],
    }
    const run = new RingRun(scenario, 1)
    expect((await run.run(false)).violations).toEqual([])
    const history = run.cluster.world.host('n5').node?.ringView().history ?? []
    expect(history.some(({ record }) => record.moves.some(({ reweights }) => reweights))).toBe(true)
    const member = history.at(-1)?.record.members.find((each) => each.name === 'n2')
    expect(member?.weight).toBe(weight * 1000)
  },
)

test('a weight change moves no rows in another datacenter, although that one is uneven', async () => {
  const leave = { kind: 'decommission', node: 'n9', force: false } as const
  const nodes = Array.from({ length: 9 }, (_, i) => {
    return { name: `n${i + 1}`, dc: i < 4 ? 'dc1' : 'dc2', rack: 'rack1', startAt: 0 }
  })
  const scenario: RingScenario = {
    name: 'two datacenters',
    steps: [requestAt(0, 'n1', leave), reweight(8000, 'n1', 0.3)],
    nodes,
    initialSize: nodes.length,
    tokens: 4,
    replicationFactor: 2,
    maxRowLatency: 4,
    maxWriteLatency: 0,
    faultPhase: 12_000,
    load: { clients: 1, keys: 4, pause: 1000 },
    links: [],
  }
  const run = new RingRun(scenario, 1)
  expect((await run.run(false)).violations).toEqual([])
  expect(run.cluster.checks.newest?.members.find(({ name }) => name === 'n2')?.weight).toBe(300)
})
