/** Implements `murmur config --node`: the settings of a single agent that can change at runtime. */
import { findKey, type Declarations } from '../../base/settings.js'
import { allShown, shown } from '../../base/shown.js'
import { liveSettings } from '../../agent/configuration/live-settings.js'
import { ask } from '../client/api.js'
import type { ConfigAnswer } from '../../client/change-answers.js'
import type { CommandContext } from '../command-context.js'
import { wrongUse } from '../failure.js'
import { settingLines } from '../layout/changes.js'
import { targetOf } from '../local/target.js'
import { urlOfNode } from '../queries/url-of-node.js'
import type { QueryOptions } from '../asking.js'

export interface SettingOptions extends QueryOptions {
  /**
   * The node whose agent settings to use. If absent, the command applies to the cluster-wide
   * settings.
   */
  readonly node?: string
}

/** Prints one setting of an agent, or all. */
export async function getOfAgent(
  name: string | undefined,
  options: SettingOptions,
  context: CommandContext,
): Promise<void> {
  const found = await settingsAt(await urlOf(options, ['get', name], context), name)
  const text = options.json
    ? JSON.stringify(name === undefined ? { settings: found } : found[0], null, 2)
    : settingLines(allShown(found.map((each) => ({ ...each, name: displayName(each.name) })))).join(
        '\n',
      )
  context.out.write(`${text}\n`)
}

/**
 * Overrides a setting until the agent restarts.
 * @param value undefined restores the value at startup
 */
export async function setOfAgent(
  given: string,
  value: string | undefined,
  options: SettingOptions,
  context: CommandContext,
): Promise<void> {
  const name = settingName(given)
  const url = await urlOf(options, [value === undefined ? 'reset' : 'set', name, value], context)
  if (value === undefined) await ask(url, 'DELETE /v1/settings/:name', { name })
  else await ask(url, 'PUT /v1/settings/:name', { name, body: value })
  const [now] = await settingsAt(url, name)
  const lasting = value === undefined ? 'again, its value at startup' : 'until the agent restarts'
  const text = `${displayName(name)} on ${shown(options.node ?? '')} is ${String(now?.value)} ${lasting}.`
  context.out.write(`${options.json ? JSON.stringify(now, null, 2) : text}\n`)
}

/**
 * @throws {CommandFailure} if the name is that of a per-agent setting rather than a cluster-wide
 *   one
 */
export function checkOfCluster(given: string): void {
  const name = settingName(given)
  if (Object.hasOwn(liveSettings, name))
    throw wrongUse(`${displayName(name)} is set per agent: add --node NODE.`)
}

/**
 * Converts a documented name or a flag to the key that the API of every release accepts:
 * `--stream-throughput` becomes `copyRate`.
 */
function settingName(given: string): string {
  const name = given
    .replace(/^--/, '')
    .replace(/-([a-z])/g, (_, letter: string) => letter.toUpperCase())
  return findKey(liveSettings, name) ?? name
}

function displayName(key: string): string {
  const declarations: Declarations = liveSettings
  return declarations[key]?.name ?? key
}

async function settingsAt(url: string, given?: string): Promise<ConfigAnswer['settings']> {
  const { settings } = await ask(url, 'GET /v1/settings', {})
  if (given === undefined) return settings
  const found = settings.filter(({ name }) => name === settingName(given))
  if (found.length > 0) return found
  const names = settings.map(({ name }) => displayName(name)).join(', ')
  throw wrongUse(`${shown(given)} is not a runtime setting of this agent. It has: ${names}.`)
}

/** @param words the command-line arguments after `config` */
function urlOf(
  options: SettingOptions,
  words: readonly (string | undefined)[],
  context: CommandContext,
): Promise<string> {
  const node = options.node ?? ''
  const call = ['config', ...words, '--node', node].filter((word) => word !== undefined)
  return urlOfNode(targetOf(options.api, context), node, call)
}
