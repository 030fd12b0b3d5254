/** The finding of a restarted node that serves no rows. */
import { expect, jest, test } from '@jest/globals'
import { watchDiskConfirmation } from '../../../src/agent/health/disk-confirmation.ts'
import { Scope } from '../../../src/agent/system/scope.ts'
import type { Finding } from '../../../src/reports/finding.ts'
import type { ReplicaState } from '../../../src/reports/replica-state.ts'

test('rows.unconfirmed is reported only after a delay, and cleared once the disk is confirmed', async () => {
  jest.useFakeTimers()
  const after = (delay: number, callback: () => void): (() => void) => {
    const timer = setTimeout(callback, delay)
    return () => clearTimeout(timer)
  }
  const errors: unknown[] = []
  const scope = new Scope({ now: () => Date.now(), after }, (error) => errors.push(error))
  const node: { replicaState: ReplicaState } = { replicaState: 'unconfirmed' }
  const codes = new Set<string>()
  watchDiskConfirmation(scope, node, {
    report: ({ code }: Finding) => void codes.add(code),
    clear: (code) => void codes.delete(code),
  })

  jest.advanceTimersByTime(5000)
  expect([...codes]).toEqual([])
  jest.advanceTimersByTime(10_000)
  expect([...codes]).toEqual(['rows.unconfirmed'])
  node.replicaState = 'serving'
  jest.advanceTimersByTime(1000)
  expect([...codes, ...errors]).toEqual([])

  jest.useRealTimers()
  await scope.close()
})
