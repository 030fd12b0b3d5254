/** Tests the warnings of `config set` and `config reset` for the failure detector. */
import { expect, test } from '@jest/globals'
import { warnOfDetectorChange } from '../../src/operations/forecast/detector-warnings.ts'
import { configurationOf } from '../../src/agent/configuration/configuration.ts'
import {
  encodeUniformSettings,
  findMemberSettings,
} from '../../src/agent/configuration/uniform-settings.ts'
import { SETTINGS_METADATA_KEY } from '../../src/base/metadata-keys.ts'
import type { ConfigEntry } from '../../src/cluster/record/record.ts'
import type { MemberView } from '../../src/gossip/view.ts'
import { createGossipView, createMember, fourNodeRing } from '../cluster/views.ts'

function createAgent(name: string, settings = {}, fields: Partial<MemberView> = {}): MemberView {
  const value = encodeUniformSettings(configurationOf(settings))
  const facts = [{ key: SETTINGS_METADATA_KEY, value, version: 1 }]
  return createMember(name, { facts, ...fields })
}

function warn(setting: ConfigEntry, members: MemberView[], config: ConfigEntry[] = []) {
  const record = { ...fourNodeRing.record, config }
  const change = { kind: 'configure', ...setting } as const
  const warnings = warnOfDetectorChange(change, record, {
    view: createGossipView(...members),
    findSettings: findMemberSettings,
  })
  return warnings.map(({ code, nodes }) => [code, ...nodes])
}

const threshold = (value: string): ConfigEntry => ({ name: 'phiThreshold', value })

test('only gossip-only members that run keep their own value', () => {
  const members = [
    createAgent('n1'),
    createAgent('web', {}, { role: 'application-host', gossipOnly: true }),
    createMember('library', { role: 'gossip-only', gossipOnly: true }),
    createMember('dead', { role: 'gossip-only', gossipOnly: true, liveness: 'down' }),
  ]
  expect(warn(threshold('12'), members)).toEqual([
    ['own-values', 'n1', 'web'],
    ['setting-not-followed', 'library'],
  ])
})

test('a new value is compared with the one in force: the stored one, or else each own one', () => {
  const members = [createAgent('n1'), createAgent('n2', { phiThreshold: 12 })]
  expect(warn(threshold('12'), members)).toEqual([['own-values', 'n1']])
  expect(warn(threshold('6'), members)).toEqual([
    ['setting-lowered', 'n1'],
    ['setting-lowered', 'n2'],
  ])
  expect(warn(threshold('13'), members, [threshold('14')])).toEqual([
    ['setting-lowered', 'n1', 'n2'],
  ])
  expect(warn(threshold('10'), members, [threshold('9')])).toEqual([])
})

test('a conflict takes the stored values into account, and names the agents that would have it', () => {
  const members = [createAgent('n1'), createAgent('n2', { suspicionFactor: 10 })]
  const noPause = { name: 'phiAcceptablePause', value: '0' }
  const lowered = ['setting-lowered', 'n1', 'n2']
  expect(warn(noPause, members)).toEqual([lowered])
  expect(warn(noPause, members, [threshold('1')])).toContainEqual(['setting-conflict', 'n1'])
  expect(warn(noPause, members, [threshold('1')]).filter((each) => each.includes('n2'))).toEqual([
    lowered,
  ])
})

test('a reset names the own values, and another setting has no warning', () => {
  const members = [createAgent('n1'), createAgent('n2', { phiThreshold: 12 })]
  expect(warn(threshold(''), members, [threshold('9')])).toEqual([['own-values', 'n1', 'n2']])
  expect(warn({ name: 'autoReplace', value: '' }, members)).toEqual([])
})
