/** Tests the DNS responses for services and nodes. */
import { expect, test } from '@jest/globals'
import { decode, encode, type Question } from 'dns-packet'
import {
  buildDnsResponse,
  MAX_TCP_MESSAGE_BYTES,
  MAX_EDNS_UDP_BYTES,
  type DnsZoneData,
} from '../../../src/features/dns/agent/responder.js'
import { Random } from '../../../src/base/random.js'
import type { ServiceInstance } from '../../../src/cluster/reports/service-metadata.js'

function createInstance(host: string, fields: Partial<ServiceInstance> = {}): ServiceInstance {
  const about = { id: 'web:8080', name: 'web', port: 8080, tags: [], texts: [], words: '' }
  return { ...about, node: 'n', hostId: host, dc: 'dc1', rack: 'r1', state: 'up', host, ...fields }
}

const instances = [
  createInstance('10.0.0.1', { tags: ['blue'] }),
  createInstance('10.0.0.2'),
  createInstance('10.0.0.3', { state: 'failing' }),
  createInstance('10.0.0.4', { state: 'draining', tags: ['green'] }),
  createInstance('fd00::5', { name: 'six' }),
  createInstance('10.0.0.6', { name: 'dead', state: 'down' }),
  ...Array.from({ length: 90 }, (_, i) => createInstance(`10.0.1.${i}`, { name: 'many' })),
  ...Array.from({ length: 900 }, (_, i) =>
    createInstance(`10.1.${i >> 8}.${i & 255}`, { name: 'crowd' }),
  ),
  createInstance('10.0.0.7', { name: 'twice' }),
  createInstance('10.0.0.7', { name: 'twice', hostId: 'other' }),
  createInstance('10.0.0.7', { name: 'dotted', tags: ['v1.2'] }),
  createInstance('db.example.com', { name: 'far' }),
  createInstance('db.example.com.', { name: 'rooted' }),
  createInstance('no host\n', { name: 'junk' }),
]
const host: DnsZoneData = {
  zone: 'murmur.internal',
  getInstances: (name) => instances.filter((each) => each.name === name),
  getNodeHost: (name) => ({ n1: '10.0.0.1', n2: '', 'n3.example.com': '10.0.0.3' })[name],
}

function query(
  name: string,
  type: Question['type'] = 'A',
  edns = false,
  size = MAX_EDNS_UDP_BYTES,
) {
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
  const request = decode(encode({ type: 'query', id: 7, questions: [{ name, type }], additionals }))
  const bytes = buildDnsResponse(request, host, size, Random.from(1))
  const response = decode(bytes)
  const data = (response.answers ?? []).map((answer) =>
    'data' in answer ? answer.data : undefined,
  )
  const code = (response.flags ?? 0) & 15
  return { ...response, data, code, bytes }
}

test('a service name resolves to exactly its healthy instances', () => {
  expect([...query('web.murmur.internal').data].sort()).toEqual(['10.0.0.1', '10.0.0.2'])
  expect(query('blue.web.murmur.internal').data).toEqual(['10.0.0.1'])
  expect(query('n1.node.murmur.internal').data).toEqual(['10.0.0.1'])
  expect(query('six.murmur.internal', 'AAAA').data).toEqual(['fd00::5'])
})

test('the response preserves the letter case of the query', () => {
  const { questions, answers } = query('wEb.MurMur.internal')
  expect(questions).toMatchObject([{ name: 'wEb.MurMur.internal' }])
  expect(answers).toMatchObject([{ name: 'wEb.MurMur.internal' }, { name: 'wEb.MurMur.internal' }])
})

test('a name without healthy instances gives an empty answer, not NXDOMAIN', () => {
  for (const name of ['dead', 'green.web', 'red.web', 'n2.node', 'six'])
    expect({ name, ...query(`${name}.murmur.internal`) }).toMatchObject({
      ...{ name, code: 0, answers: [] },
      authorities: [{ type: 'SOA', ttl: 1 }],
    })
  for (const name of ['none', 'red.none', 'n9.node', '_none._tcp'])
    expect({ name, ...query(`${name}.murmur.internal`) }).toMatchObject({ name, code: 3 })
  expect(query('example.org').code).toBe(5)
  expect(query('notmurmur.internal').code).toBe(5)
})

test('SRV answers have ports, and their targets are resolved in the additional section', () => {
  for (const name of ['_web._tcp', 'web']) {
    const { answers = [], additionals = [] } = query(`${name}.murmur.internal`, 'SRV')
    expect(answers).toMatchObject([{ data: { port: 8080 } }, { data: { port: 8080 } }])
    for (const answer of answers) {
      const target = answer.type === 'SRV' ? answer.data.target : ''
      const related = additionals.find((record) => 'data' in record && record.name === target)
      expect(related).toMatchObject({ type: 'A', data: query(target).data[0] })
    }
  }
  const six = query('six.murmur.internal', 'SRV').answers?.[0]
  expect(query(six?.type === 'SRV' ? six.data.target : '', 'AAAA').data).toEqual(['fd00::5'])
})

test('an oversized UDP answer is truncated, and complete over TCP', () => {
  const plain = query('many.murmur.internal')
  expect(plain).toMatchObject({ flag_tc: true })
  // Some resolvers do not retry over TCP, so the truncated answer must still be useful.
  expect(plain.data.length).toBeGreaterThan(10)
  expect(plain.bytes.length).toBeLessThanOrEqual(512)
  expect(query('many.murmur.internal', 'A', true).bytes.length).toBeLessThanOrEqual(
    MAX_EDNS_UDP_BYTES,
  )
  expect(query('many.murmur.internal', 'A', false, MAX_TCP_MESSAGE_BYTES).data).toHaveLength(90)
  const large = query('crowd.murmur.internal', 'SRV', false, MAX_TCP_MESSAGE_BYTES)
  expect(large.bytes.length).toBeLessThanOrEqual(MAX_TCP_MESSAGE_BYTES)
  expect(large.data.length).toBeGreaterThan(700)
})

test('parent names exist, and node names and tags may contain dots', () => {
  for (const name of ['node', 'addr', '_tcp', '2.dotted'])
    expect({ name, ...query(`${name}.murmur.internal`) }).toMatchObject({
      name,
      code: 0,
      answers: [],
    })
  expect(query('v1.2.dotted.murmur.internal').data).toEqual(['10.0.0.7'])
  expect(query('n3.example.com.node.murmur.internal').data).toEqual(['10.0.0.3'])
})

test('a service on a host name gives a CNAME, and an invalid host is omitted', () => {
  for (const type of ['A', 'AAAA'] as const)
    expect(query('far.murmur.internal', type).answers).toMatchObject([
      { type: 'CNAME', data: 'db.example.com' },
    ])
  expect(query('far.murmur.internal', 'SRV').data).toMatchObject([{ target: 'db.example.com' }])
  for (const type of ['A', 'AAAA', 'SRV'] as const)
    expect(query('junk.murmur.internal', type).data).toEqual([])
})

test('duplicate records are removed, and an ANY query returns addresses', () => {
  expect(query('twice.murmur.internal', 'SRV').data).toHaveLength(1)
  expect(query('blue.web.murmur.internal', 'ANY' as 'A').data).toEqual(['10.0.0.1'])
})

test('a host name may end with a dot', () => {
  expect(query('rooted.murmur.internal').data).toEqual(['db.example.com'])
  expect(query('rooted.murmur.internal', 'SRV').data).toMatchObject([{ target: 'db.example.com' }])
})

test('a service named "node" can be queried by tag, and node names take precedence', () => {
  const node = [createInstance('10.0.0.8', { name: 'node', tags: ['blue', 'n1'] })]
  const related = { ...host, getInstances: (name: string) => (name === 'node' ? node : []) }
  const answersFor = (label: string) => {
    const questions = [{ name: `${label}.node.murmur.internal`, type: 'A' as const }]
    const request = decode(encode({ type: 'query', questions }))
    return decode(buildDnsResponse(request, related, MAX_EDNS_UDP_BYTES, Random.from(1))).answers
  }
  expect(answersFor('blue')).toMatchObject([{ data: '10.0.0.8' }])
  expect(answersFor('n1')).toMatchObject([{ data: '10.0.0.1' }])
})
