/**
 * Rolling upgrade test. Agents of a released build and of this build bootstrap a cluster at the
 * older feature level. The old agents are then upgraded one at a time on their data directories.
 * Only after that may the level rise, which enables lock voters and custom settings. Tombstones
 * must be kept until then, and purged once repair has confirmed that the replicas match. Exits with
 * 1 on any other outcome.
 *
 *   node --import tsx bench/mixed.ts [--released FILE] [--base-port PORT]
 *
 * FILE is the released build's dist/murmur.js; by default it is built from the git history.
 */
import type { ChildProcess } from 'node:child_process'
import { join, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { buildCommand, waitForExit, freeBasePort, LiveCluster } from '../test/cli/live-cluster.js'
import { until } from '../test/cli/consistency/topology-steps.js'
import { buildCommit } from './released.js'

const { values } = parseArgs({
  options: { released: { type: 'string' }, 'base-port': { type: 'string' } },
})
const RELEASED_COMMIT = 'da68b56'
const COMMAND_TIMEOUT_MS = 60_000
const NAMES = ['n1', 'n2', 'n3'] as const
type Name = (typeof NAMES)[number]

/** The fields of the ring record that this test checks. */
interface ObservedRecord {
  readonly epoch: number
  readonly digest: string
  readonly features: number
  readonly locks?: { readonly voters: readonly string[]; readonly before: readonly string[] } | null
  readonly config: Readonly<Record<string, string>>
  readonly members: readonly { readonly name: string; readonly features: number }[]
}

await buildCommand()
const cluster = new LiveCluster(COMMAND_TIMEOUT_MS)
const builds = {
  old: resolve(values.released ?? buildCommit(RELEASED_COMMIT, join(cluster.folder, 'released'))),
  new: cluster.program,
}
const port = Number(values['base-port'] ?? (await freeBasePort()))
const agents = new Map<Name, ChildProcess>()

const gossipAddress = (name: Name): string => `127.0.0.1:${port + NAMES.indexOf(name)}`
const apiAddress = (name: Name): string => `127.0.0.1:${port + 5 + NAMES.indexOf(name)}`

function start(name: Name, build: keyof typeof builds): ChildProcess {
  cluster.program = builds[build]
  const locationFlags = [
    '--bind',
    gossipAddress(name),
    '--api',
    apiAddress(name),
    '--data-dir',
    name,
  ]
  const seeds = NAMES.filter((other) => other !== name).map(gossipAddress)
  const rest = [
    '--kv',
    '--cluster',
    'mixed',
    '--seeds',
    seeds.join(),
    '--expect',
    String(NAMES.length),
  ]
  const child = cluster.start('agent', '--name', name, ...locationFlags, ...rest)
  agents.set(name, child)
  return child
}

async function upgradeAgent(name: Name): Promise<void> {
  await stop(name)
  start(name, 'new')
}

async function stop(name: Name): Promise<void> {
  const child = agents.get(name)
  if (child === undefined) return
  const ended = waitForExit(child)
  child.kill('SIGTERM')
  await ended
  agents.delete(name)
}

/** Fetches an agent's current ring record, or undefined if it has none yet. */
async function fetchRingRecord(name: Name): Promise<ObservedRecord | undefined> {
  const stop = new AbortController()
  try {
    const response = await fetch(`http://${apiAddress(name)}/v1/watch`, { signal: stop.signal })
    let text = ''
    for await (const chunk of response.body ?? []) {
      text += Buffer.from(chunk).toString()
      const [, data] = /^data: (.*)\n/m.exec(text) ?? []
      if (data !== undefined) return JSON.parse(data) as ObservedRecord
    }
  } catch {
    // The agent is starting or has no ring yet.
  } finally {
    stop.abort()
  }
  return undefined
}

/** Waits until all agents have the same ring record and it satisfies `predicate`. */
async function waitForAgreement(
  what: string,
  predicate: (record: ObservedRecord) => boolean,
): Promise<void> {
  await until(what, async () => {
    const all = await Promise.all(NAMES.map(fetchRingRecord))
    const [first] = all
    return (
      first !== undefined && predicate(first) && all.every((each) => each?.digest === first.digest)
    )
  })
  console.log(what)
}

/**
 * Runs this build's CLI against one agent.
 * @returns the error output, or undefined on success
 */
async function runCommand(name: Name, ...args: readonly string[]): Promise<string | undefined> {
  cluster.program = builds.new
  const { code, err } = await cluster.murmur(...args, '--api', apiAddress(name))
  return code === 0 ? undefined : err.trim()
}

async function expectRejected(name: Name, why: RegExp, ...args: readonly string[]): Promise<void> {
  const output = await runCommand(name, ...args)
  if (output === undefined || !why.test(output))
    throw new Error(`${args.join(' ')} at ${name}: ${output ?? 'accepted'}`)
  console.log(`${args.join(' ')} at ${name}: ${output}`)
}

async function expectAccepted(name: Name, ...args: readonly string[]): Promise<void> {
  const output = await runCommand(name, ...args)
  if (output !== undefined) throw new Error(`${args.join(' ')} at ${name}: ${output}`)
}

/** Total number of tombstones that the agents have purged since they started. */
async function countPurgedTombstones(): Promise<number> {
  const texts = await Promise.all(
    NAMES.map(async (name) => (await fetch(`http://${apiAddress(name)}/metrics`)).text()),
  )
  const pattern = /^murmur_marks_forgotten_total (\d+)$/m
  return texts.reduce((sum, text) => sum + Number(pattern.exec(text)?.[1] ?? 0), 0)
}

/** Checks that every agent finds the written rows and none of the deleted ones. */
async function readAll(): Promise<void> {
  for (const name of NAMES)
    for (let i = 0; i < ROWS; i++) {
      const answer = await fetch(`http://${apiAddress(name)}/v1/kv/shop/k${i}?level=ALL`)
      const { found } = (await answer.json()) as { readonly found?: boolean }
      if (found !== i >= DELETED_ROWS)
        throw new Error(`${name} says of k${i}: found is ${String(found)}`)
    }
}

const formatFeatureLevels = ({ members }: ObservedRecord): string =>
  members.map(({ features }) => features).join('')
const ROWS = 20
const DELETED_ROWS = 5
const SET_CUSTOM_SETTING = ['config', 'set', 'app.schema', '7'] as const

try {
  start('n1', 'new')
  start('n2', 'old')
  start('n3', 'old')
  await waitForAgreement(
    'bootstrapped by both builds at feature level 1',
    ({ features }) => features === 1,
  )
  await expectAccepted('n1', 'config', 'set', 'autoReplaceAfter', '1800')
  await waitForAgreement(
    'both builds apply a change from a new agent',
    ({ config }) => config['autoReplaceAfter'] === '1800',
  )
  await expectAccepted('n2', 'config', 'reset', 'autoReplaceAfter')
  await waitForAgreement(
    'both builds apply a change from an old agent',
    ({ config }) => Object.keys(config).length === 0,
  )
  await expectAccepted('n2', 'keyspace', 'create', 'shop', '--replication', 'dc1=3', '--wait')
  for (let i = 0; i < ROWS; i++) await expectAccepted('n2', 'kv', 'put', 'shop', `k${i}`, 'value')
  for (let i = 0; i < DELETED_ROWS; i++) await expectAccepted('n3', 'kv', 'delete', 'shop', `k${i}`)
  await expectRejected('n1', /needs feature level 2.*murmur config upgrade/s, ...SET_CUSTOM_SETTING)
  await expectRejected('n1', /up to 1, not 2/, 'config', 'upgrade')
  for (const name of ['n2', 'n3'] as const) {
    await upgradeAgent(name)
    await waitForAgreement(`${name} is upgraded and advertises level 2`, (record) =>
      record.members.some((member) => member.name === name && member.features === 2),
    )
    await expectRejected('n1', /needs feature level 2/, ...SET_CUSTOM_SETTING)
  }
  await waitForAgreement('all agents support level 2, which is not enabled yet', (record) => {
    return formatFeatureLevels(record) === '222' && record.features === 1 && record.locks === null
  })
  await readAll()
  if ((await countPurgedTombstones()) > 0)
    throw new Error('tombstones were purged while an older version could still rejoin')
  await expectAccepted('n3', 'config', 'upgrade')
  await waitForAgreement('the level rises, and the locks have voters', ({ features, locks }) => {
    return features === 2 && locks?.voters.length === 3 && locks.before.length === 0
  })
  await expectAccepted('n2', ...SET_CUSTOM_SETTING)
  await waitForAgreement(
    'custom settings are accepted',
    ({ config }) => config['app.schema'] === '7',
  )
  await until('all tombstones are purged', async () => {
    await expectAccepted('n1', 'repair', 'now')
    return (await countPurgedTombstones()) === DELETED_ROWS * NAMES.length
  })
  await readAll()
  console.log('all tombstones are purged, and no deleted row reappeared')
  await stop('n3')
  const { code, out, err } = await waitForExit(start('n3', 'old'))
  const output = `${out}${err}`.trim().split('\n').at(-1) ?? ''
  if (code === 0 || !output.includes('data.newer'))
    throw new Error(`the old build printed: ${output}`)
  console.log(`the old build is rejected: ${output}`)
  start('n3', 'new')
  await waitForAgreement(
    'the data directory is intact after the rejected downgrade',
    ({ features }) => features === 2,
  )
} catch (error) {
  console.log(`WRONG: ${error instanceof Error ? error.message : String(error)}`)
  process.exitCode = 1
} finally {
  for (const name of NAMES) await stop(name)
  await cluster.close()
}
