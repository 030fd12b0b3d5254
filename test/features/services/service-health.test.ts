/** Tests how check results become a check's status, and problems become a service's state. */
import { expect, test } from '@jest/globals'
import type { CheckStatus } from '../../../src/reports/metadata/service-health-metadata.ts'
import { CheckState } from '../../../src/features/services/agent/check-state.ts'
import {
  DEFAULT_CHECK_POLICY,
  listChecks,
  type CheckPolicy,
} from '../../../src/features/services/agent/registration.ts'
import { ServiceHealth } from '../../../src/features/services/agent/service-health.ts'

const SECOND = 1000
const STATUSES: Readonly<Record<string, CheckStatus>> = {
  p: 'passing',
  w: 'warning',
  c: 'critical',
}

/** Records a result for each letter, and returns the first letter of each resulting status. */
function recordResults(policy: Partial<CheckPolicy>, results: string): string {
  const state = new CheckState({ ...DEFAULT_CHECK_POLICY, ...policy }, 0)
  return results.replace(/./g, (letter) => {
    state.record({ status: STATUSES[letter] ?? 'critical', output: '' }, 0)
    return state.status.charAt(0)
  })
}

test.each([
  { policy: {}, results: 'pcwp', statuses: 'pcwp' },
  { policy: { successesBeforePassing: 3 }, results: 'pcppcppp', statuses: 'pccccccp' },
  {
    policy: { failuresBeforeWarning: 2, failuresBeforeCritical: 3 },
    results: 'cpcpcccc',
    statuses: 'cppppwcc',
  },
])(
  'with $policy, the results $results give the statuses $statuses',
  ({ policy, results, statuses }) => {
    expect(recordResults(policy, results)).toBe(statuses)
  },
)

test('an http= check fails only after two consecutive failures', () => {
  const [policy = {}] = listChecks({ name: 'web', port: 80, http: '/' }, '127.0.0.1')
  expect(recordResults(policy, 'cpcpccp')).toBe('cppppcp')
})

test('a check expires only after it has been critical without interruption', () => {
  const state = new CheckState({ ...DEFAULT_CHECK_POLICY, deregisterAfterMs: 60 * SECOND }, 0)
  state.record({ status: 'warning', output: '' }, 50 * SECOND)
  state.record({ status: 'critical', output: '' }, 70 * SECOND)
  state.record({ status: 'critical', output: '' }, 100 * SECOND)
  expect([state.isExpired(130 * SECOND), state.isExpired(131 * SECOND)]).toEqual([false, true])
})

test('a service with a problem is starting until it has been up, and failing afterwards', () => {
  const health = new ServiceHealth()
  health.update('503', 0)
  expect(health.observeStatus(0)).toEqual({ state: 'starting', reason: '503' })
  health.update(undefined, 10)
  expect(health.observeStatus(10)).toEqual({ state: 'up', reason: '' })
  health.update('500', 20)
  expect(health.observeStatus(20)).toEqual({ state: 'failing', reason: '500' })
})

test('a flapping service is held down with backoff', () => {
  const health = new ServiceHealth()
  let changes = 0
  let last = ''
  // For 15 minutes the service alternates between one second up and one second down.
  for (let now = 0; now < 900 * SECOND; now += 100) {
    health.update(now % (2 * SECOND) < SECOND ? undefined : 'closed', now)
    const { state } = health.observeStatus(now)
    if (state !== last) changes++
    last = state
  }
  expect(changes).toBeLessThan(10)
  // Once stable, the service is up again after a minute.
  health.update(undefined, 900 * SECOND)
  expect(health.observeStatus(900 * SECOND).state).toBe('failing')
  expect(health.observeStatus(961 * SECOND).state).toBe('up')
  // After a long stable period the backoff is reset.
  health.update('closed', 3000 * SECOND)
  health.update(undefined, 3001 * SECOND)
  expect(health.observeStatus(3001 * SECOND).state).toBe('up')
})

test('the flapping backoff also decays while the service is stopped', () => {
  const health = new ServiceHealth()
  for (let second = 0; second < 20; second++)
    health.update(second % 2 === 0 ? undefined : 'closed', second * SECOND)
  health.update(undefined, 3600 * SECOND)
  expect(health.observeStatus(3600 * SECOND).state).toBe('up')
})
