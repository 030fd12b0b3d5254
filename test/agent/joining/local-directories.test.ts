/** Tries every state of a series of three data directories. */
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { configurationOf } from '../../../src/agent/configuration/configuration.js'
import type { Configuration } from '../../../src/agent/configuration/configuration.js'
import { OperatorError } from '../../../src/agent/failure.js'
import { withFreeDataDirectory } from '../../../src/agent/joining/local-directories.js'

const STATES = ['missing', 'ring', 'no ring', 'left', 'other cluster'] as const
const ALL_SERIES = STATES.flatMap((a) => STATES.flatMap((b) => STATES.map((c) => [a, b, c])))
const home = process.env['HOME']

let folder = ''

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'murmur-directories-'))
  process.env['HOME'] = folder
  mkdirSync(join(folder, '.murmur/neighbours'), { recursive: true })
})

afterEach(() => {
  if (home === undefined) delete process.env['HOME']
  else process.env['HOME'] = home
  rmSync(folder, { recursive: true })
})

/** Returns the paths of the series. */
function createSeries(name: string, states: readonly (typeof STATES)[number][]): string[] {
  return states.map((state, index) => {
    const path = join(folder, index === 0 ? name : `${name}-${index + 1}`)
    rmSync(path, { recursive: true, force: true })
    if (state === 'missing') return path
    mkdirSync(path)
    const cluster = state === 'other cluster' ? 'blog' : 'shop'
    const manifest = {
      format: 2,
      cluster,
      hostId: 'a',
      generation: 1,
      hasRing: state !== 'no ring',
    }
    writeFileSync(join(path, 'witness.json'), JSON.stringify(manifest))
    if (state === 'left') writeFileSync(join(path, 'left'), '')
    return path
  })
}

async function choose({ isApplication = true, locked = '', declared = {} } = {}) {
  const base = { ...configurationOf({ cluster: 'shop', expect: 1 }), dataDir: join(folder, 'data') }
  const identity = {
    cluster: 'shop',
    program: 'web',
    scriptId: 'web',
    dataParent: folder,
    ...declared,
  }
  let warnings = 0
  const open = (next: Configuration): Promise<Configuration> =>
    next.dataDir === locked
      ? Promise.reject(new OperatorError('data.locked', 'Locked.', 'Wait.'))
      : Promise.resolve(next)
  const application = isApplication ? { identity, warn: () => warnings++ } : undefined
  const chosen = await withFreeDataDirectory(base, open, application)
  return { dataDir: chosen.dataDir, expect: chosen.expect, warnings }
}

test.each([
  { name: 'data', warnings: 0 },
  { name: 'data-for-web', warnings: 1 },
])(
  'an application opens the first directory with its ring in the series $name',
  async ({ name, warnings }) => {
    for (const states of ALL_SERIES.filter((each) => each.includes('ring'))) {
      const dataDir = createSeries(name, states)[states.indexOf('ring')]
      expect({ states, ...(await choose()) }).toEqual({ states, dataDir, expect: 1, warnings })
    }
  },
)

test('an application without a ring creates a directory only if none has a node of its cluster', async () => {
  for (const states of ALL_SERIES.filter((each) => !each.includes('ring'))) {
    const paths = createSeries('data', states)
    const nodes = paths.filter((_, i) => states[i] === 'left' || states[i] === 'no ring')
    expect(nodes.length > 0 ? nodes : [paths[0]]).toContain((await choose()).dataDir)
  }
})

test.each([
  { script: 'web', expected: 0, warnings: 1 },
  { script: 'cron', expected: 1, warnings: 0 },
])(
  'while an unregistered $script holds the directory with the ring, web starts with expect $expected',
  async ({ script, expected, warnings }) => {
    const [, dataDir, locked = ''] = createSeries('data', ['left', 'missing', 'ring'])
    writeFileSync(join(locked, 'scripts'), script)
    expect(await choose({ locked })).toEqual({ dataDir, expect: expected, warnings })
  },
)

test('each script of a declared application returns to the directory that it has used', async () => {
  const [first, second = ''] = createSeries('data', ['ring', 'ring'])
  writeFileSync(join(second, 'scripts'), 'web')
  expect(await choose({ declared: { application: 'shop' } })).toMatchObject({ dataDir: second })
  expect(await choose()).toMatchObject({ dataDir: first })
})

test('the command starts a new node after its first data directory was moved aside', async () => {
  const [dataDir] = createSeries('data', ['missing', 'ring'])
  expect(await choose({ isApplication: false })).toMatchObject({ dataDir })
})
