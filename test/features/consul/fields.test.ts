/**
 * Tests every row of the tables of Consul's fields, in both spellings: a supported field changes
 * the registration, a harmless one does not, and a rejected one is named in the error.
 */
import { describe, expect, test } from '@jest/globals'
import { ConsulError } from '../../../src/features/consul/agent/call.ts'
import { tryParseGoDuration } from '../../../src/features/consul/agent/duration.ts'
import { readQuery } from '../../../src/features/consul/agent/field-reader.ts'
import {
  CHECK_FIELDS,
  QUERY_PARAMETERS,
  SERVICE_FIELDS,
  type FieldTable,
} from '../../../src/features/consul/agent/fields.ts'
import {
  parseService,
  parseStandaloneCheck,
} from '../../../src/features/consul/agent/parse-registration.ts'

const TTL_CHECK = { TTL: '10s' }

/** A value for each supported field that differs from its default. */
const EXAMPLES: Readonly<Record<string, unknown>> = {
  Name: 'other',
  ID: 'other',
  Address: 'app1',
  Port: 80,
  Tags: ['a'],
  Meta: { a: 'b' },
  Weights: { Passing: 2 },
  TaggedAddresses: { wan: { Address: '127.0.0.2', Port: 1 } },
  EnableTagOverride: true,
  Check: TTL_CHECK,
  Checks: [TTL_CHECK],
  CheckID: 'other',
  Notes: 'text',
  Status: 'passing',
  TTL: '10s',
  TCP: '127.0.0.1:1',
  Interval: '7s',
  Timeout: '7s',
  Method: 'POST',
  Header: { 'X-A': ['b'] },
  Body: 'text',
  DisableRedirects: true,
  TLSServerName: 'app1',
  TLSSkipVerify: false,
  SuccessBeforePassing: 2,
  FailuresBeforeWarning: 2,
  FailuresBeforeCritical: 4,
  DeregisterCriticalServiceAfter: '5m',
  HTTP: 'http://127.0.0.1/other',
  ServiceID: 'other',
}

function toSnakeCase(name: string): string {
  return name.replace(/(?<=[a-z])(?=[A-Z])|(?<=[A-Z])(?=[A-Z][a-z])/g, '_').toLowerCase()
}

function listRows(table: FieldTable, support: string) {
  return Object.entries(table)
    .filter(([, field]) => field.support === support)
    .flatMap(([name]) => [name, toSnakeCase(name)].map((spelling) => ({ name, spelling })))
}

function catchError(action: () => unknown): { status: number; message: string } | undefined {
  try {
    action()
  } catch (error) {
    if (!(error instanceof ConsulError)) throw error
    return { status: error.status, message: error.message }
  }
  return undefined
}

describe.each([
  { kind: 'service', table: SERVICE_FIELDS, parse: parseService, base: { Name: 'web' } },
  {
    kind: 'check',
    table: CHECK_FIELDS,
    parse: parseStandaloneCheck,
    base: {
      Name: 'alive',
      ServiceID: 'web',
      HTTP: 'https://127.0.0.1/',
      FailuresBeforeCritical: 3,
    },
  },
])('$kind fields', ({ table, parse, base }) => {
  test('every supported field changes the result', () => {
    for (const { name, spelling } of listRows(table, 'supported')) {
      const replaced = ['TTL', 'TCP'].includes(name) ? 'HTTP' : name
      const result = parse({ ...base, [replaced]: null, [spelling]: EXAMPLES[name] })
      expect([spelling, result]).not.toEqual([spelling, parse(base)])
    }
  })

  test('every supported field rejects a value of another type by name', () => {
    for (const { name, spelling } of listRows(table, 'supported')) {
      const value = typeof EXAMPLES[name] === 'boolean' ? 'yes' : true
      expect(catchError(() => parse({ ...base, [name]: null, [spelling]: value }))).toEqual({
        status: 400,
        message: expect.stringMatching(new RegExp(`${name}|${spelling}`)),
      })
    }
  })

  test('no harmless field changes the result', () => {
    for (const { spelling } of listRows(table, 'harmless'))
      expect(parse({ ...base, [spelling]: 'value' })).toEqual(parse(base))
  })

  test('every rejected field is named in a 501, unless it is empty', () => {
    for (const { spelling } of listRows(table, 'rejected')) {
      expect(catchError(() => parse({ ...base, [spelling]: { Native: true } }))).toEqual({
        status: 501,
        message: expect.stringContaining(spelling),
      })
      for (const empty of [null, '', false, [], { Native: false }])
        expect(parse({ ...base, [spelling]: empty })).toEqual(parse(base))
    }
  })
})

test.each([
  { field: 'Checks.1.Colour', body: { Checks: [TTL_CHECK, { ...TTL_CHECK, Colour: 'red' }] } },
  { field: 'Weights.Critical', body: { Weights: { Critical: 1 } } },
  { field: 'port', body: { Port: 1, port: 2 } },
  { field: 'Name', body: { Name: 'a\u001b[2Jb' } },
  { field: 'Address', body: { Address: 'app1:80' } },
  { field: 'TCP', body: { Check: { TCP: 'app1' } } },
  { field: 'TTL', body: { Check: { TTL: '1s', HTTP: 'http://app1/' } } },
  { field: 'HTTP', body: { Check: { HTTP: 'app1:80/health' } } },
  { field: 'Header', body: { Check: { HTTP: 'http://app1/', Header: { A: ['b\r\nC: d'] } } } },
  { field: 'TTL', body: { Check: { TTL: '600h' } } },
  { field: 'CheckID', body: { Check: { ...TTL_CHECK, CheckID: 'serfHealth' } } },
  {
    field: 'CheckID',
    body: { Check: { ...TTL_CHECK, ID: 'a' }, Checks: [{ ...TTL_CHECK, ID: 'a' }] },
  },
  { field: 'ServiceID', body: { Check: { ...TTL_CHECK, ServiceID: 'other' } } },
])('the registration $body gets a 400 that names $field', ({ field, body }) => {
  expect(catchError(() => parseService({ Name: 'web', ...body }))).toEqual({
    status: 400,
    message: expect.stringContaining(field),
  })
})

test('null fields, empty checks and zero durations count as unset', () => {
  const HTTP = 'http://127.0.0.1/'
  const zeros = { TTL: '0s', Timeout: 0, DeregisterCriticalServiceAfter: '0s', TCP: '' }
  expect(parseService({ Name: 'web', ID: null, Check: {}, Checks: [{ HTTP, ...zeros }] })).toEqual(
    parseService({ Name: 'web', Check: { HTTP } }),
  )
})

test('a query parameter is accepted only if it is harmless, or supported by the route', () => {
  const table: FieldTable = QUERY_PARAMETERS
  for (const name of [...Object.keys(table), 'unknown', 'constructor']) {
    const query = new URLSearchParams({ [name]: '1' })
    const { signal } = new AbortController()
    const call = { method: 'GET', path: '/v1/x', query, body: new Uint8Array(), signal }
    const isAccepted =
      ['token', 'dc', 'pretty', 'index'].includes(name) || table[name]?.support === 'harmless'
    expect(catchError(() => readQuery(call, ['index']))).toEqual(
      isAccepted
        ? undefined
        : { status: 501, message: expect.stringContaining(`parameter ${name}`) },
    )
  }
})

test.each([
  { text: '1m30s', ms: 90_000 },
  { text: '150.0s', ms: 150_000 },
  { text: '.5h', ms: 1_800_000 },
  { text: '2000us', ms: 2 },
  { text: '0', ms: 0 },
  { text: '10', ms: undefined },
  { text: '1d', ms: undefined },
  { text: '1s ', ms: undefined },
])('the Go duration "$text" is $ms ms', ({ text, ms }) => {
  expect(tryParseGoDuration(text)).toBe(ms)
})
