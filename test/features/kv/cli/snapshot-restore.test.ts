/** Tests which settings and which fencing floor a restore gives a ring, with real agents. */
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { gunzipSync, gzipSync } from 'node:zlib'
import { configurationOf } from '../../../../src/agent/configuration/configuration.ts'
import { Random } from '../../../../src/base/random.ts'
import { callAgent, parseApiUrl } from '../../../../src/cli/client/api.ts'
import { runCli } from '../../../../src/cli/run.ts'
import { RESPOND_ASYNC } from '../../../../src/client/keyspace-drop.ts'
import { storedSettings } from '../../../../src/cluster/cluster-settings.ts'
import { runAgent, type Agent } from '../../../../src/compose/agent.ts'
import { createGrant } from '../../../../src/features/security/api/grants.ts'
import { FakeContext } from '../../../cli/fake-context.ts'
import { toClockBallot } from '../../../../src/locks/clock-ballot.ts'
import { sample } from '../../../harness/soak.ts'
import { until } from '../../../harness/until.ts'

const KEYSPACES = ['cart', 'shop']

let folder = ''
const agents: Agent[] = []
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'murmur-restore-'))
})
afterEach(async () => {
  delete process.env['MURMUR_TOKEN_FILE']
  await Promise.all(agents.splice(0).map((agent) => agent.stop('now')))
  rmSync(folder, { recursive: true, force: true })
})

const getEpoch = (agent: Agent): number | null => agent.node.status(agent.now()).epoch
const getUrl = (agent: Agent): string => parseApiUrl(agent.api)

async function readSettings(agent: Agent): Promise<Record<string, string>> {
  const { settings } = await callAgent(getUrl(agent), 'GET /v1/config', {})
  return Object.fromEntries(settings.map(({ name, value }) => [name, String(value)]))
}

/** Starts an agent without the key-value store. */
async function startAgent(settings: object = {}): Promise<Agent> {
  const name = `n${agents.length + 1}`
  const addresses = { bind: '127.0.0.1:0', api: '127.0.0.1:0', dataDir: join(folder, name) }
  const timing = { probePeriod: 200, gossipPeriod: 50, proposerDelay: 100 }
  const agent = await runAgent(
    configurationOf({ name, expect: 1, ...addresses, ...timing, ...settings }),
  )
  agents.push(agent)
  return agent
}

async function startRing(settings: object = {}): Promise<Agent> {
  const agent = await startAgent(settings)
  await until(() => getEpoch(agent) !== null, 'a ring')
  return agent
}

async function murmur(agent: Agent, args: readonly string[], input?: Buffer) {
  const context = new FakeContext()
  context.cwd = folder
  context.input = Readable.from(input === undefined ? [] : [input])
  const code = await runCli([...args, '--api', agent.api], context)
  if (code !== 0) throw new Error(`murmur ${args.join(' ')}: ${context.err.text}`)
  return context
}

async function restore(agent: Agent, file: string | Buffer, ...flags: readonly string[]) {
  const [name, input] = typeof file === 'string' ? [file] : ['-', file]
  const { out, err } = await murmur(agent, ['snapshot', 'restore', name, '--json', ...flags], input)
  const result = JSON.parse(out.text) as { fencingFloor: { token: number } | null }
  return { ...result, hasNote: err.text !== '' }
}

/** A snapshot without rows in the format of the releases up to 0.9.0, unless `more` adds to it. */
function createOlderFile(keyspaces: readonly string[], more: object = {}): Buffer {
  const header = {
    ...{ snapshot: 1, cluster: 'old', at: '2026-03-01T08:32:12Z', epoch: 1, members: 1, away: [] },
    keyspaces: keyspaces.map((name) => ({ name, replication: { replication_factor: '1' } })),
    config: {},
    ...more,
  }
  return gzipSync(`${JSON.stringify(header)}\n{"rows":0}\n`)
}

/** Draws a value for each declared setting, so a new setting is covered without a change here. */
function drawSettings(random: Random): [name: string, value: string][] {
  const builtIn = Object.entries(storedSettings).map(([name, setting]): [string, string] => {
    if (setting.kind === 'flag') return [name, String(!setting.default)]
    if (setting.kind !== 'number') return [name, random.pick(KEYSPACES)]
    return [name, String(random.pick([setting.min, setting.max, Math.ceil(setting.min) + 1]))]
  })
  return [...builtIn, ['app.schema', random.pick(['7', 'true', ' é\n"'])]]
}

test('a restore brings back every cluster setting, in any combination', async () => {
  const random = Random.from(1)
  const saved = await startRing()
  for (const name of KEYSPACES)
    await murmur(saved, ['keyspace', 'create', name, '--replication', '1', '--wait'])
  for (let round = 0; round < sample(40, 4); round++) {
    // The first round has all settings. An empty value resets one.
    for (const [name, drawn] of drawSettings(random)) {
      const value = round === 0 || random.int(2) === 0 ? drawn : ''
      const body = { kind: 'configure', name, value, ifNeeded: true } as const
      await callAgent(getUrl(saved), 'POST /v1/changes', { body })
    }
    await until(
      async () => (await callAgent(getUrl(saved), 'GET /v1/moves', {})).intents.length === 0,
    )
    await murmur(saved, ['snapshot', 'save', `${round}.snapshot`])
    const restored = await startRing()
    if (random.int(3) === 0)
      await murmur(restored, ['keyspace', 'create', 'shop', '--replication', '1', '--wait'])
    await restore(restored, `${round}.snapshot`)
    const settings = await readSettings(restored)
    expect(settings).toEqual(await readSettings(saved))
    if (round === 0) expect(KEYSPACES).toContain(settings['balanceKeyspace'])
  }
})

test("a restore applies the detector's values only after the rows", async () => {
  const saved = await startRing({ kv: true })
  await murmur(saved, ['keyspace', 'create', 'shop', '--replication', '1', '--wait'])
  await murmur(saved, ['config', 'set', 'phiThreshold', '2', '--wait'])
  await murmur(saved, ['kv', 'put', 'shop', 'a', '1'])
  await murmur(saved, ['snapshot', 'save', 'a.snapshot'])
  const agent = await startRing({ kv: true })
  let rowAtRequest: Promise<Response> | undefined
  agent.subscribe((each) => {
    if (each.event === 'ring.intended' && each.details['wish'] === 'configure')
      rowAtRequest ??= fetch(`${getUrl(agent)}/v1/kv/shop/a`)
  })
  await restore(agent, 'a.snapshot')
  expect(await (await rowAtRequest)?.json()).toMatchObject({ value: '1' })
})

test('a restore raises the fencing floor only in another ring, also without rows, and names the held locks', async () => {
  const saved = await startRing()
  const other = await startRing()
  await murmur(saved, ['snapshot', 'save', 'a.snapshot'])
  expect(await restore(saved, 'a.snapshot')).toMatchObject({ fencingFloor: null, hasNote: false })

  const early = await other.lock('early')
  const { fencingFloor } = await restore(other, 'a.snapshot')
  expect(fencingFloor).toEqual({ token: expect.any(Number), heldBelow: ['early'] })
  expect(early.signal.aborted).toBe(false)
  await early.release()
  expect((await other.lock('early')).token).toBeGreaterThan(fencingFloor?.token ?? Infinity)
})

test('a new ring starts its fencing tokens above those of an earlier one', async () => {
  const { token } = await (await startRing()).lock('nightly')
  expect((await (await startRing()).lock('nightly')).token).toBeGreaterThan(token)
})

test('a snapshot that names no ring raises the fencing floor, except with --keyspace', async () => {
  const agent = await startRing()
  const isRaised = async (...flags: readonly string[]) =>
    (await restore(agent, createOlderFile(['shop']), ...flags)).fencingFloor !== null
  expect(await isRaised('--keyspace', 'shop')).toBe(false)
  expect(await isRaised()).toBe(true)
})

test("a restore waits for clocks that are slightly behind the snapshot's time, and fails for others", async () => {
  const agent = await startRing()
  const createFile = (time: number, keyspaces: readonly string[] = []) =>
    createOlderFile(keyspaces, { at: new Date(time).toISOString() })
  const soon = Date.now() + 1000
  const { fencingFloor } = await restore(agent, createFile(soon))
  expect(fencingFloor?.token).toBeGreaterThanOrEqual(toClockBallot(soon))
  const file = createFile(Date.now() + 3_600_000, ['shop'])
  await expect(restore(agent, file)).rejects.toThrow('Nothing was restored')
  expect((await callAgent(getUrl(agent), 'GET /v1/cluster', {})).keyspaces).toEqual([])
  expect(await restore(agent, file, '--partial')).toMatchObject({ changes: [expect.any(String)] })
})

const MONTH_MS = 30 * 86_400_000

test.each([500, MONTH_MS])(
  'a restore exceeds the tokens of a ring that was %i ms ahead, also those after its snapshot',
  async (leadMs) => {
    const agent = await startRing()
    const at = Date.now() - 3 * 86_400_000
    const header = { at: new Date(at).toISOString(), fencingToken: toClockBallot(at + leadMs) }
    const lastToken = toClockBallot(Date.now() + leadMs)
    await restore(agent, createOlderFile([], header))
    expect((await agent.lock('nightly')).token).toBeGreaterThan(lastToken)
  },
)

test('a snapshot has the highest fencing token, so that a restore of a restored ring exceeds it', async () => {
  const first = await startRing()
  const above = toClockBallot(Date.now() + MONTH_MS)
  await callAgent(getUrl(first), 'POST /v1/fencing-floor', { above })
  const { token } = await first.lock('nightly')
  expect(token).toBeGreaterThan(above)
  await murmur(first, ['snapshot', 'save', 'a.snapshot'])
  const [header = ''] = gunzipSync(readFileSync(join(folder, 'a.snapshot')))
    .toString()
    .split('\n')
  expect((JSON.parse(header) as { fencingToken: number }).fencingToken).toBeGreaterThanOrEqual(
    token,
  )
  const second = await startRing()
  await restore(second, 'a.snapshot')
  expect((await second.lock('nightly')).token).toBeGreaterThan(token)
})

test('a restore exceeds the tokens of a fast ring, even if its own clocks are an hour slow', async () => {
  const agent = await startRing()
  const now = Date.now()
  const header = { at: new Date(now).toISOString(), fencingToken: toClockBallot(now + MONTH_MS) }
  await restore(agent, createOlderFile([], header))
  expect((await agent.lock('nightly')).token).toBeGreaterThan(
    toClockBallot(now + MONTH_MS + 3_600_000),
  )
})

test('a header cannot use up the fencing tokens', async () => {
  const agent = await startRing()
  const file = createOlderFile([], { fencingToken: 2 ** 52 })
  await expect(restore(agent, file)).rejects.toThrow('Nothing was restored')
  expect(getEpoch(agent)).toBe(1)
})

test('a restore that is refused leaves the fencing floor alone', async () => {
  const agent = await startRing()
  const file = createOlderFile(['shop'], { config: { balanceKeyspace: 'other' } })
  await expect(restore(agent, file)).rejects.toThrow('Nothing was restored')
  expect(getEpoch(agent)).toBe(1)
})

test('a restore without the role operate fails, or with --partial warns that the floor is not raised', async () => {
  const { token, line } = createGrant('alice', 'rows')
  const tokensFile = join(folder, 'tokens')
  process.env['MURMUR_TOKEN_FILE'] = join(folder, 'token')
  writeFileSync(tokensFile, line)
  writeFileSync(join(folder, 'token'), token)
  const agent = await startRing({ tokensFile })
  await expect(restore(agent, createOlderFile([]))).rejects.toThrow('Nothing was restored')
  expect(await restore(agent, createOlderFile([]), '--partial')).toMatchObject({
    fencingFloor: null,
    hasNote: true,
  })
})

test('a restore without a majority of the voters fails, or with --partial warns that the floor is not raised', async () => {
  const first = await startAgent({ expect: 3 })
  const joining = { expect: 3, seeds: [first.address] }
  const others = [await startAgent(joining), await startAgent(joining)]
  await until(() => getEpoch(first) !== null, 'a ring of three')
  await Promise.all(others.map((agent) => agent.stop('now')))
  await expect(restore(first, createOlderFile([]))).rejects.toThrow('Nothing was restored')
  expect(await restore(first, createOlderFile([]), '--partial')).toMatchObject({
    fencingFloor: null,
    hasNote: true,
  })
})

test('a restore is refused while the drop of one of its keyspaces is pending', async () => {
  const first = await startAgent({ expect: 3 })
  const joining = { expect: 3, seeds: [first.address] }
  const others = [await startAgent(joining), await startAgent(joining)]
  await until(() => getEpoch(first) !== null, 'a ring of three')
  for (const name of KEYSPACES)
    await murmur(first, ['keyspace', 'create', name, '--replication', '1', '--wait'])
  await Promise.all(others.map((agent) => agent.stop('now')))
  const body = { kind: 'drop', keyspace: 'shop' } as const
  await callAgent(getUrl(first), 'POST /v1/changes', { body }, { headers: RESPOND_ASYNC })
  const file = createOlderFile(KEYSPACES)
  await expect(restore(first, file, '--keyspace', 'shop')).rejects.toThrow('Nothing was restored')
  expect(await restore(first, file, '--keyspace', 'cart')).toMatchObject({ written: 0 })
})

test('a restore reuses a name whose drop has missed a replica only with --accept-data-loss', async () => {
  const first = await startAgent({ expect: 3, kv: true })
  const joining = { expect: 3, kv: true, seeds: [first.address] }
  await startAgent(joining)
  const missed = await startAgent(joining)
  await until(() => getEpoch(first) !== null, 'a ring of three')
  await murmur(first, ['keyspace', 'create', 'shop', '--replication', '1', '--wait'])
  await missed.stop('now')
  await murmur(first, ['keyspace', 'drop', 'shop', '--accept-data-loss'])
  const file = createOlderFile(['shop'])
  await expect(restore(first, file)).rejects.toThrow('--accept-data-loss')
  await restore(first, file, '--accept-data-loss')
  const { keyspaces } = await callAgent(getUrl(first), 'GET /v1/cluster', {})
  expect(keyspaces).toMatchObject([{ name: 'shop' }])
})
