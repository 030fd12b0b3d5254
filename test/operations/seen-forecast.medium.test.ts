/** A request that names its preview's forecast does what that preview showed, or nothing. */
import { expect, test } from '@jest/globals'
import * as v from 'valibot'
import { serveChange } from '../../src/agent/api/changes.ts'
import type { HttpResponse } from '../../src/agent/api/http-response.ts'
import { acceptedSchema, changeSchemas } from '../../src/client/api/change-schemas.ts'
import type { NamedChange } from '../../src/operations/request.ts'
import { AssembledCluster } from '../agent/assembled-cluster.ts'

const OUTDATED = { status: 409, body: { error: { code: 'change.outdated' } } }
const leave = (node: string) => ({ kind: 'leave', node, force: false }) as const

async function createRing() {
  const cluster = await AssembledCluster.form(5)
  const { world } = cluster
  const send = async (request: NamedChange, at = 'n1'): Promise<HttpResponse | undefined> => {
    const agent = cluster.agent(at)
    let response: HttpResponse | undefined
    void agent.call(() => serveChange(request, agent.sources)).then((each) => (response = each))
    await cluster.waitFor(() => response !== undefined)
    return response
  }
  const preview = async (request: NamedChange, at = 'n1') =>
    v.parse(changeSchemas.preview, (await send({ ...request, dry: true }, at))?.body)
  const crash = async (name: string): Promise<void> => {
    world.crash(world.host(name))
    await cluster.waitFor(() => cluster.member(name).liveness === 'down')
  }
  const listPending = () => cluster.agent('n1').sources.ring().pendingRequests
  await send({ kind: 'create', keyspace: 'shop', replication: { dc1: 3 } })
  await world.runAsync(5000)
  return { cluster, world, send, preview, crash, listPending }
}

test('in a healthy cluster, a forecast holds later and at another agent', async () => {
  const { world, send, preview } = await createRing()
  const requests: NamedChange[] = [
    { kind: 'reweight', node: 'n2', weight: 2 },
    leave('n5'),
    { kind: 'alter', keyspace: 'shop', replication: { dc1: 2 } },
    { kind: 'leave', nodes: ['n3', 'n4'], force: false, ifNeeded: true },
    { kind: 'configure', name: 'app.color', value: 'blue' },
    { kind: 'create', keyspace: 'logs', replication: { dc1: 1 } },
    { kind: 'drop', keyspace: 'shop' },
  ]
  for (const request of requests) {
    const { verdict, digest, forecast, warnings } = await preview(request, 'n2')
    expect({ verdict, forecast, warnings }).toEqual({
      verdict: 'done',
      forecast: expect.any(String),
    })
    await world.runAsync(2000)
    const response = await send({ ...request, ifRecord: digest, ifForecast: forecast })
    expect(response).toMatchObject({ status: 202 })
    await world.runAsync(15_000)
  }
})

test.each<NamedChange>([
  leave('n5'),
  { kind: 'leave', nodes: ['n5'], force: false, ifNeeded: true },
  { kind: 'alter', keyspace: 'shop', replication: { dc1: 5 } },
])('after a death, only the new forecast is accepted: %j', async (request) => {
  const { send, preview, crash, listPending } = await createRing()
  const before = await preview(request)
  await crash('n3')
  const after = await preview(request)
  expect([before.verdict, after.verdict, after.digest]).toEqual(['done', 'waits', before.digest])
  expect(await send({ ...request, ifForecast: before.forecast })).toMatchObject(OUTDATED)
  expect(listPending()).toEqual([])
  expect(await send({ ...request, ifForecast: after.forecast })).toMatchObject({ status: 202 })
})

test('a request is refused if another one has changed its predicted ring, at the same record', async () => {
  const { world, send, preview } = await createRing()
  await send({ kind: 'configure', name: 'batchWindow', value: '1m' })
  await world.runAsync(5000)
  const before = await preview(leave('n5'))
  await send(leave('n4'))
  const after = await preview(leave('n5'))
  expect([after.verdict, after.digest, after.warnings]).toEqual(['done', before.digest, undefined])
  expect(await send({ ...leave('n5'), ifForecast: before.forecast })).toMatchObject(OUTDATED)
})

test('a preview names the request that follows it', async () => {
  const { cluster, send, preview, crash } = await createRing()
  const ifRecord = (await preview(leave('n5'))).digest
  await crash('n3')
  const { ids = [] } = v.parse(acceptedSchema, (await send({ ...leave('n5'), ifRecord }))?.body)
  const removal = { kind: 'remove', nodes: ['n3'], acceptDataLoss: false } as const
  expect(await preview(removal)).toMatchObject({
    verdict: 'done',
    warnings: [{ code: 'request-pending', id: ids[0] }],
  })
  await send(removal)
  await cluster.waitFor(() => cluster.agent('n1').node.record?.record.members.length === 3)
})
