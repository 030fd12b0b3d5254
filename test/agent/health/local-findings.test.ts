/** Tests how an agent gossips findings about itself, so that the doctor on any node shows them. */
import { FINDINGS_METADATA_KEY } from '../../../src/base/metadata-keys.ts'
import { createAdvice, type AdvisedStep } from '../../../src/base/text/advice.ts'
import { expect, jest, test } from '@jest/globals'
import { decodeAdviceSteps } from '../../../src/base/text/advice-json.ts'
import { assertDefined } from '../../../src/base/assert.ts'
import { reportRejection } from '../../../src/agent/joining/rejection.ts'
import { LocalFindings } from '../../../src/agent/health/local-findings.ts'
import { createFinding, type Finding } from '../../../src/reports/finding.ts'
import {
  encodeFindings,
  collectSelfReportedFindings,
  getMismatchedAddresses,
} from '../../../src/reports/metadata/findings-metadata.ts'
import type { NodeCommand } from '../../../src/node/node.ts'
import type { MemberView } from '../../../src/gossip/view.ts'
import { createTestScope } from '../test-scope.ts'

const diskFinding = createFinding('disk.failing', { error: 'ENOSPC' })

function decodeFindings(
  value: Uint8Array | null,
  overrides: Partial<MemberView> = {},
): Finding<string>[] {
  const facts = value === null ? [] : [{ key: FINDINGS_METADATA_KEY, version: 1, value }]
  const member = { name: 'n3', gone: null, liveness: 'up', facts, ...overrides }
  return collectSelfReportedFindings({ members: [member as MemberView] })
}

test("a finding is published once, shown with its node's name, and withdrawn when it clears", () => {
  jest.useFakeTimers()
  try {
    const values: (Uint8Array | null)[] = []
    const findings = new LocalFindings(createTestScope(), (command: NodeCommand) => {
      if (command.kind === 'publish') values.push(command.value)
      return undefined
    })
    for (const finding of [diskFinding, diskFinding, { ...diskFinding }]) findings.report(finding)
    jest.runAllTimers()
    findings.report({ ...diskFinding })
    jest.runAllTimers()
    expect(values).toHaveLength(1)
    expect(decodeFindings(values[0] ?? null)).toMatchObject([
      {
        code: diskFinding.code,
        impact: diskFinding.impact,
        next: diskFinding.next,
        node: 'n3',
        what: `n3: ${diskFinding.what}`,
      },
    ])
    findings.clear('disk.failing')
    findings.clear('disk.failing')
    jest.runAllTimers()
    expect(values.slice(1)).toEqual([null])
  } finally {
    jest.useRealTimers()
  }
})

test('repaired corruption is reported for a day, and unrepaired corruption indefinitely', () => {
  jest.useFakeTimers()
  try {
    const values: (Uint8Array | null)[] = []
    const findings = new LocalFindings(createTestScope(), (command: NodeCommand) => {
      if (command.kind === 'publish') values.push(command.value)
      return undefined
    })
    const repaired: Finding = { ...diskFinding, code: 'rows.damaged', grave: false }
    findings.report({ ...repaired, grave: true })
    jest.advanceTimersByTime(100_000_000)
    expect(values).toHaveLength(1)
    findings.report(repaired)
    jest.advanceTimersByTime(80_000_000)
    findings.report(repaired)
    jest.advanceTimersByTime(80_000_000)
    expect(values.at(-1)).not.toBeNull()
    jest.advanceTimersByTime(10_000_000)
    expect(values.at(-1)).toBeNull()
  } finally {
    jest.useRealTimers()
  }
})

test('a finding rejected by the metadata quota is published again later', () => {
  jest.useFakeTimers()
  try {
    const commandResults = ['its facts would be too long', undefined]
    const command = jest.fn<(command: NodeCommand) => string | undefined>(() =>
      commandResults.shift(),
    )
    new LocalFindings(createTestScope(), command).report(diskFinding)
    jest.advanceTimersByTime(1000)
    expect(command).toHaveBeenCalledTimes(1)
    jest.runAllTimers()
    expect(command).toHaveBeenCalledTimes(2)
  } finally {
    jest.useRealTimers()
  }
})

test('malformed findings and those of down or removed nodes are ignored', () => {
  expect(decodeFindings(Uint8Array.of(3, 9, 255))).toEqual([])
  const bytes = encodeFindings([{ code: 'disk.failing', grave: false, what: 'b', next: 'c' }])
  const finding = { code: 'disk.failing', node: 'n3', grave: false, what: 'n3: b', next: 'c' }
  expect(decodeFindings(bytes)).toMatchObject([finding])
  expect(decodeFindings(bytes, { liveness: 'down' })).toEqual([])
  expect(decodeFindings(bytes, { gone: 'removed' })).toEqual([])
})

test('a command at the end of long advice is not truncated', () => {
  const next = `${'Look at this first. '.repeat(20)}\`murmur replace n3 --by n9 --accept-data-loss\``
  const bytes = assertDefined(
    encodeFindings([{ code: 'node.outside', grave: false, what: '', next }]),
    'bytes',
  )
  expect(decodeFindings(bytes)).toMatchObject([{ next }])
})

test('steps are gossiped as structured data', () => {
  const steps: readonly AdvisedStep[] = [
    { do: 'start', nodes: ['n2'] },
    { do: 'replace', node: 'n2', tokens: 8, seeds: ['10.0.0.1:7946'], when: 'gone' },
  ]
  const finding = {
    code: 'node.outside',
    grave: false,
    what: '',
    ...createAdvice(...steps),
  } as const
  expect(decodeFindings(encodeFindings([finding]))).toMatchObject([{ next: finding.next, steps }])
})

test('evidence, commands and settings are gossiped', () => {
  const finding = createFinding('bind.loopback', { bind: '127.0.0.1:7946', seed: '10.0.0.2:7946' })
  expect(decodeFindings(encodeFindings([finding]))).toEqual([
    { ...finding, node: 'n3', what: `n3: ${finding.what}` },
  ])
})

test('findings too large for their evidence are gossiped without it', () => {
  const failures = [{ address: 'a:1', error: 'e'.repeat(1000) }]
  const steps: AdvisedStep[] = [{ do: 'stop', node: 'n'.repeat(700) }, { do: 'join' }]
  const findings = Array.from({ length: 12 }, () =>
    createFinding('address.shut', { failures }, steps),
  )
  const decoded = decodeFindings(assertDefined(encodeFindings(findings), 'bytes'))
  expect(decoded.map(({ code, evidence }) => [code, evidence])).toEqual(
    findings.map(({ code }) => [code, {}]),
  )
})

test('the addresses of peers with other keys are known', () => {
  const addresses = ['10.0.0.2:7946', '[fd00::3]:7946']
  const peers = addresses.map((address) => ({
    address,
    problem: 'unknown-key' as const,
    keyId: 2,
  }))
  const bytes = encodeFindings([createFinding('key.unknown', { peers })])
  expect(decodeFindings(bytes).flatMap(getMismatchedAddresses)).toEqual(addresses)
})

test.each([
  ['of a later release', [{ do: 'teleport', node: 'n2' }]],
  ['with a condition of a later release', [{ do: 'stop', node: 'n2', when: 'it is Sunday' }]],
  ['with a missing field', [{ do: 'stop' }]],
  ['with a field of the wrong type', [{ do: 'run', argv: 'murmur remove n2' }]],
  ['that are not an array', { do: 'stop', node: 'n2' }],
])('steps %s are not decoded, so the text is shown', (_, steps) => {
  expect(decodeAdviceSteps(JSON.stringify(steps))).toBeUndefined()
})

test('only a node whose join was rejected is advised to correct its settings', () => {
  const getFirstStep = (
    kind: 'ring.refused' | 'ring.withdrawn',
    steps?: readonly AdvisedStep[],
  ): unknown => {
    const reported: Finding[] = []
    const findings = {
      report: (finding: Finding) => reported.push(finding),
      clear: () => undefined,
    }
    const event = {
      kind,
      wish: 'join',
      code: 'cancelled',
      reason: 'some reason',
      ...(steps && { steps }),
    } as const
    reportRejection(event, 'n3', () => undefined, findings)
    return reported[0]?.steps[0]
  }
  const defaultStep = getFirstStep('ring.refused')
  // Steps that come with the rejection take precedence.
  const suggestedStep: AdvisedStep = { do: 'run', argv: ['murmur', 'replace', 'n3'] }
  expect(getFirstStep('ring.refused', [suggestedStep])).toEqual(suggestedStep)
  expect(defaultStep).toMatchObject({ do: 'mend' })
  expect(getFirstStep('ring.withdrawn')).not.toEqual(defaultStep)
})

test('the advice for a rejected join contains a complete murmur forget command', () => {
  const event = { kind: 'ring.refused', wish: 'join', reason: 'some reason' } as const
  const report = jest.fn<(finding: Finding) => void>()
  reportRejection(event, 'a1b2', () => undefined, { report, clear: () => undefined })
  expect(report.mock.calls[0]?.[0].next).toContain('`murmur forget a1b2`')
})
