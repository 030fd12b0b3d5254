/**
 * No option of `murmur simulate` is ignored: each one changes the results or the files, or is named
 * in an error or a warning. The options come from the command itself, so a new one needs a sample.
 */
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, test } from '@jest/globals'
import { Command } from 'commander'
import { addSimulations } from '../../../simulations/command/commands.ts'
import { namedScenarios } from '../../../simulations/scenarios/built-in/catalogue.ts'
import { assertDefined } from '../../../src/base/assert.ts'
import { runCli } from '../../../src/cli/run.ts'
import { FakeContext } from '../../cli/fake-context.ts'

/** The value of each option in the run to compare with, and in the changed run. */
const SCENARIO_VALUES: Record<string, Record<string, [base: string, changed: string]>> = {
  convergence: { '--loss': ['0', '30'] },
  bootstrap: { '--spread': ['0', '900'] },
  detection: { '--nodes': ['11', '10'], '--crash': ['one', 'rack'] },
  loss: { '--loss': ['30', '10'], '--span': ['2000', '3000'] },
  stall: {
    '--stalled': ['1', '2'],
    '--stop': ['1500', '900'],
    '--run': ['64', '500'],
    '--span': ['3000', '5000'],
    '--what': ['sockets', 'process'],
  },
  noise: {
    '--noise': ['pauses', 'jitter'],
    '--victim': ['regular', 'noisy'],
    '--span': ['5000', '6000'],
  },
  flipflop: { '--fault': ['ingress', 'egress'], '--faulty': ['1', '40'] },
  partition: { '--span': ['3000', '4000'], '--minority': ['50', '20'] },
  churn: { '--nodes': ['7', '8'], '--every': ['2000', '1000'], '--span': ['2000', '5000'] },
  rolling: { '--down': ['600', '900'], '--gap': ['0', '300'] },
  wan: { '--loss': ['1', '20'] },
  small: { '--nodes': ['3', '2'] },
  rebalance: {
    '--nodes': ['4', '5'],
    '--joins': ['1', '2'],
    '--leaves': ['0', '1'],
    '--deaths': ['0', '1'],
    '--tokens': ['2', '3'],
    '--racks': ['1', '2'],
    '--replicas': ['2', '3'],
    '--size': ['0', '1'],
    '--loss': ['0', '10'],
    '--partition': ['1000', '2000'],
    '--minority': ['25', '50'],
  },
}

const COMMON_VALUES: Record<string, string[]> = {
  '--seed': ['2'],
  '--seeds': ['3-4'],
  '--profile': ['wan'],
  '--fanout': ['1'],
  '--delay': ['40ms'],
  '--duration': ['3min'],
  '--set': ['probePeriod=700'],
  '--compare': ['swim'],
  '--protocols': ['swim'],
  '--measure': ['suspicions'],
  '--against': ['suspicions'],
  '--all-measures': [],
  '--end-early': [],
  '--dry-run': [],
  '--json': [],
  '--csv': [],
  '--report': ['report.html'],
  '--figure': ['figure.svg'],
  '--x-label': ['Time'],
  '--y-label': ['Share'],
  '--x-range': ['1,2'],
  '--y-range': ['1,2'],
  '--x-scale': ['log'],
  '--y-scale': ['log'],
  '--title': ['Mine'],
  '--curve-label': ['Ours'],
  '--data': ['data'],
  '--show': ['messages'],
  '--of': ['n1'],
  '--during': ['1-2'],
}

const RING_FILE = {
  name: 'Übung à trois',
  initialSize: 2,
  nodes: [{ name: 'n1' }, { name: 'n2' }],
  tokens: 4,
  replicationFactor: 2,
  load: { clients: 1, keys: 2, pause: 500 },
  steps: [],
  faultPhase: '1 s',
}

type Arguments = Record<string, string[]>

/** Returns what a run printed and wrote, without the lines that only repeat its options. */
async function run(scenario: string, options: Arguments) {
  const context = new FakeContext()
  context.cwd = mkdtempSync(join(tmpdir(), 'murmur-options-'))
  try {
    writeFileSync(join(context.cwd, 'ring.json'), JSON.stringify(RING_FILE))
    const args = Object.entries(options).flatMap(([flag, values]) => [flag, ...values])
    const code = await runCli(['simulate', scenario, ...args], context)
    const printed = context.out.text.replaceAll(/^(repeat with: .*|with .*(\n {5}.*)*)$/gm, '')
    const files = readdirSync(context.cwd, { withFileTypes: true }).map((entry) => ({
      name: entry.name,
      start: entry.isFile() ? readFileSync(join(context.cwd, entry.name), 'utf8').slice(0, 4) : '',
    }))
    return { code, result: { printed, files }, diagnostics: context.err.text }
  } finally {
    rmSync(context.cwd, { recursive: true })
  }
}

/** Returns the options that neither change the result nor are named on standard error. */
async function findIgnored(
  scenario: string,
  base: Arguments,
  changes: Arguments,
): Promise<string[]> {
  const before = await run(scenario, base)
  expect(before).toMatchObject({ code: 0 })
  const ignored: string[] = []
  for (const [flag, values] of Object.entries(changes)) {
    const { code, result, diagnostics } = await run(scenario, { ...base, [flag]: values })
    const hasEffect = code === 0 && JSON.stringify(result) !== JSON.stringify(before.result)
    if (!hasEffect && !diagnostics.includes(flag)) ignored.push(flag)
  }
  return ignored
}

function listFlags(scenario: string): string[] {
  const program = new Command()
  const simulate = program.command('simulate')
  addSimulations(program, new FakeContext())
  const { options } = assertDefined(
    simulate.commands.find((each) => each.name() === scenario),
    scenario,
  )
  return options.flatMap(({ long, hidden }) => (hidden ? [] : (long ?? [])))
}

test.each(namedScenarios.map(({ name }) => name))(
  '%s ignores none of its options',
  async (name) => {
    const own = Object.entries({ '--nodes': ['5', '6'], ...SCENARIO_VALUES[name] })
    const pick = (index: number): Arguments =>
      Object.fromEntries(own.map(([flag, values]) => [flag, values.slice(index, index + 1)]))
    const changes: Arguments = {
      ...pick(1),
      ...COMMON_VALUES,
      '--profile': [name === 'wan' ? 'lan' : 'wan'],
    }
    expect(Object.keys(changes).sort()).toEqual(listFlags(name).sort())
    const { '--protocols': protocols = [], ...others } = changes
    expect(await findIgnored(name, { ...pick(0), '--compare': ['none'] }, others)).toEqual([])
    expect(
      await findIgnored(name, { ...pick(0), '--seeds': ['1'] }, { '--protocols': protocols }),
    ).toEqual([])
  },
)

describe('in every kind of run', () => {
  const small = { '--nodes': ['5'] }

  test.each<[kind: string, scenario: string, base: Arguments]>([
    ['a sweep', 'convergence', { ...small, '--seeds': ['1'], '--protocols': ['swim'] }],
    ['a dry run', 'convergence', { ...small, '--dry-run': [] }],
    ['a run with --json', 'convergence', { ...small, '--compare': ['none'], '--json': [] }],
    ['a run of a ring file', 'ring.json', {}],
  ])('%s ignores no option', async (_, scenario, base) => {
    const changes = Object.entries(COMMON_VALUES).filter(([flag]) => !(flag in base))
    expect(await findIgnored(scenario, base, Object.fromEntries(changes))).toEqual([])
  })

  test('a setting is not recorded for a protocol that ignores it', async () => {
    const { result } = await run('convergence', {
      ...small,
      '--protocols': ['push,cassandra'],
      '--fanout': ['1,3'],
      '--csv': [],
    })
    const [head = [], ...rows] = result.printed
      .trim()
      .split('\n')
      .map((line) => line.split(','))
    const column = (name: string) => rows.map((row) => row[head.indexOf(name)])
    expect(column('protocol')).toEqual(['push', 'cassandra', 'push', 'cassandra'])
    expect(column('gossipFanout')).toEqual(['1', '', '3', ''])
    expect(new Set(column('traceHash')).size).toBe(3)
  })

  test('a figure is not written under the ending of another format', async () => {
    const { code, result, diagnostics } = await run('small', {
      '--compare': ['none'],
      '--figure': ['plot.png'],
    })
    expect(code).toBe(0)
    expect(result.files.filter(({ name }) => name !== 'ring.json')).toEqual([
      { name: 'plot.png.svg', start: '<svg' },
    ])
    expect(diagnostics).toContain('plot.png.svg')
  })
})
