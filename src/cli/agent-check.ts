/** Implements `murmur agent --check`: prints the effective settings without starting the agent. */
import { resolve } from 'node:path'
import { hostname } from 'node:os'
import type { Configuration } from '../agent/configuration/configuration.js'
import { inWordsOf } from '../agent/configuration/origins.js'
import { hasLeft, readWitness } from '../agent/disk/witness.js'
import { errorText } from '../base/thrown.js'
import { OperatorError } from '../agent/failure.js'
import { versionOf } from '../agent/net/endpoints.js'
import { advertised, hostAndPort } from '../agent/net/own-address.js'
import { resolvedSeed, systemResolver, type Resolver } from '../agent/net/seeds.js'
import { numericHost } from '../agent/net/sockets.js'
import { isUnplaced } from '../agent/joining/neighbours.js'
import { hasWayIn, wayInOf } from '../agent/joining/way-in.js'
import { joinAddress } from '../base/address.js'

/**
 * Shown if the agent would choose its ports and data directory automatically (see `neighbours.ts`).
 */
const ELSEWHERE =
  'If another agent is running on this host, this one uses the next free ports and, ' +
  'unless --data-dir is set, another data directory.'

const LEFT =
  'The node in this data directory has permanently left the ring. To join as a new node, ' +
  'use an empty directory.'

/**
 * Returns the output lines of `--check`.
 * @throws {OperatorError} if a hostname cannot be resolved
 */
export async function checkLines(
  given: Configuration,
  warnings: readonly string[],
  resolver: Resolver = systemResolver,
): Promise<string[]> {
  const notes = [...warnings, ...(isUnplaced(given) ? [ELSEWHERE] : [])]
  const configuration = await withJoinCode(given, notes)
  const { name, cluster, dc, rack, tokens, bind, seeds, config, dataDir } = configuration
  if (hasLeft(dataDir)) notes.push(LEFT)
  const [host, port] = hostAndPort(bind)
  const numeric = await numericHost(host, 'bind')
  const bound = { host: numeric, port, version: versionOf(numeric) }
  const address = await advertised(configuration, bound, resolver, (text) =>
    notes.push(String(text)),
  )
  const found = await Promise.all(seeds.map((seed) => seedText(seed, resolver)))
  const rows: (readonly [string, string])[] = [
    ['name', name || hostname()],
    ['cluster', cluster],
    ['location', `${dc}, ${rack}, ${tokens} tokens`],
    ['listens at', `${joinAddress(numeric, port)}, UDP and TCP`],
    ['advertises', address],
    ['API', apiText(configuration)],
    ...found.map((text, i) => [i === 0 ? 'seeds' : '', text] as const),
    ['configuration', config === '' ? 'no file' : resolve(config)],
    ['data', `${resolve(dataDir)}, ${await ownerText(dataDir)}`],
  ]
  return [
    'The agent would start with:',
    ...rows.map(([what, value]) => `  ${what.padEnd(14)}${value}`),
    ...notes.map((note) => `Note: ${note}`),
    'Nothing was started.',
  ]
}

/**
 * Merges the settings from the join token into the configuration. The token file may exist only on
 * the agent's host, so an unreadable file adds a note instead of failing.
 */
async function withJoinCode(given: Configuration, notes: string[]): Promise<Configuration> {
  try {
    return hasWayIn(given) ? (await wayInOf(given)).configuration : given
  } catch (error) {
    if (!(error instanceof OperatorError) || error.code !== 'join.unreadable') throw error
    notes.push(
      `${inWordsOf(given.origins, error.unrendered.message)} The seeds and the cluster name from the ` +
        'join token are not shown.',
    )
    return given
  }
}

/** Formats the API address in the form that the `--api` flag of other commands accepts. */
function apiText({ api, apiCert }: Configuration): string {
  if (api === 'off') return 'none'
  return apiCert === '' || /^(unix|https):/.test(api) ? api : `https://${api}`
}

async function seedText(seed: string, resolver: Resolver): Promise<string> {
  try {
    const addresses = await resolvedSeed(seed, resolver)
    return addresses.join() === seed ? seed : `${seed} (${addresses.join(', ')})`
  } catch (error) {
    return `${seed} (not resolved: ${errorText(error)})`
  }
}

async function ownerText(dataDir: string): Promise<string> {
  const witness = await readWitness(dataDir)
  if (witness === undefined) return 'new node'
  return `node ${witness.hostId} of cluster ${witness.cluster}`
}
