/** Chooses the data directory of an agent that has none configured. */
import { existsSync } from 'node:fs'
import { appendFile, readFile } from 'node:fs/promises'
import { hostname } from 'node:os'
import { join } from 'node:path'
// oxlint-disable-next-line murmur/scoped -- awaited by startup
import { setTimeout as sleep } from 'node:timers/promises'
import type { Millis } from '../../base/machine.js'
import type { Configuration } from '../configuration/configuration.js'
import { isExplicitlySet } from '../configuration/origins.js'
import { PRIVATE_FILE_MODE } from '../disk/private-files.js'
import {
  hasErrorCode,
  isBesideAnotherProgram,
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

/**
 * Starts an agent in ./murmur-data or, if that is locked, in ./murmur-data-2 and so on. A script that
 * first starts beside another program gets a series of its own. That program would otherwise take one
 * of the script's directories later, and with it the script's ring. A script never changes its series,
 * because it would leave its own ring behind.
 *
 * @param identity given for an application that uses local discovery
 */
export async function withFreeDataDirectory<T>(
  base: Configuration,
  start: (configuration: Configuration) => Promise<T>,
  identity?: LocalIdentity,
): Promise<T> {
  const isDirectoryFixed = !usesDefaultBind(base) || isExplicitlySet(base.origins, 'dataDir')
  const script = identity?.dataParent === undefined ? undefined : getScriptName(identity)
  const own = Object.freeze({ ...base, dataDir: `${base.dataDir}-for-${script ?? ''}` })
  for (let instance = 1, hasWaited = false, hasUsedSeries = false; ;) {
    const next = instance === 1 ? base : withInstanceNumber(base, instance)
    if (identity !== undefined && script !== undefined) {
      hasUsedSeries ||= await listsScript(next.dataDir, script)
      const isExtra = instance > 1 && !hasUsedSeries && !existsSync(next.dataDir)
      if ((isExtra && (await isBesideAnotherProgram(identity))) || existsSync(own.dataDir))
        return withFreeDataDirectory(own, start)
    }
    try {
      const started = await start(next)
      if (script !== undefined) await recordScript(next.dataDir, script)
      return started
    } catch (error) {
      if (isDirectoryFixed || instance === MAX_LOCAL_AGENTS || !hasErrorCode(error, 'data.locked'))
        throw error
      if (hasWaited) instance++
      else await sleep(LOCK_RETRY_DELAY_MS)
      hasWaited = true
    }
  }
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
  const name = base.name || `${hostname().slice(0, 56)}-${instance}`
  return Object.freeze({ ...base, name, dataDir: getNumberedPath(base.dataDir, instance) })
}

function getNumberedPath(dataDir: string, instance: number): string {
  return instance === 1 ? dataDir : `${dataDir}-${instance}`
}
