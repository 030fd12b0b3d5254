/** Tests that a script runs alike whatever the state of its code cache, and who may supply one. */
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { spawnSync } from 'node:child_process'
import { chmodSync, mkdirSync, mkdtempSync, readFileSync, readdirSync, renameSync } from 'node:fs'
import { rmSync, statSync, symlinkSync, utimesSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { assertDefined } from '../../src/base/assert.ts'
import { CachedScript } from '../../src/cli/code-cache/cached-script.ts'
import { StartMarker } from '../../src/cli/code-cache/start-marker.ts'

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
  return assertDefined(
    CachedScript.open(script, () => true),
    'a script',
  )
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
  expect(CachedScript.open(join(folder, 'absent.cjs'), () => true)).toBeUndefined()
})

test('a cache keeps its ID until it is written again, and is loaded only with permission', () => {
  const readId = (): number | undefined => {
    let id: number | undefined
    const opened = CachedScript.open(script, (cacheId) => ((id = cacheId), false))
    expect(opened?.isCached).toBe(false)
    return id
  }
  start()
  utimesSync(cache, 0, 0)
  const first = readId()
  expect(readId()).toBe(first)
  start()
  expect([first, undefined]).not.toContain(readId())
})

/** Leaves the marker of a start from cache 1, as if the given process had created it. */
function leaveMarker(pid: number, ageMs: number): void {
  new StartMarker(folder, script).create(1)
  const name = assertDefined(listMarkers()[0], 'a marker')
  const path = join(folder, name.replace(/\d+$/, String(pid)))
  renameSync(join(folder, name), path)
  const time = new Date(Date.now() - ageMs)
  utimesSync(path, time, time)
}

const listMarkers = (): string[] => readdirSync(folder).filter((name) => name !== 'script.cjs')

test.each([
  ['is still starting', () => process.ppid, 0, true],
  ['has exited', () => spawnSync(process.execPath, ['--version']).pid, 0, false],
  ['had the ID of this process', () => process.pid, 0, false],
  ['has been starting for an hour', () => process.ppid, 3_600_000, false],
])(
  'the marker of a process that %s decides whether its cache is loaded',
  (_, getPid, ageMs, mayLoad) => {
    leaveMarker(getPid(), ageMs)
    expect(new StartMarker(folder, script).create(1)).toBe(mayLoad)
  },
)

test('an abandoned marker applies only to its own installation, and ends with its cache', () => {
  leaveMarker(process.pid, 0)
  const other = new StartMarker(folder, join(folder, 'other.cjs'))
  expect(other.create(2)).toBe(true)
  other.remove()
  const marker = new StartMarker(folder, script)
  expect([marker.create(1), marker.create(2)]).toEqual([false, true])
  marker.remove()
  expect(listMarkers()).toEqual([])
})

test('a cache is not loaded if its marker cannot be written', () => {
  expect(new StartMarker(join(folder, 'absent'), script).create(1)).toBe(false)
})
