/**
 * Tests the rack-by-rack rollout against a model of Kubernetes. cases.sh tests the same with real
 * Kubernetes.
 */
import { expect, test } from '@jest/globals'
import { ApiUnavailable, ApiUnreachable, withRetries } from '../../deploy/helm/turns.mjs'
import { RolloutEnded, awaitRolloutJob, pauseRollout } from '../../deploy/helm/turns.mjs'
import { rollOutByRack, type JobState, type Rack } from '../../deploy/helm/turns.mjs'
import { assertDefined } from '../../src/base/assert.ts'
import { errorMessage } from '../../src/base/text/error-details.ts'

/** The pods after each upgrade. */
const PODS = ['a-0', 'a-1', 'b-0', 'b-1', 'c-0', 'c-1']
const OUTAGE_CALLS = 100

/**
 * Simulates a rollout over racks of two pods. Each time the rollout sleeps, the model updates every
 * rack whose partition is 0. Returns the order in which racks started, and the outcome. In 'bc a
 * done', b and c started together; 'waits' means that the rollout never finished.
 */
async function simulateRollout({
  ready,
  stuck = '',
  toleratesAnotherFailure = false,
  supersededAt = Infinity,
  pausedBefore = '',
  outageAt = Infinity,
}: RolloutSetup) {
  const rackStates = Object.entries(ready).map(([name, count]): Rack => {
    return {
      name,
      wanted: 2,
      ready: count,
      isNew: false,
      isSeen: true,
      revision: 1,
      partition: pausedBefore.includes(name) ? 2 : 0,
    }
  })
  const started: string[] = []
  const racks = {
    read: () => Promise.resolve(structuredClone(rackStates)),
    set: (name: string, partition: number) =>
      Promise.resolve(
        Object.assign(rackStates.find((rack) => rack.name === name) ?? {}, { partition }),
      ),
  }
  let pauses = 0
  const pause = (): Promise<void> => {
    const updatable = rackStates.filter(({ partition, isNew }) => partition === 0 && !isNew)
    const newlyStarted = updatable
      .map(({ name }) => name)
      .filter((name) => !started.join().includes(name))
    if (newlyStarted.length > 0) started.push(newlyStarted.join(''))
    for (const rack of updatable)
      if (stuck.includes(rack.name)) rack.ready = Math.min(rack.ready, 1)
      else Object.assign(rack, { isNew: true, ready: 2 })
    if (pauses === supersededAt) for (const rack of rackStates) Object.assign(rack, { revision: 2 })
    return ++pauses < 500 ? Promise.resolve() : Promise.reject(new Error('waits'))
  }
  const upgrade = async (): Promise<void> => {
    await pauseRollout(racks, PODS, () => undefined)
    const hasReserve = (): boolean => toleratesAnotherFailure
    const say = (): void => undefined
    let calls = 0
    // A call takes effect even if it fails, as when its response is lost.
    const failInOutage = <T>(result: T): T => {
      if (calls++ >= outageAt && calls <= outageAt + OUTAGE_CALLS) throw new ApiUnavailable()
      return result
    }
    const unreliable = {
      read: withRetries(() => racks.read().then(failInOutage), pause, say),
      set: withRetries(
        (name: string, partition: number) => racks.set(name, partition).then(failInOutage),
        pause,
        say,
      ),
    }
    await rollOutByRack(unreliable, {
      revision: 1,
      pause,
      hasReserve,
      say,
    })
    // Kubernetes also updates the racks that the Job does not wait for.
    await pause()
  }
  const outcome = await upgrade().then(
    () => 'done',
    (error: unknown) => (error instanceof RolloutEnded ? 'ended' : errorMessage(error)),
  )
  return [...started, outcome].join(' ')
}

interface RolloutSetup {
  /** The number of ready pods in each rack before the rollout. */
  readonly ready: Readonly<Record<string, number>>
  /** The racks whose new pods never become ready, one letter each. */
  readonly stuck?: string
  readonly toleratesAnotherFailure?: boolean
  /** The number of sleeps after which Helm applies a later revision. */
  readonly supersededAt?: number
  /** The racks that an earlier upgrade has left paused. */
  readonly pausedBefore?: string
  /** The call of the rollout from which the API server fails `OUTAGE_CALLS` times. */
  readonly outageAt?: number
}

test.each<[string, RolloutSetup, string]>([
  ['racks are updated one after another', { ready: { a: 2, b: 2, c: 2 } }, 'a b c done'],
  [
    'a pod that fails to start halts the rollout',
    { ready: { a: 2, b: 2, c: 2 }, stuck: 'abc', toleratesAnotherFailure: true },
    'a waits',
  ],
  [
    'a pod that fails in the last rack prevents completion',
    { ready: { a: 2, b: 2 }, stuck: 'b', toleratesAnotherFailure: true },
    'a b waits',
  ],
  ['a rack with a missing pod goes first', { ready: { a: 2, b: 1, c: 2 } }, 'b a c done'],
  ['a rack that is the only one to change is awaited', { ready: { a: 1 }, stuck: 'a' }, 'a waits'],
  ['racks without a ready pod begin together', { ready: { a: 2, b: 0, c: 0 } }, 'bc a done'],
  [
    'a lost zone is skipped if the cluster can tolerate another failure',
    { ready: { a: 2, b: 2, c: 0 }, stuck: 'c', toleratesAnotherFailure: true },
    'c a b done',
  ],
  [
    'a lost zone blocks if the cluster cannot tolerate another failure',
    { ready: { a: 2, b: 2, c: 0 }, stuck: 'c' },
    'c waits',
  ],
  [
    'a later revision ends the rollout, although the rack that it awaits is then ready',
    { ready: { a: 2, b: 1, c: 2 }, supersededAt: 0 },
    'b ended',
  ],
])('rollout: %s', async (_, input, expectedOrder) => {
  expect(await simulateRollout(input)).toBe(expectedOrder)
})

test('an outage of the API server at any call leaves no rack paused, and the racks take turns', async () => {
  for (let outageAt = 0; outageAt < 12; outageAt++) {
    const order = await simulateRollout({ ready: { a: 2, b: 2, c: 2 }, outageAt })
    expect({ outageAt, order }).toEqual({ outageAt, order: 'a b c done' })
  }
})

test.each<[string, Error[], number]>([
  ['is overloaded, and then unreachable', [new ApiUnavailable(), new ApiUnreachable()], 3],
  ['has never been reachable', [new ApiUnreachable(), new ApiUnreachable()], 1],
  ['rejects the request', [new ApiUnavailable(), new Error(), new ApiUnavailable()], 2],
])('a call to an API server that %s ends after the expected tries', async (_, errors, expected) => {
  let tries = 0
  const call = (): Promise<void> => {
    const error = errors[tries++]
    return error === undefined ? Promise.resolve() : Promise.reject(error)
  }
  const proceed = (): Promise<void> => Promise.resolve()
  await withRetries(call, proceed, () => undefined)().catch(proceed)
  expect(tries).toBe(expected)
})

test('an upgrade repairs any unready pods, and the intact racks then take turns', async () => {
  for (const pausedBefore of ['', 'abc'])
    for (let i = 0; i < 3 ** 3; i++) {
      const ready = { a: i % 3, b: Math.floor(i / 3) % 3, c: Math.floor(i / 9) }
      const list = (isIntact: boolean): string[] =>
        Object.entries(ready).flatMap(([name, count]) => ((count === 2) === isIntact ? name : []))
      const expected = [list(false).join(''), ...list(true), 'done'].join(' ').trim()
      const order = await simulateRollout({ ready, pausedBefore })
      expect({ ready, order }).toEqual({ ready, order: expected })
    }
})

test.each([
  ['a rack is paused if an earlier attempt has decommissioned its removed pod', 3, 2, 3],
  ['a rack that shrinks is released if a pod that it keeps is unready', 3, 1, 0],
  ['a rack that grows is paused', 1, 1, 1],
])('%s', async (_, wanted, ready, expectedPartition) => {
  const rack = { name: 'a', wanted, ready, isNew: true, isSeen: true, revision: 1, partition: 0 }
  const partitions: number[] = []
  const racks = {
    read: () => Promise.resolve([rack]),
    set: (_name: string, partition: number) => Promise.resolve(partitions.push(partition)),
  }
  await pauseRollout(racks, PODS, () => undefined)
  expect(partitions).toEqual([expectedPartition])
})

test('no rack is paused while nodes are decommissioned', async () => {
  const rack = {
    name: 'a',
    wanted: 2,
    ready: 2,
    isNew: true,
    isSeen: true,
    revision: 1,
    partition: 0,
  }
  const steps: string[] = []
  const racks = {
    read: () => Promise.resolve([rack]),
    set: () => Promise.resolve(steps.push('pause')),
  }
  await pauseRollout(racks, PODS, () => steps.push('decommission'))
  expect(steps).toEqual(['decommission', 'pause'])
})

test.each(['a', 'b', 'c', 'the action'])(
  'a pause that fails at %s restores the partitions of all racks',
  async (failsAt) => {
    const before = { a: 0, b: 2, c: 0 }
    const partitions = new Map(Object.entries(before))
    const failIfAt = (step: string): void => {
      if (step === failsAt) throw new Error(step)
    }
    const states = [...partitions].map(([name, partition]): Rack => {
      return { name, wanted: 2, ready: 2, isNew: true, isSeen: true, revision: 1, partition }
    })
    const racks = {
      read: () => Promise.resolve(states),
      // The update takes effect, but its response is lost.
      set: (name: string, partition: number) =>
        Promise.resolve(partitions.set(name, partition)).then(() => failIfAt(name)),
    }
    await expect(pauseRollout(racks, PODS, () => failIfAt('the action'))).rejects.toThrow(failsAt)
    expect(Object.fromEntries(partitions)).toEqual(before)
  },
)

test.each<[readonly JobState[], boolean | 'ended']>([
  [['running', 'running', 'complete'], true],
  [['running', 'failed'], 'ended'],
  [['running', 'absent'], 'ended'],
  [['complete'], false],
  [['failed'], false],
  [['absent'], false],
])('waiting for a rollout Job whose states are %j gives %s', async (states, expected) => {
  const remaining = [...states]
  const readState = () => Promise.resolve(assertDefined(remaining.shift(), 'a state'))
  const outcome = await awaitRolloutJob(readState, () => Promise.resolve()).catch(
    (error: unknown) => (error instanceof RolloutEnded ? 'ended' : error),
  )
  expect({ outcome, remaining }).toEqual({ outcome: expected, remaining: [] })
})
