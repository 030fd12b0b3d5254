/** Progress must follow the work of a run, which is far from even in virtual time. */
import { expect, test } from '@jest/globals'
import { createRunTask, executeRun, RunControl } from '../../../simulations/command/runner/task.ts'
import { selectVariants } from '../../../simulations/command/plan.ts'
import { WorkEstimate } from '../../../simulations/command/runner/work-estimate.ts'
import { MeasuredRun } from '../../../simulations/scenarios/measures/measured.ts'
import { bootstrapScenario } from '../../../simulations/scenarios/built-in/bootstrap.ts'
import { convergenceScenario } from '../../../simulations/scenarios/built-in/convergence.ts'
import { Random } from '../../../src/base/random.ts'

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

test.each(selectVariants('push'))(
  'progress rises with each node while $name is set up',
  async (variant) => {
    const built = convergenceScenario.build({ nodes: 20 }, Random.from(1))
    if (built.kind === 'refused') throw new RangeError('the size is valid')
    const reported = new Set<number>()
    const control = new (class extends RunControl {
      override advance(progress: number): void {
        reported.add(progress)
      }
    })()
    // A stopped run ends after its setup.
    control.stop()
    await executeRun(createRunTask(built.scenario, 1, variant), control)
    expect(reported.size).toBeGreaterThanOrEqual(20)
    expect([...reported]).toEqual([...reported].sort((a, b) => a - b))
  },
)
