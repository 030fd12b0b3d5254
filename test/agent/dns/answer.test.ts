/** Tests the DNS responses for services and nodes. */
import { expect, test } from '@jest/globals'
import { decode, encode, type Question } from 'dns-packet'
import { answerTo, LONGEST, SAFE_SIZE, type NamesHost } from '../../../src/agent/dns/answer.js'
import { Random } from '../../../src/base/random.js'
import type { ServiceInstance } from '../../../src/cluster/reports/service-facts.js'

function instance(host: string, fields: Partial<ServiceInstance> = {}): ServiceInstance {
  const about = { id: 'web:8080', name: 'web', port: 8080, tags: [], texts: [], words: '' }
  return { ...about, node: 'n', hostId: host, dc: 'dc1', rack: 'r1', state: 'up', host, ...fields }
}

const instances = [
  instance('10.0.0.1', { tags: ['blue'] }),
  instance('10.0.0.2'),
  instance('10.0.0.3', { state: 'failing' }),
  instance('10.0.0.4', { state: 'draining', tags: ['green'] }),
  instance('fd00::5', { name: 'six' }),
  instance('10.0.0.6', { name: 'dead', state: 'down' }),
  ...Array.from({ length: 90 }, (_, i) => instance(`10.0.1.${i}`, { name: 'many' })),
  ...Array.from({ length: 900 }, (_, i) =>
    instance(`10.1.${i >> 8}.${i & 255}`, { name: 'crowd' }),
  ),
  instance('10.0.0.7', { name: 'twice' }),
  instance('10.0.0.7', { name: 'twice', hostId: 'other' }),
  instance('10.0.0.7', { name: 'dotted', tags: ['v1.2'] }),
  instance('db.example.com', { name: 'far' }),
  instance('db.example.com.', { name: 'rooted' }),
  instance('no host\n', { name: 'junk' }),
]
const host: NamesHost = {
  zone: 'murmur.internal',
  named: (name) => instances.filter((each) => each.name === name),
  hostOf: (name) => ({ n1: '10.0.0.1', n2: '', 'n3.example.com': '10.0.0.3' })[name],
}

function ask(name: string, type: Question['type'] = 'A', edns = false, size = SAFE_SIZE) {
  const additionals = edns
    ? [
        {
          type: 'OPT' as const,
          name: '.',
          udpPayloadSize: 4096,
          extendedRcode: 0,
          ednsVersion: 0,
          flags: 0,
          flag_do: false,
          options: [],
        },
      ]
    : []
  const asked = decode(encode({ type: 'query', id: 7, questions: [{ name, type }], additionals }))
  const bytes = answerTo(asked, host, size, Random.from(1))
  const said = decode(bytes)
  const data = (said.answers ?? []).map((answer) => ('data' in answer ? answer.data : undefined))
  const code = (said.flags ?? 0) & 15
  return { ...said, data, code, bytes }
}

test('a service name resolves to exactly its healthy instances', () => {
  expect([...ask('web.murmur.internal').data].sort()).toEqual(['10.0.0.1', '10.0.0.2'])
  expect(ask('blue.web.murmur.internal').data).toEqual(['10.0.0.1'])
  expect(ask('n1.node.murmur.internal').data).toEqual(['10.0.0.1'])
  expect(ask('six.murmur.internal', 'AAAA').data).toEqual(['fd00::5'])
})

test('the response preserves the letter case of the query', () => {
  const { questions, answers } = ask('wEb.MurMur.internal')
  expect(questions).toMatchObject([{ name: 'wEb.MurMur.internal' }])
  expect(answers).toMatchObject([{ name: 'wEb.MurMur.internal' }, { name: 'wEb.MurMur.internal' }])
})

test('a name without healthy instances gives an empty answer, not NXDOMAIN', () => {
  for (const name of ['dead', 'green.web', 'red.web', 'n2.node', 'six'])
    expect({ name, ...ask(`${name}.murmur.internal`) }).toMatchObject({
      ...{ name, code: 0, answers: [] },
      authorities: [{ type: 'SOA', ttl: 1 }],
    })
  for (const name of ['none', 'red.none', 'n9.node', '_none._tcp'])
    expect({ name, ...ask(`${name}.murmur.internal`) }).toMatchObject({ name, code: 3 })
  expect(ask('example.org').code).toBe(5)
  expect(ask('notmurmur.internal').code).toBe(5)
})

test('SRV answers have ports, and their targets are resolved in the additional section', () => {
  for (const name of ['_web._tcp', 'web']) {
    const { answers = [], additionals = [] } = ask(`${name}.murmur.internal`, 'SRV')
    expect(answers).toMatchObject([{ data: { port: 8080 } }, { data: { port: 8080 } }])
    for (const answer of answers) {
      const target = answer.type === 'SRV' ? answer.data.target : ''
      const beside = additionals.find((record) => 'data' in record && record.name === target)
      expect(beside).toMatchObject({ type: 'A', data: ask(target).data[0] })
    }
  }
  const six = ask('six.murmur.internal', 'SRV').answers?.[0]
  expect(ask(six?.type === 'SRV' ? six.data.target : '', 'AAAA').data).toEqual(['fd00::5'])
})

test('an oversized UDP answer is truncated, and complete over TCP', () => {
  const plain = ask('many.murmur.internal')
  expect(plain).toMatchObject({ flag_tc: true })
  // Some resolvers do not retry over TCP, so the truncated answer must still be useful.
  expect(plain.data.length).toBeGreaterThan(10)
  expect(plain.bytes.length).toBeLessThanOrEqual(512)
  expect(ask('many.murmur.internal', 'A', true).bytes.length).toBeLessThanOrEqual(SAFE_SIZE)
  expect(ask('many.murmur.internal', 'A', false, LONGEST).data).toHaveLength(90)
  const crowd = ask('crowd.murmur.internal', 'SRV', false, LONGEST)
  expect(crowd.bytes.length).toBeLessThanOrEqual(LONGEST)
  expect(crowd.data.length).toBeGreaterThan(700)
})

test('parent names exist, and node names and tags may contain dots', () => {
  for (const name of ['node', 'addr', '_tcp', '2.dotted'])
    expect({ name, ...ask(`${name}.murmur.internal`) }).toMatchObject({
      name,
      code: 0,
      answers: [],
    })
  expect(ask('v1.2.dotted.murmur.internal').data).toEqual(['10.0.0.7'])
  expect(ask('n3.example.com.node.murmur.internal').data).toEqual(['10.0.0.3'])
})

test('a service on a host name gives a CNAME, and an invalid host is omitted', () => {
  for (const type of ['A', 'AAAA'] as const)
    expect(ask('far.murmur.internal', type).answers).toMatchObject([
      { type: 'CNAME', data: 'db.example.com' },
    ])
  expect(ask('far.murmur.internal', 'SRV').data).toMatchObject([{ target: 'db.example.com' }])
  for (const type of ['A', 'AAAA', 'SRV'] as const)
    expect(ask('junk.murmur.internal', type).data).toEqual([])
})

test('duplicate records are removed, and an ANY query returns addresses', () => {
  expect(ask('twice.murmur.internal', 'SRV').data).toHaveLength(1)
  expect(ask('blue.web.murmur.internal', 'ANY' as 'A').data).toEqual(['10.0.0.1'])
})

test('a host name may end with a dot', () => {
  expect(ask('rooted.murmur.internal').data).toEqual(['db.example.com'])
  expect(ask('rooted.murmur.internal', 'SRV').data).toMatchObject([{ target: 'db.example.com' }])
})

test('a service named "node" can be queried by tag, and node names take precedence', () => {
  const node = [instance('10.0.0.8', { name: 'node', tags: ['blue', 'n1'] })]
  const beside = { ...host, named: (name: string) => (name === 'node' ? node : []) }
  const answersFor = (label: string) => {
    const questions = [{ name: `${label}.node.murmur.internal`, type: 'A' as const }]
    const asked = decode(encode({ type: 'query', questions }))
    return decode(answerTo(asked, beside, SAFE_SIZE, Random.from(1))).answers
  }
  expect(answersFor('blue')).toMatchObject([{ data: '10.0.0.8' }])
  expect(answersFor('n1')).toMatchObject([{ data: '10.0.0.1' }])
})
