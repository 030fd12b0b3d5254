/** A tokens file is briefly empty while it is being rewritten. That must not revoke any token. */
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals'
import { EventEmitter, once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { IncomingMessage } from 'node:http'
import { Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { openAccessControl } from '../../../../src/features/security/api/access.ts'
import { createGrant } from '../../../../src/features/security/api/grants.ts'
import { reloadWatchedFiles } from '../../../../src/agent/system/file-watch.ts'
import { createTestScope } from '../../../agent/test-scope.ts'

let base = ''

beforeEach(() => {
  base = mkdtempSync(join(tmpdir(), 'murmur-tokens-'))
  jest.useFakeTimers({ doNotFake: ['nextTick', 'setImmediate'] })
})

afterEach(() => {
  jest.useRealTimers()
  rmSync(base, { recursive: true })
})

test('a token is revoked only if it stays absent from the file', async () => {
  const file = join(base, 'tokens')
  const { token, line } = createGrant('ann', 'read')
  writeFileSync(file, line)
  const scope = createTestScope()
  const access = await openAccessControl(scope, file, () => undefined)
  const request = new IncomingMessage(new Socket())
  request.headers.authorization = `Bearer ${token}`
  // File reads take real time. After each, the reload either pauses or ends, and then clears its finding.
  const steps = new EventEmitter()
  const sleep = scope.sleep.bind(scope)
  scope.sleep = (delayMs) => {
    steps.emit('paused')
    return sleep(delayMs)
  }
  access.startReporting({ report: () => undefined, clear: () => void steps.emit('ended') })
  const advanceUntil = (step: string, millis: number): Promise<unknown> => {
    jest.advanceTimersByTime(millis)
    return once(steps, step)
  }
  const emptyFile = (): Promise<unknown> => {
    writeFileSync(file, '')
    reloadWatchedFiles()
    return advanceUntil('paused', 200)
  }
  const isKnown = (): boolean => access.getGrant(request) !== undefined

  await emptyFile()
  expect(isKnown()).toBe(true)
  writeFileSync(file, line)
  await advanceUntil('ended', 500)
  expect(isKnown()).toBe(true)

  await emptyFile()
  await advanceUntil('ended', 500)
  expect(isKnown()).toBe(false)
  await scope.close()
})
