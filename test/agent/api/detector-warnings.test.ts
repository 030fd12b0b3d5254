/** Tests the warnings of `config set` and `config reset` for the failure detector. */
import { expect, test } from '@jest/globals'
import { warnOfDetectorChange } from '../../../src/agent/api/detector-warnings.ts'
import { configurationOf } from '../../../src/agent/configuration/configuration.ts'
import { encodeUniformSettings } from '../../../src/agent/configuration/uniform-settings.ts'
import { SETTINGS_METADATA_KEY } from '../../../src/base/metadata-keys.ts'
import type { ConfigEntry } from '../../../src/cluster/record/record.ts'
import type { MemberView } from '../../../src/gossip/view.ts'
import { createGossipView, createMember, fourNodeRing } from '../../cluster/views.ts'

function createAgent(name: string, settings = {}, fields: Partial<MemberView> = {}): MemberView {
  const value = encodeUniformSettings(configurationOf(settings))
  const facts = [{ key: SETTINGS_METADATA_KEY, value, version: 1 }]
  return createMember(name, { facts, ...fields })
}

function warn(setting: ConfigEntry, members: MemberView[], config: ConfigEntry[] = []) {
  const record = { ...fourNodeRing.record, config }
  const change = { kind: 'configure', ...setting } as const
  const warnings = warnOfDetectorChange(change, record, createGossipView(...members))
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
  expect(warn(threshold('12'), members)).toEqual([['setting-not-followed', 'library']])
})

test('a value below one that an agent was given is a warning, and one below the default is none', () => {
  const members = [createAgent('n1'), createAgent('n2', { phiThreshold: 12 })]
  expect(warn(threshold('12'), members)).toEqual([])
  expect(warn(threshold('6'), members)).toEqual([['setting-lowered', 'n2']])
})

test('a conflict takes the stored values into account, and names the agents that would have it', () => {
  const members = [createAgent('n1'), createAgent('n2', { suspicionFactor: 10 })]
  const noPause = { name: 'phiAcceptablePause', value: '0' }
  expect(warn(noPause, members)).toEqual([])
  expect(warn(noPause, members, [threshold('1')])).toContainEqual(['setting-conflict', 'n1'])
  expect(warn(noPause, members, [threshold('1')]).flat()).not.toContain('n2')
})

test('a reset names the own values, and another setting has no warning', () => {
  const members = [createAgent('n1'), createAgent('n2', { phiThreshold: 12 })]
  expect(warn(threshold(''), members, [threshold('9')])).toEqual([['own-values', 'n1', 'n2']])
  expect(warn({ name: 'autoReplace', value: '' }, members)).toEqual([])
})
