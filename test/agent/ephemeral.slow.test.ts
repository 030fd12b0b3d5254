/** Tests ephemeral (diskless) agents from the application's point of view. */
import { expect, test } from '@jest/globals'
import type { Host } from '../../src/agent/feature.ts'
import { until } from '../harness/until.ts'
import { setUpAgentCleanup, startAgent } from '../features/locks/ring.ts'

setUpAgentCleanup()

test('an ephemeral agent is joined and ready only once it is a ring member', async () => {
  const settings = { ephemeral: true, expect: 3 }
  const a = await startAgent('a', settings)
  const b = await startAgent('b', settings)
  const epochs = Promise.all(
    [a, b].map(async (agent) => {
      await agent.joined
      return agent.node.status(agent.now()).epoch
    }),
  )
  await until(() => b.node.view(b.now()).members.length === 2)
  const readiness = await fetch(`http://${b.api}/readyz`)
  expect(await readiness.json()).toMatchObject({ reasons: [{ code: 'ring.joining' }] })
  await startAgent('c', settings)
  expect(await epochs).not.toContain(null)
  const late = await startAgent('d', { ephemeral: true })
  await late.joined
  expect(late.node.status(late.now()).epoch).toBeGreaterThan(1)
  expect((await fetch(`http://${late.api}/readyz`)).status).toBe(200)
})

test('a removed ephemeral agent rejoins with a new host ID and owns shards again', async () => {
  // A ring bootstrapped by agents with disks grants locks immediately.
  const bootstrapSettings = { expect: 2, minDowntime: 0 }
  const n1 = await startAgent('n1', bootstrapSettings)
  await startAgent('n2', bootstrapSettings)
  await until(() => n1.node.status(n1.now()).epoch !== null)
  // A short lease, because the shards of the previous host ID move only once it expires.
  const ephemeral = await startAgent('copy', { ephemeral: true, lockTtl: 2000 })
  const rooms = await ephemeral.share('rooms', { parts: 2, answer: (_part, _key, bytes) => bytes })
  await until(() => rooms.own.length === 2)
  const previousHostId = ephemeral.hostId
  // No request of an operator bans a member that is up.
  const host = n1 as unknown as Host
  host.submitCommand({ kind: 'ban', hostId: previousHostId, as: 'removed' })
  await until(() => ephemeral.hostId !== previousHostId)
  await until(() => rooms.owner('lobby')?.hostId === ephemeral.hostId && rooms.own.length === 2)
  expect(await rooms.ask('lobby', Uint8Array.of(7))).toEqual(Uint8Array.of(7))
})
