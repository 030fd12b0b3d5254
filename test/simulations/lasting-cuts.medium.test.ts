/** Nodes that the lasting links keep apart cannot agree. That fails no run, and is no convergence. */
import { expect, test } from '@jest/globals'
import { parseGossipScenario } from '../../simulations/command/gossip-file.ts'
import { MeasuredRun } from '../../simulations/scenarios/measures/measured.ts'

const CUT = { loss: 1 }
const PARTITION = { between: ['eu', 'us'], link: CUT }

function run(fields: object) {
  const file = { nodes: { count: 6, dcs: ['eu', 'us'] }, settled: true, ...fields }
  const parsed = parseGossipScenario(file, 'mine')
  if (parsed.kind === 'invalid') throw new Error(JSON.stringify(parsed.problems))
  const measuredRun = new MeasuredRun(parsed.buildScenario(1), 1, { checked: true })
  while (measuredRun.step(Infinity)) continue
  const { outcome, summary } = measuredRun.measured
  return { violations: outcome.violations, agreedMs: summary['agreedMs'] }
}

test.each([
  { what: 'a partition', links: [PARTITION] },
  { what: 'a partition with lossy sides', links: [{ link: { loss: 0.02 } }, PARTITION] },
  { what: 'a partition in one direction', links: [{ from: ['eu'], to: ['us'], link: CUT }] },
  { what: 'a node that receives nothing', links: [{ to: ['n1'], link: CUT }] },
  { what: 'the loss of all packets', links: [{ link: CUT }] },
])('under $what for the whole run, the run passes and never converges', ({ links }) => {
  expect(run({ links, recoveryPhase: '60 s' })).toEqual({ violations: [], agreedMs: null })
})

test.each([0.8, 0.99])('links that lose %d of their packets fail no run', (loss) => {
  const steps = [{ at: '15 s', fault: { kind: 'publish', node: 'n1', key: 'k', value: 'v' } }]
  for (const links of [[{ ...PARTITION, link: { loss } }], [{ link: { loss } }]])
    expect(run({ links, steps }).violations).toEqual([])
})

test('over links that lose half of their packets, the nodes must still agree', () => {
  const steps = [{ at: '20 s', fault: { kind: 'publish', node: 'n1', key: 'k', value: 'v' } }]
  const links = [{ ...PARTITION, link: { loss: 0.5, delay: { kind: 'constant', of: 150 } } }]
  const { violations } = run({ links, steps, settings: { profile: 'wan' }, recoveryPhase: 100 })
  expect(violations).toContainEqual(expect.objectContaining({ check: 'agreement', host: 'n2' }))
})

test('nodes that reach each other only through others converge', () => {
  const links = [{ from: ['n1'], to: ['n2'], link: CUT }]
  const steps = [{ at: '15 s', fault: { kind: 'publish', node: 'n1', key: 'k', value: 'v' } }]
  expect(run({ links, steps, recoveryPhase: '2 min' })).toEqual({
    violations: [],
    agreedMs: expect.any(Number),
  })
})

test('each side of a lasting partition must still agree on its own members', () => {
  const steps = [{ at: '20 s', fault: { kind: 'outage', nodes: ['n1'] } }]
  const { violations } = run({ links: [PARTITION], steps, recoveryPhase: 100 })
  expect(violations).toMatchObject([
    { check: 'agreement', host: 'n3' },
    { check: 'agreement', host: 'n5' },
  ])
})
