/** Tests how `murmur snapshot save` chooses and claims its file name, against a stub agent. */
import { afterAll, beforeEach, expect, test } from '@jest/globals'
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { gunzipSync } from 'node:zlib'
import { runCli } from '../../../../src/cli/run.ts'
import { FakeContext, sendJson, withServer } from '../../../cli/fake-context.ts'

const rootDir = mkdtempSync(join(tmpdir(), 'murmur-save-'))
let folder = ''
beforeEach(() => {
  folder = mkdtempSync(join(rootDir, 'one-'))
})
afterAll(() => rmSync(rootDir, { recursive: true }))

async function save(api: string, ...file: readonly string[]): Promise<readonly [number, string]> {
  const context = new FakeContext()
  context.cwd = folder
  const code = await runCli(['snapshot', 'save', ...file, '--api', api], context)
  return [code, context.out.text + context.err.text]
}

const createSnapshotBody = (row: string): string =>
  `{"snapshot":1}\n["shop","k","${row}"]\n{"rows":1}\n`

test('of two concurrent saves to one file, one succeeds and the other reports the conflict', async () => {
  // Wait for both requests, then give each a different row.
  const pendingResponses: ServerResponse[] = []
  const handleRequest = (_: IncomingMessage, response: ServerResponse): void => {
    if (pendingResponses.push(response) < 2) return
    for (const [i, each] of pendingResponses.entries())
      each.end(createSnapshotBody(String(i).repeat(1 + i)))
  }
  await withServer(handleRequest, async (api) => {
    const results = await Promise.all([save(api, 'a.snapshot'), save(api, 'a.snapshot')])
    expect([...results].sort(([one], [other]) => one - other)).toEqual([
      [0, expect.stringMatching(/^1 rows saved to a\.snapshot /)],
      [2, 'murmur: a.snapshot already exists. Choose another file name.\n'],
    ])
  })
  expect(readdirSync(folder)).toEqual(['a.snapshot'])
  const text = gunzipSync(readFileSync(join(folder, 'a.snapshot'))).toString()
  expect([createSnapshotBody('0'), createSnapshotBody('11')]).toContain(text)
})

test('a slash in the cluster name is replaced in the default file name', async () => {
  const numbers = { epoch: 1, agreed: true, features: 1, generation: 0, members: 1 }
  const lists = { versions: [], builds: [], voters: [], banned: [], keyspaces: [], unreachable: [] }
  const cluster = { cluster: 'prod/eu', clusterId: 'c', why: [], ...numbers, ...lists }
  const handleRequest = ({ url }: IncomingMessage, response: ServerResponse): void => {
    if (url === '/v1/cluster') sendJson(response, cluster)
    else response.end(createSnapshotBody('v'))
  }
  await withServer(handleRequest, async (api) => {
    const name = 'prod-eu-20260301-120000.snapshot'
    expect(await save(api)).toEqual([0, expect.stringContaining(`saved to ${name} `)])
    expect(readdirSync(folder)).toEqual([name])
  })
})

const HEADER = {
  ...{ snapshot: 1, cluster: 'blue', at: '2026-03-01T08:32:12Z', epoch: 1, members: 3, away: [] },
  keyspaces: ['shop', 'cart'].map((name) => ({ name, replication: { dc1: '3' } })),
  ...{ config: {}, pointInTime: true },
}

/** Saves what an agent streams to the file `a`, and returns the result and what `list` shows. */
async function saveAndList(lines: readonly object[], ...flags: string[]) {
  const run = async (...args: string[]) => {
    const context = new FakeContext()
    context.cwd = folder
    const code = await runCli(['snapshot', ...args, '--json'], context)
    return code === 0 ? (JSON.parse(context.out.text) as unknown) : code
  }
  let saved: unknown
  await withServer(
    (_, response) => response.end(lines.map((line) => `${JSON.stringify(line)}\n`).join('')),
    async (api) => void (saved = await run('save', 'a', '--api', api, ...flags)),
  )
  return [saved, await run('list', 'a')]
}

test.each([true, false, undefined])(
  'the file says whether it shows one point in time (%s)',
  async (pointInTime) => {
    const summary = { short: [], yielded: [], pointInTime: pointInTime === true }
    const lines = [{ ...HEADER, pointInTime }, { rows: 0 }]
    expect(await saveAndList(lines)).toMatchObject([summary, [summary]])
  },
)

test.each([
  {
    lines: [{ ...HEADER, short: ['shop'], pointInTime: false }, { rows: 0 }],
    short: ['shop'],
    yielded: [],
  },
  { lines: [HEADER, { rows: 0 }, { short: ['cart'] }], short: ['cart'], yielded: [] },
  {
    lines: [HEADER, { rows: 0 }, { yielded: ['n1', 'n3'] }],
    short: ['shop', 'cart'],
    yielded: ['n1', 'n3'],
  },
])(
  'the file of a partial snapshot says that it may lack rows of $short',
  async ({ lines, short, yielded }) => {
    const summary = { short, yielded, pointInTime: false }
    expect(await saveAndList(lines, '--partial')).toMatchObject([summary, [summary]])
  },
)
