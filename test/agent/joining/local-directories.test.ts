/** Tries every state of a series of three data directories. */
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { configurationOf } from '../../../src/agent/configuration/configuration.ts'
import type { Configuration } from '../../../src/agent/configuration/configuration.ts'
import { OperatorError } from '../../../src/agent/failure.ts'
import {
  describeLaterDirectory,
  withFreeDataDirectory,
} from '../../../src/agent/joining/local-directories.ts'
import type { Observer } from '../../../src/agent/joining/observation.ts'
import { DEFAULT_CLUSTER_NAME } from '../../../src/gossip/identity.ts'
import type { MessageText } from '../../../src/base/text/message.ts'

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

async function start({ isApplication = true, locked = '', declared = {}, series = 'data' } = {}) {
  const base = { ...configurationOf({ cluster: 'shop', expect: 1 }), dataDir: join(folder, series) }
  const identity = {
    cluster: 'shop',
    program: 'web',
    scriptId: 'web',
    dataParent: folder,
    ...declared,
  }
  const warnings: string[] = []
  const open = async (next: Configuration, observe: Observer) =>
    next.dataDir === locked
      ? Promise.reject(new OperatorError('data.locked', 'Locked.', 'Wait.'))
      : { ...next, facts: (await observe()).map(({ kind }) => kind) }
  const warn = (text: MessageText): void => void warnings.push(String(text))
  const chosen = await withFreeDataDirectory(
    base,
    open,
    isApplication ? { identity, isDiscovered: true, warn } : undefined,
  )
  return { chosen, warnings }
}

async function choose(options?: Parameters<typeof start>[0]) {
  const { chosen, warnings } = await start(options)
  return { dataDir: chosen.dataDir, facts: chosen.facts, warnings: warnings.length }
}

test.each([
  { name: 'data', warnings: 0 },
  { name: 'data-for-web', warnings: 1 },
])(
  'an application opens the first directory with its ring in the series $name',
  async ({ name, warnings }) => {
    for (const states of ALL_SERIES.filter((each) => each.includes('ring'))) {
      const dataDir = createSeries(name, states)[states.indexOf('ring')]
      expect({ states, ...(await choose()) }).toMatchObject({ states, dataDir, warnings })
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
  { script: 'web', facts: ['stored-ring'] },
  { script: 'cron', facts: [] },
])(
  'while an unregistered $script holds the directory with the ring, web starts with the facts $facts',
  async ({ script, facts }) => {
    const [, dataDir, locked = ''] = createSeries('data', ['left', 'missing', 'ring'])
    writeFileSync(join(locked, 'scripts'), script)
    // The warning is about the directory that has left.
    expect(await choose({ locked })).toEqual({ dataDir, facts, warnings: 1 })
  },
)

test.each(['data', 'data-for-web'])(
  'a start that passes over a decommissioned directory of the series %s names it, and its new one',
  async (name) => {
    const cases = [
      { states: ['ring', 'left', 'missing'], isNamed: true },
      { states: ['ring', 'left', 'ring'], isNamed: false },
      { states: ['ring', 'left', 'no ring'], isNamed: false },
    ] as const
    await Promise.all(
      cases.map(async ({ states, isNamed }, index) => {
        mkdirSync(join(folder, `${index}`))
        const [locked = '', left = '', dataDir = ''] = createSeries(`${index}/${name}`, states)
        const { chosen, warnings } = await start({ locked, series: `${index}/data` })
        expect(chosen.dataDir).toBe(dataDir)
        const naming = warnings.filter((text) => text.includes(left))
        expect(naming).toEqual(isNamed ? [expect.stringContaining(dataDir)] : [])
      }),
    )
  },
)

test.each([
  { cluster: 'shop', usual: 'ring', facts: ['stored-rival'] },
  { cluster: 'shop', usual: 'no ring', facts: [] },
  { cluster: 'shop', usual: 'other cluster', facts: [] },
  { cluster: DEFAULT_CLUSTER_NAME, usual: 'ring', facts: [] },
] as const)(
  'a script of $cluster with its own series, beside an unregistered directory with $usual, has the facts $facts',
  async ({ cluster, usual, facts }) => {
    createSeries('data', ['missing', usual])
    const [dataDir] = createSeries('data-for-web', ['no ring'])
    expect(await choose({ declared: { cluster } })).toMatchObject({ dataDir, facts })
  },
)

test('an application names its later directory, and its series only if an earlier one is missing', () => {
  const describe = (
    dataDir: string,
    origins: Configuration['origins'] = { usual: 'program', of: {} },
  ) => describeLaterDirectory({ ...configurationOf({}), dataDir, origins })?.toString()
  for (const states of ALL_SERIES.filter(([, , last]) => last === 'ring')) {
    const [first = '', , third = ''] = createSeries('data-for-web', states)
    expect(describe(third)).toContain(third)
    expect(describe(third)?.includes(`${first}-[0-9]*`)).toBe(states.includes('missing'))
  }
  expect(describe('./murmur-data')).toBeUndefined()
  expect(describe('./node-2', { usual: 'program', of: { dataDir: 'program' } })).toBeUndefined()
  expect(describe('./murmur-data-2', { usual: 'flag', of: {} })).toBeUndefined()
})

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
