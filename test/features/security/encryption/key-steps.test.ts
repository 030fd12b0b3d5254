/** Tests with fake timers that one agent runs its key rotation steps sequentially. */
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals'
import { KeyRotation } from '../../../../src/features/security/encryption/key-rotation.ts'
import { generateKey, type Keyring } from '../../../../src/agent/keys/keyring.ts'
import { createTestScope } from '../../../agent/test-scope.ts'

beforeEach(() => {
  jest.useFakeTimers()
})

afterEach(() => {
  jest.useRealTimers()
})

test('a single agent finishes the rotation although it is triggered again during a keyring write', async () => {
  const first = generateKey([])
  let keyring: Keyring = { keys: [first, generateKey([first.id])], mode: undefined }
  const scope = createTestScope()
  const rotation = new KeyRotation(scope, {
    keyring: () => keyring,
    view: () => ({ members: [], self: 'a' }) as never,
    ring: () => ['a'],
    publish: () => undefined,
    write: async (keys) => {
      await Promise.resolve()
      keyring = { ...keyring, keys }
      rotation.scheduleStep()
    },
  })
  rotation.scheduleStep()
  await jest.advanceTimersByTimeAsync(5000)
  expect(keyring.keys.map(({ id }) => id)).toEqual([2])
  await scope.close()
})

test('a queued rotation step does not run after close', async () => {
  const first = generateKey([])
  const written: number[] = []
  const scope = createTestScope()
  const rotation = new KeyRotation(scope, {
    keyring: () => ({ keys: [first, generateKey([first.id])], mode: undefined }),
    view: () => ({ members: [], self: 'a' }) as never,
    ring: () => ['a'],
    publish: () => undefined,
    write: (keys) => {
      written.push(keys.length)
      return new Promise((resolve) => setTimeout(resolve, 2000))
    },
  })
  rotation.scheduleStep()
  await jest.advanceTimersByTimeAsync(1000)
  rotation.scheduleStep()
  await jest.advanceTimersByTimeAsync(1000)
  await scope.close()
  await jest.advanceTimersByTimeAsync(5000)
  expect(written).toHaveLength(1)
})
