/** Comparisons are fair by default, and every output states its conditions, with their units. */
import { expect, test } from '@jest/globals'
import { parseGossipScenario } from '../../../simulations/command/gossip-file.ts'
import { resolveScenario } from '../../../simulations/command/library/resolve.ts'
import { formatParameter, getParameterUnit } from '../../../simulations/command/parameters.ts'
import { namedScenarios } from '../../../simulations/scenarios/built-in/catalogue.ts'
import { findUnit, formatQuantity } from '../../../simulations/engine/units.ts'
import { parseQuantity } from '../../../src/base/text/quantity.ts'
import { runCli } from '../../../src/cli/run.ts'
import { FakeContext } from '../../cli/fake-context.ts'

async function simulate(commandLine: string) {
  const context = new FakeContext()
  expect(await runCli(['simulate', ...commandLine.split(' ')], context)).toBe(0)
  const lines = context.out.text.split('\n').filter((line) => !line.startsWith('repeat with:'))
  expect(lines.filter((line) => line.length > 80)).toEqual([])
  return {
    text: lines.join(' ').replaceAll(/ +/g, ' '),
    findRow: (name: string) => lines.find((line) => line.startsWith(`  ${name} `))?.split(/ +/),
    err: context.err.text,
  }
}

test('the default comparison has one fan-out, and a named protocol keeps its own', async () => {
  const byDefault = await simulate('convergence --nodes 12')
  const named = await simulate('convergence --nodes 12 --compare push,push:fanout=3')
  expect(byDefault.findRow('push')?.slice(2)).toEqual(named.findRow('push:fanout=3')?.slice(2))
  expect(byDefault.findRow('push')).not.toEqual(named.findRow('push'))
  expect(byDefault.text).toContain(
    '12 nodes, loss 0 %, fan-out 3, gossip interval 200 ms, link delay 0.2 ms to 0.8 ms',
  )
  expect(named.text).toContain('fan-out 3 (murmur, push:fanout=3) or 1 (push)')
})

test('a sweep states what does not vary, and fits 80 columns with long names', async () => {
  const { text } = await simulate(
    'convergence --nodes 4 --loss 0,10% --delay 5ms --fanout 1,2 --protocols push,push-pull:fanout=3,period=1s,rounds=20 --measure rounds',
  )
  expect(text).toContain('4 nodes, fan-out 3 (push-pull:fanout=3,period=1s,rounds=20), gossip')
  expect(text).toContain('link delay 5 ms')
  expect(text).toContain(' 10 % 2 push ')
})

test.each([
  { flags: 'partition --span 120', note: '120s' },
  { flags: 'convergence --loss 0,0.3', note: '30%' },
  { flags: 'partition --span 120ms', note: undefined },
  { flags: 'convergence --loss 0.3%', note: undefined },
  { flags: 'stall --run 64', note: undefined },
])('$flags gets the note $note', async ({ flags, note }) => {
  const context = new FakeContext()
  expect(await runCli(['simulate', ...flags.split(' '), '--dry-run'], context)).toBe(0)
  expect(/\S+(?=\?$)/m.exec(context.err.text)?.[0]).toBe(note)
})

test('options and settings with units give the same scenario as bare numbers', () => {
  const build = (values: Record<string, string | number>) =>
    resolveScenario({ scenario: 'loss' }, values, 1)
  const scenario = build({ loss: '40%', span: '2min', delay: '0.02 s', gossipPeriod: '1.1s' })
  expect(scenario).toEqual(build({ loss: 40, span: 120_000, delay: 20, gossipPeriod: 1100 }))
  expect(scenario.links).toEqual([{ link: { delay: { kind: 'constant', of: 20 } } }])
})

test('a file reads units as options do, and a bare loss as a fraction', () => {
  const build = (loss: unknown, time: unknown) => {
    const steps = [{ at: time, fault: { kind: 'clock jump', nodes: ['n1'], jump: time } }]
    const file = { nodes: 2, links: [{ link: { loss } }], settings: { syncDelay: time }, steps }
    const parsed = parseGossipScenario(file, 'mine')
    return parsed.kind === 'scenario'
      ? parsed.buildScenario(1)
      : parsed.problems.map(({ path }) => path)
  }
  expect(build(0.3, 120_000)).toMatchObject({ settings: { syncDelay: 120_000 } })
  expect(build('30%', '2min')).toEqual(build(0.3, 120_000))
  for (const loss of [30, '101 %', '3 s']) expect(build(loss, 1000)).toEqual(['links.0.link.loss'])
})

test.each([0, 0.25, 999, 1100, 8192, 60_000, 90_000, 120_000, 86_400_000])(
  '%d ms is printed in a form that reads back exactly',
  (millis) => expect(parseQuantity(formatQuantity(millis, 'ms'), 'ms')).toBe(millis),
)

test.each([
  ['steps.0.fault.span', '300000', '1st step span 5 min'],
  ['steps.11.at', '7200000', '12th step time 2 h'],
  ['links.1.link.loss', '0.07', '2nd link loss 7 %'],
  ['links.0.link.capacity', '1500000', '1st link capacity 1.5 MB/s'],
  ['links.0.link.delay.of', '40', '1st link delay 40 ms'],
  ['recoveryPhase', '30000', 'recovery phase 30 s'],
  ['nodes.count', '8', '8 nodes'],
])('the field %s with the value %s is shown as "%s"', (path, value, shown) => {
  expect(formatParameter(path, value)).toBe(shown)
})

test('an option has the same unit in every scenario', () => {
  for (const { options } of namedScenarios)
    for (const name of Object.keys(options))
      expect(getParameterUnit(name)).toBe(findUnit(options, name))
})
