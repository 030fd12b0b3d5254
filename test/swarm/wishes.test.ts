/** What an operator asked for last is what the ring does, whatever else waits. */
import { expect, test } from '@jest/globals'
import { drawWishes, STORIES } from '../../simulations/data/draw-wishes.js'
import { runRing } from '../../simulations/data/ring-run.js'
import { sample } from '../soak.js'

const SEEDS = Array.from({ length: sample(20, 1) }, (_, i) => i + 1)

test.each(STORIES)('%s', async (story) => {
  for (const seed of SEEDS) {
    const { violations } = await runRing(drawWishes(seed, story), seed, true)
    expect(violations).toEqual([])
  }
})
