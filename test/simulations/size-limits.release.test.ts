/** Runs that the simulator accepts near its limits finish. */
import { spawnSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { expect, test } from '@jest/globals'
import { namedScenarios } from '../../simulations/scenarios/built-in/catalogue.ts'

const ROOT = fileURLToPath(new URL('../..', import.meta.url))
const TIMEOUT_MS = 1_800_000

function simulate(commandLine: string, heapMib: number) {
  const words = [`--max-old-space-size=${heapMib}`, 'dist/murmur.js', 'simulate']
  return spawnSync(process.execPath, [...words, ...commandLine.split(' '), '--seeds', '1'], {
    cwd: ROOT,
    encoding: 'utf8',
    timeout: TIMEOUT_MS,
  })
}

test.each([
  'convergence --nodes 1000000 --protocols push',
  'examples/studies/averaging.yaml --protocols examples/studies/averaging.mjs --set nodes=1000000 --set graph.picks=10 --duration 5s',
  'rebalance --nodes 10000',
])(
  '%s finishes with a heap of 4 GiB',
  (commandLine) => {
    expect(simulate(commandLine, 4096)).toMatchObject({ status: 0 })
  },
  TIMEOUT_MS,
)

/** A small heap brings each limit within reach. */
const SMALL_HEAP_MIB = 256

const sizes = namedScenarios.flatMap(({ name, options: { nodes } }) =>
  nodes?.kind === 'number' ? { name, nodes: Math.min(nodes.max, 20_000) } : [],
)

test.each(sizes)(
  '$name finishes with the most nodes that it accepts',
  ({ name, nodes: most }) => {
    let result = simulate(`${name} --nodes ${most}`, SMALL_HEAP_MIB)
    for (let nodes = most; result.status === 2 && nodes > 3;) {
      nodes = Math.floor(0.8 * nodes)
      result = simulate(`${name} --nodes ${nodes}`, SMALL_HEAP_MIB)
    }
    const { status, stderr } = result
    expect({ status, stderr }).toMatchObject({ status: 0 })
  },
  TIMEOUT_MS,
)
