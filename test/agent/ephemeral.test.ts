/** Tests ephemeral (diskless) agents from the application's point of view. */
import { expect, test } from '@jest/globals'
import { until } from '../until.js'
import { clearAfterEach, startAgent } from './locks/ring.js'

clearAfterEach()

test('an ephemeral agent is joined and ready only once it is a ring member', async () => {
  const given = { ephemeral: true, expect: 3 }
  const [a, b] = [await startAgent('a', given), await startAgent('b', given)]
  const epochs = Promise.all(
    [a, b].map(async (agent) => {
      await agent.joined
      return agent.node.status(agent.now()).epoch
    }),
  )
  await until(() => b.node.view(b.now()).members.length === 2)
  const readiness = await fetch(`http://${b.api}/readyz`)
  expect(await readiness.json()).toMatchObject({ reasons: [{ code: 'ring.joining' }] })
  await startAgent('c', given)
  expect(await epochs).not.toContain(null)
  const late = await startAgent('d', { ephemeral: true })
  await late.joined
  expect(late.node.status(late.now()).epoch).toBeGreaterThan(1)
  expect((await fetch(`http://${late.api}/readyz`)).status).toBe(200)
})

test('a removed ephemeral agent rejoins with a new host ID and owns shards again', async () => {
  // A ring bootstrapped by agents with disks grants locks immediately.
  const founder = { expect: 2, silentFor: 0 }
  const n1 = await startAgent('n1', founder)
  await startAgent('n2', founder)
  await until(() => n1.node.status(n1.now()).epoch !== null)
  const copy = await startAgent('copy', { ephemeral: true })
  const rooms = await copy.share('rooms', { parts: 2, answer: (_part, _key, bytes) => bytes })
  await until(() => rooms.own.length === 2)
  const former = copy.hostId
  n1.command({ kind: 'ban', hostId: former, as: 'removed' })
  await until(() => copy.hostId !== former)
  await until(() => rooms.owner('lobby')?.hostId === copy.hostId && rooms.own.length === 2)
  expect(await rooms.ask('lobby', Uint8Array.of(7))).toEqual(Uint8Array.of(7))
})
