/**
 * Tests scenario files: the JSON schema, shorthand forms, `--dry-run`, and the examples in
 * docs/scenarios.md.
 */
import { describe, expect, test } from '@jest/globals'
import { Ajv } from 'ajv'
import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import * as v from 'valibot'
import { parse } from 'yaml'
import { assertDefined } from '../../../src/base/assert.ts'
import { runCli } from '../../../src/cli/run.ts'
import { BASE_FEATURE_LEVEL } from '../../../src/cluster/record/features.ts'
import { detectorSettings } from '../../../src/gossip/detector/detector-settings.ts'
import { delays } from '../../../simulations/command/common-schema.ts'
import { parseGossipScenario } from '../../../simulations/command/gossip-file.ts'
import { listIdleLinkSettings } from '../../../simulations/command/idle-links.ts'
import { parseLockScenario } from '../../../simulations/command/lock-file.ts'
import { parseRingScenario } from '../../../simulations/command/ring-file.ts'
import { stepSchemas } from '../../../simulations/command/scenario-schema.ts'
import { scenarioSchema } from '../../../simulations/command/schema.ts'
import type { Scenario } from '../../../simulations/engine/scenario.ts'
import { simulate } from '../../../src/entry/simulate.ts'
import { FakeContext } from '../../cli/fake-context.ts'

const root = fileURLToPath(new URL('../../../', import.meta.url))
const page = readFileSync(`${root}docs/scenarios.md`, 'utf8')

function parseScenario(file: object, seed = 1): Scenario {
  const parsed = parseGossipScenario(file, 'mine')
  if (parsed.kind === 'invalid') throw new Error(JSON.stringify(parsed.problems))
  return parsed.buildScenario(seed)
}

test('a refused time is quoted as it was written', () => {
  expect(parseGossipScenario({ nodes: 3, duration: '3651 d' }, 'mine')).toMatchObject({
    problems: [{ path: 'duration', message: expect.stringContaining('3651 d') }],
  })
})

describe('the scenario schema', () => {
  const check = new Ajv({ strict: false }).compile(scenarioSchema())

  test.each(['bad-day.yaml', 'flaky-card.json'])('accepts the example %s', (name) => {
    const file: unknown = parse(readFileSync(`${root}examples/scenarios/${name}`, 'utf8'))
    check(file)
    expect(check.errors).toBeNull()
  })

  test.each([
    ['an unknown setting', { nodes: 3, settings: { relais: 3 } }],
    ['a value out of its bounds', { nodes: 3, settings: { indirectProbes: 99 } }],
    ['an unknown fault', { nodes: 3, steps: [{ at: 1, fault: { kind: 'krash' } }] }],
    ['a time without a unit', { nodes: 3, recoveryPhase: 'long' }],
    ['a node without a name', { nodes: [{ dc: 'dc1' }] }],
  ])('rejects %s, as the parser does', (_, file) => {
    expect(check(file)).toBe(false)
    expect(parseGossipScenario(file, 'mine').kind).toBe('invalid')
  })
})

test('docs/scenarios.md lists every fault and delay with its declared description', () => {
  for (const each of [...stepSchemas, ...delays]) {
    const fields = Object.keys(each.entries).filter((key) => key !== 'kind')
    const shape = [`kind: ${each.entries.kind.literal}`, ...fields].join(', ')
    expect(page).toContain(`| \`{ ${shape} }\` | ${assertDefined(v.getDescription(each), shape)} |`)
  }
})

test('the example built in docs/scenarios.md parses, with nodes spread over racks', () => {
  const parts = [...page.matchAll(/^ {7}(?!murmur)(.*)$/gm)].map(([, line]) => line)
  const { nodes, links } = parseScenario(v.parse(v.looseObject({}), parse(parts.join('\n'))))
  expect(nodes).toHaveLength(40)
  expect(new Set(nodes.map(({ dc, rack }) => `${dc} ${rack}`)).size).toBe(4)
  expect(links).toHaveLength(1)
})

describe('churn', () => {
  const fault = { kind: 'churn', every: '2 s', away: '10 s', span: '10 min' }
  const crash = { at: '5 s', fault: { kind: 'crash', nodes: ['n7'] } }
  const file = { nodes: 50, steps: [{ at: '15 s', fault }, crash] }

  test('crashes nodes at the given rate, skips nodes used by other steps, and restarts them all', () => {
    const { steps } = parseScenario(file)
    const names = (kind: string): string[] =>
      steps.flatMap((step) =>
        step.fault.kind === kind && 'nodes' in step.fault ? step.fault.nodes : [],
      )
    const crashed = names('crash').filter((name) => name !== 'n7')
    // A Poisson process with a mean of 300 should be within four standard deviations.
    expect(Math.abs(crashed.length - 300)).toBeLessThan(4 * Math.sqrt(300))
    expect(names('restart').sort()).toEqual(crashed.sort())
  })

  test('differs between seeds but has the same duration', () => {
    const one = parseScenario(file)
    const same = parseScenario(file)
    const other = parseScenario(file, 2)
    expect(same).toEqual(one)
    expect(other.steps).not.toEqual(one.steps)
    expect(other.faultPhase).toBe(one.faultPhase)
  })
})

test.each([
  { name: 'west', nodes: ['n2', 'n4', 'n6'] },
  { name: 'rack2', nodes: ['n3', 'n4'] },
  { name: 'east.rack1', nodes: ['n1', 'n5'] },
])('a fault or link that names $name affects its nodes', ({ name, nodes }) => {
  const build = (names: string[]): Scenario =>
    parseScenario({
      nodes: { count: 6, dcs: ['east', 'west'], racks: 2 },
      links: [{ from: names, link: { loss: 0.1 } }],
      steps: [
        { at: 1, fault: { kind: 'partition', sides: [names], span: 1 } },
        { at: 2, fault: { kind: 'outage', nodes: names } },
      ],
    })
  expect(build([name])).toEqual(build(nodes))
})

test('an unknown node after a rack is reported at its position in the file', () => {
  const steps = [{ at: 1, fault: { kind: 'crash', nodes: ['rack1', 'n9'] } }]
  expect(parseGossipScenario({ nodes: { count: 6, racks: 2 }, steps }, 'mine')).toMatchObject({
    problems: [{ path: 'steps.0.fault.nodes.1' }],
  })
})

test('a node takes precedence over a rack of the same name', () => {
  const steps = [{ at: 1, fault: { kind: 'crash', nodes: ['rack1'] } }]
  expect(parseScenario({ nodes: [{ name: 'rack1' }, { name: 'b' }], steps }).steps).toEqual(steps)
})

test('an unknown node in a link is rejected', () => {
  const parsed = parseGossipScenario(
    { nodes: 3, links: [{ from: ['n4'], link: { loss: 1 } }] },
    'mine',
  )
  expect(parsed).toMatchObject({ kind: 'invalid', problems: [{ path: 'links.0.from.0' }] })
})

test('an unknown datacenter in a link is only a warning', () => {
  const links = [{ between: ['east', 'wesst'], link: { loss: 0.1 } }]
  const parsed = parseGossipScenario({ nodes: { count: 4, dcs: ['east', 'west'] }, links }, 'mine')
  expect(parsed.kind === 'scenario' && listIdleLinkSettings(parsed.network)).toEqual([
    { path: 'links.0', message: expect.stringMatching(/ wesst, did you mean west\?$/) },
  ])
})

test.each([
  ['calm', parseGossipScenario, { nodes: 3, calm: 7000 }],
  ['settings.secondChance', parseGossipScenario, { nodes: 3, settings: { secondChance: true } }],
  [
    'steps.0.fault.kind',
    parseGossipScenario,
    { nodes: 3, steps: [{ at: 0, fault: { kind: 'wall' } }] },
  ],
  ['copies', parseRingScenario, { initialSize: 3, copies: 2 }],
  ['load.guards', parseRingScenario, { initialSize: 3, load: { guards: true } }],
  ['features', parseRingScenario, { initialSize: 3, features: BASE_FEATURE_LEVEL - 1 }],
  ['isWild', parseLockScenario, { agents: ['n1'], isWild: true }],
])('a file with an unknown name or level is refused at %s', (path, parseFile, file) => {
  expect(parseFile(file, 'mine')).toMatchObject({
    kind: 'invalid',
    problems: expect.arrayContaining([expect.objectContaining({ path })]),
  })
})

test.each(Object.keys(detectorSettings))(
  'a ring file cannot set %s, because its checks assume the defaults',
  (name) => {
    const request = { kind: 'configure', name, value: '16' }
    const file = {
      initialSize: 1,
      nodes: [{ name: 'n1' }],
      tokens: 1,
      replicationFactor: 1,
      load: { clients: 0, keys: 1, pause: 0 },
      policies: { settings: { [name]: '16' }, joinerTimeout: 0, within: 0 },
      steps: [{ at: 0, action: { kind: 'request', by: 'n1', request } }],
      faultPhase: 0,
    }
    expect(parseRingScenario(file, 'mine')).toMatchObject({
      problems: [{ path: `policies.settings.${name}` }, { path: 'steps.0.action.request.name' }],
    })
  },
)

test.each([
  ['secondChance', 'simulate detection --set secondChance=true,false --seeds 1-2'],
  ['no-lines', 'simulate detection --compare no-lines --seeds 1-2'],
])('a sweep refuses the unknown name %s', async (name, commandLine) => {
  const context = new FakeContext()
  expect(await runCli(commandLine.split(' '), context)).toBe(2)
  expect(context.err.text).toContain(name)
})

test.each([true, false])(
  "swarmChecks: %s decides whether the swarm's time bounds apply",
  async (swarmChecks) => {
    // Nodes that can hardly send do not find each other in time.
    const scenario = {
      nodes: 3,
      links: [{ link: { capacity: 1 } }],
      recoveryPhase: 60_000,
      swarmChecks,
    }
    const { violations } = await simulate({ scenario })
    expect(violations.some(({ check }) => check === 'time bounds')).toBe(swarmChecks)
  },
)

test('swarmChecks is refused for a formed cluster, whose start has no events', () => {
  const parsed = parseGossipScenario({ nodes: 3, settled: true, swarmChecks: true }, 'mine')
  expect(parsed).toMatchObject({ kind: 'invalid', problems: [{ path: 'settled' }] })
})

test('--dry-run prints the plan and runs nothing', async () => {
  const context = new FakeContext()
  context.cwd = root
  const commandLine =
    'simulate examples/scenarios/bad-day.yaml --dry-run --seeds 1-50 --compare swim'
  expect(await runCli(commandLine.split(' '), context)).toBe(0)
  expect(context.out.text).toContain('100 runs: 50 seeds x 2 protocols')
  expect(context.out.text).toMatch(/^ {2}50 s +b1 pauses for 2 s$/m)
  expect(context.out.text).not.toContain('PASSED')
})
