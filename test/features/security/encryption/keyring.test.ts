/** Tests the keyring file: syntax, permissions and reloading. */
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals'
import {
  chmodSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  linkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { watchKeyring, openKeyring } from '../../../../src/agent/disk/keyring-file.ts'
import { parseKeyring } from '../../../../src/agent/keys/keyring.ts'
import { ensureKeyring } from '../../../../src/features/security/cli/keyring-commands.ts'
import { runCli as run } from '../../../../src/cli/run.ts'
import { FakeContext } from '../../../cli/fake-context.ts'
import { until } from '../../../harness/until.ts'
import { createTestScope } from '../../../agent/test-scope.ts'

let directory = ''
let file = ''

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'murmur-keyring-'))
  file = join(directory, 'keyring')
})

afterEach(() => {
  rmSync(directory, { recursive: true })
})

async function runCli(...args: string[]): Promise<{ code: number; out: string; err: string }> {
  const context = new FakeContext()
  const code = await run(args, context)
  return { code, out: context.out.text, err: context.err.text }
}

const KEY_A = 'a'.repeat(64)
const KEY_B = 'b'.repeat(64)

test('readKeyring keeps the key order, skips comments and reads the encryption mode', () => {
  const { keys, mode } = parseKeyring(
    `# ours\n\n7 ${KEY_A} # of March\nencryption accept\n2 ${KEY_B}\n`,
  )
  expect(keys.map(({ id }) => id)).toEqual([7, 2])
  expect(mode).toBe('accept')
  expect(parseKeyring(`7 ${KEY_B}`).keys[0].mark).toBe(keys[1]?.mark)
})

test.each([
  ['', 'no keys'],
  [`0 ${KEY_A}`, 'line 1 must have the form ID KEY'],
  [`256 ${KEY_A}`, 'line 1 must have the form ID KEY'],
  [`1 ${KEY_A}00`, 'line 1 must have the form ID KEY'],
  [`1 ${KEY_A} old`, 'line 1 must have the form ID KEY'],
  [`1 ${KEY_A}\n1 ${KEY_B}`, 'line 2 reuses the key ID 1'],
  [`1 ${KEY_A}\n2 ${KEY_A}`, 'line 2 duplicates key 1'],
  [`encryption on\n1 ${KEY_A}`, 'line 1 must have the form: encryption off|accept|prefer|require'],
  [`encryption off\nencryption off\n1 ${KEY_A}`, 'line 2 sets the encryption mode a second time'],
])('the keyring %j is rejected without echoing key material', (text, expectedError) => {
  expect(() => parseKeyring(text)).toThrow(expectedError)
  expect(() => parseKeyring(text)).not.toThrow(/aaaa|bbbb/)
})

test('key new creates a private file, then adds keys that are not primary', async () => {
  expect(await runCli('key', 'new', file)).toMatchObject({ code: 0, err: '' })
  expect(statSync(file).mode & 0o777).toBe(0o600)
  const [first] = (await openKeyring(file)).keys
  expect(await runCli('key', 'new', file, '--json')).toMatchObject({ code: 0 })
  const { keys } = await openKeyring(file)
  expect(keys.map(({ id }) => id)).toEqual([1, 2])
  expect(keys[0]).toEqual(first)
  const { out } = await runCli('key', 'check', file, '--json')
  expect(JSON.parse(out)).toEqual({
    file,
    encryption: null,
    keys: keys.map(({ id, mark }, i) => ({ id, mark, seals: i === 0 })),
  })
  for (const { bytes } of keys) expect(out).not.toContain(bytes.toString('hex').slice(0, 8))
})

test('local up --secure creates one keyring for all agents and reuses it', async () => {
  const dir = join(directory, 'local')
  expect(await ensureKeyring(dir)).toBe(join(dir, 'keyring'))
  const { keys } = await openKeyring(join(dir, 'keyring'))
  expect(await ensureKeyring(dir)).toBe(join(dir, 'keyring'))
  expect((await openKeyring(join(dir, 'keyring'))).keys).toEqual(keys)
})

test('a directory at the keyring path is reported as a directory, not as a permission problem', async () => {
  mkdirSync(file, { mode: 0o755 })
  await expect(openKeyring(file)).rejects.toThrow(`${file} is a directory`)
})

test('a keyring that other users can access is rejected by agents and the CLI', async () => {
  writeFileSync(file, `1 ${KEY_A}\n`)
  for (const mode of [0o640, 0o604, 0o620]) {
    chmodSync(file, mode)
    await expect(openKeyring(file)).rejects.toMatchObject({ code: 'keyring.open' })
  }
  const pathWithSpace = `${file} 2`
  writeFileSync(pathWithSpace, '')
  chmodSync(pathWithSpace, 0o640)
  const next = expect.stringContaining(`chmod 600 '${pathWithSpace}'`)
  await expect(openKeyring(pathWithSpace)).rejects.toMatchObject({ next })
  expect(await runCli('key', 'check', file)).toMatchObject({
    code: 1,
    err: expect.stringContaining(`chmod 600 ${file}`),
  })
  const before = readFileSync(file, 'utf8')
  expect(await runCli('key', 'new', file)).toMatchObject({ code: 1 })
  expect(readFileSync(file, 'utf8')).toBe(before)
  await expect(openKeyring(join(directory, 'none'))).rejects.toMatchObject({
    code: 'keyring.missing',
  })
})

test('a root-owned keyring may be group-readable if the agent is not root', async () => {
  writeFileSync(file, `1 ${KEY_A}\n`)
  chmodSync(file, 0o440)
  const getuid = jest.spyOn(process, 'getuid').mockReturnValue(7946)
  const opened = openKeyring(file)
  if (statSync(file).uid === 0) await expect(opened).resolves.toHaveProperty('keys')
  else await expect(opened).rejects.toMatchObject({ code: 'keyring.open' })
  getuid.mockRestore()
})

test('the watcher sees in-place edits and renames, and reports an invalid file', async () => {
  writeFileSync(file, `1 ${KEY_A}\n`, { mode: 0o600 })
  const notifications: string[] = []
  const scope = createTestScope()
  watchKeyring(scope, file, {
    onRead: ({ keys }) => notifications.push(keys.map(({ id }) => id).join()),
    onError: ({ code }) => notifications.push(code),
  })
  try {
    writeFileSync(file, `1 ${KEY_A}\n2 ${KEY_B}\n`)
    await until(() => notifications.includes('1,2'))
    writeFileSync(`${file}.new`, `2 ${KEY_B}\n`, { mode: 0o600 })
    renameSync(`${file}.new`, file)
    await until(() => notifications.includes('2'))
    writeFileSync(file, 'no key')
    await until(() => notifications.includes('keyring.damaged'))
  } finally {
    await scope.close()
  }
})

test('the keyring is polled every 30 s in case no file event fires', async () => {
  // A write through a hard link in another directory triggers no event in the watched directory.
  const real = join(directory, 'real')
  writeFileSync(real, `1 ${KEY_A}\n`, { mode: 0o600 })
  mkdirSync(join(directory, 'seen'))
  const link = join(directory, 'seen', 'keyring')
  linkSync(real, link)
  jest.useFakeTimers()
  const notifications: string[] = []
  const scope = createTestScope()
  watchKeyring(scope, link, {
    onRead: ({ keys }) => notifications.push(keys.map(({ id }) => id).join()),
    onError: ({ code }) => notifications.push(code),
  })
  /** Advances to the next poll and returns notification number `count`. */
  const pollAndGet = async (count: number): Promise<string | undefined> => {
    jest.advanceTimersByTime(30_000)
    await until(() => notifications.length >= count)
    return notifications[count - 1]
  }
  try {
    expect(await pollAndGet(1)).toBe('1')
    writeFileSync(real, 'no key')
    expect(await pollAndGet(2)).toBe('keyring.damaged')
    writeFileSync(real, `2 ${KEY_B}\n`)
    expect(await pollAndGet(3)).toBe('2')
  } finally {
    await scope.close()
    jest.useRealTimers()
  }
})
