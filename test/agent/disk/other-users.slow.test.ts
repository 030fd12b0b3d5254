/** What root leaves alone of another user's node and home. */
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals'
import { chownSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import fs from 'node:fs/promises'
import { syncBuiltinESMExports } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { checkStateOwner } from '../../../src/agent/disk/state-owner.ts'
import { openUserDirectory } from '../../../src/agent/disk/user-directory.ts'
import { runCli } from '../../../src/cli/run.ts'
import { FakeContext } from '../../cli/fake-context.ts'
import { setUpAgentFixture } from '../agent-fixture.ts'

const NOBODY = 65_534
const testAsRoot = process.getuid?.() === 0 ? test : test.skip
const { start } = setUpAgentFixture({ api: 'off' })
const original = { HOME: process.env['HOME'], TMPDIR: process.env['TMPDIR'] }
let folder = ''

beforeEach(() => void (folder = mkdtempSync(join(tmpdir(), 'murmur-owner-'))))

afterEach(() => {
  jest.restoreAllMocks()
  syncBuiltinESMExports()
  for (const [name, value] of Object.entries(original))
    if (value === undefined) Reflect.deleteProperty(process.env, name)
    else process.env[name] = value
  rmSync(folder, { recursive: true })
})

/** @param owned the paths in the data directory that the other user owns */
function createNode(...owned: readonly string[]): string {
  const dataDir = join(folder, 'data')
  mkdirSync(join(dataDir, 'state'), { recursive: true })
  writeFileSync(join(dataDir, 'state/CURRENT'), '')
  for (const path of owned) chownSync(join(dataDir, path), NOBODY, NOBODY)
  return dataDir
}

testAsRoot("an agent refuses another user's node, and leaves no file in it", async () => {
  const dataDir = createNode('state', 'state/CURRENT')
  await expect(start('a', { dataDir })).rejects.toMatchObject({ code: 'data.owner' })
  expect(readdirSync(dataDir, { recursive: true })).toEqual(['state', 'state/CURRENT'])
})

testAsRoot.each(['.', 'state'])(
  'a node that root ran last passes, whoever owns %s',
  async (path) => {
    await expect(checkStateOwner(createNode(path))).resolves.toBeUndefined()
  },
)

testAsRoot("a node passes on a file system that gives root's files to that user", async () => {
  const { stat } = fs
  jest
    .spyOn(fs, 'stat')
    .mockImplementation(async (path) => Object.assign(await stat(path), { uid: NOBODY }))
  syncBuiltinESMExports()
  await expect(checkStateOwner(createNode())).resolves.toBeUndefined()
})

testAsRoot("neither an agent nor a command creates ~/.murmur in another user's home", async () => {
  const home = join(folder, 'home')
  mkdirSync(home)
  chownSync(home, NOBODY, NOBODY)
  Object.assign(process.env, { HOME: home, TMPDIR: folder })
  await openUserDirectory()
  const args = ['access', 'new', join(folder, 'tokens'), 'alice', '--role', 'read', '--save']
  expect([await runCli(args, new FakeContext()), readdirSync(home)]).toEqual([1, []])
  chownSync(home, 0, 0)
  expect([await runCli(args, new FakeContext()), readdirSync(home)]).toEqual([0, ['.murmur']])
})
