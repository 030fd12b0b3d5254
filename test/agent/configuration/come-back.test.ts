/** The way back of a host that gets a new data directory: all that it has to be told, and nothing else. */
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, rmdirSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import {
  comeBack,
  ownKeyring,
  startAnew,
  uselessReplace,
} from '../../../src/agent/configuration/come-back.js'
import { configurationOf } from '../../../src/agent/configuration/configuration.js'
import { fatal } from '../../../src/agent/process/fatal.js'

const KEYLESS = { dataDir: '/data', seeds: [], join: '', keyring: '', new: false }
const KEYED = { ...KEYLESS, keyring: ownKeyring('/data') }
const OTHERS = ['10.0.0.1:7946', '10.0.0.2:7946']

let base = ''
beforeEach(() => {
  base = mkdtempSync(join(tmpdir(), 'murmur-back-'))
})
afterEach(() => rmSync(base, { recursive: true, force: true }))

test.each([
  ['by the others, where there is no code', KEYLESS, ['--seeds 10.0.0.1:7946,10.0.0.2:7946']],
  ['by a code, where the key went with the disk', KEYED, ['--join TOKEN']],
  ['by a code, and founds no second ring', { ...KEYED, new: true }, ['--join TOKEN', '--new']],
  ['by the seeds that it has', { ...KEYLESS, seeds: OTHERS }, []],
  ['by the code that it has', { ...KEYED, seeds: OTHERS, join: 'murmur1-a' }, []],
  ['by a code, where its seeds want a key', { ...KEYED, seeds: OTHERS }, ['--join TOKEN']],
])('it comes back %s', (_, given, flags) => {
  const step = comeBack(given, { others: OTHERS, as: 'n3' })
  const said = step.do === 'mend' ? step.how : ''
  expect(said.match(/--[a-z]+( [\w.:,]+)?/g)).toEqual(
    ['--replace n3', ...flags].map((flag) => expect.stringContaining(flag)),
  )
})

test('the only host of a ring founds it again', () => {
  const step = comeBack({ ...KEYED, new: true }, { others: [], as: 'n1' })
  expect(step).toMatchObject({ how: expect.not.stringContaining('--') })
})

test('a directory is moved to where none is yet', () => {
  const dataDir = join(base, 'n1')
  mkdirSync(dataDir)
  for (const name of ['n1.away', 'n1.away-2']) {
    expect(startAnew({ ...KEYED, dataDir })[0]).toMatchObject({
      argv: ['mv', dataDir, join(base, name)],
    })
    mkdirSync(join(base, name))
  }
})

test('one that was removed takes no place: the ring has none for it', () => {
  const given = configurationOf({ dataDir: join(base, 'n1'), seeds: '10.0.0.1:7946' })
  const banned = fatal({ kind: 'self.banned', as: 'removed' }, given, { others: OTHERS, as: 'n1' })
  expect(banned).toMatchObject({ code: 'self.banned', steps: [{ do: 'run' }, { do: 'mend' }] })
  expect(banned.message).not.toContain('--replace')
})

test('a directory on another disk is emptied, also where it is named by a link', () => {
  const disk = mkdtempSync('/dev/shm/murmur-back-')
  try {
    mkdirSync(join(disk, 'rows'))
    mkdirSync(join(disk, 'lost+found'), { mode: 0 })
    const dataDir = join(base, 'data')
    symlinkSync(disk, dataDir)
    const [step] = startAnew({ ...KEYLESS, dataDir })
    const [command = '', ...words] = step?.do === 'run' ? step.argv : []
    execFileSync(command, words)
    expect(existsSync(join(dataDir, 'rows'))).toBe(false)
    rmdirSync(join(disk, 'lost+found'))
  } finally {
    rmSync(disk, { recursive: true })
  }
})

test('an agent that is to replace a node, and was told of no cluster, says so', () => {
  const fresh = { restored: null, restoredRing: { record: null }, isEarlier: false }
  const given = { ...KEYLESS, replace: 'n3' }
  expect(uselessReplace(given, fresh)?.steps).toMatchObject([
    { how: expect.stringContaining('--join TOKEN') },
  ])
  expect(uselessReplace({ ...given, seeds: OTHERS }, fresh)).toBeUndefined()
})
