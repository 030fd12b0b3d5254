/** Chooses the data directory of an agent that has none configured. */
import { existsSync } from 'node:fs'
import { appendFile, readFile } from 'node:fs/promises'
import { hostname } from 'node:os'
import { join } from 'node:path'
// oxlint-disable-next-line murmur/scoped -- awaited by startup
import { setTimeout as sleep } from 'node:timers/promises'
import type { Millis } from '../../base/machine.js'
import { msg, setting, type MessageText } from '../../base/message.js'
import type { Configuration } from '../configuration/configuration.js'
import { isExplicitlySet } from '../configuration/origins.js'
import { hasLeftMarker, readNodeManifest } from '../disk/node-manifest.js'
import { PRIVATE_FILE_MODE } from '../disk/private-files.js'
import {
  findNeighbours,
  hasErrorCode,
  MAX_LOCAL_AGENTS,
  usesDefaultBind,
} from './local-discovery.js'
import type { LocalIdentity } from './local-identity.js'

/**
 * A locked directory is retried once after this delay, because a restarting agent may be about to
 * release it.
 */
const LOCK_RETRY_DELAY_MS: Millis = 1000

/** Keeps the name of a script's data directory within the limit of a file name. */
const MAX_SCRIPT_NAME_CHARS = 60

/** Lists the scripts that have used a numbered data directory, one in each line. */
const SCRIPTS_FILE = 'scripts'

const INSTANCE_NUMBERS = Array.from({ length: MAX_LOCAL_AGENTS }, (_, index) => index + 1)

/**
 * What a directory can hold, in the order in which an application tries them: a node of its cluster
 * with a ring, one without, no such node, and one that has left the ring. An instance that took a
 * missing directory before its ring's would bootstrap a second ring.
 */
const CONTENTS_BY_PREFERENCE = ['ring', 'node', 'none', 'left'] as const

type Contents = (typeof CONTENTS_BY_PREFERENCE)[number]

const RING_LOCKED_WARNING = msg`Another process holds the data directory with this script's ring, so
  this agent waits for that ring instead of bootstrapping a second one. If that process was stopping,
  restart this one. If it is another program, give this script its own ${setting('dataDir')}.`

/** An application that uses local discovery. */
interface Application {
  readonly identity: LocalIdentity
  readonly warn: (text: MessageText) => void
}

/**
 * Starts an agent in a directory that is not locked, of the series ./murmur-data, ./murmur-data-2 and
 * so on. Any agent other than an application's takes the lowest number, because operators move a
 * directory aside to start a new node.
 */
export async function withFreeDataDirectory<T>(
  base: Configuration,
  start: (configuration: Configuration) => Promise<T>,
  application?: Application,
): Promise<T> {
  if (!usesDefaultBind(base) || isExplicitlySet(base.origins, 'dataDir')) return start(base)
  if (base.ephemeral) return start(base)
  const locked = new Set<string>()
  for (let hasWaited = false; ; hasWaited = true) {
    const next = application
      ? await chooseForApplication(base, application, locked)
      : withInstanceNumber(base, locked.size + 1)
    try {
      const started = await start(next)
      if (application === undefined) return started
      if (listPaths(base).includes(next.dataDir))
        await recordScript(next.dataDir, getScriptName(application.identity))
      else application.warn(describeOwnSeries(next.dataDir, base.dataDir))
      return started
    } catch (error) {
      if (!hasErrorCode(error, 'data.locked') || locked.size === MAX_LOCAL_AGENTS - 1) throw error
      if (hasWaited) locked.add(next.dataDir)
      else await sleep(LOCK_RETRY_DELAY_MS)
    }
  }
}

/**
 * A script that first starts beside another program gets a series of its own. That program would
 * otherwise take one of the script's directories later, and with it the script's ring. A script never
 * changes its series, because it would leave its own ring behind.
 */
async function chooseForApplication(
  base: Configuration,
  { identity, warn }: Application,
  locked: ReadonlySet<string>,
): Promise<Configuration> {
  const script = getScriptName(identity)
  const own = Object.freeze({ ...base, dataDir: `${base.dataDir}-for-${script}` })
  const hasOwnSeries = listPaths(own).some((path) => existsSync(path))
  const existing = listPaths(base).filter((path) => existsSync(path))
  const isListed = await Promise.all(existing.map((path) => listsScript(path, script)))
  const used = existing.filter((_, index) => isListed[index])
  const hasUsedSeries = hasOwnSeries || used.length > 0
  const isDeclared = identity.application !== undefined
  // The scripts of one application may differ in settings that a directory cannot change.
  const preferred = isDeclared ? used : []
  const { next, isRingLocked } = await chooseInSeries(hasOwnSeries ? own : base, locked, preferred)
  const isExtra = !hasUsedSeries && existing.length > 0 && !existing.includes(next.dataDir)
  const mustJoin = isRingLocked && (hasUsedSeries || isDeclared) && next.expect === 1
  if (!isExtra && !mustJoin) return next
  const neighbours = await findNeighbours(identity)
  if (neighbours === 'other programs') return isExtra ? own : next
  if (neighbours === 'unknown' || !mustJoin) return next
  // Instances that are starting or stopping hold their directories, but are not registered.
  if (neighbours === 'none') warn(RING_LOCKED_WARNING)
  return Object.freeze({ ...next, expect: 0 })
}

/**
 * @param preferred come first among directories with the same contents
 * @returns in `isRingLocked`, whether the series has a ring, but only in directories that are locked
 */
async function chooseInSeries(
  series: Configuration,
  locked: ReadonlySet<string>,
  preferred: readonly string[],
) {
  const paths = listPaths(series)
  const contents = await Promise.all(paths.map((path) => readContents(path, series.cluster)))
  const hasRing = contents.includes('ring')
  // Without a ring to join, an instance that passed over a node that has left would bootstrap one.
  const order = hasRing ? CONTENTS_BY_PREFERENCE : (['node', 'left', 'none'] as const)
  const [chosen = series.dataDir] = order.flatMap((wanted) => {
    const free = paths.filter((path, i) => contents[i] === wanted && !locked.has(path))
    return free.find((path) => preferred.includes(path)) ?? free
  })
  const index = paths.indexOf(chosen)
  return {
    next: withInstanceNumber(series, index + 1),
    isRingLocked: hasRing && contents[index] !== 'ring',
  }
}

async function readContents(dataDir: string, cluster: string): Promise<Contents> {
  const manifest = await readNodeManifest(dataDir)
  // An agent can start without a manifest, and older ones do not record whether they have a ring.
  if (manifest === undefined) return existsSync(join(dataDir, 'state')) ? 'node' : 'none'
  if (manifest.cluster !== cluster) return 'none'
  if (hasLeftMarker(dataDir)) return 'left'
  return manifest.hasRing === false ? 'node' : 'ring'
}

function describeOwnSeries(dataDir: string, usual: string): MessageText {
  return msg`This script uses the data directory ${dataDir}, because another program held ${usual} at
    its first start. It shares no rows or locks with the ring there. If it should, stop both programs,
    move this script's directories elsewhere, and give long-running scripts one
    ${setting('application', 'NAME')}. Otherwise, if this script has a single instance, set its
    ${setting('dataDir')} to this directory.`
}

function getScriptName({ scriptId = '' }: LocalIdentity): string {
  return (scriptId.slice(-MAX_SCRIPT_NAME_CHARS).match(/[\p{L}\d]+/gu) ?? ['script']).join('-')
}

async function listsScript(dataDir: string, script: string): Promise<boolean> {
  const text = await readFile(join(dataDir, SCRIPTS_FILE), 'utf8').catch(() => '')
  return text.split('\n').includes(script)
}

/** Never rejects, because the agent is running by now. */
async function recordScript(dataDir: string, script: string): Promise<void> {
  if (await listsScript(dataDir, script)) return
  const options = { mode: PRIVATE_FILE_MODE }
  await appendFile(join(dataDir, SCRIPTS_FILE), `${script}\n`, options).catch(() => undefined)
}

function withInstanceNumber(base: Configuration, instance: number): Configuration {
  if (instance === 1) return base
  const name = base.name || `${hostname().slice(0, 56)}-${instance}`
  return Object.freeze({ ...base, name, dataDir: getNumberedPath(base.dataDir, instance) })
}

function listPaths({ dataDir }: Configuration): string[] {
  return INSTANCE_NUMBERS.map((instance) => getNumberedPath(dataDir, instance))
}

function getNumberedPath(dataDir: string, instance: number): string {
  return instance === 1 ? dataDir : `${dataDir}-${instance}`
}
