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
  if (!usesSeries(base)) return start(base)
  const locked = new Set<string>()
  for (let hasWaited = false; ; hasWaited = true) {
    const next = application
      ? await chooseForApplication(base, application, locked)
      : withInstanceNumber(base, locked.size + 1)
    try {
      if (application === undefined) return await start(next)
      const left = await findPassedOver(base, application, next.dataDir, locked)
      const started = await start(next)
      if (left !== undefined) application.warn(describeRejoin(next.dataDir, left))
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
 * Names the data directory of an application that has not opened the first of its series. Whoever
 * deletes only ./murmur-data to start over gets the old ring from the next one, without its voters.
 */
export function describeLaterDirectory(configuration: Configuration): MessageText | undefined {
  const { dataDir, origins } = configuration
  const [, first, number] = /^(.*)-(\d+)$/.exec(dataDir) ?? []
  if (first === undefined || origins.usual !== 'program' || !usesSeries(configuration))
    return undefined
  const opened = msg`This instance has its ring from the data directory ${dataDir}.`
  const earlier = listPaths({ dataDir: first }).slice(0, Number(number) - 1)
  const missing = earlier.find((path) => !existsSync(path))
  if (missing === undefined) return opened
  return msg`${opened} If you deleted ${missing} to start over, stop all instances, and move away
    all that remain of ${first} and ${first}-[0-9]*. The ring's rows go with them.`
}

function usesSeries(configuration: Configuration): boolean {
  const { origins, ephemeral } = configuration
  return usesDefaultBind(configuration) && !isExplicitlySet(origins, 'dataDir') && !ephemeral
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
  const own = getOwnSeries(base, identity)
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

/**
 * Returns a directory whose node has left the ring, if the start is about to create a new node in its
 * series. That is a scale-up, or else a supervisor that undoes a decommission.
 */
async function findPassedOver(
  base: Configuration,
  { identity }: Application,
  chosen: string,
  locked: ReadonlySet<string>,
): Promise<string | undefined> {
  if ((await readContents(chosen, base.cluster)) !== 'none') return undefined
  const series = listPaths(base).includes(chosen) ? base : getOwnSeries(base, identity)
  for (const path of listPaths(series))
    if (!locked.has(path) && (await readContents(path, base.cluster)) === 'left') return path
  return undefined
}

async function readContents(dataDir: string, cluster: string): Promise<Contents> {
  const manifest = await readNodeManifest(dataDir)
  // An agent can start without a manifest, and older ones do not record whether they have a ring.
  if (manifest === undefined) return existsSync(join(dataDir, 'state')) ? 'node' : 'none'
  if (manifest.cluster !== cluster) return 'none'
  if (hasLeftMarker(dataDir)) return 'left'
  return manifest.hasRing === false ? 'node' : 'ring'
}

function describeRejoin(dataDir: string, left: string): MessageText {
  return msg`The instance in ${left} has left the ring, but this one joins it again as a new member,
    with the data directory ${dataDir}. If you meant to scale down, tell your supervisor not to restart
    this instance, and then decommission it. If you are scaling up, delete ${left}.`
}

function describeOwnSeries(dataDir: string, usual: string): MessageText {
  return msg`This script uses the data directory ${dataDir}, because another program held ${usual} at
    its first start. It shares no rows or locks with the ring there. If it should, stop both programs,
    move this script's directories elsewhere, and give long-running scripts one
    ${setting('application', 'NAME')}. Otherwise, if this script has a single instance, set its
    ${setting('dataDir')} to this directory.`
}

function getOwnSeries(base: Configuration, identity: LocalIdentity): Configuration {
  return Object.freeze({ ...base, dataDir: `${base.dataDir}-for-${getScriptName(identity)}` })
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

function listPaths({ dataDir }: Pick<Configuration, 'dataDir'>): string[] {
  return INSTANCE_NUMBERS.map((instance) => getNumberedPath(dataDir, instance))
}

function getNumberedPath(dataDir: string, instance: number): string {
  return instance === 1 ? dataDir : `${dataDir}-${instance}`
}
