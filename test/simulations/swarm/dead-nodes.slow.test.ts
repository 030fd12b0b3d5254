/** Runs scenarios in which dead nodes stay dead, with all checks of the ring swarm. */
import { expect, test } from '@jest/globals'
import { drawDeadNodes } from '../../../simulations/swarm/ring/generators/draw-dead-nodes.ts'
import { tryRingScenario } from '../../../simulations/swarm/ring/ring-trial.ts'

test.each([
  { seed: 66, what: 'a refused removal rolls no movement back' },
  { seed: 68, what: 'the advice on a join whose source is dead ends its wait' },
  { seed: 133, what: 'a decommission names the dead lock voters that it needs' },
  { seed: 137, what: 'a decommission and the removal of lock voters do not wait for each other' },
  { seed: 179, what: 'a dead voter without a successor does not block the replacement of others' },
  { seed: 597, what: 'the advice ends replacements that each need the other dead members' },
])('$what', async ({ seed }) => {
  expect((await tryRingScenario(drawDeadNodes(seed), seed)).violation).toBeNull()
})

test('a batch of joins makes way for a removal, and is not banned', async () => {
  const seed = 144
  expect(await tryRingScenario(drawDeadNodes(seed), seed)).toMatchObject({
    violation: null,
    counts: { 'aborts from prepare': 2 },
  })
})

test('two replicas become one although a source of the refills dies', async () => {
  const alter = { kind: 'alter', replicationFactor: 1 } as const
  const removal = { kind: 'remove', node: 'n2', loseData: true } as const
  const steps = [
    { at: 1000, action: { kind: 'request', by: 'n1', request: alter } },
    { at: 1000, action: { kind: 'await stage', stage: 'prepare' } },
    { at: 1000, action: { kind: 'crash', nodes: ['n2'] } },
    { at: 16_000, action: { kind: 'request', by: 'n1', request: removal } },
  ] as const
  const scenario = { ...drawDeadNodes(66), replicationFactor: 2, steps, faultPhase: 18_000 }
  expect(await tryRingScenario(scenario, 1)).toMatchObject({
    violation: null,
    counts: { 'aborts from prepare': 1, 'alter read-new': 1 },
  })
})
