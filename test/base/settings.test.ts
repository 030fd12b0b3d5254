/**
 * Tests declarative settings: accepted and rejected values of each kind, error reporting, derived
 * flag and variable names, and that validation never throws.
 */
import { describe, expect, test } from '@jest/globals'
import fc from 'fast-check'
import {
  environmentName,
  flagName,
  resolveSettings,
  describeValidRange,
  withDefaults,
  type SettingDeclarations,
} from '../../src/base/settings.js'

const checkEvenLength = (value: string): string | undefined =>
  value.length % 2 === 0 ? undefined : `${value} has an odd number of letters`

const declarations = {
  probePeriod: { kind: 'number', unit: 'ms', default: 1000, min: 50, max: 60000, why: 'pace' },
  factor: { kind: 'number', unit: '', default: 1.5, min: 0, max: 9, fraction: true, why: 'more' },
  name: { kind: 'text', default: 'n1', shape: 'NAME', problem: checkEvenLength, why: 'who' },
  profile: { kind: 'choice', default: 'lan', choices: ['lan', 'calm'], why: 'where' },
  json: { kind: 'flag', default: false, why: 'for machines' },
  seeds: {
    kind: 'list',
    default: [],
    shape: 'HOST:PORT',
    problem: checkEvenLength,
    why: 'whom to join',
  },
} as const satisfies SettingDeclarations

const defaults = {
  probePeriod: 1000,
  factor: 1.5,
  name: 'n1',
  profile: 'lan',
  json: false,
  seeds: [],
}

describe('a setting accepts', () => {
  test.each([
    ['probePeriod', 50, 50],
    ['probePeriod', 60000, 60000],
    ['probePeriod', '250', 250],
    ['probePeriod', ' 250 ', 250],
    ['factor', 0.5, 0.5],
    ['factor', '0.5', 0.5],
    ['name', 'node', 'node'],
    ['name', 42, '42'],
    ['profile', 'calm', 'calm'],
    ['json', true, true],
    ['json', 'true', true],
    ['json', '1', true],
    ['json', '0', false],
    ['json', 'false', false],
    ['seeds', 'ab,cd', ['ab', 'cd']],
    ['seeds', 'ab,,cd,', ['ab', 'cd']],
    ['seeds', '', []],
    ['seeds', ['ab', 'cd'], ['ab', 'cd']],
  ])('%s: %j as %j', (key, given, expected) => {
    const { values, problems } = resolveSettings(declarations, { [key]: given })
    expect(problems).toEqual([])
    expect(values).toEqual({ ...defaults, [key]: expected })
  })
})

describe('a setting rejects', () => {
  test.each([
    ['probePeriod', 49, '49 is not valid; expected 50 to 60000 ms'],
    ['probePeriod', 60001, '60001 is not valid; expected 50 to 60000 ms'],
    ['probePeriod', 100.5, '100.5 is not valid; expected 50 to 60000 ms, as an integer'],
    ['probePeriod', '1s', '"1s" is not valid; expected 50 to 60000 ms'],
    ['probePeriod', '', '"" is not valid; expected 50 to 60000 ms'],
    ['probePeriod', NaN, 'NaN is not valid; expected 50 to 60000 ms'],
    ['probePeriod', Infinity, 'Infinity is not valid; expected 50 to 60000 ms'],
    ['probePeriod', 100n, 'the bigint 100 is not valid; expected 50 to 60000 ms'],
    ['probePeriod', null, 'has no value; expected 50 to 60000 ms'],
    ['factor', 9.1, '9.1 is not valid; expected 0 to 9'],
    ['name', 'odd', 'odd has an odd number of letters'],
    ['name', true, 'true is not valid; expected NAME'],
    ['profile', 'wan', '"wan" is not valid; expected one of lan, calm'],
    ['json', 'yes', '"yes" is not valid; expected true or false'],
    ['json', 1, '1 is not valid; expected true or false'],
    ['seeds', 'ab,odd', 'odd has an odd number of letters'],
    ['seeds', [1], '[1] is not valid; expected HOST:PORT,...'],
    ['seeds', 7, '7 is not valid; expected HOST:PORT,...'],
  ])('%s: %p', (key, given, says) => {
    const { values, problems } = resolveSettings(declarations, { [key]: given })
    expect(problems).toEqual([{ setting: key, says: `${key}: ${says}` }])
    expect(values).toEqual(defaults)
  })
})

describe('multiple invalid settings', () => {
  test('are reported together, with suggestions for unknown names', () => {
    const given = { probePeriode: 1, probePeriod: 1, tea: 'hot', profile: 'moon', json: true }
    const { values, problems } = resolveSettings(declarations, given)
    expect(problems.map(({ says }) => says)).toEqual([
      'probePeriode: unknown setting, did you mean probePeriod?',
      'tea: unknown setting',
      'probePeriod: 1 is not valid; expected 50 to 60000 ms',
      'profile: "moon" is not valid; expected one of lan, calm',
    ])
    expect(values).toEqual({ ...defaults, json: true })
  })

  test('throw a single RangeError when passed programmatically', () => {
    expect(withDefaults(declarations, { probePeriod: 50 })).toEqual({
      ...defaults,
      probePeriod: 50,
    })
    expect(withDefaults(declarations)).toEqual(defaults)
    expect(() => withDefaults(declarations, { probePeriod: 1, factor: 10 })).toThrow(
      new RangeError(
        'probePeriod: 1 is not valid; expected 50 to 60000 ms; factor: 10 is not valid; expected 0 to 9',
      ),
    )
  })
})

test('undefined counts as not set, and names inherited from Object are unknown settings', () => {
  expect(resolveSettings(declarations, { json: undefined })).toEqual({
    values: defaults,
    problems: [],
  })
  const inherited = Object.fromEntries([
    ['toString', 1],
    ['__proto__', 2],
  ])
  expect(resolveSettings(declarations, inherited).problems).toHaveLength(2)
})

test('validation of arbitrary input never throws and always yields valid values', () => {
  const key = fc.oneof(fc.constantFrom(...Object.keys(declarations)), fc.string())
  fc.assert(
    fc.property(fc.dictionary(key, fc.jsonValue()), (given) => {
      const { values, problems } = resolveSettings(declarations, given)
      expect(values.probePeriod >= 50 && values.probePeriod <= 60000).toBe(true)
      expect(['lan', 'calm']).toContain(values.profile)
      expect(typeof values.json).toBe('boolean')
      for (const { setting } of problems) expect(Object.keys(given)).toContain(setting)
    }),
  )
})

describe('derived setting names and ranges', () => {
  test.each([
    ['probePeriod', '--probe-period', 'MURMUR_PROBE_PERIOD'],
    ['json', '--json', 'MURMUR_JSON'],
    ['apiPortMax', '--api-port-max', 'MURMUR_API_PORT_MAX'],
  ])('%s has flag %s and variable %s', (key, flag, environment) => {
    expect(flagName(key)).toBe(flag)
    expect(environmentName(key)).toBe(environment)
  })

  test('every kind of setting describes its valid range', () => {
    expect(Object.values(declarations).map(describeValidRange)).toEqual([
      '50 to 60000 ms',
      '0 to 9',
      'NAME',
      'one of lan, calm',
      'true or false',
      'HOST:PORT,...',
    ])
  })
})
