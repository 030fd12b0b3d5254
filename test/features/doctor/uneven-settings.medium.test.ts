/** Tests the comparison of the settings that all agents should share. */
import { expect, test } from '@jest/globals'
import { configurationOf } from '../../../src/agent/configuration/configuration.ts'
import {
  encodeUniformSettings,
  LOCAL_LIMITS,
  uniformSettings,
} from '../../../src/agent/configuration/uniform-settings.ts'
import { SETTINGS_METADATA_KEY } from '../../../src/base/metadata-keys.ts'
import { flagName, type Setting } from '../../../src/base/settings/settings.ts'
import { encodeUtf8 } from '../../../src/base/utf8.ts'
import { runCli } from '../../../src/cli/run.ts'
import { clusterSettings } from '../../../src/cluster/cluster-settings.ts'
import { encodeRecord } from '../../../src/cluster/record/record-codec.ts'
import { ringSettings } from '../../../src/cluster/ring-settings.ts'
import { checkUnevenSettings } from '../../../src/features/doctor/agent/uneven-settings.ts'
import { gossipSettings } from '../../../src/gossip/settings.ts'
import type { MemberView } from '../../../src/gossip/view.ts'
import { FakeContext } from '../../cli/fake-context.ts'
import {
  createGossipView,
  createMember,
  createRingView,
  fourNodeRing,
} from '../../cluster/views.ts'

type Settings = Readonly<Record<string, unknown>>

/** @param settings as text if gossiped by another version, and null for one that gossips none */
function createAgent(settings: Settings | string | null, index: number): MemberView {
  if (settings === null) return createMember(`n${index + 1}`)
  const value =
    typeof settings === 'string'
      ? encodeUtf8(settings)
      : encodeUniformSettings(configurationOf(settings))
  const facts = [{ key: SETTINGS_METADATA_KEY, value, version: 1 }]
  return createMember(`n${index + 1}`, { facts })
}

const compare = (...agents: (Settings | string | null)[]) =>
  checkUnevenSettings(createGossipView(...agents.map(createAgent)), createRingView(fourNodeRing))

function chooseOtherValue(setting: Setting): unknown {
  if (setting.kind === 'number') return setting.default === setting.max ? setting.min : setting.max
  return setting.kind === 'flag' ? !setting.default : 'wan'
}

test('the profile and all protocol settings are gossiped', () => {
  const keys = ['profile', ...Object.keys(gossipSettings), ...Object.keys(ringSettings)]
  expect(Object.keys(uniformSettings).sort()).toEqual(keys.sort())
})

test('each setting that is wrong or missing on one node is named, with the value that fixes it', () => {
  for (const [setting, declaration] of Object.entries(uniformSettings)) {
    if (LOCAL_LIMITS.includes(setting)) continue
    const values = [declaration.default, chooseOtherValue(declaration)]
    for (const [usual, odd] of [values, values.toReversed()]) {
      const common = { [setting]: usual }
      expect(compare(common, common, { [setting]: odd })).toMatchObject([
        {
          code: 'settings.uneven',
          node: 'n3',
          grave: false,
          evidence: { setting, value: String(odd), usualValue: String(usual) },
          steps: [{}, { do: 'restart', node: 'n3', flags: [flagName(setting), String(usual)] }],
        },
      ])
      expect(compare(common, common, common)).toEqual([])
    }
  }
})

test.each<[Settings, string]>([
  [{}, ''],
  [{ phiThreshold: 8, name: 'n1', lockTtl: 9000 }, ''],
  [{ profile: 'wan', gossipPeriod: 400 }, 'profile=wan'],
  [
    { profile: 'wan', gossipPeriod: 200, phiAcceptablePause: 9 },
    'profile=wan phiAcceptablePause=9 gossipPeriod=200',
  ],
])('an agent with %j gossips "%s"', (settings, text) => {
  expect(encodeUniformSettings(configurationOf(settings))).toEqual(encodeUtf8(text))
})

const PATIENT = { phiThreshold: 12 }

test.each<[string, (Settings | string | null)[], object[]]>([
  ['an older agent is unknown, not different', [PATIENT, PATIENT, null], []],
  ['older agents do not outvote the others', [null, null, PATIENT], []],
  ['a setting of a later version is skipped', [PATIENT, 'phiThreshold=12 future=1'], []],
  ['an agent with an unreadable value is unknown', [PATIENT, PATIENT, 'phiThreshold=99'], []],
  [
    'the limits on what one agent stores may differ',
    [{}, {}, { maxMetadataBytes: 131_072, historyEpochs: 1024, historyBytes: 4_000_000 }],
    [],
  ],
  ['a name is not matched by its ending', [{}, {}, 'future.phiThreshold=12'], []],
  ['a long value without a setting is skipped', [{}, {}, 'x'.repeat(32_768)], []],
  ['in a tie, the default is the mistake', [{}, PATIENT], [{ nodes: ['n1'], usualValue: '12' }]],
  ['agents with one value share a finding', [{}, {}, PATIENT, PATIENT], [{ nodes: ['n1', 'n2'] }]],
  [
    'two mistakes on two nodes are told apart',
    [PATIENT, { gossipFanout: 4 }, {}],
    [
      { setting: 'gossipFanout', node: 'n2' },
      { setting: 'phiThreshold', node: 'n1' },
    ],
  ],
  [
    'the default is that of the profile',
    [{ profile: 'wan' }, { profile: 'wan' }, { profile: 'wan', gossipPeriod: 200 }],
    [{ node: 'n3', value: '200', usualValue: '400' }],
  ],
])('%s', (_, agents, evidence) => {
  expect(compare(...agents).map((finding) => finding.evidence)).toMatchObject(evidence)
})

test('the finding lasts while a setting is changed agent by agent, and then ends', () => {
  const counts = [0, 1, 2, 3, 4].map(
    (done) => compare(...[0, 1, 2, 3].map((i) => (i < done ? PATIENT : {}))).length,
  )
  expect(counts).toEqual([0, 1, 1, 1, 0])
})

test('an agent that is down is not compared, and agents without a ring are', () => {
  const agents = [PATIENT, PATIENT, {}].map(createAgent)
  const check = (members: MemberView[]) =>
    checkUnevenSettings(createGossipView(...members), createRingView(null))
  expect(check(agents)).toMatchObject([{ node: 'n3' }])
  expect(check(agents.map((each, i) => (i === 2 ? { ...each, liveness: 'down' } : each)))).toEqual(
    [],
  )
})

test('a cluster-wide value counts in place of the own one', () => {
  const record = encodeRecord({
    ...fourNodeRing.record,
    config: [{ name: 'phiThreshold', value: '10' }],
  })
  const agents = [PATIENT, {}, {}].map(createAgent)
  const check = (members: MemberView[]) =>
    checkUnevenSettings(createGossipView(...members), createRingView(record ?? null))
  expect(check(agents)).toEqual([])
})

test('an application host counts the cluster-wide value in place of its own too', () => {
  const config = [{ name: 'phiThreshold', value: '10' }]
  const ring = createRingView(encodeRecord({ ...fourNodeRing.record, config }) ?? null)
  const host = { ...createAgent({}, 0), role: 'application-host', gossipOnly: true } as const
  expect(checkUnevenSettings(createGossipView(host, createAgent({}, 1)), ring)).toEqual([])
})

test('`config set` explains that a protocol setting is a flag of each agent', async () => {
  const context = new FakeContext()
  expect(await runCli(['config', 'set', 'probePeriod', '500'], context)).toBe(2)
  expect(context.err.text).toContain('--probe-period')
  expect(Object.keys(clusterSettings).filter((name) => name in uniformSettings)).toEqual([])
})
