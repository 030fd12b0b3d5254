/** Tests the `murmur kv` commands, mainly import and verify, against a stub agent. */
import { afterAll, expect, jest, test } from '@jest/globals'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import type { IncomingMessage, RequestListener, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import * as v from 'valibot'
import { MAX_BODY_BYTES } from '../../../../src/agent/api/upload-memory.ts'
import { BulkLoader } from '../../../../src/features/kv/cli/rows/bulk-loader.ts'
import { runCli } from '../../../../src/cli/run.ts'
import { FakeContext, withServer } from '../../../cli/fake-context.ts'

const batchSchema = v.object({
  put: v.optional(v.array(v.tuple([v.string(), v.string()]))),
  get: v.optional(v.array(v.string())),
})

/** Wraps a handler so that it is called once the request body has been read. */
function withBody(
  serve: (body: string, response: ServerResponse, request: IncomingMessage) => void,
): RequestListener {
  return (request, response) => void text(request).then((body) => serve(body, response, request))
}

/** Runs a `kv` command against a stub agent backed by the given map. Returns the exit code. */
async function runKvWithStore(store: Map<string, string>, context: FakeContext, args: string[]) {
  const row = { keyspace: 'shop', level: 'QUORUM', stamp: '1.0@a', seen: '1.0' }
  let code = -1
  await withServer(
    withBody((body, response) => {
      const { put, get = [] } = v.parse(batchSchema, JSON.parse(body))
      for (const [key, value] of put ?? []) store.set(key, value)
      const writeResults = put?.map(([key]) => ({ ...row, key, missed: [] }))
      const readResults = get.map((key) => {
        const value = store.get(key) ?? null
        return { ...row, key, found: value !== null, value, encoding: 'utf8' }
      })
      response.end(JSON.stringify({ results: writeResults ?? readResults }))
    }),
    async (api) => {
      code = await runCli(['kv', ...args, '--api', api], context)
    },
  )
  return code
}

const folder = mkdtempSync(join(tmpdir(), 'murmur-kv-'))
afterAll(() => rmSync(folder, { recursive: true, force: true }))

test('import sends rows again as new writes after a broken connection', async () => {
  const requests: string[] = []
  const timestamps: (string | null)[] = []
  const file = join(folder, 'rows.csv')
  writeFileSync(file, 'a,1\n')
  const row = { keyspace: 'shop', key: 'a', level: 'QUORUM', stamp: '1.0@a', seen: '1.0' }
  const responseBody = JSON.stringify({ results: [{ ...row, missed: [] }], seen: '7.1' })
  const context = new FakeContext()
  await withServer(
    (request, response) => {
      timestamps.push(new URL(`http://agent${request.url}`).searchParams.get('stamp'))
      request.on('data', (chunk) => requests.push(String(chunk)))
      request.on('end', () => {
        if (requests.length === 2) request.socket.destroy()
        else response.end(responseBody)
      })
    },
    async (api) => {
      expect(await runCli(['kv', 'import', 'shop', file, '--api', api], context)).toBe(0)
    },
  )
  expect(context.out.text).toBe('1 of 1 rows written.\n')
  const put = JSON.stringify({ put: [['a', '1']] })
  expect(requests).toEqual([JSON.stringify({ get: ['a'] }), put, put])
  expect(timestamps).toEqual([null, null, null])
})

test('import retries rejected rows with a new timestamp, and rows in doubt with their own', async () => {
  const file = join(folder, 'again.csv')
  writeFileSync(file, 'done,1\nundone,1\ndoubtful,1\n')
  const row = { keyspace: 'shop', level: 'QUORUM', stamp: '1.0@a', seen: '1.0', missed: [] }
  const puts: unknown[] = []
  const context = new FakeContext()
  await withServer(
    withBody((body, response, request) => {
      const { put = [] } = v.parse(batchSchema, JSON.parse(body))
      const stamp = new URL(`http://agent${request.url}`).searchParams.get('stamp')
      const keys = put.map(([key]) => key)
      if (keys.length > 0) puts.push([keys, stamp])
      const error = { code: 'kv.refused', message: 'Some cause.' }
      const results = keys.map((key) => {
        if (keys.length < 3 || key === 'done') return { ...row, key }
        return { error: key === 'doubtful' ? { ...error, stamp: '8.0@a' } : error }
      })
      const missingRow = { ...row, key: 'done', found: false, value: null, encoding: 'utf8' }
      response.end(
        JSON.stringify({ results: put.length > 0 ? results : [missingRow], seen: '7.1' }),
      )
    }),
    async (api) => {
      expect(await runCli(['kv', 'import', 'shop', file, '--api', api], context)).toBe(0)
    },
  )
  expect(puts).toHaveLength(3)
  expect(puts).toEqual(
    expect.arrayContaining([
      [['done', 'undone', 'doubtful'], null],
      [['undone'], null],
      [['doubtful'], '8.0@a'],
    ]),
  )
})

test.each([
  ['kv.unavailable', '8.0@a'],
  ['kv.forgotten', null],
  ['kv.clock', null],
])('after a retry fails with %s, import sends the timestamp %s', async (code, expected) => {
  const file = join(folder, 'thrice.csv')
  writeFileSync(file, 'a,1\n')
  const row = { keyspace: 'shop', key: 'a', level: 'QUORUM', stamp: '1.0@a', seen: '1.0' }
  const errors = [{ code: 'kv.timeout', stamp: '8.0@a' }, { code }]
  const timestamps: (string | null)[] = []
  await withServer(
    withBody((body, response, request) => {
      const isPut = body.startsWith('{"put"')
      if (isPut) timestamps.push(new URL(`http://agent${request.url}`).searchParams.get('stamp'))
      const error = isPut ? errors.shift() : undefined
      const result = error ? { error: { ...error, message: '' } } : { ...row, missed: [] }
      response.end(JSON.stringify({ results: [result] }))
    }),
    async (api) => {
      expect(await runCli(['kv', 'import', 'shop', file, '--api', api], new FakeContext())).toBe(0)
    },
  )
  expect(timestamps).toEqual([null, '8.0@a', expected])
})

test.each([
  ['kv.guarded', 'Some cause. Locks guard 1 of them, so those were not changed.'],
  ['kv.too-long', 'Some cause. Write less.'],
  ['kv.unavailable', 'Some cause. Run the import again.'],
])('import suggests a retry after error %s only if that can help', async (code, expected) => {
  const file = join(folder, 'refused.csv')
  writeFileSync(file, 'a,1\n')
  const context = new FakeContext()
  await withServer(
    (request, response) => {
      request.resume()
      const error = { code, message: 'Some cause.', next: 'Write less.' }
      request.on('end', () => response.end(JSON.stringify({ results: [{ error }] })))
    },
    async (api) => {
      expect(await runCli(['kv', 'import', 'shop', file, '--api', api], context)).toBe(1)
    },
  )
  expect(context.err.text).toBe(`murmur: 1 row failed. First error: ${expected}\n`)
})

test('import starts no further batches after a failure', async () => {
  const file = join(folder, 'long.csv')
  // Five batches of one row each, of which four are in flight at a time.
  const value = 'v'.repeat(500_000)
  writeFileSync(file, Array.from({ length: 5 }, (_, i) => `k${i},${value}\n`).join(''))
  const row = { keyspace: 'shop', level: 'QUORUM', stamp: '1.0@a', seen: '1.0', missed: [] }
  const pendingResponses: (() => void)[] = []
  let firstBatchSocket: Socket | undefined
  const startedBatches: (string | undefined)[] = []
  const context = new FakeContext()
  await withServer(
    withBody((body, response, request) => {
      const { put, get } = v.parse(batchSchema, JSON.parse(body))
      const keys = get ?? put?.map(([key]) => key) ?? []
      const results = keys.map((key) => ({ ...row, key }))
      const responseBody = (): void => void response.end(JSON.stringify({ results }))
      if (get !== undefined) return responseBody()
      startedBatches.push(keys[0])
      if (keys[0] === 'k0') firstBatchSocket = request.socket
      else pendingResponses.push(responseBody)
      // The first batch fails once all four have arrived.
      if (startedBatches.length >= 4) firstBatchSocket?.destroy()
    }),
    async (api) => {
      expect(await runCli(['kv', 'import', 'shop', file, '--api', api], context)).toBe(1)
      for (const respond of pendingResponses.splice(0)) respond()
      await sleep(200)
    },
  )
  expect(new Set(startedBatches)).toEqual(new Set(['k0', 'k1', 'k2', 'k3']))
})

test('import sends one full batch at a time to an agent that responds late, although it answers retries promptly', async () => {
  const file = join(folder, 'late.csv')
  writeFileSync(file, Array.from({ length: 2500 }, (_, i) => `k${i},1\n`).join(''))
  const row = { keyspace: 'shop', level: 'QUORUM', stamp: '1.0@a', seen: '1.0', missed: [] }
  const now = performance.now.bind(performance)
  let clockOffsetMs = 0
  let inFlight = 0
  const counts: number[] = []
  const clock = jest.spyOn(performance, 'now').mockImplementation(() => now() + clockOffsetMs)
  await withServer(
    withBody((body, response, request) => {
      const { put, get } = v.parse(batchSchema, JSON.parse(body))
      const results = (get ?? put?.map(([key]) => key) ?? []).map((key) => ({ ...row, key }))
      const isRetry = request.url?.includes('stamp=') === true
      if (get !== undefined || isRetry) return void response.end(JSON.stringify({ results }))
      counts.push(++inFlight)
      // The pause lets a concurrent batch arrive.
      void sleep(50).then(() => {
        clockOffsetMs += 2000
        inFlight--
        const error = { code: 'kv.timeout', message: '', stamp: row.stamp }
        return response.end(JSON.stringify({ results: results.map(() => ({ error })) }))
      })
    }),
    async (api) => {
      expect(await runCli(['kv', 'import', 'shop', file, '--api', api], new FakeContext())).toBe(0)
    },
  ).finally(() => clock.mockRestore())
  expect(counts).toEqual([1, 1, 1, 1, 1])
})

test('import gives up on an unresponsive agent after two minutes', async () => {
  const file = join(folder, 'still.csv')
  writeFileSync(file, 'a,1\n')
  const row = { keyspace: 'shop', key: 'a', level: 'QUORUM', stamp: '1.0@a', seen: '1.0' }
  const now = performance.now.bind(performance)
  let clockOffsetMs = 0
  let tries = 0
  const clock = jest.spyOn(performance, 'now').mockImplementation(() => now() + clockOffsetMs)
  try {
    await withServer(
      (request, response) => {
        request.on('data', (chunk) => {
          if (String(chunk).startsWith('{"get"'))
            return void response.end(JSON.stringify({ results: [{ ...row, missed: [] }] }))
          // Advance the clock by one request timeout.
          clockOffsetMs += 60_000
          tries++
          request.socket.destroy()
        })
      },
      async (api) => {
        expect(await runCli(['kv', 'import', 'shop', file, '--api', api], new FakeContext())).toBe(
          1,
        )
      },
    )
  } finally {
    clock.mockRestore()
  }
  expect(tries).toBe(2)
})

test.each(['', '.', '..'])('put rejects the key "%s" without sending a request', async (key) => {
  const context = new FakeContext()
  expect(await runCli(['kv', 'put', 'shop', key, 'x', '--api', '127.0.0.1:1'], context)).toBe(2)
  expect(context.err.text).toBe(
    `murmur: The key ${JSON.stringify(key)} cannot be used in a URL path. Choose another key.\n`,
  )
})

test("put --seen passes the client's latest timestamp to the agent", async () => {
  const requests: string[] = []
  const row = { keyspace: 'shop', key: 'a', level: 'QUORUM', stamp: '1.0@a', seen: '1.0' }
  await withServer(
    (request, response) => {
      requests.push(request.url ?? '')
      response.end(JSON.stringify({ ...row, missed: [] }))
    },
    async (api) => {
      const args = ['kv', 'put', 'shop', 'a', '1', '--seen', '7.1', '--api', api]
      expect(await runCli(args, new FakeContext())).toBe(0)
    },
  )
  expect(requests).toEqual(['/v1/kv/shop/a?level=QUORUM&seen=7.1'])
})

test('get prints a binary value in base64, with a note on stderr', async () => {
  const row = { keyspace: 'shop', key: 'a', level: 'QUORUM', stamp: '1.0@a', seen: '1.0' }
  const context = new FakeContext()
  await withServer(
    (_, response) =>
      void response.end(JSON.stringify({ ...row, found: true, value: '/wD+', encoding: 'base64' })),
    async (api) => {
      expect(await runCli(['kv', 'get', 'shop', 'a', '--api', api], context)).toBe(0)
    },
  )
  expect([context.out.text, context.err.text]).toEqual([
    '/wD+\n',
    expect.stringContaining('base64'),
  ])
})

test('import splits large rows to fit the request limit, and the last row of a key wins', async () => {
  const file = join(folder, 'large.csv')
  const lines = Array.from({ length: 200 }, (_, i) => `k${i % 190},${String(i).repeat(7000)}`)
  const quoted = `x${'"'.repeat(512 * 1024 - 1)}`
  writeFileSync(file, [...lines, `quoted,${quoted}`, ''].join('\n'))
  const sizes: number[] = []
  const store = new Map<string, string>()
  const row = { keyspace: 'shop', level: 'QUORUM', stamp: '1.0@a', seen: '1.0', missed: [] }
  const context = new FakeContext()
  await withServer(
    withBody((body, response, request) => {
      sizes.push(Buffer.byteLength(body))
      if (request.method === 'PUT') {
        store.set('quoted', body)
        response.end(JSON.stringify({ ...row, key: 'quoted' }))
        return
      }
      const { put = [] } = v.parse(batchSchema, JSON.parse(body))
      for (const [key, value] of put) store.set(key, value)
      response.end(JSON.stringify({ results: put.map(([key]) => ({ ...row, key })) }))
    }),
    async (api) => {
      expect(await runCli(['kv', 'import', 'shop', file, '--api', api], context)).toBe(0)
    },
  )
  expect(context.out.text).toMatch(/^191 of 191 rows written\.\n201 \D+191 \D+10 \D+$/)
  expect(Math.max(...sizes)).toBeLessThanOrEqual(MAX_BODY_BYTES)
  expect([store.get('k3'), store.get('quoted')]).toEqual(['193'.repeat(7000), quoted])
})

test('import refuses an apparent header, and writes nothing', async () => {
  writeFileSync(join(folder, 'open.csv'), 'name,price\napple,1\n')
  const context = new FakeContext()
  context.cwd = folder
  const store = new Map<string, string>()
  expect(await runKvWithStore(store, context, ['import', 'shop', 'open.csv'])).toBe(2)
  expect(context.err.text).toContain('--header')
  expect(store.size).toBe(0)
})

test('a late refusal of a pipe reports its line and exactly the rows that were written', async () => {
  const context = new FakeContext()
  const lines = Array.from({ length: 3000 }, (_, i) => `k${i},${'x'.repeat(40)}\n`)
  context.input = Readable.from(
    [...lines, 'last,\\N\n', 'later,1\n'].map((line) => Buffer.from(line)),
  )
  const store = new Map<string, string>()
  expect(await runKvWithStore(store, context, ['import', 'shop', '-'])).toBe(1)
  expect(store.size).toBe(3000)
  expect(context.err.text).toMatch(/\b3001\b.*--escapes.*\b3,?000\b/s)
})

test('import reads standard input', async () => {
  const context = new FakeContext()
  context.input = Readable.from([Buffer.from('apple,'), Buffer.from('1\npear,2')])
  const store = new Map<string, string>()
  expect(await runKvWithStore(store, context, ['import', 'shop', '-'])).toBe(0)
  expect([...store]).toEqual([
    ['apple', '1'],
    ['pear', '2'],
  ])
})

test.each(['import', 'verify'])(
  '%s exits on an error without waiting for the end of its input',
  async (subcommand) => {
    const context = new FakeContext()
    const input = new Readable({ read: () => undefined })
    input.push('apple,1\n'.repeat(10_000))
    context.input = input
    expect(
      await runKvWithStore(new Map(), context, [subcommand, 'shop', '-', '--columns', '3']),
    ).toBe(2)
    expect(input.destroyed).toBe(true)
  },
)

test('verify escapes control characters in keys, except in JSON', async () => {
  const key = 'b\u001b[31m\nUN  forged\u202e'
  writeFileSync(join(folder, 'hostile.csv'), `a,1\n"${key}",2\n`)
  const runVerify = async (...flags: string[]): Promise<string> => {
    const context = new FakeContext()
    context.cwd = folder
    const store = new Map([['a', '1']])
    expect(await runKvWithStore(store, context, ['verify', 'shop', 'hostile.csv', ...flags])).toBe(
      1,
    )
    return context.out.text
  }
  expect(await runVerify()).toContain('missing: b\\u001b[31m\\u000aUN  forged\\u202e\n')
  expect(JSON.parse(await runVerify('--json'))).toMatchObject({ missing: [key] })
})

test('Ctrl-C during an import restores the cursor before the process exits', async () => {
  writeFileSync(join(folder, 'stopped.csv'), 'apple,1\n')
  const context = new FakeContext()
  context.cwd = folder
  context.err.terminal = true
  const store = new Map<string, string>()
  jest.spyOn(store, 'set').mockImplementation(() => {
    context.interrupt()
    return store
  })
  const wasTty = process.stderr.isTTY
  process.stderr.isTTY = true
  const write = jest.spyOn(process.stderr, 'write').mockReturnValue(true)
  const shown: string[] = []
  const kill = jest.spyOn(process, 'kill').mockImplementation(() => {
    shown.push(...write.mock.calls.map(([text]) => String(text)))
    return true
  })
  try {
    await runKvWithStore(store, context, ['import', 'shop', 'stopped.csv'])
    expect(kill.mock.calls).toEqual([[process.pid, 'SIGINT']])
    expect(shown.filter((text) => /\[\?(25|7)/.test(text))).toEqual([
      ...['\u001b[?25l', '\u001b[?7l'],
      ...['\u001b[?25h', '\u001b[?7h'],
    ])
  } finally {
    kill.mockRestore()
    write.mockRestore()
    process.stderr.isTTY = wasTty
  }
})

test.each([
  ['a file', 'bar.csv', /2 of 2 rows/],
  ['a pipe', '-', /2 rows in /],
])('import progress for %s shows a total only if the size is known', async (_, name, expected) => {
  writeFileSync(join(folder, 'bar.csv'), 'apple,1\npear,2\n')
  const context = new FakeContext()
  context.cwd = folder
  context.input = Readable.from([Buffer.from('apple,1\npear,2\n')])
  context.err.terminal = true
  const wasTty = process.stderr.isTTY
  process.stderr.isTTY = true
  const write = jest.spyOn(process.stderr, 'write').mockReturnValue(true)
  try {
    expect(await runKvWithStore(new Map(), context, ['import', 'shop', name])).toBe(0)
    expect(write.mock.calls.map(([text]) => String(text)).join('')).toMatch(expected)
  } finally {
    write.mockRestore()
    process.stderr.isTTY = wasTty
  }
})

test('put warns about an empty --fencing-token, as from an unset variable', async () => {
  const row = {
    keyspace: 'shop',
    key: 'a',
    level: 'QUORUM',
    stamp: '1.0@a',
    seen: '1.0',
    missed: [],
  }
  const context = new FakeContext()
  await withServer(
    (_, response) => void response.end(JSON.stringify(row)),
    async (api) => {
      expect(
        await runCli(['kv', 'put', 'shop', 'a', 'b', '--fencing-token', '', '--api', api], context),
      ).toBe(0)
    },
  )
  expect(context.err.text).toContain('--fencing-token is empty')
})

test('alternating text and binary rows are sent as one request per encoding', async () => {
  const rows = ['a', 'b', 'c', 'd'].map((key, i) => {
    return {
      key,
      value: '/w==',
      ...(i % 2 === 1 && { encoding: 'base64' }),
    }
  })
  const sent: string[] = []
  await withServer(
    withBody((body, response) => {
      const { put = [] } = v.parse(batchSchema, JSON.parse(body))
      if (put.length > 0) sent.push(`${put.map(([key]) => key).join()} ${body.includes('base64')}`)
      const row = { keyspace: 'shop', level: 'ONE', stamp: '1.0@a', seen: '1.0', missed: [] }
      response.end(JSON.stringify({ results: put.map(([key]) => ({ ...row, key })) }))
    }),
    async (api) => {
      const file = { name: 'mixed', size: 4, notices: [], rows: Readable.from([rows]) }
      await new BulkLoader('shop', { api, consistency: 'ONE' }, new FakeContext()).processFile(
        file,
        'put',
      )
    },
  )
  expect(sent.sort()).toEqual(['a,c false', 'b,d true'])
})
