/** Draws a scenario, writes it in equivalent ways, and requires the same trace and measures of each. */
import { describe, expect, test } from '@jest/globals'
import { applyVariant } from '../../../simulations/protocols/configurations.ts'
import { parseGossipScenario } from '../../../simulations/command/gossip-file.ts'
import { listIdleLinkSettings } from '../../../simulations/command/idle-links.ts'
import { selectVariants } from '../../../simulations/command/plan.ts'
import { MeasuredRun } from '../../../simulations/scenarios/measures/measured.ts'
import { applyCommonOptions } from '../../../simulations/scenarios/built-in/common-options.ts'
import { at } from '../../../src/base/assert.ts'
import { Random } from '../../../src/base/random.ts'

const RUN_MS = 20_000
const EU = ['n1', 'n3', 'n5']
const US = ['n2', 'n4']
const NODES = { count: 5, dcs: ['eu', 'us'], racks: 2 }

/** SWIM raises many false alarms, by which the writings could differ. */
const SWIM = at(selectVariants('swim:suspicionMult=1', new Map(), '--protocols'), 0)

function parse(fields: object) {
  const file = { nodes: NODES, settled: true, faultPhase: RUN_MS, recoveryPhase: 0, ...fields }
  const parsed = parseGossipScenario(file, 'mine')
  if (parsed.kind === 'invalid') throw new Error(JSON.stringify(parsed.problems))
  return parsed
}

function measure(fields: object, seed: number, delayOption?: string) {
  const built = applyCommonOptions(
    parse(fields).buildScenario(seed),
    delayOption === undefined ? {} : { delay: delayOption },
  )
  if (built.kind === 'refused') throw new Error(JSON.stringify(built.problems))
  // A checked run has no overtime, in which a fault would have ended and a field would not.
  const run = new MeasuredRun(applyVariant(built.scenario, SWIM), seed, { checked: true })
  while (run.step(Infinity)) continue
  const { traceHash, summary } = run.measured
  // Only the fault `partition` has sides, whose detection these measures time.
  const shared = Object.entries(summary).filter(([name]) => !name.startsWith('partition'))
  return { traceHash, ...Object.fromEntries(shared) }
}

function expectEqualMeasures(writings: readonly object[], seed: number): void {
  const results = writings.map((fields) => measure(fields, seed))
  expect(results).toEqual(results.map(() => results[0]))
}

const bothWays = (one: string[], other: string[]): object[] => [
  { from: one, to: other },
  { from: other, to: one },
]

/** Each list of selectors stands for all links between the two datacenters. */
const BETWEEN_DATACENTERS = [
  [{ between: ['eu', 'us'] }],
  [{ between: ['us', 'eu'] }],
  bothWays(['eu'], ['us']),
  bothWays(['eu.rack1', 'eu.rack2'], US),
  EU.flatMap((one) => US.flatMap((other) => bothWays([one], [other]))),
  [{ between: ['eu', 'us'], from: ['rack1', 'rack2'] }],
]

/** Each stands for all links from n1. */
const FROM_ONE_NODE = [
  [{ from: ['n1'] }],
  [{ from: ['n1'], to: ['eu', 'us'] }],
  ['n2', 'n3', 'n4', 'n5'].map((name) => ({ from: ['n1'], to: [name] })),
]

function drawCase(seed: number) {
  const random = Random.from(seed)
  const millis = random.pick([40, 700])
  const percent = random.pick([0, 7, 60])
  const churn = { kind: 'churn', every: 4000, away: 1000, span: 10_000 }
  return {
    millis,
    percent,
    link: { delay: { kind: 'constant', of: millis }, loss: percent / 100 },
    steps: [
      { at: 1000, fault: churn },
      { at: 3000, fault: { kind: 'link', link: { loss: 0.6 }, span: 12_000 } },
    ],
  }
}

const toFaults = (selectors: object[], fault: object, start = 2000): object[] =>
  selectors.map((selector) => ({ at: start, fault: { span: 8000, ...selector, ...fault } }))

describe.each([1, 2, 3])('with seed %d, the measures are equal', (seed) => {
  const { millis, percent, link, steps } = drawCase(seed)

  test.each([
    { links: 'between two datacenters', ways: BETWEEN_DATACENTERS },
    { links: 'from one node', ways: FROM_ONE_NODE },
  ])('however the links $links are selected', ({ ways }) => {
    const asFields = ways.map((way) => ({ links: way.map((it) => ({ ...it, link })), steps }))
    expectEqualMeasures(asFields, seed)
    const asFaults = ways.map((way) => ({
      steps: [...steps, ...toFaults(way, { kind: 'link', link })],
    }))
    expectEqualMeasures(asFaults, seed)
  })

  test('whether a partition, two cuts or a total loss separates the datacenters', () => {
    const faults = [
      toFaults([{ sides: [['us']] }], { kind: 'partition' }),
      toFaults(bothWays(EU, US), { kind: 'cut' }),
      toFaults([{ between: ['eu', 'us'] }], { kind: 'link', link: { loss: '100%' } }),
    ]
    expectEqualMeasures(
      faults.map((each) => ({ steps: each })),
      seed,
    )
  })

  test('whether a field, a fault or an option sets the delay, in any unit', () => {
    const { delay } = link
    const overridden = { from: ['n1'], link: { delay: { kind: 'constant', of: 3 } } }
    const asField = measure({ links: [overridden, { link: { delay } }], steps }, seed)
    expect(measure({ links: [{ link: { delay } }], steps }, seed)).toEqual(asField)
    expect(measure({ links: [overridden], steps }, seed, `${millis / 1000}s`)).toEqual(asField)
    const fault = { kind: 'link', link: { delay }, span: RUN_MS }
    expect(measure({ links: [overridden], steps: [{ at: 0, fault }, ...steps] }, seed)).toEqual(
      asField,
    )
  })

  test('whether quantities have units or not', () => {
    const withUnits = {
      delay: { kind: 'constant', of: `${millis / 1000} s` },
      loss: `${percent} %`,
      capacity: '4 KiB/s',
    }
    expectEqualMeasures(
      [{ ...link, capacity: 4096 }, withUnits].map((each) => ({ links: [{ link: each }], steps })),
      seed,
    )
  })
})

describe('what has no effect on any link is reported', () => {
  const link = { loss: 0.1 }
  const wan = { between: ['eu', 'us'], link }
  const step = (fault: object, start = 1000) => ({ at: start, fault: { span: 1000, ...fault } })

  test.each([
    { what: 'an unknown datacenter', links: [{ between: ['eu', 'uk'], link }], path: 'links.0' },
    {
      what: 'a link from a node to itself',
      links: [{ from: ['n1'], to: ['n1'], link }],
      path: 'links.0',
    },
    {
      what: 'conditions that exclude each other',
      links: [{ ...wan, from: EU, to: EU }],
      path: 'links.0',
    },
    { what: 'an entry without properties', links: [wan, { link: {} }], path: 'links.1' },
    { what: 'lateMax alone', links: [{ link: { lateMax: 5 } }], path: 'links.0' },
    {
      what: 'an entry below a wider one',
      links: [{ from: ['n1'], link }, { link }],
      path: 'links.0',
    },
    {
      what: 'an entry below two that cover it together',
      links: [wan, ...bothWays(EU, US).map((it) => ({ ...it, link }))],
      path: 'links.0',
    },
    {
      what: 'a fault below a later one',
      steps: [step({ kind: 'link', ...wan }), step({ kind: 'link', link })],
      path: 'steps.0.fault',
    },
    {
      what: 'a partition with one side',
      steps: [step({ kind: 'partition', sides: [['eu', 'us']] })],
      path: 'steps.0.fault',
    },
  ])('$what', ({ what: _, path, ...fields }) => {
    expect(listIdleLinkSettings(parse(fields).network)).toMatchObject([{ path }])
  })

  test('but not an entry that is overridden in part, or for a while', () => {
    const links = [{ link }, wan, { from: ['n1'], link }]
    const steps = [step({ kind: 'link', link }), step({ kind: 'link', link }, 1500)]
    expect(listIdleLinkSettings(parse({ links, steps }).network)).toEqual([])
  })
})
