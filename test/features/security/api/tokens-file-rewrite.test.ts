/** A tokens file is briefly empty while it is being rewritten. That must not revoke any token. */
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { IncomingMessage } from 'node:http'
import { Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setImmediate as turn } from 'node:timers/promises'
import { openAccessControl } from '../../../../src/features/security/api/access.js'
import { createGrant } from '../../../../src/features/security/api/grants.js'
import { reloadWatchedFiles } from '../../../../src/agent/system/file-watch.js'
import { createTestScope } from '../../../agent/test-scope.js'

let base = ''

beforeEach(() => {
  base = mkdtempSync(join(tmpdir(), 'murmur-tokens-'))
  jest.useFakeTimers({ doNotFake: ['nextTick', 'setImmediate'] })
})

afterEach(() => {
  jest.useRealTimers()
  rmSync(base, { recursive: true })
})

/** Advances the fake timers, then lets pending file reads finish, which take real time. */
async function advanceTime(millis: number): Promise<void> {
  jest.advanceTimersByTime(millis)
  do await turn()
  while (process.getActiveResourcesInfo().some((type) => /^(FSReq|CloseReq)/.test(type)))
}

test('a token is revoked only if it stays absent from the file', async () => {
  const file = join(base, 'tokens')
  const { token, line } = createGrant('ann', 'read')
  writeFileSync(file, line)
  const scope = createTestScope()
  const access = await openAccessControl(scope, file, () => undefined)
  const request = new IncomingMessage(new Socket())
  request.headers.authorization = `Bearer ${token}`
  const write = async (text: string): Promise<void> => {
    writeFileSync(file, text)
    reloadWatchedFiles()
    await advanceTime(200)
  }
  const isKnown = (): boolean => access.getGrant(request) !== undefined
  await write('')
  expect(isKnown()).toBe(true)
  await write(line)
  await advanceTime(500)
  expect(isKnown()).toBe(true)
  await write('')
  await advanceTime(500)
  expect(isKnown()).toBe(false)
  await scope.close()
})
