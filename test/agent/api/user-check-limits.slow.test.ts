/** The warning of an agent that cannot recognize its own user. Only the files in /proc are replaced. */
import { afterEach, expect, jest, test } from '@jest/globals'
import { once } from 'node:events'
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { createServer } from 'node:net'
import { logUserCheckLimits } from '../../../src/agent/api/user-check.js'
import { silentLog } from '../../../src/agent/events/log.js'

const testOnLinux = process.platform === 'linux' ? test : test.skip
const ALL_USERS = '0 0 4294967295\n'

afterEach(() => {
  jest.restoreAllMocks()
  syncBuiltinESMExports()
})

testOnLinux.each([
  { user: 1000, userMap: '1000 1000 1\n', seesSockets: true, levels: [] },
  { user: 65_534, userMap: ALL_USERS, seesSockets: true, levels: [] },
  { user: 65_534, userMap: '65534 1000 1\n', seesSockets: true, levels: ['warn'] },
  { user: 0, userMap: ALL_USERS, seesSockets: false, levels: ['warn'] },
])('what an agent logs of its user check: %j', async ({ user, userMap, seesSockets, levels }) => {
  await using server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  jest.spyOn(process, 'geteuid').mockReturnValue(user)
  jest.spyOn(fs, 'readFileSync').mockReturnValue(userMap)
  if (!seesSockets) jest.spyOn(fs, 'readSync').mockReturnValue(0)
  syncBuiltinESMExports()
  const logged: string[] = []
  logUserCheckLimits({ ...silentLog, say: (level) => void logged.push(level) })
  expect(logged).toEqual(levels)
})
