/**
 * Tests `murmur on --once` in virtual time, on two hosts that receive more events than they process
 * concurrently.
 */
import { afterEach, expect, jest, test } from '@jest/globals'
import { CommandFailure } from '../../../../src/cli/failure.ts'
import type {
  AgentLock,
  LockCommandRequest,
} from '../../../../src/features/locks/cli/acquire-lock.ts'
import { OncePerClusterRunner } from '../../../../src/features/locks/cli/on.ts'
import { parseDisplayEvent } from '../../../../src/cli/layout/event-text.ts'
import { assertDefined } from '../../../../src/base/assert.ts'
import { abortableSleep } from '../../../../src/client/when-aborted.ts'
import { FakeContext, makeHostId } from '../../../cli/fake-context.ts'

const EVENT_COUNT = 300
const RETRY_INTERVAL_MS = 10_000
const RELEASE_LATENCY_MS = 5

afterEach(() => void jest.useRealTimers())

test('on --once runs the command exactly once per event of a burst', async () => {
  jest.useFakeTimers()
  const held = new Set<string>()
  const acquire = async ({ name, wait = 0 }: LockCommandRequest): Promise<AgentLock> => {
    for (let remainingMs = wait; held.has(name); remainingMs -= RETRY_INTERVAL_MS) {
      if (remainingMs <= 0) throw Object.assign(new CommandFailure('held'), { code: 'lock.held' })
      await abortableSleep(RETRY_INTERVAL_MS, undefined)
    }
    held.add(name)
    const release = (): Promise<void> => {
      held.delete(name)
      return abortableSleep(RELEASE_LATENCY_MS, undefined)
    }
    return { held: { release } } as unknown as AgentLock
  }
  const runs: string[] = []
  const runSubscriber = async (): Promise<void> => {
    const runner = new OncePerClusterRunner('', new FakeContext(), {
      acquire,
      runGuarded: (_, { input = '' }) => {
        runs.push(input)
        return Promise.resolve(0)
      },
    })
    for (let generation = 0; generation < EVENT_COUNT; generation++) {
      const head = { time: '2026-03-01T12:00:00.000Z', level: 'warn', agent: 'n1' }
      const input = JSON.stringify({
        ...head,
        event: 'member.down',
        hostId: makeHostId('2'),
        generation,
      })
      const event = assertDefined(parseDisplayEvent(input), 'an event')
      await runner.handle({ event, job: { command: ['true'], env: {}, input } })
    }
  }
  const hosts = [runSubscriber(), runSubscriber()]
  await jest.runAllTimersAsync()
  await Promise.all(hosts)
  expect([runs.length, new Set(runs).size]).toEqual([EVENT_COUNT, EVENT_COUNT])
})
