/** Tests `murmur tag` and the `--tag` and `--state` filters of `status` against a stub agent. */
import { expect, test } from '@jest/globals'
import { runCli } from '../../src/cli/run.ts'
import { clusterStatus, FakeContext, sendJson, nodeStatus, withServer } from './fake-context.ts'

const status = clusterStatus([
  nodeStatus(1, { tags: { role: 'db', zone: 'a' } }),
  nodeStatus(2, { tags: { role: 'db' }, liveness: 'down' }),
  nodeStatus(3, { tags: { role: 'web' }, liveness: 'down' }),
  nodeStatus(4, { tags: { role: 'db' }, liveness: 'down', state: 'left' }),
])

interface CliResult {
  readonly code: number
  readonly out: string
  readonly err: string
  /** The non-GET requests, with their bodies. */
  readonly requests: readonly string[]
}

async function runCommand(commandLine: string, statusResponse = status): Promise<CliResult> {
  const context = new FakeContext()
  const requests: string[] = []
  let code = -1
  await withServer(
    (request, response) => {
      if (request.method === 'GET') return sendJson(response, statusResponse)
      let body = ''
      request.on('data', (chunk) => (body += String(chunk)))
      request.on('end', () => {
        requests.push([request.method, request.url, body].join(' ').trim())
        response.writeHead(204).end()
      })
    },
    async (api) => {
      code = await runCli([...commandLine.split(' '), '--api', api], context)
    },
  )
  return { code, out: context.out.text, err: context.err.text, requests }
}

const listNodeRows = ({ out }: CliResult): string[] =>
  out.split('\n').filter((line) => /^[UD?][NLJM] /.test(line))

test('tag set and tag delete update the metadata of the contacted agent', async () => {
  expect(await runCommand('tag set role=db expr=a=b')).toMatchObject({
    code: 0,
    requests: ['PUT /v1/facts/tag.role db', 'PUT /v1/facts/tag.expr a=b'],
  })
  const deleted = await runCommand('tag delete role')
  expect(deleted).toMatchObject({ code: 0, requests: ['DELETE /v1/facts/tag.role'] })
})

test.each(['tag set role', 'tag set role=db a/b=1', 'tag set =db', 'tag delete ro/le'])(
  '%s is a usage error and publishes nothing',
  async (commandLine) => {
    expect(await runCommand(commandLine)).toMatchObject({ code: 2, out: '', requests: [] })
  },
)

test('tag list prints the tags of every node that has not left', async () => {
  expect((await runCommand('tag list')).out).toBe('n1  role=db zone=a\nn2  role=db\nn3  role=web\n')
  expect(JSON.parse((await runCommand('tag list --json')).out)).toMatchObject([
    { name: 'n1', tags: { role: 'db', zone: 'a' } },
    { name: 'n2', tags: { role: 'db' } },
    { name: 'n3', tags: { role: 'web' } },
  ])
})

test('status filters rows by tag and state, but its summary counts all nodes', async () => {
  const result = await runCommand('status --tag role=db --state down')
  expect(listNodeRows(result)).toEqual([
    expect.stringMatching(/^DN {2}127\.0\.0\.1:7947 .* role=db$/),
  ])
  expect(result.out).toContain('Cluster demo: 1 up, 2 down (n2, n3)')
  expect(listNodeRows(await runCommand('status --tag role'))).toHaveLength(3)
  expect(listNodeRows(await runCommand('status --tag role=db --tag zone=a'))).toHaveLength(1)
  expect(listNodeRows(await runCommand('status --state up --state down'))).toHaveLength(3)
  expect(listNodeRows(await runCommand('status --state left'))).toEqual([
    expect.stringMatching(/^DL .*7949/),
  ])
  expect((await runCommand('status --tag role=queue')).out).toMatch(/^No node matches\.\n\nCluster/)
})

test('status --json applies the filters, and is unchanged without them', async () => {
  const { out } = await runCommand('status --json --tag role=db --state down')
  expect(JSON.parse(out)).toMatchObject({ cluster: 'demo', nodes: [{ name: 'n2' }] })
  expect(JSON.parse((await runCommand('status --json')).out)).toEqual(status)
})

test('status --tag matches a value that is displayed escaped', async () => {
  const team = 'a\u200cb'
  const result = await runCommand(
    `status --tag team=${team}`,
    clusterStatus([nodeStatus(1, { tags: { team } })]),
  )
  expect(listNodeRows(result)).toEqual([expect.stringContaining('team=a\\u200cb')])
})

test('an unknown --state is rejected with the list of valid states', async () => {
  const { code, err } = await runCommand('status --state dead')
  expect(code).toBe(2)
  expect(err).toContain('Allowed choices are up, suspect, down, normal')
})

test.each(['prototype', 'constructor', '__proto__'])('a tag may be called %s', async (key) => {
  const tagged = clusterStatus([nodeStatus(1, { tags: Object.fromEntries([[key, 'yes']]) })])
  expect((await runCommand('tag list', tagged)).out).toBe(`n1  ${key}=yes\n`)
  expect(listNodeRows(await runCommand(`status --tag ${key}=yes`, tagged))).toHaveLength(1)
})

test.each([
  ['role=db,zone=a', true],
  ['zones=a,b', false],
  ['expr=a=b', false],
])('tag set %s sets one tag, and warns that it looks like several: %s', async (pair, warns) => {
  const { code, err, requests } = await runCommand(`tag set ${pair}`)
  expect([code, requests.length, err !== '']).toEqual([0, 1, warns])
})
