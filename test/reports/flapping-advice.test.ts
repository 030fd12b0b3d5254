/** Tests that the doctor's own steps for a flapping node lead to the settings of the detector. */
import { expect, test } from '@jest/globals'
import { createFinding, type Finding } from '../../src/reports/finding.ts'
import { hostIdFor } from '../cluster/fixture.ts'

function listAdvisedSettings({ steps }: Finding): unknown[] {
  return steps
    .flatMap((step) => (step.do === 'mend' ? (step.parts ?? []) : []))
    .flatMap((part) => (typeof part === 'object' && 'command' in part ? [part.command] : []))
    .flatMap(([group, verb, name]) => (group === 'config' && verb === 'set' ? [name] : []))
}

const member = { node: 'n3', hostId: hostIdFor('n3'), address: '10.0.0.3:7946', suspicions: 3 }

test.each([
  ['phiAcceptablePause', createFinding('node.stalled', { pauses: 3, longestMs: 6000 })],
  ['phiAcceptablePause', createFinding('node.unstable', { ...member, failures: 3 })],
  ['phiThreshold', createFinding('member.suspected', { ...member, hasAnsweredUdp: true })],
])('finding %# advises to set %s', (name, finding) => {
  expect(listAdvisedSettings(finding)).toEqual([name])
})

test('short pauses mark no node down, so no setting is advised for them', () => {
  const evidence = { pauses: 150, longestMs: 300, pausedShare: 0.7 }
  expect(listAdvisedSettings(createFinding('node.stalled', evidence))).toEqual([])
})
