/**
 * Tests declarative settings: accepted and rejected values of each kind, error reporting, derived
 * flag and variable names, and that validation never throws.
 */
import { describe, expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import {
  environmentName,
  flagName,
  resolveSettings,
  describeValidRange,
  withDefaults,
  type SettingDeclarations,
} from '../../../src/base/settings/settings.ts'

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
    { key: 'probePeriod', input: 50, expected: 50 },
    { key: 'probePeriod', input: 60000, expected: 60000 },
    { key: 'probePeriod', input: '250', expected: 250 },
    { key: 'probePeriod', input: ' 250 ', expected: 250 },
    { key: 'factor', input: 0.5, expected: 0.5 },
    { key: 'factor', input: '0.5', expected: 0.5 },
    { key: 'name', input: 'node', expected: 'node' },
    { key: 'name', input: 42, expected: '42' },
    { key: 'profile', input: 'calm', expected: 'calm' },
    { key: 'json', input: true, expected: true },
    { key: 'json', input: 'true', expected: true },
    { key: 'json', input: '1', expected: true },
    { key: 'json', input: '0', expected: false },
    { key: 'json', input: 'false', expected: false },
    { key: 'seeds', input: 'ab,cd', expected: ['ab', 'cd'] },
    { key: 'seeds', input: 'ab,,cd,', expected: ['ab', 'cd'] },
    { key: 'seeds', input: '', expected: [] },
    { key: 'seeds', input: ['ab', 'cd'], expected: ['ab', 'cd'] },
  ])('$key: $input as $expected', ({ key, input, expected }) => {
    const { values, problems } = resolveSettings(declarations, { [key]: input })
    expect(problems).toEqual([])
    expect(values).toEqual({ ...defaults, [key]: expected })
  })
})

describe('a setting rejects', () => {
  test.each([
    { key: 'probePeriod', input: 49, message: '49 is not valid; expected 50 to 60000 ms' },
    { key: 'probePeriod', input: 60001, message: '60001 is not valid; expected 50 to 60000 ms' },
    {
      key: 'probePeriod',
      input: 100.5,
      message: '100.5 is not valid; expected 50 to 60000 ms, as an integer',
    },
    {
      key: 'probePeriod',
      input: '1m',
      message:
        '"1m" is not valid; expected 50 to 60000 ms; a duration takes one of the units ms, s, min, h and d, as in 5min',
    },
    { key: 'probePeriod', input: '', message: '"" is not valid; expected 50 to 60000 ms' },
    { key: 'probePeriod', input: NaN, message: 'NaN is not valid; expected 50 to 60000 ms' },
    {
      key: 'probePeriod',
      input: Infinity,
      message: 'Infinity is not valid; expected 50 to 60000 ms',
    },
    {
      key: 'probePeriod',
      input: 100n,
      message: 'the bigint 100 is not valid; expected 50 to 60000 ms',
    },
    { key: 'probePeriod', input: null, message: 'has no value; expected 50 to 60000 ms' },
    { key: 'factor', input: 9.1, message: '9.1 is not valid; expected 0 to 9' },
    { key: 'name', input: 'odd', message: 'odd has an odd number of letters' },
    { key: 'name', input: true, message: 'true is not valid; expected NAME' },
    { key: 'profile', input: 'wan', message: '"wan" is not valid; expected one of lan, calm' },
    { key: 'json', input: 'yes', message: '"yes" is not valid; expected true or false' },
    { key: 'json', input: 1, message: '1 is not valid; expected true or false' },
    { key: 'seeds', input: 'ab,odd', message: 'odd has an odd number of letters' },
    { key: 'seeds', input: [1], message: '[1] is not valid; expected HOST:PORT,...' },
    { key: 'seeds', input: 7, message: '7 is not valid; expected HOST:PORT,...' },
  ])('$key: $input', ({ key, input, message }) => {
    const { values, problems } = resolveSettings(declarations, { [key]: input })
    expect(problems).toEqual([{ setting: key, says: `${key}: ${message}` }])
    expect(values).toEqual(defaults)
  })
})

describe('multiple invalid settings', () => {
  test('are reported together, with suggestions for unknown names', () => {
    const input = { probePeriode: 1, probePeriod: 1, tea: 'hot', profile: 'moon', json: true }
    const { values, problems } = resolveSettings(declarations, input)
    expect(problems.map(({ says: message }) => message)).toEqual([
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

test('validation of arbitrary input never throws and always yields valid values', async () => {
  const key = fc.oneof(fc.constantFrom(...Object.keys(declarations)), fc.string())
  await fc.assert(
    fc.property(fc.dictionary(key, fc.jsonValue()), (input) => {
      const { values, problems } = resolveSettings(declarations, input)
      expect(values.probePeriod >= 50 && values.probePeriod <= 60000).toBe(true)
      expect(['lan', 'calm']).toContain(values.profile)
      expect(typeof values.json).toBe('boolean')
      for (const { setting } of problems) expect(Object.keys(input)).toContain(setting)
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
