/**
 * A cluster that agents of a released build and of this one found together. It begins at the feature
 * level of the older ones, which are then exchanged one after another on their data directories; only
 * after that the level rises, the locks have voters and settings of one's own are taken. Rows that
 * were deleted keep their marks until then, and lose them once all replicas are proved equal. Ends with
 * 1 when anything else happens.
 *
 *   node --import tsx bench/mixed.ts [--released FILE] [--base-port PORT]
 *
 * FILE is the command of the released build, its dist/murmur.js; it is built from the history where
 * none is given.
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

/** What a record says that is looked at here. */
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
/** The processes that run, by name. */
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

/** The record that an agent acts on; undefined while it has none. */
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
    // It starts, or has no ring yet.
  } finally {
    stop.abort()
  }
  return undefined
}

/** Waits until all act on one record that satisfies. */
async function agreed(what: string, holds: (told: Told) => boolean): Promise<void> {
  await until(what, async () => {
    const all = await Promise.all(NAMES.map(toldBy))
    const [first] = all
    return first !== undefined && holds(first) && all.every((each) => each?.digest === first.digest)
  })
  console.log(what)
}

/** Asks one agent by the command of this build. @returns what it printed, where it was refused */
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

/** Marks of deletions that all agents have forgotten since their start. */
async function forgotten(): Promise<number> {
  const texts = await Promise.all(
    NAMES.map(async (name) => (await fetch(`http://${apiAt(name)}/metrics`)).text()),
  )
  const pattern = /^murmur_marks_forgotten_total (\d+)$/m
  return texts.reduce((sum, text) => sum + Number(pattern.exec(text)?.[1] ?? 0), 0)
}

/** Every agent finds what was written, and nothing that was deleted. */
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
  await agreed('founded by both, at level 1', ({ features }) => features === 1)
  await accepts('n1', 'config', 'set', 'autoReplaceAfter', '1800')
  await agreed('both plan alike', ({ config }) => config['autoReplaceAfter'] === '1800')
  await accepts('n2', 'config', 'reset', 'autoReplaceAfter')
  await agreed('also what an old one asks for', ({ config }) => Object.keys(config).length === 0)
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
  await agreed('all understand level 2, which is not used', (told) => {
    return understood(told) === '222' && told.features === 1 && told.locks === null
  })
  await readAll()
  if ((await forgotten()) > 0) throw new Error('marks went while an older program may return')
  await accepts('n3', 'config', 'upgrade')
  await agreed('the level rises, and the locks have voters', ({ features, locks }) => {
    return features === 2 && locks?.voters.length === 3 && locks.before.length === 0
  })
  await accepts('n2', ...OWN)
  await agreed('settings are taken', ({ config }) => config['app.schema'] === '7')
  await until('all marks are forgotten', async () => {
    await accepts('n1', 'repair', 'now')
    return (await forgotten()) === DELETED * NAMES.length
  })
  await readAll()
  console.log('all marks are forgotten, and nothing is back')
  await stop('n3')
  const { code, out, err } = await ending(start('n3', 'old'))
  const said = `${out}${err}`.trim().split('\n').at(-1) ?? ''
  if (code === 0 || !said.includes('data.newer')) throw new Error(`an old program says: ${said}`)
  console.log(`an old program is refused: ${said}`)
  start('n3', 'new')
  await agreed('its data is as it was', ({ features }) => features === 2)
} catch (error) {
  console.log(`WRONG: ${error instanceof Error ? error.message : String(error)}`)
  process.exitCode = 1
} finally {
  for (const name of NAMES) await stop(name)
  await cluster.close()
}
