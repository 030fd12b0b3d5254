/** Tests that every declared duration takes a unit, and that nothing else does. */
import { expect, test } from '@jest/globals'
import { parseServiceSetting } from '../../../src/agent/configuration/service-setting.ts'
import { agentSettings } from '../../../src/agent/configuration/settings.ts'
import { resolveSettings, type SettingDeclarations } from '../../../src/base/settings/settings.ts'
import { secondsParser } from '../../../src/cli/numbers.ts'
import {
  removeDurationUnit,
  storedSettings,
  validateClusterSetting,
} from '../../../src/cluster/cluster-settings.ts'

const MILLIS_BY_UNIT: Readonly<Record<string, number>> = { ms: 1, s: 1000, days: 86_400_000 }

test('a number setting takes a unit of time exactly if it is a duration', () => {
  const declarations: SettingDeclarations = { ...agentSettings, ...storedSettings }
  for (const [name, setting] of Object.entries(declarations)) {
    if (setting.kind !== 'number') continue
    const millis = MILLIS_BY_UNIT[setting.unit]
    const read = (text: string) => {
      const { values, problems } = resolveSettings({ [name]: setting }, { [name]: text })
      return problems.length === 0 ? values : 'refused'
    }
    const expected = { [name]: setting.max }
    expect(read(String(setting.max))).toEqual(expected)
    expect(read(`${(setting.max * (millis ?? 1000)) / 1000}s`)).toEqual(
      millis ? expected : 'refused',
    )
    if (millis) expect(read(`${(setting.max + 1) * millis}ms`)).toBe('refused')
  }
})

test('the planner refuses a unit, so a request must have none', () => {
  expect(validateClusterSetting('phiAcceptablePause', '25s')).toBeDefined()
  expect(removeDurationUnit('phiAcceptablePause', '25s')).toBe('25000')
  for (const name of ['app.pause', 'balanceKeyspace', 'phiThreshold'])
    expect(removeDurationUnit(name, '25s')).toBe('25s')
})

test("a service's intervals take a unit, and its tags stay text", () => {
  expect(parseServiceSetting('web:80 every=2 heartbeat=1min tag=5s')).toMatchObject({
    every: 2,
    heartbeat: 60,
    tags: ['5s'],
  })
})

test('an unknown unit is refused with an example of a known one', () => {
  expect(validateClusterSetting('autoReplaceAfter', '5m')).toContain('5min')
  expect(parseServiceSetting('web:80 every=5m')).toContain('5min')
  expect(() => secondsParser()('5m')).toThrow('5min')
  expect(validateClusterSetting('phiThreshold', '5m')).not.toContain('5min')
})
