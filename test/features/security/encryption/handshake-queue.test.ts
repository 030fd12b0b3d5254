/** Tests the queue that limits TLS handshakes per event-loop tick. */
import { expect, test } from '@jest/globals'
import { HandshakeThrottle } from '../../../../src/features/security/encryption/tunnels.js'

test('a burst of 1,000 handshakes runs at most four per tick', async () => {
  const queue = new HandshakeThrottle()
  let done = 0
  for (let i = 0; i < 1000; i++) queue.enqueue(() => done++)
  expect(done).toBe(0)
  const perTick: number[] = []
  while (done < 1000) {
    const before = done
    await new Promise(setImmediate)
    perTick.push(done - before)
  }
  expect(Math.max(...perTick)).toBeLessThanOrEqual(4)
})

test('a task queued by another task runs exactly once', async () => {
  const queue = new HandshakeThrottle()
  const done: string[] = []
  queue.enqueue(() => {
    done.push('first')
    queue.enqueue(() => done.push('second'))
  })
  for (let tick = 0; tick < 4; tick++) await new Promise(setImmediate)
  expect(done).toEqual(['first', 'second'])
})
