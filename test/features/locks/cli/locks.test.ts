/** Tests `murmur locks` and `murmur explain lock` against a stub agent. */
import { expect, test } from '@jest/globals'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { runCli } from '../../../../src/cli/run.ts'
import { until } from '../../../harness/until.ts'
import { FakeContext, makeHostId, sendJson, withServer } from '../../../cli/fake-context.ts'

const since = '2026-03-01T11:59:50.000Z'
/**
 * A note may contain a bidirectional override, and an older agent may not filter control
 * characters.
 */
const HOSTILE_NOTE = 'pid 7\u001b[31m\u202e'
const node = { hostId: makeHostId('3'), name: 'n3' }
const held = { name: 'doc:1', token: 41, holder: node, since, note: HOSTILE_NOTE, waiting: 2 }
const other = { ...held, name: 'nightly', token: 7, note: '', waiting: 0 }

const holder = { ...node, since, note: HOSTILE_NOTE }
const voterReport = { answers: true, token: 41, holder, silence: 310, waiting: ['n1', 'n2'] }
const explanation = {
  ...{ name: 'doc:1', state: 'held', token: 41, holder },
  voters: [
    { hostId: makeHostId('1'), name: 'n1', ...voterReport },
    { hostId: makeHostId('2'), name: 'n2', ...voterReport, waiting: ['n1'] },
    { hostId: makeHostId('3'), name: 'n3', answers: false },
  ],
}

const requestedUrls: string[] = []

function handleRequest(request: IncomingMessage, response: ServerResponse): void {
  const { pathname, searchParams } = new URL(request.url ?? '', 'http://agent')
  requestedUrls.push(request.url ?? '')
  if (pathname === '/v1/locks/doc%3A1') return sendJson(response, explanation)
  if (pathname === '/v1/explain/lock') {
    const alive = { node: 'lock', hostId: makeHostId('9'), verdict: 'up', since, evidence: [] }
    return sendJson(response, alive)
  }
  if (searchParams.get('watch') === 'true') {
    response.write(`${JSON.stringify({ event: 'locks', held: [held], free: [] })}\n`)
    response.write('{"event":"beat"}\n')
    response.write(`${JSON.stringify({ event: 'locks', held: [], free: ['doc:1'] })}\n`)
    return
  }
  const isFirst = searchParams.get('after') === null
  sendJson(response, isFirst ? { locks: [held], next: 'doc:1' } : { locks: [other], next: null })
}

async function runCommand(
  commandLine: string,
  whileRunning?: (context: FakeContext) => Promise<void>,
): Promise<FakeContext> {
  const context = new FakeContext()
  requestedUrls.length = 0
  await withServer(handleRequest, async (api) => {
    const code = runCli([...commandLine.split(' '), '--api', api], context)
    await whileRunning?.(context)
    expect(await code).toBe(0)
  })
  expect(context.err.text).toBe('')
  return context
}

test('locks prints all pages as one table and escapes control characters', async () => {
  const { out } = await runCommand('locks --holder n3 --prefix d')
  expect(out.text).toBe(
    [
      'Lock     Holder  Token  Since       Waiting  Note',
      'doc:1    n3      41     10.0 s ago  2        pid 7\\u001b[31m\\u202e',
      'nightly  n3      7      10.0 s ago  0',
      '',
    ].join('\n'),
  )
  expect(requestedUrls).toEqual([
    '/v1/locks?holder=n3&prefix=d',
    '/v1/locks?holder=n3&prefix=d&after=doc%3A1',
  ])
  const all = JSON.parse((await runCommand('locks --json')).out.text) as unknown
  expect(all).toEqual({ locks: [held, other], next: null })
})

test('locks --watch prints changes until Ctrl-C', async () => {
  const { out } = await runCommand('locks --watch', async (context) => {
    await until(() => context.out.text.includes('free'))
    context.interrupt()
  })
  const lines = out.text.trimEnd().split('\n')
  expect(lines.map((line) => line.replace(/^\S+ +/, ''))).toEqual([
    'doc:1  n3, token 41, 2 waiting (pid 7\\u001b[31m\\u202e)',
    'doc:1  free',
  ])
})

test('locks --watch fails with a one-line error if the agent disconnects', async () => {
  const context = new FakeContext()
  await withServer(
    (_, response) => void response.write('{"event":"beat"}\n', () => response.destroy()),
    async (api) => {
      expect(await runCli(['locks', '--watch', '--api', api], context)).toBe(1)
    },
  )
  expect(context.err.text).toMatch(/^murmur: Cannot reach an agent at .*\n$/)
})

test('explain lock prints a summary and the state of each lock voter', async () => {
  const { out } = await runCommand('explain lock doc:1')
  const [head, wait, ...rest] = out.text.split('\n')
  expect(head).toMatch(/^doc:1 is held by n3 since .* \(10\.0 s ago\), token 41 \(pid 7\\u001b/)
  expect(wait).toMatch(/^Waiting: n1, n2\. It becomes free when n3 releases it/)
  expect(rest.slice(2, 6)).toEqual([
    'Voter  Holder       Token  Holder last seen  Waiting',
    'n1     n3           41     0.31 s ago        n1, n2',
    'n2     n3           41     0.31 s ago        n1',
    'n3     no response',
  ])
  expect(JSON.parse((await runCommand('explain lock doc:1 --json')).out.text)).toEqual(explanation)
})

test('explain lock without a name explains the node called lock', async () => {
  expect((await runCommand('explain lock')).out.text).toMatch(/^lock has been up since /)
  const context = new FakeContext()
  expect(await runCli(['explain', 'n3', 'n4'], context)).toBe(2)
  expect(context.err.text).toContain('lock NAME')
})
