/** Which rings a store follows. `go/store/ring_binding_test.go` reads the same cases. */
import { expect, test } from '@jest/globals'
import { readFileSync } from 'node:fs'
import { ClientError } from '../../src/client/client-error.ts'
import { LocalRows } from '../../src/store/local-rows.ts'
import { RingBinding, type AgentRing } from '../../src/store/ring-binding.ts'
import { systemRuntime } from '../../src/store/runtime.ts'
import { MemoryStorage } from './memory-storage.ts'

/** Each case starts one storage beside several agents in turn. */
const cases = JSON.parse(readFileSync('go/store/testdata/rings.json', 'utf8')) as {
  name: string
  agents: (AgentRing & { hostId: string; isForeign?: true; isBehind?: true })[]
}[]

const getCode = (error: unknown): unknown => (error instanceof ClientError ? error.code : error)

test.each(cases)('$name', async ({ agents }) => {
  const storage = new MemoryStorage()
  for (const { hostId, isForeign, isBehind, ...ring } of agents) {
    const binding = new RingBinding(new LocalRows(storage, systemRuntime), () =>
      Promise.resolve(hostId),
    )
    const outcome = await binding.check(ring).then(() => binding.save(hostId), getCode)
    expect([ring, outcome]).toEqual([ring, isForeign ? 'store.foreign' : isBehind && 'store.ahead'])
  }
})

test('a running store rejects an agent that falls behind, until it has caught up', async () => {
  const local = new LocalRows(new MemoryStorage(), systemRuntime)
  // Version 0.5.0 saved no epoch.
  await local.add('rings', 'a')
  const binding = new RingBinding(local, () => Promise.resolve('h1'))
  const outcomes = []
  for (const epoch of [5, 4, 5, 6])
    outcomes.push(await binding.check({ clusterId: 'a', generation: 0, epoch }).catch(getCode))
  expect(outcomes).toEqual([undefined, 'store.ahead', undefined, undefined])
})

test('after it has seen another ring, a store rejects every agent until it runs again', async () => {
  const binding = new RingBinding(new LocalRows(new MemoryStorage(), systemRuntime), () =>
    Promise.resolve('h1'),
  )
  const check = (clusterId: string | null) =>
    binding.check({ clusterId, generation: 0, epoch: 1 }).catch(getCode)
  await check('a')
  await binding.save('h1')
  expect(await check(null)).toBeUndefined()
  for (const clusterId of ['b', null, 'a']) expect(await check(clusterId)).toBe('store.foreign')
  binding.reset()
  expect(await check('a')).toBeUndefined()
})
