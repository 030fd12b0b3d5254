import { expect, test } from '@jest/globals'
import { configurationOf } from '../../../src/agent/configuration/configuration.ts'
import { PredecessorWait } from '../../../src/agent/joining/predecessor.ts'

test('an abort ends the wait for a predecessor', async () => {
  const controller = new AbortController()
  const abort = (): void => controller.abort('enough')
  const wait = new PredecessorWait(configurationOf({ new: true }), abort, controller.signal)
  await expect(wait.pauseForDirectory('missing')).rejects.toBe('enough')
})
