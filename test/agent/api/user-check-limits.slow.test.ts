/** The warning of an agent that cannot recognize its own user. Only the files in /proc are replaced. */
import { afterEach, expect, jest, test } from '@jest/globals'
import { once } from 'node:events'
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { createServer } from 'node:net'
import { logUserCheckLimits } from '../../../src/agent/api/user-check.ts'
import { silentLog, type Log } from '../../../src/agent/events/log.ts'
import { setUpAgentFixture } from '../agent-fixture.ts'

const testOnLinux = process.platform === 'linux' ? test : test.skip
const ALL_USERS = '0 0 4294967295\n'
const { start } = setUpAgentFixture({ api: '127.0.0.1:0', expect: 1 })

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
  await logUserCheckLimits({ ...silentLog, say: (level) => void logged.push(level) })
  expect(logged).toEqual(levels)
})

testOnLinux.each([
  { settings: {}, warns: true },
  { settings: { apiOpen: true }, warns: false },
  { settings: { api: 'off' }, warns: false },
])(
  'a start that sees no sockets warns only if it checks users: %j',
  async ({ settings, warns }) => {
    const { openSync } = fs
    jest
      .spyOn(fs, 'openSync')
      .mockImplementation((path, ...rest) =>
        openSync(/^\/proc\/.*\/tcp6?$/.test(String(path)) ? '/dev/null' : path, ...rest),
      )
    syncBuiltinESMExports()
    const warnings: string[] = []
    const log: Log = {
      ...silentLog,
      say: (level, text) => {
        if (level === 'warn') warnings.push(text)
      },
    }
    await logUserCheckLimits(log)
    // The start renders the names of settings in its own style, so compare only the first sentence.
    const [expected] = warnings.splice(0).map((text) => text.split('.')[0])
    await start('a', settings, { log })
    expect(warnings.some((text) => text.split('.')[0] === expected)).toBe(warns)
  },
)
