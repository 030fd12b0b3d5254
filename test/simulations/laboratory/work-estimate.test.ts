/** Progress must follow the work of a run, which is far from even in virtual time. */
import { expect, test } from '@jest/globals'
import { WorkEstimate } from '../../../simulations/laboratory/runner/work-estimate.js'
import { MeasuredRun } from '../../../simulations/measures/measured.js'
import { bootstrapScenario } from '../../../simulations/scenarios/bootstrap.js'
import { convergenceScenario } from '../../../simulations/scenarios/convergence.js'
import { Random } from '../../../src/base/random.js'

test.each([convergenceScenario, bootstrapScenario])(
  'the progress of $name stays near its fraction of the steps',
  (named) => {
    const built = named.build({ nodes: 30 }, Random.from(1))
    if (built.kind === 'refused') throw new RangeError('the size is valid')
    const estimate = new WorkEstimate(built.scenario)
    const run = new MeasuredRun(built.scenario, 1, { checked: false })
    const afterSetup = estimate.computeProgress(0, 0)
    const samples: { steps: number; progress: number }[] = []
    while (run.step(Infinity, 200))
      samples.push({ steps: run.steps, progress: estimate.computeProgress(run.now, run.steps) })
    const errors = samples.map(({ steps, progress }) =>
      Math.abs((progress - afterSetup) / (1 - afterSetup) - steps / run.steps),
    )
    expect(Math.max(...errors)).toBeLessThan(0.25)
  },
)
