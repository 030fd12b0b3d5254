/** A start with `new` while another process holds the data directory. */
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { configurationOf } from '../../../src/agent/configuration/configuration.ts'
import { OperatorError } from '../../../src/agent/failure.ts'
import { withFreeDataDirectory } from '../../../src/agent/joining/local-directories.ts'
import { PredecessorWait } from '../../../src/agent/joining/predecessor.ts'

let folder = ''
/** For how many more tries the directory stays locked. */
let heldTries = 0

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'murmur-predecessor-'))
  heldTries = Infinity
  storeRing('data')
})

afterEach(() => {
  jest.restoreAllMocks()
  rmSync(folder, { recursive: true })
})

function storeRing(name: string): void {
  const node = { format: 2, cluster: 'shop', hostId: name, generation: 1 }
  mkdirSync(join(folder, name))
  const manifest = JSON.stringify({ ...node, hasRing: true, ringId: 'a' })
  writeFileSync(join(folder, name, 'witness.json'), manifest)
}

/**
 * Resolves to the name of the directory that the agent opens, or to the code of its refusal.
 * @param onWait is called when a program begins to wait. Without it, the agent is the command
 */
function start(onWait?: () => void): Promise<unknown> {
  const held = join(folder, 'data')
  const identity = { cluster: 'shop', program: 'web', scriptId: 'web' }
  return withFreeDataDirectory(
    { ...configurationOf({ cluster: 'shop', new: true }), dataDir: held },
    ({ dataDir }) =>
      dataDir === held && heldTries-- > 0
        ? Promise.reject(new OperatorError('data.locked', 'Locked.', 'Wait.'))
        : Promise.resolve(basename(dataDir)),
    onWait && { identity, isDiscovered: false, warn: onWait },
  ).catch((error: unknown) => (error instanceof OperatorError ? error.code : error))
}

const release = (): void => void (heldTries = 0)

test('a program waits, and takes the directory once it is free', async () => {
  expect(await start(release)).toBe('data')
})

test('the command is refused, and does not wait', async () => {
  heldTries = 2
  expect(await start()).toBe('new.again')
})

test('a program is refused if the holder stays for a minute', async () => {
  const passMinute = (): void => {
    jest.spyOn(performance, 'now').mockReturnValue(performance.now() + 60_000)
    heldTries = 1
  }
  expect(await start(passMinute)).toBe('new.again')
})

test('a program takes a free directory of the same ring without a wait', async () => {
  storeRing('data-2')
  expect(await start(release)).toBe('data-2')
})

test('an abort ends the wait for a predecessor', async () => {
  const controller = new AbortController()
  const abort = (): void => controller.abort('enough')
  const wait = new PredecessorWait({
    configuration: configurationOf({ new: true }),
    warn: abort,
    signal: controller.signal,
  })
  await expect(wait.pauseForDirectory('missing')).rejects.toBe('enough')
})
