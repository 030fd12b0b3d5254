/** Tests `murmur doctor --report` with a real agent, and its page in Chromium. */
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { once } from 'node:events'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { chromium } from 'playwright-core'
import * as v from 'valibot'
import { TOKEN_VARIABLE } from '../../../src/client/user-token.ts'
import type { ClusterReport } from '../../../src/features/common/cli/cluster-report.ts'
import { browserPath } from '../../harness/browser.ts'
import { ensureBuilt, freeBasePort, LiveCluster } from '../../harness/live-cluster.ts'
import { TEST_TIMEOUT_MS, until } from '../../harness/until.ts'

const MARKUP = '</script><img src=x><!--$&'
const SECRETS = {
  setting: 'planted-in-a-setting',
  output: 'planted-in-a-check',
  tag: 'planted-in-a-tag',
  key: 'planted-in-a-key',
  row: 'planted-in-a-row',
}

let cluster: LiveCluster
const tokens = { read: '', operate: '' }

async function run(...args: string[]): Promise<string> {
  const { code, out, err } = await cluster.murmur(...args)
  if (code !== 0) throw new Error(`murmur ${args.join(' ')}: ${err}`)
  return out
}

function useRole(role: keyof typeof tokens): void {
  const path = join(cluster.folder, `${role}.token`)
  writeFileSync(path, tokens[role], { mode: 0o600 })
  cluster.env = { [TOKEN_VARIABLE]: path }
}

function readReport(name: string): { html: string; report: ClusterReport } {
  const html = readFileSync(join(cluster.folder, name), 'utf8')
  return {
    html,
    report: JSON.parse(/id="report">(.*?)<\/script>/s.exec(html)?.[1] ?? '') as ClusterReport,
  }
}

beforeAll(async () => {
  await ensureBuilt()
  cluster = new LiveCluster()
  const tokensFile = join(cluster.folder, 'tokens')
  for (const role of ['read', 'operate'] as const) {
    const roles = role === 'read' ? role : 'read,rows,operate'
    const out = await run('access', 'new', tokensFile, role, '--role', roles, '--json')
    tokens[role] = v.parse(v.object({ token: v.string() }), JSON.parse(out)).token
  }
  useRole('operate')
  const up = ['up', '-n', '1', '--expect', '1', '--detach', '--secure', '--base-port']
  const flags = [
    '--kv',
    '--tokens-file',
    tokensFile,
    '--phi-threshold',
    '9',
    '--min-free-disk',
    '1',
  ]
  await run('local', ...up, String(await freeBasePort()), '--', ...flags)
  await run('keyspace', 'create', 'shop', '--replication', '1', '--wait')
  await run('kv', 'put', 'shop', SECRETS.key, SECRETS.row)
  await run('config', 'set', 'app.password', SECRETS.setting, '--wait')
  await run('tag', 'set', `password=${SECRETS.tag}`)
  await callAgent('PUT', '/v1/services/web', { name: 'web', port: 80, heartbeat: 600 })
  // A service that has never been up gets a minute to start.
  await callAgent('PUT', '/v1/services/web/health', { state: 'up' })
  await callAgent('PUT', '/v1/services/web/health', { state: 'failing', words: SECRETS.output })
  await until(async () =>
    (await (await callAgent('GET', '/v1/doctor')).text()).includes(SECRETS.output),
  )
})

afterAll(() => cluster.close())

async function callAgent(method: string, path: string, body?: object): Promise<Response> {
  const headers = { authorization: `Bearer ${tokens.operate}` }
  const init = { method, headers, ...(body && { body: JSON.stringify(body) }) }
  const response = await fetch(cluster.url('n1') + path, init)
  if (!response.ok) throw new Error(`${path}: ${await response.text()}`)
  return response
}

/** Returns a text, and the parts of its encodings that do not depend on what surrounds it. */
function listForms(text: string): string[] {
  const bytes = Buffer.from(text)
  const inBase64 = [0, 1, 2].map((skipped) => bytes.subarray(skipped).toString('base64'))
  return [text, bytes.toString('hex'), ...inBase64.map((form) => form.slice(0, -4))]
}

test.each(['operate', 'read'] as const)(
  'the report of the role %s holds no secret',
  async (role) => {
    useRole(role)
    const out = await run('doctor', '--report', `${role}.html`, '--json')
    expect(JSON.parse(out)).toHaveProperty('findings')
    const { html, report } = readReport(`${role}.html`)
    const keys = readFileSync(join(cluster.dir, 'keyring'), 'utf8').match(/\S{32,}/g) ?? []
    expect(keys).not.toEqual([])
    const forms = [...Object.values(SECRETS), ...Object.values(tokens), ...keys].flatMap(listForms)
    expect(forms.filter((form) => html.includes(form))).toEqual([])
    expect(report).toMatchObject({
      unread: [],
      members: [{ name: 'n1', ownership: 1 }],
      clusterSettings: { withheld: ['app.password'] },
      gossipedSettings: { changed: [{ name: 'phiThreshold', value: '9', nodes: ['n1'] }] },
    })
    const findings = report.diagnosis?.problems.flatMap((problem) => problem.findings)
    expect(findings?.map(({ code }) => code)).toContain('service.failing')
    expect(report.history?.incidents.map(({ kind }) => kind)).toContain('ring')
  },
)

/** Writes a report through a proxy, which may edit a response, or refuse it by returning null. */
async function reportThrough(name: string, edit: (path: string, body: object) => object | null) {
  const proxy = createServer(({ url = '' }, response) => {
    void callAgent('GET', url).then(async (real) => {
      const body = edit(url.replace(/\?.*/, ''), v.parse(v.looseObject({}), await real.json()))
      const error = { code: 'history.busy', message: SECRETS.key, next: '' }
      response.writeHead(body ? 200 : 429, { 'content-type': 'application/json' })
      response.end(JSON.stringify(body ?? { error }))
    })
  }).listen(0, '127.0.0.1')
  await once(proxy, 'listening')
  const { port } = v.parse(v.object({ port: v.number() }), proxy.address())
  const flags = ['--report', name, '--api', `127.0.0.1:${port}`]
  return cluster.murmur('doctor', ...flags).finally(() => proxy.close())
}

test('a part that cannot be read is named, and only the findings decide the exit code', async () => {
  const refuse = (refused: string) =>
    reportThrough('partial.html', (path, body) => (path === refused ? null : body))
  expect((await refuse('/v1/history')).code).toBe(0)
  expect(readReport('partial.html').report).toMatchObject({ history: null, unread: [{}] })
  expect((await refuse('/v1/doctor')).code).toBe(1)
  const { html, report } = readReport('partial.html')
  expect(report).toMatchObject({ diagnosis: null, unread: [{}], members: [{ name: 'n1' }] })
  expect(html).not.toContain(SECRETS.key)
  expect((await reportThrough('partial.html', () => null)).code).toBe(1)
  expect(readReport('partial.html').html).toBe(html)
})

test("an older agent's history is a gap, and an error's message is withheld", async () => {
  const finding = { code: 'rows.refused', node: 'n1', grave: true, what: SECRETS.row, next: '' }
  const findings = [finding, { ...finding, evidence: { error: SECRETS.row } }]
  await reportThrough('older.html', (path, body) =>
    path === '/v1/doctor' ? { ...body, findings } : { ...body, incidents: undefined },
  )
  const { html, report } = readReport('older.html')
  expect(report.history).toMatchObject({ gaps: [expect.any(String)], emptyText: '' })
  expect(report.diagnosis).toMatchObject({ tone: 'bad', problems: [{ findings: [{}, {}] }] })
  expect(html).not.toContain(SECRETS.row)
})

test.each(['--since 1h', '--report ', '--report wrong.html --since dusk'])(
  'doctor %s is wrong usage',
  async (flags) => {
    expect((await cluster.runInProcess('doctor', ...flags.split(' '))).code).toBe(2)
    expect(existsSync(join(cluster.folder, 'wrong.html'))).toBe(false)
  },
)

const testWithBrowser = browserPath === undefined ? test.skip : test

testWithBrowser('the page loads nothing, keeps text as text, and fits a phone', async () => {
  const start = new Date(Date.now() - 60_000).toISOString()
  const nodes = Array.from({ length: 300 }, (_, i) => `${MARKUP}${i}`)
  const incidents = nodes.map((node) => ({
    ...{ kind: 'down', start, end: null, nodes: [node], peers: [], text: node },
    ...{ count: 1, uncertain: false, quorums: [] },
  }))
  await reportThrough('page.html', (path, body) =>
    path === '/v1/history' ? { ...body, incidents } : body,
  )
  await using browser = await chromium.launch({
    executablePath: browserPath ?? '',
    args: ['--no-sandbox'],
    timeout: TEST_TIMEOUT_MS,
  })
  const page = await browser.newPage({ viewport: { width: 390, height: 844 } })
  page.setDefaultTimeout(TEST_TIMEOUT_MS)
  const requested: string[] = []
  page.on('request', (request) => requested.push(request.url()))
  const { href } = pathToFileURL(join(cluster.folder, 'page.html'))
  await page.goto(href)
  await page.getByRole('button', { name: `${MARKUP}7` }).press('Enter')
  await page.getByRole('button', { name: `${MARKUP}7`, pressed: true }).waitFor()
  expect(await page.locator('img').count()).toBe(0)
  expect(requested).toEqual([href])
  expect(await page.evaluate('document.documentElement.scrollWidth - innerWidth')).toBe(0)
  await page.evaluate(readFileSync('node_modules/axe-core/axe.min.js', 'utf8'))
  const violations = 'axe.run().then(({ violations }) => violations.map(({ id }) => id))'
  expect(await page.evaluate(violations)).toEqual([])
})

test('a local cluster starts again with its rows, without being told that it has any', async () => {
  useRole('operate')
  await run('local', 'down')
  await run('local', 'up', '--detach', '--secure')
  await until(async () => (await cluster.murmur('kv', 'get', 'shop', SECRETS.key)).code === 0)
})
