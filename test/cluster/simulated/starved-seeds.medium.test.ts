/** Tests the first seconds of many simultaneous joins, in which all new nodes turn to the same seeds. */
import { expect, test } from '@jest/globals'
import { injectFault } from '../../../simulations/engine/fault.js'
import { createWorldWithRing } from '../../../simulations/engine/preloaded-ring.js'

const MEMBERS = 90
const JOINERS = 18
const CORES = 1.4

function countFalseDowns(seed: number): number {
  const world = createWorldWithRing({ nodes: MEMBERS, seed })
  world.run(5000)
  const joiners = Array.from({ length: JOINERS }, (_, i) => world.add(`joiner${i}`))
  world.limitCpu(CORES)
  world.run(5000)
  let falseDowns = 0
  world.onEvent = ({ event }) => {
    if (event.kind === 'member.down') falseDowns++
  }
  injectFault(world, { kind: 'start', nodes: joiners.map(({ name }) => name) })
  world.run(14_000)
  expect(joiners.filter(({ node }) => node?.record === undefined)).toHaveLength(0)
  return falseDowns
}

test('when 18 nodes join 90 that are short of CPU time, the median run has fewer than 10 false downs', () => {
  const [, median] = [1, 2, 3].map(countFalseDowns).sort((a, b) => a - b)
  expect(median).toBeLessThan(10)
}, 300_000)
