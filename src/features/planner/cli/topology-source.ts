/** Loads the ring that `murmur plan` analyzes, from a file, standard input or a running agent. */
import { resolve } from 'node:path'
import { buffer } from 'node:stream/consumers'
import * as v from 'valibot'
import { isTooDeep, TOO_DEEP_MESSAGE } from '../../../base/wire/json.ts'
import { callAgent } from '../../../cli/client/api.ts'
import { resolveTargetUrl } from '../../../cli/client/target.ts'
import type { CommandContext } from '../../../cli/command-context.ts'
import { usageError } from '../../../cli/failure.ts'
import { errorAsOneLine, errorAsSentence, readTextFile } from '../../../cli/text-files.ts'
import { decodeTextFile, describePastedText } from '../../../client/text-encoding.ts'
import { importCluster, importRingJson, RingJson } from './agent-formats.ts'
import { LineError, parseCassandraText } from './cassandra-formats.ts'
import type { ImportedRing, ImportedCluster } from './imported-ring.ts'
import type { PlanOptions } from './plan-options.ts'

/** Four times the size of a topology with the maximum number of tokens. */
export const MAX_TOPOLOGY_BYTES = 64 * 1024 * 1024

/** A topology file that is not yet validated, or a ring from a table or an agent. */
type SourceContent =
  | { readonly kind: 'file'; readonly content: unknown }
  | { readonly kind: 'ring'; readonly ring: ImportedRing; readonly cluster?: ImportedCluster }

export type TopologySource = SourceContent & {
  /** Names the source in messages. */
  readonly name: string
}

/** @throws {CommandFailure} if the source cannot be read */
export async function loadTopology(
  options: PlanOptions,
  context: CommandContext,
): Promise<TopologySource> {
  const { topology: file } = options
  if (file === undefined) return loadFromAgent(options, context)
  const name = file === '-' ? 'standard input' : file
  const text = await readSource(file, context).catch((error: unknown) => {
    throw usageError(`cannot read the topology: ${errorAsSentence(error)}`)
  })
  return { name, ...parseSource(text, name) }
}

async function loadFromAgent(
  options: PlanOptions,
  context: CommandContext,
): Promise<TopologySource> {
  const url = resolveTargetUrl(options.api, context)
  const ring = await callAgent(url, 'GET /v1/ring', { keyspace: options.keyspace })
  const cluster = await callAgent(url, 'GET /v1/cluster', {})
  return {
    kind: 'ring',
    name: `the ring at ${url}`,
    ring: importRingJson(ring),
    cluster: importCluster(ring, cluster),
  }
}

async function readSource(file: string, { cwd, input }: CommandContext): Promise<string> {
  if (file !== '-' || input === undefined)
    return readTextFile(resolve(cwd, file), MAX_TOPOLOGY_BYTES)
  return decodeTextFile(await buffer(takeBytes(input, MAX_TOPOLOGY_BYTES + 1)), MAX_TOPOLOGY_BYTES)
}

/** Yields chunks until they have at least this many bytes. */
async function* takeBytes(chunks: AsyncIterable<Uint8Array>, limit: number) {
  let size = 0
  for await (const chunk of chunks) {
    yield chunk
    size += chunk.length
    if (size >= limit) return
  }
}

function parseSource(text: string, name: string): SourceContent {
  const ring = /^\s*\{/.test(text) ? undefined : parseText(text, name)
  if (ring !== undefined) return { kind: 'ring', ring }
  const json = parseJson(text, name)
  return v.is(RingJson, json) && json.nodes.length > 0
    ? { kind: 'ring', ring: importRingJson(json) }
    : { kind: 'file', content: json }
}

function parseText(text: string, name: string): ImportedRing | undefined {
  try {
    return parseCassandraText(text)
  } catch (error) {
    throw error instanceof LineError ? usageError(`${name}: ${error.message}.`) : error
  }
}

function parseJson(text: string, name: string): unknown {
  let json: unknown
  try {
    json = JSON.parse(text)
  } catch (error) {
    throw usageError(
      /^\s*[[{/]/.test(text)
        ? `${name} is not JSON: ${errorAsOneLine(error)}${describePastedText(text)}.`
        : `${name} has no known format. Expected a topology in JSON, the output of nodetool ring ` +
            `or status, or a cassandra-topology.properties${describePastedText(text)}.`,
    )
  }
  if (isTooDeep(json)) throw usageError(`${name} is not a valid topology: ${TOO_DEEP_MESSAGE}.`)
  return json
}
