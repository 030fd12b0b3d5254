/** Tests DNS responses: names, records, sizes and protocol errors. */
import { describe, expect, test } from '@jest/globals'
import { decode, encode, type OptAnswer, type Packet, type RecordType } from 'dns-packet'
import { Random } from '../../../src/base/random.ts'
import type { DetailedServiceInstance } from '../../../src/reports/service-instances.ts'
import type { DnsZoneData } from '../../../src/features/dns/agent/names.ts'
import { buildDnsResponse, type DnsTransport } from '../../../src/features/dns/agent/responder.ts'

const FORMERR = 1
const NXDOMAIN = 3
const REFUSED = 5

function createInstance(
  host: string,
  fields: Partial<DetailedServiceInstance> = {},
): DetailedServiceInstance {
  const service = { id: 'web:8080', name: 'web', port: 8080, tags: [], texts: [], words: '' }
  const location = { node: 'n', hostId: host, dc: 'dc1', rack: 'r1' }
  return { ...service, ...location, state: 'up', host, ...fields }
}

function createFleet(name: string, length: number): DetailedServiceInstance[] {
  return Array.from({ length }, (_, i) => createInstance(`10.1.${i >> 8}.${i & 255}`, { name }))
}

const INSTANCES = [
  createInstance('10.0.0.1', { tags: ['blue'] }),
  createInstance('10.0.0.2'),
  createInstance('10.0.0.3', { state: 'failing' }),
  createInstance('10.0.0.4', { state: 'draining', tags: ['green'] }),
  createInstance('fd00::5', { name: 'six' }),
  createInstance('10.0.0.6', { name: 'dead', state: 'down' }),
  createInstance('10.0.0.7', { name: 'twice' }),
  createInstance('10.0.0.7', { name: 'twice', hostId: 'other' }),
  createInstance('10.0.0.7', { name: 'dotted', tags: ['v1.2'] }),
  createInstance('10.0.0.8', { name: 'node', tags: ['blue', 'n1'] }),
  createInstance('10.0.0.9', { name: 'my_app.v2', tags: ['blue'] }),
  createInstance('10.0.0.9', { name: 'blue.web' }),
  createInstance('10.0.1.1', { name: 'db', tags: ['primary'] }),
  createInstance('10.0.2.1', { name: 'db', tags: ['primary'], dc: 'US' }),
  createInstance('10.0.2.2', { name: 'abroad', dc: 'US' }),
  createInstance('known.example.com', { name: 'named' }),
  createInstance('10.0.0.1', { name: 'named' }),
  createInstance('db.example.com', { name: 'unresolved' }),
  createInstance('db.example.com.', { name: 'rooted' }),
  createInstance('no host\n', { name: 'invalid' }),
  createInstance('10.0.0.1', {
    name: 'heavy',
    options: {
      weights: { passing: 10, warning: 2 },
      taggedAddresses: [],
      enableTagOverride: false,
    },
  }),
  ...createFleet('hundred', 100),
  ...createFleet('huge', 1400),
]

const NODES = [
  { name: 'n1', dc: 'dc1', host: '10.0.0.1' },
  { name: 'n2', dc: 'dc1', host: '' },
  { name: 'n3.example.com', dc: 'us', host: '10.0.0.3' },
]

interface QueryOptions {
  readonly isComplete?: boolean
  readonly isCutOff?: boolean
  readonly type?: RecordType | 'ANY'
  readonly transport?: DnsTransport
  /** The EDNS payload size. Without it, the query has no OPT record. */
  readonly size?: number
  readonly zone?: string
  readonly agent?: string
  readonly packet?: Packet
  /** The instances of every service. */
  readonly instances?: readonly DetailedServiceInstance[]
}

function createOptRecord(udpPayloadSize: number, fields: Partial<OptAnswer> = {}): OptAnswer {
  const defaults = { extendedRcode: 0, ednsVersion: 0, flags: 0, flag_do: false, options: [] }
  return { type: 'OPT', name: '.', udpPayloadSize, ...defaults, ...fields }
}

const random = Random.from(1)

async function query(name: string, options: QueryOptions = {}) {
  const { type = 'A', transport = 'udp', size, zone = 'murmur.internal', agent = 'n1' } = options
  const data: DnsZoneData = {
    zone,
    isComplete: () => options.isComplete ?? true,
    isCutOff: () => options.isCutOff ?? false,
    getSelf: () => ({ node: agent, dc: 'dc1', dcs: ['dc1', 'US'] }),
    getInstances: (service) =>
      options.instances ?? INSTANCES.filter((each) => each.name === service),
    getNodeHost: (node, dc) =>
      NODES.find((each) => each.name === node && (dc ?? each.dc) === each.dc)?.host,
  }
  const resolveHostName = (host: string) =>
    Promise.resolve(host === 'known.example.com' ? ['10.9.9.9'] : [])
  const request = encode({
    type: 'query',
    questions: [{ name, type: type as RecordType }],
    additionals: size === undefined ? [] : [createOptRecord(size)],
    ...options.packet,
  })
  const bytes = await buildDnsResponse(decode(request), transport, {
    data,
    resolveHostName,
    random,
  })
  const response = decode(bytes)
  const { answers = [], additionals = [], flags = 0 } = response
  const values = answers.map((answer) => {
    if (answer.type === 'SRV') return `${answer.data.target}:${answer.data.port}`
    return 'data' in answer && typeof answer.data === 'string' ? answer.data : answer.type
  })
  return { ...response, answers, additionals, values: values.sort(), code: flags & 15, bytes }
}

test.each<[string, RecordType, boolean]>([
  ['unknown.murmur.internal', 'A', true],
  ['_unknown._tcp.murmur.internal', 'SRV', true],
  ['n9.node.murmur.internal', 'A', true],
  ['dead.murmur.internal', 'SRV', true],
  ['green.web.murmur.internal', 'A', true],
  ['web.murmur.internal', 'A', false],
  ['web.murmur.internal', 'AAAA', false],
  ['_web._tcp.murmur.internal', 'A', false],
  ['_tcp.murmur.internal', 'A', false],
  ['murmur.internal', 'SOA', false],
  ['example.com', 'A', false],
])('before the agent has synchronized, %s %s fails: %s', async (name, type, fails) => {
  const { code, values, flag_aa } = await query(name, { type, isComplete: false })
  const usual = await query(name, { type })
  expect({ code, values, flag_aa }).toEqual(
    fails
      ? { code: 2, values: [], flag_aa: false }
      : { code: usual.code, values: usual.values, flag_aa: usual.flag_aa },
  )
})

describe('a DNS name', () => {
  test.each<{ name: string; type?: RecordType | 'ANY'; values: string[] }>([
    { name: 'web', values: ['10.0.0.1', '10.0.0.2'] },
    { name: 'blue.web', values: ['10.0.0.1'] },
    { name: 'blue.web', type: 'ANY', values: ['10.0.0.1'] },
    { name: 'db', values: ['10.0.1.1', '10.0.2.1'] },
    { name: 'six', type: 'AAAA', values: ['fd00::5'] },
    { name: 'v1.2.dotted', values: ['10.0.0.7'] },
    { name: 'my_app.v2', values: ['10.0.0.9'] },
    { name: 'blue.my_app.v2', values: ['10.0.0.9'] },
    { name: '_my_app.v2._tcp', type: 'SRV', values: ['0a000009.addr.murmur.internal:8080'] },
    { name: '_web._blue', type: 'SRV', values: ['0a000001.addr.murmur.internal:8080'] },
    { name: '_web._blue', type: 'ANY', values: ['0a000001.addr.murmur.internal:8080'] },
    { name: 'twice', type: 'SRV', values: ['0a000007.addr.murmur.internal:8080'] },
    { name: 'six', type: 'SRV', values: ['fd00--5.addr.murmur.internal:8080'] },
    { name: '0a000007.addr', values: ['10.0.0.7'] },
    { name: 'fd00--5.addr', type: 'AAAA', values: ['fd00::5'] },
    { name: 'n1.node', values: ['10.0.0.1'] },
    { name: 'n3.example.com.node', values: ['10.0.0.3'] },
    { name: 'blue.node', values: ['10.0.0.8'] },
    { name: 'named', values: ['10.0.0.1', '10.9.9.9'] },
    { name: 'unresolved', type: 'SRV', values: ['db.example.com:8080'] },
    { name: 'rooted', type: 'SRV', values: ['db.example.com:8080'] },
  ])('$name resolves to $values', async ({ name, values, ...options }) => {
    expect(await query(`${name}.murmur.internal`, options)).toMatchObject({ code: 0, values })
  })

  test.each([
    'dead',
    'green.web',
    'red.web',
    'n2.node',
    'six',
    'invalid',
    'addr',
    '_tcp',
    '2.dotted',
    '_web._tcp',
  ])('%s exists but has no addresses', async (name) => {
    expect(await query(`${name}.murmur.internal`)).toMatchObject({
      code: 0,
      answers: [],
      authorities: [{ type: 'SOA', name: 'murmur.internal', ttl: 1 }],
    })
  })

  test.each([
    { name: 'none.murmur.internal', code: NXDOMAIN },
    { name: 'red.none.murmur.internal', code: NXDOMAIN },
    { name: '_none._tcp.murmur.internal', code: NXDOMAIN },
    { name: 'example.org', code: REFUSED },
    { name: 'notmurmur.internal', code: REFUSED },
    { name: 'web.service.consul', code: REFUSED },
  ])('$name gets the response code $code', async ({ name, code }) => {
    expect(await query(name)).toMatchObject({ code, answers: [] })
  })

  test('keeps the letter case of the query', async () => {
    const name = 'wEb.MurMur.internal'
    expect(await query(name)).toMatchObject({
      questions: [{ name }],
      answers: [{ name }, { name }],
    })
  })

  test.each(['unresolved', 'rooted'])(
    '%s is a CNAME, because its host does not resolve',
    async (name) => {
      const { answers } = await query(`${name}.murmur.internal`)
      expect(answers).toMatchObject([{ type: 'CNAME', data: 'db.example.com' }])
    },
  )

  test('of a service with an invalid host has no SRV record', async () => {
    expect((await query('invalid.murmur.internal', { type: 'SRV' })).answers).toEqual([])
  })

  test('has SRV records with the weights of its instances', async () => {
    const { answers } = await query('heavy.murmur.internal', { type: 'SRV' })
    expect(answers).toMatchObject([{ data: { weight: 10 } }])
  })

  test('at the apex has SOA and NS records', async () => {
    const { values } = await query('murmur.internal', { type: 'ANY' })
    expect(values).toEqual(['0a000001.addr.murmur.internal', 'SOA'])
  })
})

describe.each(['service.consul', 'consul'])('in the zone %s', (zone) => {
  test.each<{ name: string; type?: RecordType; values: string[] }>([
    { name: 'db.service.consul', values: ['10.0.1.1'] },
    { name: 'primary.db.service.consul', values: ['10.0.1.1'] },
    { name: 'primary.db.service.dc1.consul', values: ['10.0.1.1'] },
    { name: 'primary.db.service.us.consul', values: ['10.0.2.1'] },
    { name: 'db.service.us.dc.consul', values: ['10.0.2.1'] },
    { name: '_db._primary.service.consul', type: 'SRV', values: [`0a000101.addr.${zone}:8080`] },
    { name: '_db._tcp.consul', type: 'SRV', values: [`0a000101.addr.${zone}:8080`] },
    { name: '_db._tcp.service.us.consul', type: 'SRV', values: [`0a000201.addr.${zone}:8080`] },
    { name: `0a000101.addr.${zone}`, values: ['10.0.1.1'] },
    { name: '0a000101.addr.dc1.consul', values: ['10.0.1.1'] },
    { name: 'n1.node.consul', values: ['10.0.0.1'] },
    { name: 'n3.example.com.node.us.consul', values: ['10.0.0.3'] },
    { name: `n3.example.com.node.${zone}`, values: ['10.0.0.3'] },
    { name: 'service.us.consul', values: [] },
    { name: 'us.consul', values: [] },
  ])('$name resolves to $values', async ({ name, values, ...options }) => {
    expect(await query(name, { ...options, zone })).toMatchObject({ code: 0, values })
  })

  test.each(['abroad.service.consul', 'db.service.mars.consul', 'n1.node.us.consul'])(
    '%s does not exist',
    async (name) => {
      expect(await query(name, { zone })).toMatchObject({ code: NXDOMAIN })
    },
  )
})

describe('the size of a DNS response', () => {
  test.each<QueryOptions & { name: string; count: number; maxBytes: number; isTruncated: boolean }>(
    [
      { name: 'hundred', count: 29, maxBytes: 512, isTruncated: true },
      { name: 'hundred', size: 100, count: 28, maxBytes: 512, isTruncated: true },
      { name: 'hundred', size: 4096, count: 100, maxBytes: 4096, isTruncated: false },
      { name: 'hundred', transport: 'tcp', count: 100, maxBytes: 4096, isTruncated: false },
      { name: 'hundred', type: 'SRV', size: 5000, count: 100, maxBytes: 5000, isTruncated: false },
      { name: 'huge', type: 'SRV', size: 65_535, count: 1335, maxBytes: 65_507, isTruncated: true },
      {
        name: 'huge',
        type: 'SRV',
        transport: 'tcp',
        count: 1336,
        maxBytes: 65_535,
        isTruncated: false,
      },
    ],
  )(
    'allows $count records in $maxBytes bytes',
    async ({ name, count, maxBytes, isTruncated, ...options }) => {
      const { answers, bytes, flag_tc } = await query(`${name}.murmur.internal`, options)
      expect({ count: answers.length, isTruncated: flag_tc }).toEqual({ count, isTruncated })
      expect(bytes.length).toBeLessThanOrEqual(maxBytes)
    },
  )

  test('allows 100 SRV records with their addresses in the 8,192 bytes of HAProxy', async () => {
    const response = await query('_hundred._tcp.murmur.internal', { type: 'SRV', size: 8192 })
    const addresses = response.additionals.flatMap((record) =>
      record.type === 'A' ? [record] : [],
    )
    expect(addresses.map(({ name }) => `${name}:8080`).sort()).toEqual(response.values)
    expect(addresses).toHaveLength(100)
    for (const { name, data } of addresses) expect((await query(name)).values).toEqual([data])
  })

  test('limits SRV records to a sample that is stable on each agent', async () => {
    const sample = async (agent: string) =>
      (await query('hundred.murmur.internal', { type: 'SRV', size: 1232, agent })).values
    expect(await sample('n1')).toEqual(await sample('n1'))
    expect(await sample('n1')).not.toEqual(await sample('n2'))
  })
})

describe('a DNS query', () => {
  const name = 'web.murmur.internal'
  const question = { name, type: 'A' } as const

  test.each<{ fault: string; packet: Packet }>([
    { fault: 'no question', packet: { questions: [] } },
    { fault: 'two questions', packet: { questions: [question, question] } },
    {
      fault: 'two OPT records',
      packet: { additionals: [512, 512].map((n) => createOptRecord(n)) },
    },
  ])('with $fault gets FORMERR', async ({ packet }) => {
    expect(await query(name, { packet })).toMatchObject({ code: FORMERR, answers: [] })
  })

  test('with an unknown EDNS version gets BADVERS', async () => {
    const packet = { additionals: [createOptRecord(512, { ednsVersion: 1 })] }
    const { answers, additionals } = await query(name, { packet })
    expect([answers, additionals]).toMatchObject([[], [{ extendedRcode: 1 }]])
  })

  test('with the DO bit gets it back', async () => {
    const packet = { additionals: [createOptRecord(512, { flags: 0x8000 })] }
    expect((await query(name, { packet })).additionals).toMatchObject([{ flag_do: true }])
  })
})

describe.each(['A', 'SRV'] as const)('a truncated answer of type %s', (type) => {
  test.each(['web.murmur.internal', 'blue.web.murmur.internal', 'blue.web.service.consul'])(
    'to %s reads only the instances that fit, until they change',
    async (name) => {
      const read = new Set<object>()
      const instances = createFleet('web', 600).map(
        (instance) =>
          new Proxy(
            { ...instance, tags: ['blue'] },
            {
              get: (target, key): unknown => (read.add(target), Reflect.get(target, key)),
            },
          ),
      )
      const options = { type, zone: name.endsWith('consul') ? 'consul' : 'murmur.internal' }
      await query(name, { ...options, instances })
      read.clear()
      const { answers } = await query(name, { ...options, instances })
      expect(answers.length).toBeGreaterThan(5)
      expect(read.size).toBeLessThanOrEqual(answers.length + 1)
      const changed = instances.map((each, i) =>
        i < 2 ? each : { ...each, state: 'failing' as const },
      )
      expect((await query(name, { ...options, instances: changed })).answers).toHaveLength(2)
    },
  )
})

const OK = 0
const SERVFAIL = 2

test.each([
  // Only an RFC 2782 name without an instance that is up does not exist.
  ['_dead._tcp', 'SRV', NXDOMAIN, SERVFAIL],
  ['_dead._tcp', 'A', NXDOMAIN, SERVFAIL],
  ['dead', 'SRV', OK, SERVFAIL],
  ['dead', 'A', OK, SERVFAIL],
  // No agent that is down has an instance of these.
  ['_web._green', 'SRV', NXDOMAIN, NXDOMAIN],
  ['_web._primary', 'SRV', NXDOMAIN, NXDOMAIN],
  ['green.web', 'A', OK, OK],
  ['unknown', 'A', NXDOMAIN, NXDOMAIN],
  ['_web._tcp', 'SRV', OK, OK],
  ['_web._tcp', 'A', OK, OK],
  ['_tcp', 'SRV', OK, OK],
] as const)(
  '%s %s has the code %d, and %d if the agent is cut off',
  async (name, type, ...codes) => {
    const ask = async (isCutOff: boolean) =>
      (await query(`${name}.murmur.internal`, { type, isCutOff })).code
    expect([await ask(false), await ask(true)]).toEqual(codes)
  },
)
