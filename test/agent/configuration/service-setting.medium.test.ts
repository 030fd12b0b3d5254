/** Tests the `service` setting: lists, quotes and mappings. */
import { expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { readConfigurationFile } from '../../../src/agent/configuration/configuration-file.ts'
import { parseServiceSetting } from '../../../src/agent/configuration/service-setting.ts'
import { configurationOf } from '../../../src/index.ts'

function parseServices(service: unknown) {
  const settings: Record<string, unknown> = { service }
  return configurationOf(settings).service.map(parseServiceSetting)
}

test.each([
  { list: 'web:80, db:10.0.0.1:5432\nlast:1,', services: ['web:80', 'db:10.0.0.1:5432', 'last:1'] },
  { list: 'web:80 tag=a,3d:90', services: ['web:80 tag=a', '3d:90'] },
  { list: 'web:80,a.b:90 tag=x, c.d:91', services: ['web:80', 'a.b:90 tag=x', 'c.d:91'] },
  { list: 'a:1 tag="x",b.c:2', services: ['a:1 tag="x"', 'b.c:2'] },
  { list: 'web:80 tag=a,b', services: ['web:80 tag=a,b'] },
  { list: 'a:1 command=ctl x,y,\nb:2', services: ['a:1 command=ctl x,y', 'b:2'] },
  { list: 'a:1 text.to="e1:2,e2:3",b:2', services: ['a:1 text.to="e1:2,e2:3"', 'b:2'] },
  { list: "a:1 command='ctl e1:2,e2:3',b:2", services: ["a:1 command='ctl e1:2,e2:3'", 'b:2'] },
  { list: 'a:1 tag="x command=y",b:2', services: ['a:1 tag="x command=y"', 'b:2'] },
  { list: "a:1 tag=it's,b:2 tag=it's", services: ["a:1 tag=it's", "b:2 tag=it's"] },
])('the service list $list is split outside quotes', ({ list, services }) => {
  expect(configurationOf({ service: list }).service).toEqual(services)
})

test.each([
  'kafka-topics --bootstrap-server k1,k2:9092 --list',
  'etcdctl --endpoints=e1:2379,e2:2379',
  'check a.example,b.example:2',
  'curl localhost:80, web:81 tag=x',
])('the command %s is refused, unless it is quoted or an item of a list', (command) => {
  expect(() => parseServices(`db:1 command=${command}`)).toThrow(/service: .*command='/)
  for (const service of [`db:1 command='${command}'`, [`db:1 command=${command}`]])
    expect(parseServices(service)).toMatchObject([{ command }])
})

test('a list of URLs in a command needs no quotes', () => {
  const command = 'etcdctl endpoint health --endpoints=http://e1:2379,http://e2:2379'
  expect(parseServices(`db:1 command=${command}`)).toMatchObject([{ command }])
})

/** How released versions split a list. */
const RELEASED_SEPARATOR = /\n|,(?=\s*(?:(?:\d[\d-]*)?[a-z][\w-]*:(?:[^\s,]+:)?\d+(?:[\s,]|$)|$))/i

test('a list of services is split as released versions split it, or refused after a command', () => {
  const services = [
    'web:80',
    'db:10.0.0.1:5432',
    'v6:[fd00::1]:80 http=/health',
    'web:80 tag=a,b.example:1',
    'web:80 text.peers=a.example:1,b.example:2',
    'db:5432 command=pg_isready -U postgres || exit 2',
    'db:5432 every=2 command=check -w 5,4 -c 80:90,95:99',
    'web:80 command=curl -f http://localhost:8080',
    'web:80 command=nc -z 127.0.0.1:80',
    'web:80 command=sh -c "exit 0"',
  ]
  for (const first of services)
    for (const separator of [',', ', ', ' , ', '\n'])
      for (const second of [...services, '']) {
        const list = `${first}${separator}${second}`
        const released = list.split(RELEASED_SEPARATOR).map((service) => service.trim())
        const isAmbiguous = first.includes('command=') && separator !== '\n' && second !== ''
        if (isAmbiguous) expect(() => configurationOf({ service: list })).toThrow('service:')
        else expect(configurationOf({ service: list }).service).toEqual(released.filter(Boolean))
      }
})

test.each([
  { options: `tag="a b" tag='c "d"' tag=e`, fields: { tags: ['a b', 'c "d"', 'e'] } },
  { options: String.raw`text.dir="C:\temp \"x\""`, fields: { texts: { dir: 'C:\\temp "x"' } } },
  { options: 'tag="open', fields: { tags: ['"open'] } },
  { options: 'command=check tag=a "b c"', fields: { command: 'check tag=a "b c"', tags: [] } },
  { options: 'command="check -w 5" tag=a', fields: { command: 'check -w 5', tags: ['a'] } },
  { options: 'command="/my app/check" "-q"', fields: { command: '"/my app/check" "-q"' } },
])('the service options $options are parsed', ({ options, fields }) => {
  expect(parseServices(`web:80 ${options}`)).toMatchObject([fields])
})

test('a command that is only a quoted path keeps its quotes for the shell', () => {
  const path = mkdtempSync(join(tmpdir(), 'my check'))
  process.env['CHECK_PATH'] = path
  const commands = [`"${path}"`, '"$CHECK_PATH"', '"${CHECK_PATH}/."']
  const services = commands.flatMap((command) => parseServices(`web:80 command=${command}`))
  delete process.env['CHECK_PATH']
  rmSync(path, { recursive: true })
  expect(services).toMatchObject(commands.map((command) => ({ command })))
})

test('a service mapping keeps every value unchanged, whatever characters it contains', async () => {
  const unit = fc.constantFrom(...'a "\'\\,=\n$'.split(''), 'b:1', ' tag=', ' command=')
  const text = fc.string({ unit, maxLength: 8 })
  const fields = fc.record({
    tags: fc.array(text, { maxLength: 3 }),
    texts: fc.record({ note: text }),
    command: text.filter((command) => command.trim() !== ''),
  })
  const property = fc.property(fields, (values) => {
    const service = { name: 'web', host: 'fd00::1', port: 80, ...values }
    expect(parseServices([service])).toEqual([{ ...service, every: 5 }])
  })
  await fc.assert(property, { seed: 1, numRuns: 200 })
})

test('a configuration file can mix mappings and lines, and numbers keep their spelling', async () => {
  const yaml = `
service:
  - db:5432
  - name: web
    port: 8080
    http: /health
    every: 2
    texts: { version: 1.10 }
`
  const { values } = await readConfigurationFile('agent.yaml', () => Promise.resolve(yaml))
  expect(parseServices(values?.['service'])).toMatchObject([
    { name: 'db', port: 5432 },
    { name: 'web', port: 8080, http: '/health', every: 2, texts: { version: '1.10' } },
  ])
})

test.each([
  { field: 'check', service: { name: 'web', port: 80, check: '/health' } },
  { field: 'port', service: { name: 'web' } },
  { field: 'port', service: { name: 'web', port: 70_000 } },
  { field: 'name', service: { name: 'web:80 tag=x', port: 80 } },
  { field: 'tags', service: { name: 'web', port: 80, tags: 'blue' } },
  { field: 'texts', service: { name: 'web', port: 80, texts: { 'a b': 'c' } } },
])('a service mapping with an invalid $field is rejected by that name', ({ field, service }) => {
  expect(() => parseServices(service)).toThrow(
    new RegExp(`service: (unknown service key ")?${field}`),
  )
})
