/** Tests the health state machine of one service. */
import { expect, test } from '@jest/globals'
import { ServiceHealth } from '../../../src/features/services/agent/service-health.js'

const SECOND = 1000

test('a service is starting until its first check passes, and failing after two failed checks', () => {
  const health = new ServiceHealth(['http'])
  expect(health.observeStatus(0).state).toBe('starting')
  health.setPortState(true, '', 0)
  expect(health.observeStatus(0)).toEqual({
    state: 'starting',
    words: 'first health check in progress',
  })
  health.recordCheck('http', true, '200', 10)
  expect(health.observeStatus(10)).toEqual({ state: 'up', words: '' })
  health.recordCheck('http', false, '500', 20)
  expect(health.observeStatus(20).state).toBe('up')
  health.recordCheck('http', false, '500 again', 30)
  expect(health.observeStatus(30)).toEqual({ state: 'failing', words: '500 again' })
  health.recordCheck('http', true, '200', 40)
  expect(health.observeStatus(40).state).toBe('up')
})

test('a service whose port closed must pass its check again', () => {
  const health = new ServiceHealth(['http'])
  health.setPortState(true, '', 0)
  health.recordCheck('http', true, '', 0)
  expect(health.observeStatus(0).state).toBe('up')
  health.setPortState(false, 'nobody listens', 10)
  expect(health.observeStatus(10)).toEqual({ state: 'failing', words: 'nobody listens' })
  health.setPortState(true, '', 20)
  expect(health.observeStatus(20).state).toBe('failing')
})

test('a draining service stays draining until a new process listens on its port', () => {
  const health = new ServiceHealth([])
  health.setPortState(true, '', 0)
  health.setDraining(true)
  expect(health.observeStatus(0).state).toBe('draining')
  health.setPortState(false, 'nobody listens', 10)
  expect(health.observeStatus(10).state).toBe('draining')
  health.setPortState(true, '', 20)
  expect(health.observeStatus(20).state).toBe('up')
})

test('a flapping service is held down with backoff', () => {
  const health = new ServiceHealth([])
  let changes = 0
  let last = ''
  // For 15 minutes the service alternates between one second up and one second down.
  for (let now = 0; now < 900 * SECOND; now += 100) {
    health.setPortState(now % (2 * SECOND) < SECOND, 'nobody listens', now)
    const { state } = health.observeStatus(now)
    if (state !== last) changes++
    last = state
  }
  expect(changes).toBeLessThan(10)
  // Once stable, the service is up again after a minute.
  health.setPortState(true, '', 900 * SECOND)
  expect(health.observeStatus(900 * SECOND).state).toBe('failing')
  expect(health.observeStatus(961 * SECOND).state).toBe('up')
  // After a long stable period the backoff is reset.
  health.setPortState(false, '', 3000 * SECOND)
  health.setPortState(true, '', 3001 * SECOND)
  expect(health.observeStatus(3001 * SECOND).state).toBe('up')
})

test('all checks must pass, and an HTTP check does not override a self-reported failure', () => {
  const health = new ServiceHealth(['http', 'own'])
  health.setPortState(true, '', 0)
  health.recordCheck('http', true, '200', 0)
  expect(health.observeStatus(0).state).toBe('starting')
  health.recordCheck('own', true, '', 0)
  expect(health.observeStatus(0).state).toBe('up')
  health.recordCheck('own', false, 'no disk', 10)
  health.recordCheck('http', true, '200', 20)
  expect(health.observeStatus(20)).toEqual({ state: 'failing', words: 'no disk' })
  health.recordCheck('own', true, '', 30)
  expect(health.observeStatus(30).state).toBe('up')
})

test('a heartbeat does not end draining', () => {
  const health = new ServiceHealth(['own'])
  health.setPortState(true, '', 0)
  health.setDraining(true)
  health.recordCheck('own', true, '', 10)
  expect(health.observeStatus(10).state).toBe('draining')
  health.setDraining(false)
  expect(health.observeStatus(20).state).toBe('up')
})

test('a new process on the same port ends draining and is checked again', () => {
  const health = new ServiceHealth(['http'])
  health.setPortState(true, '', 0)
  health.recordCheck('http', true, '', 0)
  health.setDraining(true)
  health.handleRestart(10)
  expect(health.observeStatus(10)).toMatchObject({
    state: 'starting',
    words: 'first health check in progress',
  })
  health.recordCheck('http', true, '', 20)
  expect(health.observeStatus(20).state).toBe('up')
})

test('the flapping backoff also decays while the service is stopped', () => {
  const health = new ServiceHealth([])
  for (let second = 0; second < 20; second++)
    health.setPortState(second % 2 === 0, '', second * SECOND)
  health.setPortState(true, '', 3600 * SECOND)
  expect(health.observeStatus(3600 * SECOND).state).toBe('up')
})
