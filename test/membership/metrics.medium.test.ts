/** Tests what a gossip-only member shows of its failure detector, on real sockets. */
import { expect, test } from '@jest/globals'
import { Registry as SuccessorRegistry } from '@prometheus-io/client'
import { Gauge, Registry, type OpenMetricsContentType } from 'prom-client'
import { assert } from '../../src/base/assert.ts'
import { Driver } from '../../src/agent/driver.ts'
import { setUpAgentFixture } from '../agent/agent-fixture.ts'
import { until } from '../harness/until.ts'
import { listNames, setUpMembershipFixture } from './fixture.ts'

const { start: startAgent } = setUpAgentFixture({ api: '127.0.0.1:0' })
const startMember = setUpMembershipFixture()

function readValue(text: string, series: string): number {
  return Number(
    text
      .split('\n')
      .find((line) => line.startsWith(`${series} `))
      ?.split(' ')
      .at(-1),
  )
}

test('a silent peer is suspected with a rising phi, and stays in the ring without an event', async () => {
  // The pause keeps the peer a suspect for the whole test.
  const a = await startMember('a', { gossip: { phiAcceptablePause: 60_000 } })
  const b = await startMember('b', { seeds: [a.address] })
  await startMember('c', { seeds: [a.address], gossip: { phiAcceptablePause: 60_000 } })
  const { id } = b.membership.self
  await until(() => listNames(a).length === 3 && a.membership.liveness(id)?.phi === 0)
  const registry = new Registry()
  await a.membership.registerMetrics(registry)
  const ring = a.membership.ring()
  const { hash } = ring
  let updates = 0
  a.membership.on('update', () => updates++)

  // Its sockets stay open, as in a process that hangs.
  const driver: unknown = Reflect.get(b.membership, 'driver')
  assert(driver instanceof Driver, 'a membership has a driver')
  driver.stop()
  await until(() => a.membership.liveness(b.membership.self)?.suspected === true)
  const phi = a.membership.liveness(id)?.phi ?? NaN
  await until(() => (a.membership.liveness(id)?.phi ?? NaN) > phi)
  const text = await registry.metrics()
  expect(readValue(text, `murmur_member_phi{node="b",host_id="${id}"}`)).toBeGreaterThan(phi)
  expect(readValue(text, 'murmur_members{liveness="suspect"}')).toBeGreaterThanOrEqual(1)
  expect([ring.hash, updates]).toEqual([hash, 0])

  expect(a.membership.liveness(a.membership.self)).toEqual({ suspected: false, phi: null })
  expect(a.membership.liveness('unknown')).toBeUndefined()
  a.membership.stop()
  expect(a.membership.liveness(id)).toBeUndefined()
})

test('registries of both libraries and formats show the metrics until the member stops', async () => {
  const a = await startMember('a')
  const openMetrics = new Registry<OpenMetricsContentType>()
  openMetrics.setContentType(Registry.OPENMETRICS_CONTENT_TYPE)
  const registries = [new Registry(), new SuccessorRegistry(), openMetrics]
  for (const registry of registries) await a.membership.registerMetrics(registry)
  await startMember('stranger', { seeds: [a.address], key: Buffer.alloc(32, 1) })
  await until(() => a.warningCodes.includes('traffic.rejected'))
  for (const registry of registries) {
    registry.resetMetrics()
    const text = await registry.metrics()
    expect(readValue(text, 'murmur_members{liveness="up"}')).toBe(1)
    expect(readValue(text, 'murmur_gossip_verdicts_down_total')).toBe(0)
    expect(readValue(text, 'murmur_datagrams_received_total')).toBeGreaterThan(0)
    expect(text).toMatch(/^murmur_datagrams_refused_\w+_total [1-9]/m)
  }
  a.membership.stop()
  expect(registries.flatMap((registry): unknown[] => registry.getMetricsAsArray())).toEqual([])
  await expect(a.membership.registerMetrics(openMetrics)).rejects.toMatchObject({
    code: 'member.stopped',
  })
})

test('a registry takes one agent or member, and a refusal adds nothing', async () => {
  const agent = await startAgent('agent')
  const { membership } = await startMember('a')
  const ofAgent = new Registry()
  const ofMember = new Registry()
  const own = new Registry()
  await agent.registerMetrics(ofAgent)
  await membership.registerMetrics(ofMember)
  own.registerMetric(new Gauge({ name: 'murmur_health_score', help: 'own', registers: [] }))
  const countMetrics = () => [ofAgent, ofMember, own].map((each) => each.getMetricsAsArray().length)
  const before = countMetrics()
  await expect(agent.registerMetrics(ofMember)).rejects.toThrow()
  for (const registry of [ofAgent, ofMember, own])
    await expect(membership.registerMetrics(registry)).rejects.toMatchObject({
      code: 'metrics.taken',
    })
  expect(countMetrics()).toEqual(before)
})
