import { expect, test } from '@jest/globals'
import { forwardToOwner } from '../../../src/features/sharding/agent/forwarding.ts'

test('an abort ends the retries of a request', async () => {
  const controller = new AbortController()
  let now = 0
  let sent = 0
  const route: Parameters<typeof forwardToOwner>[0] = {
    now: () => now,
    findOwner: () => 'owner',
    send() {
      sent++
      now += 1000
      controller.abort('enough')
      return Promise.resolve({ kind: 'unsure' })
    },
    backOff: () => Promise.resolve(),
  }
  const options = { repeatable: true, signal: controller.signal }
  await expect(forwardToOwner(route, options)).rejects.toBe('enough')
  expect(sent).toBe(1)
})
