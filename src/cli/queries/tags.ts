/**
 * Implements `murmur tag`. Tags are node metadata of the contacted agent, which gossip spreads to
 * all nodes.
 */
import { allShown, shown } from '../../base/shown.js'
import { TAG } from '../../cluster/reports/status.js'
import { ask, shortUrl } from '../client/api.js'
import type { CommandContext } from '../command-context.js'
import { CommandFailure, wrongUse } from '../failure.js'
import { natural } from '../../base/natural.js'
import { tagsText } from '../layout/status.js'
import { trimmedLines } from '../layout/table.js'
import { targetOf } from '../local/target.js'
import type { QueryOptions } from '../asking.js'

/** A metadata key has at most 64 bytes, including the prefix that marks it as a tag. */
const KEY = /^[\w.-]{1,60}$/

/**
 * Sets tags on the contacted agent.
 * @param pairs each KEY=VALUE
 */
export async function setTags(
  pairs: readonly string[],
  options: QueryOptions,
  context: CommandContext,
): Promise<void> {
  const tags = pairs.map((pair): [string, string] => {
    const [key = ''] = pair.split('=')
    if (!pair.includes('='))
      throw wrongUse(`Invalid tag ${shown(pair)}: expected KEY=VALUE, such as role=db.`)
    return [checkedKey(key), pair.slice(key.length + 1)]
  })
  const url = targetOf(options.api, context)
  for (const [key, body] of tags) await ask(url, 'PUT /v1/facts/:key', { key: TAG + key, body })
  const text = `Set ${pairs.map(shown).join(', ')} on the agent at ${shortUrl(url)}.`
  context.out.write(`${options.json ? JSON.stringify({ set: Object.fromEntries(tags) }) : text}\n`)
}

export async function deleteTags(
  keys: readonly string[],
  options: QueryOptions,
  context: CommandContext,
): Promise<void> {
  const url = targetOf(options.api, context)
  for (const key of keys.map(checkedKey))
    await ask(url, 'DELETE /v1/facts/:key', { key: TAG + key })
  const text = `Deleted ${keys.join(', ')} from the agent at ${shortUrl(url)}.`
  context.out.write(`${options.json ? JSON.stringify({ deleted: keys }) : text}\n`)
}

/** Prints the tags of every node that has any. */
export async function listTags(options: QueryOptions, context: CommandContext): Promise<void> {
  const { nodes } = await ask(targetOf(options.api, context), 'GET /v1/status', {})
  if (nodes.some(({ tags }) => tags === undefined))
    throw new CommandFailure(
      'This agent is too old to support tags. Query another one with --api HOST:PORT.',
    )
  const tagged = nodes
    .filter(({ state, tags = {} }) => state !== 'left' && Object.keys(tags).length > 0)
    .map(({ name, hostId, tags = {} }) => ({ name, hostId, tags }))
    .sort((a, b) => natural(a.name, b.name) || natural(a.hostId, b.hostId))
  const rows = allShown(tagged).map(({ name, tags }) => [name, tagsText(tags)])
  const lines = rows.length === 0 ? ['No tags.'] : trimmedLines(rows)
  context.out.write(`${options.json ? JSON.stringify(tagged, null, 2) : lines.join('\n')}\n`)
}

function checkedKey(key: string): string {
  if (KEY.test(key)) return key
  throw wrongUse(`Invalid tag key ${shown(key)}: use at most 60 letters, digits, _, . and -.`)
}
