/** Tests which moves the ring invariant checker expects to stay blocked by a dead node. */
import { expect, test } from '@jest/globals'
import { runRing } from '../../simulations/swarm/ring/ring-run.ts'
import type { RingScenario } from '../../simulations/swarm/ring/ring-scenario.ts'
import { toBareScenario } from './swarm/bare-scenario.ts'

const racks = [1, 3, 3, 2, 3, 3, 1, 1, 1]

test('a join accepted while the node was alive may be chosen later without a violation', async () => {
  const scenario: RingScenario = {
    name: 'chosen late',
    initialSize: 4,
    tokens: 4,
    replicationFactor: 3,
    maxRowLatency: 4,
    maxWriteLatency: 0,
    nodes: racks.map((rack, i) => ({
      name: `n${i + 1}`,
      dc: 'dc1',
      rack: `rack${rack}`,
      startAt: null,
    })),
    load: { clients: 4, keys: 4, pause: 250, fencing: true },
    links: [{ link: { delay: { kind: 'uniform', from: 20, to: 120 }, loss: 0.02 } }],
    faultPhase: 26_246,
    steps: [
      { at: 2246, action: { kind: 'stall', nodes: ['n2', 'n1'], span: 300 } },
      { at: 4096, action: { kind: 'crash', nodes: ['n1'] } },
      { at: 5133, action: { kind: 'start', nodes: ['n5'] } },
      {
        at: 7116,
        action: { kind: 'lossy', nodes: ['n2', 'n3', 'n4'], way: 'out', share: 0.2, span: 4000 },
      },
      {
        at: 8629,
        action: {
          kind: 'request',
          by: 'n4',
          request: { kind: 'create', keyspace: 'k0', replicationFactor: 3 },
        },
      },
      { at: 8935, action: { kind: 'crash', nodes: ['n5'] } },
      { at: 9133, action: { kind: 'stall', nodes: ['n4', 'n6'], span: 4000 } },
      { at: 13_397, action: { kind: 'crash', nodes: ['n4'] } },
      { at: 21_834, action: { kind: 'crash', nodes: ['n2'] } },
      { at: 23_426, action: { kind: 'start', nodes: ['n2', 'n1'] } },
    ],
  }
  expect((await runRing(toBareScenario(scenario), 1532)).violations).toEqual([])
})
