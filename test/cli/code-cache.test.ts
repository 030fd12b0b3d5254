/** Tests that a script runs alike whatever the state of its code cache, and who may supply one. */
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { chmodSync, mkdirSync, mkdtempSync, readFileSync, readdirSync, renameSync } from 'node:fs'
import { rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { assertDefined } from '../../src/base/assert.js'
import { CachedScript } from '../../src/cli/code-cache/cached-script.js'

let folder = ''
let script = ''
let cache = ''

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'murmur-code-cache-'))
  script = join(folder, 'script.cjs')
  cache = join(folder, '.script.cjs.cache')
  writeFileSync(script, '(() => "µ1")()')
  chmodSync(script, 0o644)
})

afterEach(() => rmSync(folder, { recursive: true }))

function open(): CachedScript {
  return assertDefined(CachedScript.open(script), 'a script')
}

/** Runs the script, and then saves its cache. */
function start(): { value: unknown; isCached: boolean } {
  const opened = open()
  const value = opened.run()
  opened.saveCache()
  return { value, isCached: opened.isCached }
}

test('a script runs without a cache at first, and from then on with it', () => {
  expect(start()).toEqual({ value: 'µ1', isCached: false })
  expect(start()).toEqual({ value: 'µ1', isCached: true })
})

test('the cache of another script of the same length is not used', () => {
  start()
  writeFileSync(script, '(() => "µ2")()')
  expect(start()).toEqual({ value: 'µ2', isCached: false })
  expect(start()).toEqual({ value: 'µ2', isCached: true })
})

test('a corrupt or truncated cache is not used', () => {
  start()
  const intact = readFileSync(cache)
  for (let at = 0; at < intact.length; at += 17)
    for (const damaged of [intact.with(at, ~intact.readUInt8(at)), intact.subarray(0, at)]) {
      writeFileSync(cache, damaged)
      expect(open().isCached).toBe(false)
    }
  expect(start()).toEqual({ value: 'µ1', isCached: false })
  expect(start()).toEqual({ value: 'µ1', isCached: true })
})

test.each([
  ['that the group may write', () => chmodSync(cache, 0o664)],
  ['that everyone may write', () => chmodSync(cache, 0o646)],
  [
    'that is a link to another place',
    () => {
      renameSync(cache, join(folder, 'elsewhere'))
      symlinkSync('elsewhere', cache)
    },
  ],
])('a cache %s is replaced without being used', (_, weaken) => {
  start()
  weaken()
  expect(start()).toEqual({ value: 'µ1', isCached: false })
  expect(start()).toEqual({ value: 'µ1', isCached: true })
})

test.each([
  ['readable by all', 0o644, 0o644],
  ['private', 0o600, 0o600],
  ['writable by all', 0o666, 0o644],
])('a script that is %s gets a cache that only its owner may write', (_, scriptMode, cacheMode) => {
  chmodSync(script, scriptMode)
  start()
  expect(statSync(cache).mode & 0o777).toBe(cacheMode)
})

test('a failed write of the cache leaves no file behind', () => {
  mkdirSync(cache)
  expect(open().saveCache()).toBe(false)
  expect(readdirSync(folder).sort()).toEqual(['.script.cjs.cache', 'script.cjs'])
})

test('a missing script is not opened', () => {
  expect(CachedScript.open(join(folder, 'absent.cjs'))).toBeUndefined()
})
