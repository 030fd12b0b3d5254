/**
 * Tests the rack-by-rack rollout against a model of Kubernetes. cases.sh tests the same with real
 * Kubernetes.
 */
import { expect, test } from '@jest/globals'
import { pauseRollout, rollOutByRack, type Rack } from '../../deploy/helm/turns.mjs'
import { errorMessage } from '../../src/base/error-details.js'

/**
 * Simulates a rollout over racks of two pods. Each time the rollout sleeps, the model updates every
 * rack whose partition is 0. Returns the order in which racks started, and the outcome. In 'bc a
 * done', b and c started together; 'waits' means that the rollout never finished.
 *
 * @param ready number of ready pods in each rack before the rollout
 * @param stuck racks whose new pods never become ready, one letter each
 * @param hasReserve whether the cluster can tolerate another failure
 */
async function simulateRollout(ready: Record<string, number>, stuck: string, hasReserve = false) {
  const all = Object.entries(ready).map(([name, count]): Rack => {
    return { name, wanted: 2, ready: count, isNew: false, isSeen: true, partition: 0 }
  })
  const started: string[] = []
  const racks = {
    read: () => Promise.resolve(structuredClone(all)),
    set: (name: string, partition: number) =>
      Promise.resolve(Object.assign(all.find((rack) => rack.name === name) ?? {}, { partition })),
  }
  let pauses = 0
  const pause = (): Promise<void> => {
    const free = all.filter(({ partition, isNew }) => partition === 0 && !isNew)
    const newlyStarted = free
      .map(({ name }) => name)
      .filter((name) => !started.join().includes(name))
    if (newlyStarted.length > 0) started.push(newlyStarted.join(''))
    for (const rack of free)
      if (stuck.includes(rack.name)) rack.ready = Math.min(rack.ready, 1)
      else Object.assign(rack, { isNew: true, ready: 2 })
    return ++pauses < 500 ? Promise.resolve() : Promise.reject(new Error('waits'))
  }
  await pauseRollout(racks)
  const end = await rollOutByRack(racks, {
    pause,
    hasReserve: () => hasReserve,
    say: () => undefined,
  }).then(
    () => 'done',
    (error: unknown) => errorMessage(error),
  )
  return [...started, end].join(' ')
}

test.each<[string, Parameters<typeof simulateRollout>, string]>([
  ['racks are updated one after another', [{ a: 2, b: 2, c: 2 }, ''], 'a b c done'],
  ['a pod that fails to start halts the rollout', [{ a: 2, b: 2, c: 2 }, 'abc', true], 'a waits'],
  [
    'a pod that fails in the last rack prevents completion',
    [{ a: 2, b: 2 }, 'b', true],
    'a b waits',
  ],
  ['a rack with a missing pod goes first', [{ a: 2, b: 1, c: 2 }, ''], 'b a c done'],
  ['racks without a ready pod begin together', [{ a: 2, b: 0, c: 0 }, ''], 'bc a done'],
  [
    'a lost zone is skipped if the cluster can tolerate another failure',
    [{ a: 2, b: 2, c: 0 }, 'c', true],
    'c a b done',
  ],
  [
    'a lost zone blocks if the cluster cannot tolerate another failure',
    [{ a: 2, b: 2, c: 0 }, 'c'],
    'c waits',
  ],
])('rollout: %s', async (_, input, expectedOrder) => {
  expect(await simulateRollout(...input)).toBe(expectedOrder)
})
