/**
 * Tests the `murmur simulate` command: table and JSON output, partial results, invalid scenario
 * files, memory limits and self-contained reports.
 */
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals'
import {
  existsSync,
  mkdtempDisposableSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { Script } from 'node:vm'
import * as v from 'valibot'
import { runCli } from '../../../src/cli/run.ts'
import {
  estimateMemory,
  findMemoryProblem,
  maxConcurrentRuns,
} from '../../../simulations/command/memory.ts'
import { parseRingScenario } from '../../../simulations/command/ring-file.ts'
import { parseGossipScenario } from '../../../simulations/command/gossip-file.ts'
import { getOutageSeed } from '../../../simulations/swarm/ring/generators/draw-outage.ts'
import { drawRingScenario } from '../../../simulations/swarm/ring/generators/draw-ring.ts'
import { namedScenarios } from '../../../simulations/scenarios/built-in/catalogue.ts'
import { until } from '../../harness/until.ts'
import { FakeContext } from '../../cli/fake-context.ts'
import { parseTable } from './audit.ts'
import { createScenario } from '../../../simulations/scenarios/built-in/cluster.ts'

const root = fileURLToPath(new URL('../../../', import.meta.url))

const Outcome = v.strictObject({
  scenario: v.string(),
  nodes: v.number(),
  seed: v.number(),
  traceHash: v.pipe(v.string(), v.regex(/^[0-9a-f]{16}$/)),
  passed: v.boolean(),
  violations: v.array(v.unknown()),
  counts: v.record(v.string(), v.number()),
  excused: v.record(v.string(), v.number()),
  measures: v.looseObject({ complete: v.boolean(), comparison: v.record(v.string(), v.unknown()) }),
})

async function simulateAsJson(commandLine: string): Promise<v.InferOutput<typeof Outcome>> {
  const context = new FakeContext()
  await runCli(['simulate', ...commandLine.split(' '), '--json'], context)
  return v.parse(Outcome, JSON.parse(context.out.text))
}

async function runExpectingUsageError(
  commandLine: string,
  context = new FakeContext(),
): Promise<string> {
  expect(await runCli(['simulate', ...commandLine.split(' ')], context)).toBe(2)
  return context.err.text
}

test('--json has the documented shape, and the trace hash depends on the seed', async () => {
  const first = await simulateAsJson('convergence --nodes 12 --seed 7 --compare swim')
  expect(first).toMatchObject({ scenario: 'convergence', nodes: 12, seed: 7, passed: true })
  expect(Object.keys(first.measures.comparison)).toEqual(['swim'])
  expect(await simulateAsJson('convergence --nodes 12 --seed 7 --compare swim')).toEqual(first)
  const other = await simulateAsJson('convergence --nodes 12 --seed 8 --compare none')
  expect(other.traceHash).not.toBe(first.traceHash)
})

test('simulate without arguments lists the scenarios', async () => {
  const context = new FakeContext()
  expect(await runCli(['simulate'], context)).toBe(0)
  for (const { name, question } of namedScenarios) {
    expect(context.out.text).toContain(`  ${name} `)
    expect(context.out.text.replaceAll(/\s+/g, ' ')).toContain(question)
  }
})

test('the output includes the trace hash and the command that reproduces it', async () => {
  const context = new FakeContext()
  const commandLine = ['simulate', 'small', '--nodes', '2', '--seed', '3', '--compare', 'none']
  expect(await runCli(commandLine, context)).toBe(0)
  expect(context.out.text).toMatch(/PASSED {2}trace [0-9a-f]{16}/)
  expect(context.out.text).toContain('murmur simulate small --nodes 2 --seed 3 --compare none')
  expect(context.err.text).toBe('')
})

describe('--show messages', () => {
  const commandLine = ['simulate', 'small', '--nodes', '3', '--seed', '3', '--compare', 'none']

  async function listMessageLines(...extraArgs: string[]): Promise<string[]> {
    const context = new FakeContext()
    expect(await runCli([...commandLine, ...extraArgs], context)).toBe(0)
    const [lines = ''] = context.out.text.split('\n\n')
    return lines.split('\n')
  }

  test('prints the last 200 messages and the number omitted', async () => {
    const [before, ...lines] = await listMessageLines('--show', 'messages')
    expect(before).toMatch(/^\d+ earlier messages omitted$/)
    expect(lines).toHaveLength(200)
    for (const line of lines) expect(line).toMatch(/^ +\d+\.\d{3} {2}n\d [-=]> n\d {2}\w/)
    expect(lines.join('\n')).toMatch(
      /n(\d) -> n(\d) {2}ping (\d+) for n\2\n(.*\n)*.* n\2 -> n\1 {2}ack \3/,
    )
  })

  test('filters by node with --of and by time with --during', async () => {
    const lines = await listMessageLines('--of', 'n2', '--during', '3-5')
    expect(lines.length).toBeGreaterThan(2)
    for (const line of lines) {
      expect(line).toMatch(/ n2 [-=]> |> n2 /)
      expect(Number(line.slice(0, 8))).toBeGreaterThanOrEqual(3)
      expect(Number(line.slice(0, 8))).toBeLessThanOrEqual(5)
    }
    expect(await listMessageLines('--of', 'n7')).toContain(
      'unknown node n7; the nodes include n1, n2, n3',
    )
  })

  test('lists the same messages as CSV, and shows those of another protocol', async () => {
    const filter = ['--of', 'n2', '--during', '3-5']
    const context = new FakeContext()
    expect(await runCli(['simulate', 'small', ...filter, '--csv'], context)).toBe(0)
    const routes = parseTable(context.out.text).map(
      ({ sender, via, receiver }) => `${sender} ${via === 'stream' ? '=>' : '->'} ${receiver}`,
    )
    const lines = await listMessageLines(...filter)
    expect(routes.sort()).toEqual(lines.map((line) => line.slice(10, 18)).sort())
    const other = new FakeContext()
    await runCli('simulate convergence --nodes 3 --protocols push --during 0-2.1'.split(' '), other)
    expect(other.out.text).toMatch(/^ +2\.000 {2}n\d -> n\d {2}12 /m)
  })

  test.each(['--seeds 1-2', '--compare swim', '--report page.html', '--of n9'])(
    'refuses a list as CSV with %s',
    async (flags) => {
      expect(await runExpectingUsageError(`small --show messages --csv ${flags}`)).toMatch(
        /--csv|n9/,
      )
    },
  )

  test('rejects an invalid time range, and --json', async () => {
    expect(await runExpectingUsageError('small --during 5-3')).toContain('such as 12-14.5')
    expect(await runExpectingUsageError('small --show messages --json')).toContain(
      'cannot be used with',
    )
  })
})

test('Ctrl-C prints the measurements so far, marked as incomplete', async () => {
  const context = new FakeContext()
  const running = runCli(['simulate', 'churn', '--nodes', '30', '--json'], context)
  // Once it listens for Ctrl-C, the command yields to the event loop regularly.
  await until(() => context.hasStopListener)
  context.interrupt()
  expect(await running).toBe(1)
  const { passed, measures } = v.parse(Outcome, JSON.parse(context.out.text))
  expect(passed).toBe(false)
  expect(measures.complete).toBe(false)
  // The run ended before its last fault.
  expect(measures['agreedMs']).toBeNull()
  expect(context.err.text).toContain('interrupted')
})

describe('simulate input validation', () => {
  test('suggests the nearest name for an unknown scenario, option, protocol or setting', async () => {
    expect(await runExpectingUsageError('convergance')).toContain('did you mean convergence?')
    expect(await runExpectingUsageError('convergance --nodes 5')).toContain('convergence')
    expect(await runExpectingUsageError('detction --crash rack')).toContain('detection')
    expect(await runExpectingUsageError('--nodes 5')).toContain('--nodes')
    const file = resolve('examples/scenarios/bad-day.yaml')
    expect(await runExpectingUsageError(`${file} --nodes 5`)).toContain('--set nodes')
    expect(await runExpectingUsageError('detection --crush one')).toContain('did you mean --crash?')
    expect(await runExpectingUsageError('detection --compare swin')).toContain('did you mean swim?')
    expect(await runExpectingUsageError('detection --set indirectProbe=2')).toContain(
      'did you mean indirectProbes?',
    )
  })

  test('prints the valid range for an out-of-range value', async () => {
    expect(await runExpectingUsageError('detection --nodes 1')).toContain('2 to 20000 nodes')
    expect(await runExpectingUsageError('detection --crash two')).toContain(
      'one of one, tenth, rack',
    )
    expect(await runExpectingUsageError('detection --seed -1')).toContain('0 to 9007199254740991')
  })

  test('rejects a cluster too large for memory, and names the size that would fit', () => {
    const expectedMessage = /20000 nodes need about .* GB .* at most \d+/
    expect(findMemoryProblem(createClusterSpec(20_000, true), [], 2e9)).toMatch(expectedMessage)
    expect(findMemoryProblem(createClusterSpec(10_000, true), [], 2e9)).toBeUndefined()
  })

  test('runs as many simulations in parallel as fit in memory, and at least one', () => {
    const bytes = estimateMemory(createClusterSpec(10_000, true), [])
    expect(maxConcurrentRuns(bytes, 8e9)).toBe(5)
    expect(maxConcurrentRuns(bytes, 1e9)).toBe(1)
  })

  test('estimates far more memory for a forming cluster than for a converged one', () => {
    expect(findMemoryProblem(createClusterSpec(2000, false), [], 12e9)).toMatch(
      /at most 1\d\d\d nodes/,
    )
    expect(findMemoryProblem(createClusterSpec(2000, true), [], 1e9)).toBeUndefined()
    expect(findMemoryProblem(createClusterSpec(200, false), [], 1e9)).toBeUndefined()
  })

  test.each([
    { commandLine: 'detection --nodes 20000 --crash rack --dry-run', code: 0 },
    { commandLine: 'detection --nodes 20000 --crash rack', code: 2 },
    { commandLine: 'partition --nodes 10,20000', code: 2 },
  ])('counts the table entries that faults change: $commandLine', async ({ commandLine, code }) => {
    expect(await runCli(['simulate', ...commandLine.split(' ')], new FakeContext())).toBe(code)
  })

  test.each([
    { commandLine: 'convergence --set fanout=2', names: 'gossipFanout' },
    { commandLine: 'convergence --gossip-period 50', names: '--set gossipPeriod=50' },
    { commandLine: 'convergence --measure round', names: 'rounds' },
    { commandLine: 'detection --measure hops', names: 'detectionLastMs' },
    { commandLine: 'convergence --measure informed', names: '--figure' },
    { commandLine: 'convergence --measure hops,byte', names: 'bytes' },
    { commandLine: 'convergence --delay 2%', names: '0 to 60000 ms' },
    { commandLine: 'convergence --nodes 20001', names: 'push-pull' },
    { commandLine: 'convergence --fanout 2 --set gossipFanout=3', names: '--fanout' },
    { commandLine: 'convergence --against hops', names: '--measure' },
    { commandLine: 'convergence --measure rounds --against hop', names: 'hops' },
    { commandLine: 'convergence --measure rounds --against informed', names: 'informed' },
    { commandLine: 'convergence --protocols push --compare pull', names: '--compare' },
    { commandLine: 'convergence --loss 100', names: '0 to 90' },
    { commandLine: 'convergence --fanout 2,0', names: '1 to 16' },
  ])('rejects $commandLine before any run, and names $names', async ({ commandLine, names }) => {
    expect(await runExpectingUsageError(commandLine)).toContain(names)
  })
})

function createClusterSpec(count: number, settled: boolean) {
  const node = { name: 'n', dc: 'dc1', rack: 'r1', startAt: 0 }
  const nodes = Array.from({ length: count }, () => node)
  return createScenario('large', { nodes, settled, steps: [], faultPhase: 0, recoveryPhase: 0 })
}

describe('a scenario file', () => {
  let folder = ''
  beforeAll(() => {
    folder = mkdtempSync(join(tmpdir(), 'murmur-simulate-'))
  })
  afterAll(() => rmSync(folder, { recursive: true }))

  test('from the examples runs successfully', async () => {
    const context = new FakeContext()
    context.cwd = root
    const commandLine = ['simulate', 'examples/scenarios/bad-day.yaml', '--compare', 'none']
    expect(await runCli(commandLine, context)).toBe(0)
    expect(context.out.text).toContain('bad-day')
  })

  test('has all its problems reported with their paths', () => {
    const parsed = parseGossipScenario(
      {
        nodes: [{ name: 'n1' }, { name: 'n1' }, { name: 'n2', rak: 'r' }],
        settings: { profile: 'lan' },
        steps: [
          { at: '5 parsecs', fault: { kind: 'crash', nodes: ['n2'] } },
          { at: 1, fault: { kind: 'krash', nodes: ['n2'] } },
          { at: 2, fault: { kind: 'lossy', nodes: ['n2'], share: 30, span: 1 } },
          { at: 3, fault: { kind: 'stall', nodes: ['n2'] } },
        ],
      },
      'mine',
    )
    expect(
      parsed.kind === 'invalid' ? parsed.problems.map(({ path }) => path).sort() : parsed,
    ).toEqual([
      'nodes.2.rak',
      'steps.0.at',
      'steps.1.fault.kind',
      'steps.2.fault.share',
      'steps.3.fault.span',
    ])
  })

  test('has unknown node names and settings reported', () => {
    const parsed = parseGossipScenario(
      {
        nodes: 3,
        settings: { profile: 'lam', indirectProbs: 3 },
        steps: [{ at: 1, fault: { kind: 'crash', nodes: ['n4'] } }],
      },
      'mine',
    )
    expect(parsed.kind === 'invalid' ? parsed.problems : parsed).toEqual([
      { path: 'steps.0.fault.nodes.0', message: expect.stringContaining('unknown node n4') },
      { path: 'settings.profile', message: 'must be one of lan, calm, wan' },
      {
        path: 'settings.indirectProbs',
        message: expect.stringContaining('did you mean indirectProbes?'),
      },
    ])
  })

  test('generated by the ring swarm round-trips through JSON', () => {
    const outages = Array.from({ length: 10 }, (_, index) => getOutageSeed(index))
    for (const seed of [...Array.from({ length: 60 }, (_, index) => index + 1), ...outages]) {
      const generated = drawRingScenario(seed)
      expect(parseRingScenario(JSON.parse(JSON.stringify(generated)), 'mine')).toEqual({
        kind: 'ring',
        ring: generated,
      })
    }
  })

  test('with a drill is rejected if its ring cannot have the fault', () => {
    const { repairInterval = 3000, ...drawn } = drawRingScenario(7)
    const withoutRepair = { ...drawn, usesDefaults: false }
    const listPaths = (ring: object): unknown => {
      const parsed = parseRingScenario(ring, 'mine')
      return parsed.kind === 'invalid' ? parsed.problems.map(({ path }) => path) : []
    }
    const drill = { rounds: [{ fault: 'store down', movement: 'join' }] }
    expect(listPaths({ ...withoutRepair, repairInterval })).toEqual([])
    expect(listPaths({ ...withoutRepair, usesDefaults: true })).toEqual([])
    expect(listPaths(withoutRepair)).toContain('drill.rounds.0.fault')
    expect(listPaths({ ...withoutRepair, repairInterval, drill })).toEqual(['drill.rounds.0.fault'])
    expect(listPaths({ ...withoutRepair, repairInterval, initialSize: 2 })).toEqual(['drill'])
  })

  test('with ring changes has all its problems reported, and runs if valid', async () => {
    const ring = {
      initialSize: 2,
      nodes: [{ name: 'n1' }, { name: 'n2' }],
      tokens: 4,
      replicationFactor: 2,
      load: { clients: 2, keys: 4, pause: 250 },
      steps: [{ at: '1 s', action: { kind: 'request', by: 'n1', request: { kind: 'rebalance' } } }],
      faultPhase: '2 s',
    }
    const findProblemPaths = (change: object): unknown => {
      const parsed = parseRingScenario({ ...ring, ...change }, 'mine')
      return parsed.kind === 'invalid' ? parsed.problems.map(({ path }) => path) : parsed
    }
    const steps = (action: object): unknown => findProblemPaths({ steps: [{ at: 1, action }] })
    expect(findProblemPaths({ initialSize: 0, replicationFactor: 1.5, speed: 1 })).toEqual([
      'initialSize',
      'replicationFactor',
      'speed',
    ])
    expect(findProblemPaths({ initialSize: 3 })).toEqual(['initialSize'])
    expect(steps({ kind: 'request', by: 'n1', request: { kind: 'pray' } })).toEqual([
      'steps.0.action.request.kind',
    ])
    const mistyped = parseRingScenario(
      { ...ring, steps: [{ at: 1, action: { kind: 'trapp' } }] },
      'mine',
    )
    expect(mistyped.kind === 'invalid' ? mistyped.problems : mistyped).toEqual([
      { path: 'steps.0.action.kind', message: 'unknown fault "trapp", did you mean trap?' },
    ])
    expect(steps({ kind: 'trap', on: 'proposed', wait: 1, what: 'hug', span: 1 })).toEqual([
      'steps.0.action.what',
    ])
    const late = { kind: 'trap', on: 'changed', wait: 1, what: 'late', span: 1 }
    expect(steps({ ...late, to: ['n9'] })).toEqual(['steps.0.action.to.0'])
    expect(steps({ kind: 'replace', node: 'n2', by: 'n3' })).toEqual(['steps.0.action.by'])
    expect(
      steps({ kind: 'request', by: 'n1', request: { kind: 'decommission', node: 'n9' } }),
    ).toEqual(['steps.0.action.request.node'])

    const context = new FakeContext()
    context.cwd = folder
    writeFileSync(join(folder, 'ring.json'), JSON.stringify(ring))
    expect(await runCli(['simulate', 'ring.json', '--seed', '5', '--json'], context)).toBe(0)
    const output: unknown = JSON.parse(context.out.text)
    expect(output).toMatchObject({ scenario: 'ring', seed: 5, nodes: 2, passed: true })
    expect(await runExpectingUsageError('ring.json --csv', context)).toContain(
      '--csv does not apply',
    )
  })

  test('that is not valid YAML is rejected with the line number', async () => {
    const file = join(folder, 'broken.yaml')
    writeFileSync(file, 'nodes: [1, 2\nsteps: }')
    expect(await runExpectingUsageError(file)).toMatch(
      /broken.yaml is neither YAML nor JSON: .*line/,
    )
    expect(await runExpectingUsageError(join(folder, 'nowhere.yaml'))).toContain('ENOENT')
  })
})

test('reports and figures are self-contained and include their command', async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'murmur-report-'))
  const context = new FakeContext()
  context.cwd = folder.path
  const files = ['--report', 'r.html', '--figure', 'f.svg']
  const commandLine = ['simulate', 'small', '--nodes', '3', '--compare', 'swim', ...files]
  expect(await runCli(commandLine, context)).toBe(0)
  const page = readFileSync(join(folder.path, 'r.html'), 'utf8')
  const figure = readFileSync(join(folder.path, 'f.svg'), 'utf8')
  for (const text of [page, figure]) {
    expect(text).toContain('murmur simulate small --nodes 3 --seed 1 --compare swim')
    expect(text).not.toMatch(/(src|href)="?(https?:)?\/\//)
  }
  expect(page.match(/<svg /g)?.length).toBeGreaterThanOrEqual(4)
  expect(page).toContain('download="crash-detection-time.csv" href="data:text/csv')
  // The animation has a time for both nodes that detect the crash, and its script parses.
  const [, animation = ''] = /<script type="application\/json">(.*?)<\/script>/.exec(page) ?? []
  const detected = { states: [{ state: 'lacks' }, { state: 'knows' }] }
  const crashed = { name: 'n3', states: [{ state: 'down' }] }
  expect(v.parse(v.array(v.unknown()), JSON.parse(animation))[0]).toMatchObject([
    { title: 'murmur', nodes: [crashed, detected, detected] },
    { title: 'swim', nodes: [crashed, detected, detected] },
  ])
  expect(() => new Script(/<script>(.*)<\/script>/s.exec(page)?.[1] ?? '(')).not.toThrow()
  expect(figure).toMatch(/^<svg xmlns="http:\/\/www.w3.org\/2000\/svg"/)
})

test('every scenario has a section and a figure in docs/simulator-reference.md', () => {
  const page = readFileSync(join(root, 'docs/simulator-reference.md'), 'utf8')
  for (const { name, options } of namedScenarios) {
    expect(page).toContain(`## ${name}`)
    expect(page).toContain(`](figures/${name}.svg)`)
    expect(existsSync(join(root, `docs/figures/${name}.svg`))).toBe(true)
    for (const key of Object.keys(options)) expect(page).toContain(`--${key}`)
  }
})
