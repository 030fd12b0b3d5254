/** How `murmur doctor` and `murmur explain` lay out problems. */
import { expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import { toApiStep, type AdvisedStep } from '../../../src/base/text/advice.ts'
import { createCommandStyle } from '../../../src/cli/client/command-style.ts'
import { formatDoctorReport } from '../../../src/features/common/cli/findings-layout.ts'
import { formatExplanation } from '../../../src/cli/layout/explanation.ts'
import { buildProgram } from '../../../src/cli/program.ts'
import { wrapParagraph } from '../../../src/cli/terminal/clip.ts'
import { createFinding, type Finding } from '../../../src/reports/finding.ts'
import { PHI_CRASH_PROOF } from '../../../src/gossip/accusation.ts'
import { FakeContext } from '../../cli/fake-context.ts'
import { HEALTHY_DOCTOR } from '../../cli/idle-responses.ts'

const program = buildProgram(new FakeContext())
const URL = 'http://127.0.0.1:7980'
const STEPS: readonly AdvisedStep[] = [
  { do: 'start', nodes: ['n5'] },
  { do: 'reconnect', nodes: ['n5'], when: 'running' },
  { do: 'run', argv: ['murmur', 'remove', 'n5'], loses: ['n5'] },
]
const RANGES = {
  keyspace: 'shop',
  total: 80,
  underReplicated: 48,
  down: ['n5'],
  rejectingWrites: [],
}
const DEGRADED = createFinding('ranges.degraded', { ...RANGES, unavailable: 0, atRisk: 25 }, STEPS)
const DOWN = createFinding('node.down', { node: 'n5', hostId: 'h5', isNameShared: false }, STEPS)

function renderFindings(reported: readonly Finding[], columns: number, api?: string): string[] {
  const findings = reported.map(({ evidence, steps, ...finding }) => ({
    ...finding,
    evidence: { ...evidence },
    steps: steps
      .map(toApiStep)
      .map(({ says, saysParts, when }) => ({ do: 'mend', says, saysParts, when })),
  }))
  const response = { ...HEALTHY_DOCTOR, findings, mayFail: 0 }
  return formatDoctorReport(response, URL, { columns, style: createCommandStyle(program, api) })
}

test('doctor shows causes, impact, numbered steps and the runbook link within 80 columns', () => {
  expect(renderFindings([DEGRADED, DOWN], 80, 'n1')).toEqual([
    'Problem:',
    ' - n5 is down (node.down)',
    ' - Keyspace shop: 48 of 80 ranges are under-replicated (ranges.degraded)',
    'Impact: Reads and writes at QUORUM still work in keyspace shop. Another failure',
    '        could stop up to 25 of 80 ranges.',
    'Steps:',
    ' 1. Start n5 again with its existing data directory.',
    ' 2. If the agent is already running, do not remove the node. Run `murmur info`',
    '    on its host. If the agent does not respond, kill and restart it. Otherwise',
    '    check the network and the keyring.',
    ' 3. As a last resort, run `murmur remove n5 --api n1`. Data stored only on n5',
    '    will be lost.',
    'Runbook: http://127.0.0.1:7980/runbook#nodedown',
    '',
    'The cluster cannot tolerate another node failure.',
  ])
})

test('doctor does not say that requests still work while another keyspace is unavailable', () => {
  const evidence = { ...RANGES, keyspace: 'logs', unavailable: 16, atRisk: 0 }
  const unavailable = createFinding('ranges.unavailable', evidence, STEPS)
  expect(renderFindings([DEGRADED, unavailable, DOWN], Infinity)).toContain(
    `Impact: ${unavailable.impact}`,
  )
})

test('doctor shows the blocked changes of a batch as one problem, with each cancellation', () => {
  const findings = ['a1', 'b2', 'c3'].map((id) =>
    createFinding('intent.waits', { id, change: `leave n-${id}`, reason: 'why', waitingFor: [] }, [
      { do: 'start', nodes: ['n5'] },
      { do: 'run', argv: ['murmur', 'cancel', id], when: 'unwanted' },
    ]),
  )
  const text = renderFindings(findings, Infinity).join('\n')
  expect(text.match(/#intentwaits/g)).toHaveLength(1)
  expect(text.match(/(?<=`murmur cancel )\w+/g)).toEqual(['a1', 'b2', 'c3'])
  expect(text).not.toContain('leave')
})

test('doctor shows the advice of a finding without steps unchanged', () => {
  const next = 'Run `murmur remove n3`, or `murmur info` on its host.'
  const findings = [{ code: 'node.down', grave: false, what: 'n3 is down', next }]
  const response = { ...HEALTHY_DOCTOR, findings }
  expect(
    formatDoctorReport(response, URL, { columns: 80, style: createCommandStyle(program, 'n1') }),
  ).toEqual([
    'Problem:',
    ' - n3 is down (node.down)',
    'Steps:',
    ` 1. ${next}`,
    'Runbook: http://127.0.0.1:7980/runbook#nodedown',
  ])
})

test('wrapping loses no word, breaks no command, and exceeds the width only for a single item', async () => {
  const item = fc.oneof(fc.stringMatching(/^[a-z]{1,12}$/), fc.stringMatching(/^`[a-z ]{1,40}`$/))
  await fc.assert(
    fc.property(
      fc.array(item, { minLength: 1 }),
      fc.integer({ min: 8, max: 80 }),
      (items, width) => {
        const lines = wrapParagraph(items.join(' '), width, ' 1. ').map((line) => line.slice(4))
        expect(lines.join(' ')).toBe(items.join(' '))
        for (const line of lines) {
          expect(line.split('`').length % 2).toBe(1)
          if (line.length + 4 > width) expect(items).toContain(line)
        }
      },
    ),
    { seed: 1 },
  )
})

test('explain shows a refused connection as such, not as a phi', () => {
  const evidence = [{ time: 0, kind: 'suspect', by: 'n4', phi: PHI_CRASH_PROOF, detail: 'refused' }]
  const explanation = { node: 'n5', hostId: 'h5', verdict: 'down', since: 0, evidence }
  const text = formatExplanation(explanation, 'a:1', 1000).join('\n')
  expect(text).toContain('(connection refused)')
  expect(text).not.toContain(String(PHI_CRASH_PROOF))
})
