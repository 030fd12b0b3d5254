/** Tests the gossip sockets on the IPv6 loopback address, which many containers lack. */
import { afterEach, expect, test } from '@jest/globals'
import { networkInterfaces } from 'node:os'
import { until } from '../../harness/until.ts'
import { closePeers, startPeer } from './peers.ts'

const addresses = Object.values(networkInterfaces()).flat()
const testWithIpv6 = addresses.some((each) => each?.address === '::1') ? test : test.skip

afterEach(closePeers)

testWithIpv6('UDP and TCP share one port number on ::1', async () => {
  const a = await startPeer('::1')
  const b = await startPeer('::1')
  a.datagrams.send(b.address, Buffer.from('hello'))
  await until(() => b.received.includes('datagram hello'))
  expect(b.senders).toEqual([a.address])
  a.streams.send(b.address, Buffer.from('framed'))
  await until(() => b.received.includes('framed'))
})
