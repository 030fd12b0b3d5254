/** Tests the DNS server over UDP and TCP. */
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { decode, encode } from 'dns-packet'
import { createSocket } from 'node:dgram'
import { Resolver } from 'node:dns/promises'
import { once } from 'node:events'
import { connect } from 'node:net'
import type { DnsZoneData } from '../../../src/features/dns/agent/names.ts'
import { openDns } from '../../../src/features/dns/agent/server.ts'
import { deferred } from '../../../src/agent/system/deferred.ts'
import { splitAddress } from '../../../src/base/address.ts'
import { until } from '../../harness/until.ts'
import { createTestScope } from '../../agent/test-scope.ts'

let port = 0
let resolver = new Resolver()

const zoneData: DnsZoneData = {
  zone: 'murmur.internal',
  isComplete: () => true,
  isCutOff: () => false,
  getSelf: () => ({ node: 'n1', dc: 'dc1', dcs: ['dc1'] }),
  getInstances: () => [],
  getNodeHost: (name) => (name === 'n1' ? '10.0.0.1' : undefined),
}

let scope = createTestScope()

beforeEach(async () => {
  scope = createTestScope()
  const server = await openDns(scope, { host: '127.0.0.1', port: 0 }, Promise.resolve(zoneData))
  port = splitAddress(server.address)?.port ?? 0
  resolver = new Resolver()
  resolver.setServers([server.address])
})

afterEach(() => scope.close())

function encodeQuery(name: string): Buffer {
  return encode({ type: 'query', id: 1, questions: [{ name, type: 'A' }] })
}

test('a TCP client that half-closes after its query gets the response, even during startup', async () => {
  const zoneReady = deferred<DnsZoneData>()
  const starting = await openDns(scope, { host: '127.0.0.1', port: 0 }, zoneReady.promise)
  const socket = connect(splitAddress(starting.address)?.port ?? 0, '127.0.0.1')
  const closed = once(socket, 'close')
  const query = encodeQuery('n1.node.murmur.internal')
  await once(socket.resume().end(Buffer.concat([Uint8Array.of(0, query.length), query])), 'finish')
  // A round trip to the other server gives this one time to see the half-close.
  await resolver.resolve4('n1.node.murmur.internal')
  zoneReady.resolve(zoneData)
  await closed
  expect(socket.bytesRead).toBeGreaterThan(query.length)
})

test('a query during startup waits until the names are known', async () => {
  const zoneReady = deferred<DnsZoneData>()
  const starting = await openDns(scope, { host: '127.0.0.1', port: 0 }, zoneReady.promise)
  const client = createSocket('udp4')
  const firstResponse = new Promise<Buffer>((resolve) => client.once('message', resolve))
  client.send(
    encodeQuery('n1.node.murmur.internal'),
    splitAddress(starting.address)?.port,
    '127.0.0.1',
  )
  // A round trip to the other server gives this one time to receive the query.
  await resolver.resolve4('n1.node.murmur.internal')
  zoneReady.resolve(zoneData)
  expect(decode(await firstResponse).answers).toMatchObject([{ data: '10.0.0.1' }])
  client.close()
})

test('malformed queries are ignored and do not affect valid ones', async () => {
  const valid = encodeQuery('n1.node.murmur.internal')
  const wrongQuestionCount = Buffer.from(valid)
  const invalidUtf8 = Buffer.from(valid)
  const dotInLabel = Buffer.from(valid)
  wrongQuestionCount.writeUInt16BE(65_535, 4)
  invalidUtf8.fill(0xff, 13, 15)
  dotInLabel.write('.', 14)
  const client = createSocket('udp4')
  const responses: Buffer[] = []
  client.on('message', (response) => responses.push(response))
  const oversized = Buffer.concat([valid, Buffer.alloc(9000)])
  for (const malformed of [
    Buffer.alloc(0),
    Buffer.alloc(5),
    valid.subarray(0, 20),
    wrongQuestionCount,
    invalidUtf8,
    dotInLabel,
    oversized,
  ])
    client.send(malformed, port, '127.0.0.1')
  client.send(valid, port, '127.0.0.1')
  await until(() => responses.length > 0)
  expect(await resolver.resolve4('n1.node.murmur.internal')).toEqual(['10.0.0.1'])
  expect(responses).toHaveLength(1)
  client.close()
})

test('TCP queries may be fragmented and pipelined, and close ends the connection', async () => {
  const serverScope = scope.child()
  const closing = await openDns(
    serverScope,
    { host: '127.0.0.1', port: 0 },
    Promise.resolve(zoneData),
  )
  const socket = connect(splitAddress(closing.address)?.port ?? 0, '127.0.0.1')
  const query = encodeQuery('n1.node.murmur.internal')
  const size = Buffer.alloc(2)
  size.writeUInt16BE(query.length)
  const twoQueries = Buffer.concat([size, query, size, query])
  let receivedBytes = 0
  socket.on('data', (chunk) => (receivedBytes += chunk.length))
  socket.write(twoQueries.subarray(0, 7))
  await once(socket, 'connect')
  socket.write(twoQueries.subarray(7))
  // Each response has a length prefix, the query, and one A record with a compressed name.
  const expected = 2 * (2 + query.length + 2 + 10 + 4)
  await until(() => receivedBytes === expected)
  await Promise.all([once(socket, 'close'), serverScope.close()])
})
