/** Tests how `murmur snapshot save` chooses and claims its file name, against a stub agent. */
import { afterAll, beforeEach, expect, test } from '@jest/globals'
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { gunzipSync } from 'node:zlib'
import { runCli } from '../../../../src/cli/run.js'
import { FakeContext, sendJson, withServer } from '../../../cli/fake-context.js'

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

test('a snapshot that may be incomplete is saved with a warning, and its keyspaces are listed', async () => {
  const body = '{"snapshot":1,"short":["shop"]}\n{"rows":0}\n{"short":["cart","shop"]}\n'
  await withServer(
    (_, response) => response.end(body),
    async (api) => {
      const context = new FakeContext()
      context.cwd = folder
      expect(await runCli(['snapshot', 'save', 'a', '--json', '--api', api], context)).toBe(0)
      expect(JSON.parse(context.out.text)).toMatchObject({ rows: 0, short: ['shop', 'cart'] })
      expect(context.err.text).toContain('shop, cart')
    },
  )
})

test.each(['', '{"short":["shop"]}\n'])(
  'nodes that have yielded are named on standard error, and change neither the file nor the result (%j)',
  async (shortLine) => {
    const body = createSnapshotBody('v') + shortLine
    const saveAs = async (file: string, response: string) => {
      const context = new FakeContext()
      context.cwd = folder
      await withServer(
        (_, agent) => agent.end(response),
        async (api) =>
          expect(await runCli(['snapshot', 'save', file, '--json', '--api', api], context)).toBe(0),
      )
      const result = { ...(JSON.parse(context.out.text) as object), file: '' }
      return { result, bytes: readFileSync(join(folder, file)), err: context.err.text }
    }
    const plain = await saveAs('plain', body)
    const yielded = await saveAs('yielded', `${body}{"yielded":["n1","n3"]}\n`)
    expect(yielded).toEqual({ ...plain, err: expect.stringContaining('n1, n3') })
  },
)
