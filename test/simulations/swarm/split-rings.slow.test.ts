/** The swarm of partitions that split a cluster of ephemeral instances into several rings. */
import { expect, test } from '@jest/globals'
import { drawSplit } from '../../../simulations/swarm/split/draw-split.ts'
import { runSplit } from '../../../simulations/swarm/split/split-run.ts'
import { sample } from '../../harness/soak.ts'

test('one ring and one holder remain once the partition has healed', () => {
  const failures = Array.from({ length: sample(1000, 40) }, (_, i) => drawSplit(i + 1))
    .map((scenario) => ({ scenario, violation: runSplit(scenario).violation }))
    .filter(({ violation }) => violation !== null)
  expect(failures).toEqual([])
}, 900_000)
