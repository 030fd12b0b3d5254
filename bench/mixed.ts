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
import { buildCommand, ending, freeBasePort, LiveCluster } from '../test/cli/live-cluster.js'
import { until } from '../test/cli/proof/course.js'
import { builtFrom } from './released.js'

const { values } = parseArgs({
  options: { released: { type: 'string' }, 'base-port': { type: 'string' } },
})
const RELEASED = 'da68b56'
const PATIENCE = 60_000
const NAMES = ['n1', 'n2', 'n3'] as const
type Name = (typeof NAMES)[number]

/** The fields of the ring record that this test checks. */
interface Told {
  readonly epoch: number
  readonly digest: string
  readonly features: number
  readonly locks?: { readonly voters: readonly string[]; readonly before: readonly string[] } | null
  readonly config: Readonly<Record<string, string>>
  readonly members: readonly { readonly name: string; readonly features: number }[]
}

await buildCommand()
const cluster = new LiveCluster(PATIENCE)
const builds = {
  old: resolve(values.released ?? builtFrom(RELEASED, join(cluster.folder, 'released'))),
  new: cluster.program,
}
const port = Number(values['base-port'] ?? (await freeBasePort()))
const agents = new Map<Name, ChildProcess>()

const gossipAt = (name: Name): string => `127.0.0.1:${port + NAMES.indexOf(name)}`
const apiAt = (name: Name): string => `127.0.0.1:${port + 5 + NAMES.indexOf(name)}`

function start(name: Name, build: keyof typeof builds): ChildProcess {
  cluster.program = builds[build]
  const places = ['--bind', gossipAt(name), '--api', apiAt(name), '--data-dir', name]
  const seeds = NAMES.filter((other) => other !== name).map(gossipAt)
  const rest = [
    '--kv',
    '--cluster',
    'mixed',
    '--seeds',
    seeds.join(),
    '--expect',
    String(NAMES.length),
  ]
  const child = cluster.start('agent', '--name', name, ...places, ...rest)
  agents.set(name, child)
  return child
}

async function exchange(name: Name): Promise<void> {
  await stop(name)
  start(name, 'new')
}

async function stop(name: Name): Promise<void> {
  const child = agents.get(name)
  if (child === undefined) return
  const ended = ending(child)
  child.kill('SIGTERM')
  await ended
  agents.delete(name)
}

/** Fetches an agent's current ring record, or undefined if it has none yet. */
async function toldBy(name: Name): Promise<Told | undefined> {
  const stop = new AbortController()
  try {
    const response = await fetch(`http://${apiAt(name)}/v1/watch`, { signal: stop.signal })
    let text = ''
    for await (const piece of response.body ?? []) {
      text += Buffer.from(piece).toString()
      const [, data] = /^data: (.*)\n/m.exec(text) ?? []
      if (data !== undefined) return JSON.parse(data) as Told
    }
  } catch {
    // The agent is starting or has no ring yet.
  } finally {
    stop.abort()
  }
  return undefined
}

/** Waits until all agents have the same ring record and it satisfies `holds`. */
async function agreed(what: string, holds: (told: Told) => boolean): Promise<void> {
  await until(what, async () => {
    const all = await Promise.all(NAMES.map(toldBy))
    const [first] = all
    return first !== undefined && holds(first) && all.every((each) => each?.digest === first.digest)
  })
  console.log(what)
}

/**
 * Runs this build's CLI against one agent.
 * @returns the error output, or undefined on success
 */
async function ask(name: Name, ...words: readonly string[]): Promise<string | undefined> {
  cluster.program = builds.new
  const { code, err } = await cluster.murmur(...words, '--api', apiAt(name))
  return code === 0 ? undefined : err.trim()
}

async function refuses(name: Name, why: RegExp, ...words: readonly string[]): Promise<void> {
  const said = await ask(name, ...words)
  if (said === undefined || !why.test(said))
    throw new Error(`${words.join(' ')} at ${name}: ${said ?? 'accepted'}`)
  console.log(`${words.join(' ')} at ${name}: ${said}`)
}

async function accepts(name: Name, ...words: readonly string[]): Promise<void> {
  const said = await ask(name, ...words)
  if (said !== undefined) throw new Error(`${words.join(' ')} at ${name}: ${said}`)
}

/** Total number of tombstones that the agents have purged since they started. */
async function forgotten(): Promise<number> {
  const texts = await Promise.all(
    NAMES.map(async (name) => (await fetch(`http://${apiAt(name)}/metrics`)).text()),
  )
  const pattern = /^murmur_marks_forgotten_total (\d+)$/m
  return texts.reduce((sum, text) => sum + Number(pattern.exec(text)?.[1] ?? 0), 0)
}

/** Checks that every agent finds the written rows and none of the deleted ones. */
async function readAll(): Promise<void> {
  for (const name of NAMES)
    for (let i = 0; i < ROWS; i++) {
      const answer = await fetch(`http://${apiAt(name)}/v1/kv/shop/k${i}?level=ALL`)
      const { found } = (await answer.json()) as { readonly found?: boolean }
      if (found !== i >= DELETED)
        throw new Error(`${name} says of k${i}: found is ${String(found)}`)
    }
}

const understood = ({ members }: Told): string => members.map(({ features }) => features).join('')
const ROWS = 20
const DELETED = 5
const OWN = ['config', 'set', 'app.schema', '7'] as const

try {
  start('n1', 'new')
  start('n2', 'old')
  start('n3', 'old')
  await agreed('bootstrapped by both builds at feature level 1', ({ features }) => features === 1)
  await accepts('n1', 'config', 'set', 'autoReplaceAfter', '1800')
  await agreed(
    'both builds apply a change from a new agent',
    ({ config }) => config['autoReplaceAfter'] === '1800',
  )
  await accepts('n2', 'config', 'reset', 'autoReplaceAfter')
  await agreed(
    'both builds apply a change from an old agent',
    ({ config }) => Object.keys(config).length === 0,
  )
  await accepts('n2', 'keyspace', 'create', 'shop', '--replication', 'dc1=3', '--wait')
  for (let i = 0; i < ROWS; i++) await accepts('n2', 'kv', 'put', 'shop', `k${i}`, 'value')
  for (let i = 0; i < DELETED; i++) await accepts('n3', 'kv', 'delete', 'shop', `k${i}`)
  await refuses('n1', /needs feature level 2.*murmur config upgrade/s, ...OWN)
  await refuses('n1', /up to 1, not 2/, 'config', 'upgrade')
  for (const name of ['n2', 'n3'] as const) {
    await exchange(name)
    await agreed(`${name} is exchanged, and says so`, (told) =>
      told.members.some((member) => member.name === name && member.features === 2),
    )
    await refuses('n1', /needs feature level 2/, ...OWN)
  }
  await agreed('all agents support level 2, which is not enabled yet', (told) => {
    return understood(told) === '222' && told.features === 1 && told.locks === null
  })
  await readAll()
  if ((await forgotten()) > 0)
    throw new Error('tombstones were purged while an older version could still rejoin')
  await accepts('n3', 'config', 'upgrade')
  await agreed('the level rises, and the locks have voters', ({ features, locks }) => {
    return features === 2 && locks?.voters.length === 3 && locks.before.length === 0
  })
  await accepts('n2', ...OWN)
  await agreed('custom settings are accepted', ({ config }) => config['app.schema'] === '7')
  await until('all tombstones are purged', async () => {
    await accepts('n1', 'repair', 'now')
    return (await forgotten()) === DELETED * NAMES.length
  })
  await readAll()
  console.log('all tombstones are purged, and no deleted row reappeared')
  await stop('n3')
  const { code, out, err } = await ending(start('n3', 'old'))
  const said = `${out}${err}`.trim().split('\n').at(-1) ?? ''
  if (code === 0 || !said.includes('data.newer')) throw new Error(`an old program says: ${said}`)
  console.log(`an old program is refused: ${said}`)
  start('n3', 'new')
  await agreed(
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
