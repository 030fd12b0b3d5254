import { chmod, mkdir, mkdtemp, rm, stat, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { openUserDirectory } from '../../../src/agent/disk/user-directory.ts'

const original = { HOME: process.env['HOME'], TMPDIR: process.env['TMPDIR'] }
let folder: string
let temporary: string

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'murmur-user-'))
  temporary = join(folder, `murmur-${process.geteuid?.()}`)
  // Not even root can create a directory below a file.
  await writeFile(join(folder, 'file'), '')
  Object.assign(process.env, { HOME: join(folder, 'file'), TMPDIR: folder })
})

afterEach(async () => {
  for (const [name, value] of Object.entries(original))
    if (value === undefined) Reflect.deleteProperty(process.env, name)
    else process.env[name] = value
  await rm(folder, { recursive: true })
})

test('the directory is in the home, if that is writable', async () => {
  process.env['HOME'] = folder
  expect(await openUserDirectory()).toBe(join(folder, '.murmur'))
})

test('without a home it is a private temporary one, and the same for every agent', async () => {
  expect([await openUserDirectory(), await openUserDirectory()]).toEqual([temporary, temporary])
  expect((await stat(temporary)).mode & 0o777).toBe(0o700)
})

test('a temporary directory that others can enter is not used', async () => {
  await mkdir(temporary)
  await chmod(temporary, 0o755)
  expect(await openUserDirectory()).toBeUndefined()
})

test('a link in place of the temporary directory is not followed', async () => {
  await symlink(folder, temporary)
  expect(await openUserDirectory()).toBeUndefined()
})
