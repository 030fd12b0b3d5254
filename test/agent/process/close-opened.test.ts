/** Tests the cleanup after a failed startup. */
import { expect, test } from '@jest/globals'
import { undoStartupSteps } from '../../../src/agent/process/close-opened.js'

test('undoStartupSteps closes in reverse order and continues after a failure', async () => {
  const [closed, warnings]: [string[], string[]] = [[], []]
  const steps = [
    () => void closed.push('sockets'),
    () => Promise.reject(new Error('the disk is gone')),
    () => void closed.push('rows'),
  ]
  await undoStartupSteps(steps, (text) => warnings.push(text))
  expect(closed).toEqual(['rows', 'sockets'])
  expect(warnings).toEqual([expect.stringContaining('the disk is gone')])
  expect(steps).toHaveLength(3)
})
