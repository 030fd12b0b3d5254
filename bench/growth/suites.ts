/** All suites of the benchmark, in the order in which they run. */
import { coordination } from './coordination-suite.ts'
import { fullRing, largeRing, unevenRing } from './emulated-suites.ts'
import { keyValueStore } from './key-value-suite.ts'
import { duringJoin } from './join-suite.ts'
import { externalStore } from './store-suite.ts'
import { createCaseBuilders, type Suite } from './suite.ts'

const { command } = createCaseBuilders<'nodes'>()
const STUDY = `${import.meta.dirname}/../../examples/studies/averaging`

const simulator: Suite<'nodes'> = {
  name: 'simulator',
  limits: { nodes: { small: [30, 40], large: [450, 500] } },
  start: () => Promise.resolve(),
  cases: [
    command(
      'simulate convergence --protocols murmur --seeds 1 --nodes {nodes} --report a.html',
      'nodes',
    ),
    command('simulate detection --protocols murmur --seeds 1 --nodes {nodes}', 'nodes'),
    command('simulate convergence --protocols push --seeds 1 --nodes {nodes}00', 'nodes'),
    {
      ...command(`simulate ${STUDY}.yaml --protocols ${STUDY}.mjs --set nodes={nodes}0`, 'nodes'),
      name: 'murmur simulate averaging.yaml --set nodes={nodes}0',
    },
  ],
}

export const SUITES: readonly Suite[] = [
  largeRing,
  fullRing,
  unevenRing,
  keyValueStore,
  coordination,
  duringJoin,
  externalStore('TypeScript'),
  externalStore('Go'),
  simulator,
]
