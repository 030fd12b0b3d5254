/** Tests validation and storage of user-defined `app.*` settings in the ring record. */
import { describe, expect, test } from '@jest/globals'
import { readReasons } from '../../src/cluster/record/record-reasons.ts'
import { diffCustomSettings, getCustomSettings } from '../../src/cluster/cluster-settings.ts'
import { createFirstRecord } from '../../src/cluster/plan/first-record.ts'
import { MAX_FEATURE_LEVEL } from '../../src/cluster/record/features.ts'
import { decodeRecord } from '../../src/cluster/record/record-codec.ts'
import { applyChanges, createJoiningNode, planOutcome } from './fixture.ts'

const ring = createFirstRecord(
  ['n1', 'n2', 'n3'].map((name) => createJoiningNode(name, 8)),
  0,
)
const configure = (name: string, value: string) => ({ kind: 'configure', name, value }) as const

test('an app setting is stored beside the cluster settings until it is unset', () => {
  const set = applyChanges(ring, [configure('app.schema', '7'), configure('autoReplace', 'true')])
  expect(getCustomSettings(set.record.config)).toEqual({ 'app.schema': '7' })
  expect(readReasons(set.record).map(({ reason }) => reason)).toContainEqual({
    code: 'app-setting.set',
    setting: 'app.schema',
    value: '7',
  })
  expect(decodeRecord(set.bytes)?.record.config).toEqual(set.record.config)
  expect(diffCustomSettings(ring.record.config, set.record.config)).toEqual(['app.schema'])
  const unset = applyChanges(set, [configure('app.schema', '')])
  expect(unset.record.config).toEqual([{ name: 'autoReplace', value: 'true' }])
  expect(readReasons(unset.record)).toMatchObject([{ reason: { code: 'app-setting.unset' } }])
  expect(diffCustomSettings(set.record.config, unset.record.config)).toEqual(['app.schema'])
})

test('an app setting accepts the longest name and value, non-ASCII text and line breaks', () => {
  const name = `app.${'ä'.repeat(32)}`
  const value = 'line\n'.repeat(3200)
  const set = applyChanges(ring, [configure(name, value)])
  expect(decodeRecord(set.bytes)?.record.config).toEqual([{ name, value }])
})

describe('an app setting is rejected, with advice,', () => {
  test.each([
    ['without a name', 'app.', 'x', 'invalid-name'],
    ['with a name too long', `app.${'ä'.repeat(33)}`, 'x', 'invalid-name'],
    ['with a space in its name', 'app.my schema', 'x', 'invalid-name'],
    ['with an escape in its name', 'app.\u001b[2J', 'x', 'invalid-name'],
    ['with a value too long', 'app.schema', 'x'.repeat(16_001), 'too-large'],
    ['with a lone surrogate', 'app.schema', '\ud83d', 'invalid-value'],
  ])('%s', (_, name, value, code) => {
    const outcome = planOutcome(ring, configure(name, value))
    expect(outcome).toMatchObject({
      kind: 'refused',
      reason: { code: `app-setting.${code}`, setting: name },
    })
    expect(outcome.why).not.toContain('\u001b')
    expect('next' in outcome && outcome.next.length > 8).toBe(true)
  })

  test('if all app settings together would exceed 64 KiB', () => {
    const full = [1, 2, 3, 4].reduce(
      (current, i) => applyChanges(current, [configure(`app.${i}`, 'x'.repeat(16_000))]),
      ring,
    )
    expect(planOutcome(full, configure('app.5', 'x'.repeat(1600)))).toMatchObject({
      kind: 'refused',
      reason: { code: 'app-setting.total-too-large', setting: 'app.5', limit: 65_536 },
    })
    expect(planOutcome(full, configure('app.1', 'x')).kind).toBe('done')
  })
})

test('setting an app setting to its current value is void', () => {
  expect(planOutcome(ring, configure('app.schema', ''))).toMatchObject({
    kind: 'void',
    next: expect.stringContaining('murmur config get'),
  })
  const set = applyChanges(ring, [configure('app.schema', '7')])
  expect(planOutcome(set, configure('app.schema', '7'))).toMatchObject({ kind: 'void' })
})

test('a reason is not truncated inside an emoji', () => {
  const prefix = 'a'.repeat(59)
  const set = applyChanges(createFirstRecord([createJoiningNode('n1', 8, MAX_FEATURE_LEVEL)], 0), [
    configure('app.x', `${prefix}😀`),
  ])
  expect(decodeRecord(set.bytes)?.record.why).toEqual([
    JSON.stringify(['done', 'app-setting.set', 'app.x', `${prefix}...`]),
  ])
})
