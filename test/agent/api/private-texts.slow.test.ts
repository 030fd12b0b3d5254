/** What another user of the host sees of application settings and of the output of checks. */
import { execFile } from 'node:child_process'
import { get } from 'node:http'
import { text } from 'node:stream/consumers'
import { promisify } from 'node:util'
import { expect, test } from '@jest/globals'
import { Client } from '../../../src/client/client.ts'
import { getRequiredRole } from '../../../src/client/api/route-declaration.ts'
import { routes } from '../../../src/client/api/routes.ts'
import { DISCOVERY_ROUTES } from '../../../src/features/consul/agent/discovery.ts'
import { WITHHELD } from '../../../src/reports/check-output.ts'
import { freePort } from '../../harness/ports.ts'
import { until } from '../../harness/until.ts'
import { setUpAgentFixture } from '../agent-fixture.ts'

const testAsRoot = process.platform === 'linux' && process.getuid?.() === 0 ? test : test.skip
const { start } = setUpAgentFixture({ api: '127.0.0.1:0', expect: 1 })

const NOBODY = 65_534
const SECRET = 'hunter2'

/** Reads each URL as the given user. A stream is read until it has sent `data: … "last"`. */
const CLIENT = `const [user, ...urls] = process.argv.slice(1)
process.setuid(Number(user))
const responses = []
for (const url of urls) {
  const response = await fetch(url)
  const isStream = response.headers.get('content-type')?.startsWith('text/event-stream')
  let body = ''
  for await (const chunk of response.body ?? []) {
    body += Buffer.from(chunk)
    if (isStream && body.includes('app.last') && body.endsWith('\\n\\n')) break
  }
  responses.push({ url, status: response.status, body })
}
process.stdout.write(JSON.stringify(responses), () => process.exit())`

async function readAs(user: number, ...urls: string[]) {
  const args = ['--input-type=module', '--eval', CLIENT, String(user), ...urls]
  const { stdout } = await promisify(execFile)(process.execPath, args, { maxBuffer: 1 << 26 })
  return JSON.parse(stdout) as { url: string; status: number; body: string }[]
}

/** Also looks into the metadata that is sent as base64. */
function holdsSecret({ body }: { readonly body: string }): boolean {
  const binary = [...body.matchAll(/"base64":"(.*?)"/g)].map(([, value = '']) => atob(value))
  return [body, ...binary].some((each) => each.includes(SECRET))
}

function waitForRing(api: string): Promise<void> {
  const client = new Client({ agents: api })
  return until(async () => (await client.status()).epoch !== null)
}

/** Resolves to the ID of the change. */
async function submitSecret(api: string, name: string): Promise<string> {
  const body = JSON.stringify({ kind: 'configure', name, value: SECRET })
  const accepted = await fetch(`http://${api}/v1/changes`, { method: 'POST', body })
  expect(accepted.status).toBe(202)
  return ((await accepted.json()) as { id: string }).id
}

/** Every route of the role `read`, except the streams. */
function listReadUrls(api: string, id: string): string[] {
  const own = Object.entries(routes)
    .filter(
      ([route, declared]) => route.startsWith('GET') && getRequiredRole(route, declared) === 'read',
    )
    .map(([route]) => route.slice(4).replace(':node', 'a').replace(':id', id).replace(/:\w+/, 'db'))
    .filter((path) => !['/v1/events', '/v1/watch'].includes(path))
  return [...own, '/v1/config?partial=true'].map((path) => `http://${api}${path}`)
}

/** Starts an agent whose services `db` and `ttl` have a secret output, and `closed` no open port. */
async function startWithServices() {
  const consul = `127.0.0.1:${await freePort()}`
  const agent = await start('a', { consul, service: [`closed:${await freePort()}`] })
  await waitForRing(agent.api)
  const register = { Name: 'ttl', Check: { TTL: '10m' } }
  await fetch(`http://${consul}/v1/agent/service/register`, {
    method: 'PUT',
    body: JSON.stringify(register),
  })
  await fetch(`http://${consul}/v1/agent/check/pass/service:ttl?note=${SECRET}`, { method: 'PUT' })
  const db = agent.serve({ name: 'db', port: Number(consul.split(':')[1]) })
  await until(() => agent.services('db')[0]?.state === 'up')
  return { agent, db, consul, client: new Client({ agents: agent.api }) }
}

testAsRoot(
  'no route shows another user an application setting or the output of a check',
  async () => {
    const { agent, db, consul, client } = await startWithServices()
    const firstEvent = /^id: (.*)/.exec(await readFirstChunk(`http://${agent.api}/v1/events`))?.[1]
    const streams = [`/v1/events?after=${firstEvent}`, '/v1/watch?from=1'].map(
      (path) => `http://${agent.api}${path}`,
    )
    const live = readAs(NOBODY, ...streams)
    db.reportHealth(false, SECRET)
    await until(async () => JSON.stringify(await client.doctor()).includes(SECRET))
    await submitSecret(agent.api, 'app.database')
    await until(() => 'app.database' in agent.settings())
    const id = await submitSecret(agent.api, 'app.last')
    await until(() => 'app.last' in agent.settings())

    const discovery = Object.keys(DISCOVERY_ROUTES.get('GET') ?? {}).flatMap((route) =>
      ['db', 'ttl', 'a', 'any'].map((name) => route.replace(/[A-Z]+$/, name)),
    )
    const urls = [
      ...streams,
      ...listReadUrls(agent.api, id),
      ...new Set(discovery.map((path) => `http://${consul}/v1/${path}`)),
    ]
    const seenByRoot = await readAs(0, ...urls)
    const seenByOther = await readAs(NOBODY, ...urls)

    expect([...seenByOther, ...(await live)].filter(holdsSecret).map(({ url }) => url)).toEqual([])
    expect(seenByRoot.filter(holdsSecret).length).toBeGreaterThan(15)
    for (const [index, { url, status, body: seen }] of seenByOther.entries()) {
      const whole = seenByRoot[index] ?? { status: 0, body: '' }
      const isRefused = url.endsWith('/v1/config')
      expect([url, status]).toEqual([url, isRefused ? 403 : whole.status])
      if (holdsSecret(whole) && !isRefused)
        expect([url, seen]).toEqual([url, expect.stringContaining('withheld')])
    }
    const listIds = ({ body }: { body: string }) => body.split('app.last')[0]?.match(/^id: .*/gm)
    expect((await live).map(listIds)).toEqual(seenByRoot.slice(0, 2).map(listIds))
  },
)

testAsRoot('no route shows another user the value of a pending change', async () => {
  const agent = await start('a', { expect: 3 })
  const others = await Promise.all(
    ['b', 'c'].map((name) => start(name, { expect: 3, seeds: [agent.address] })),
  )
  await waitForRing(agent.api)
  await Promise.all(others.map((other) => other.stop('now')))
  const urls = listReadUrls(agent.api, await submitSecret(agent.api, 'app.database'))
  await until(async () => (await readAs(0, `http://${agent.api}/v1/gossip`)).some(holdsSecret))
  expect((await readAs(NOBODY, ...urls)).filter(holdsSecret)).toEqual([])
})

testAsRoot("another user still sees the agent's own texts, and the built-in settings", async () => {
  const { agent, db } = await startWithServices()
  const read = async (path: string): Promise<unknown> =>
    JSON.parse((await readAs(NOBODY, `http://${agent.api}${path}`))[0]?.body ?? '')
  expect(await read('/v1/config')).toEqual(await read('/v1/config?partial=true'))
  db.reportHealth(false, SECRET)
  await submitSecret(agent.api, 'app.database')
  await until(() => 'app.database' in agent.settings())
  const words = agent.services('closed')[0]?.words
  expect(words).toMatch(/port \d+/)
  expect(await read('/v1/services?name=closed')).toMatchObject({ services: [{ words }] })
  expect(await read('/v1/services?name=db')).toMatchObject({ services: [{ words: WITHHELD }] })
  const { settings, withheld } = (await read('/v1/config?partial=true')) as {
    settings: { name: string }[]
    withheld: string[]
  }
  expect(withheld).toEqual(['app.database'])
  expect(settings.map(({ name }) => name)).toContain('autoReplace')
  expect(settings.map(({ name }) => name)).not.toContain('app.database')
})

testAsRoot('the source of a text decides whether it is withheld, and not its wording', async () => {
  const { agent, db, consul } = await startWithServices()
  const words = agent.services('closed')[0]?.words ?? ''
  db.reportHealth(false, words)
  await until(() => agent.services('db')[0]?.words === words)
  const read = (name: string) =>
    readAs(
      NOBODY,
      `http://${agent.api}/v1/services?name=${name}`,
      `http://${consul}/v1/health/service/${name}`,
    )
  for (const { body } of await read('closed')) expect(body).toContain(words)
  for (const { body } of await read('db')) expect(body).not.toContain(words)
  const [explained] = await readAs(NOBODY, `http://${agent.api}/v1/explain/a`)
  expect(explained?.body.split(words)).toHaveLength(2)
})

testAsRoot('another user can survey the cluster for a simulation', async () => {
  const { agent } = await startWithServices()
  await submitSecret(agent.api, 'app.database')
  await until(() => 'app.database' in agent.settings())
  const program = `import { surveyCluster } from './src/cli/queries/cluster-survey.ts'
    import { FakeContext } from './test/cli/fake-context.ts'
    process.setuid(${NOBODY})
    console.log(JSON.stringify(await surveyCluster(process.argv[1], new FakeContext())))`
  const args = ['--input-type=module', '--eval', program, agent.api]
  const { stdout } = await promisify(execFile)(process.execPath, args)
  expect(JSON.parse(stdout)).toMatchObject({ members: [{ isSelf: true }], isTunable: true })
})

testAsRoot("only the agent's user gets the value from the reason of an epoch", async () => {
  const agent = await start('a')
  await waitForRing(agent.api)
  await submitSecret(agent.api, 'app.last')
  await until(() => 'app.last' in agent.settings())
  const readValues = async (user: number): Promise<unknown[]> => {
    const urls = ['/v1/cluster', '/v1/watch?from=1'].map((path) => `http://${agent.api}${path}`)
    return (await readAs(user, ...urls)).map(({ body }): unknown =>
      JSON.parse(/"code":"app-setting.set","values":({.*?})/.exec(body)?.[1] ?? 'null'),
    )
  }
  const whole = { setting: 'app.last', value: SECRET }
  const withheld = { setting: 'app.last', withheld: true }
  expect(await readValues(0)).toEqual([whole, whole])
  expect(await readValues(NOBODY)).toEqual([withheld, withheld])
})

testAsRoot(
  "the agent's user gets the output from Consul's routes over many new connections",
  async () => {
    const { consul } = await startWithServices()
    const poll = () =>
      new Promise<string>((resolve) =>
        get(`http://${consul}/v1/agent/checks`, { agent: false }, (response) =>
          resolve(text(response)),
        ),
      )
    await until(async () => (await poll()).includes(SECRET))
    const bodies = await Promise.all(Array.from({ length: 100 }, poll))
    expect(bodies.filter((body) => !body.includes(SECRET))).toEqual([])
  },
)

async function readFirstChunk(url: string): Promise<string> {
  const { body } = await fetch(url)
  for await (const chunk of body ?? []) return Buffer.from(chunk).toString()
  return ''
}
