/** A run that ends once its measures are known gives the same values as a whole run. */
import { expect, test } from '@jest/globals'
import { simulate } from '../../../simulations/command/library/simulate.ts'
import type {
  ScenarioDocument,
  SimulationOptions,
} from '../../../simulations/command/library/types.ts'
import { runCli } from '../../../src/cli/run.ts'
import { FakeContext } from '../../cli/fake-context.ts'

const publish = (at: number, node: string) =>
  ({ at, fault: { kind: 'publish', node, key: 'k', value: String(at) } }) as const

/** The second update begins after the first is complete, and a node crashes while it spreads. */
const TWO_UPDATES: ScenarioDocument = {
  nodes: 6,
  settled: true,
  recoveryPhase: 8000,
  steps: [
    publish(1000, 'n1'),
    publish(4000, 'n2'),
    { at: 4000, fault: { kind: 'crash', nodes: ['n6'] } },
  ],
}

const LOSSY = { scenario: 'convergence', options: { nodes: 6, loss: 20 } } as const

test.each<[string, 'fact' | 'detection' | 'partition', SimulationOptions]>([
  ['murmur under loss', 'fact', LOSSY],
  ['pull under loss', 'fact', { ...LOSSY, protocol: 'pull' }],
  [
    'an update that never arrives',
    'fact',
    {
      scenario: 'convergence',
      options: { nodes: 12 },
      protocol: { use: 'push', settings: { rounds: 1 } },
    },
  ],
  ['two updates', 'fact', { scenario: TWO_UPDATES }],
  ['a crash', 'detection', { scenario: TWO_UPDATES }],
  [
    'a partition',
    'partition',
    { scenario: 'partition', options: { nodes: 5, minority: 20, span: '10 s' } },
  ],
])('for %s, the measures of %s are those of a whole run', async (_, prefix, experiment) => {
  const whole = await simulate(experiment)
  const short = await simulate({ ...experiment, measures: [`${prefix}LastMs`] })
  const expected = Object.entries(whole.measures).filter(([name]) => name.startsWith(prefix))
  expect(short.measures).toEqual(Object.fromEntries(expected))
  expect(short.traceHash === whole.traceHash).toBe(whole.measures[`${prefix}Missed`] !== 0)
})

async function runAsCsv(commandLine: string): Promise<Record<string, string | undefined>> {
  const context = new FakeContext()
  expect(await runCli([...commandLine.split(' '), '--csv'], context)).toBe(0)
  const [head = [], row = []] = context.out.text.split('\n').map((line) => line.split(','))
  return Object.fromEntries(head.map((name, index) => [name, row[index]]))
}

test.each([
  { flags: '', hasJoin: true },
  { flags: ' --measure rounds', hasJoin: true },
  { flags: ' --end-early', hasJoin: false },
  { flags: ' --measure rounds --end-early', hasJoin: false },
])(
  'the row of a sweep with the flags "$flags" has a command that gives its trace',
  async ({ flags, hasJoin }) => {
    const row = await runAsCsv(`simulate convergence --nodes 4 --seeds 3${flags}`)
    expect([row['nodes'], row['arrivalLastMs'] !== '']).toEqual(['4', hasJoin])
    const context = new FakeContext()
    await runCli(String(row['repeat']).split(' ').slice(1), context)
    expect(context.out.text).toContain(`trace ${row['traceHash']}`)
  },
)

test('the option --run of stall does not overwrite the number of a run', async () => {
  const row = await runAsCsv('simulate stall --nodes 3 --stalled 1 --run 70 --span 1s --seeds 1')
  expect(row).toMatchObject({ run: '1', runMs: '70' })
})
