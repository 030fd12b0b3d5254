/** Implements `murmur agent --check`: prints the effective settings without starting the agent. */
import { resolve } from 'node:path'
import { hostname } from 'node:os'
import type { Configuration } from '../agent/configuration/configuration.ts'
import { renderForOrigins } from '../agent/configuration/origins.ts'
import { openKeyring } from '../agent/disk/keyring-file.ts'
import { readNodeManifest } from '../agent/disk/node-manifest.ts'
import { escapeText } from '../base/text/escape-text.ts'
import { errorMessage } from '../base/text/error-details.ts'
import { OperatorError } from '../agent/failure.ts'
import { getIpVersion } from '../agent/net/endpoints.ts'
import { resolveInternalAddress, splitValidAddress } from '../agent/net/advertised-address.ts'
import { resolveLastingAddress } from '../agent/net/lasting-address.ts'
import { resolveSeed, systemResolver, type Resolver } from '../agent/net/seeds.ts'
import { resolveHost } from '../agent/net/sockets.ts'
import { usesDefaultBind } from '../agent/joining/local-discovery.ts'
import { hasBootstrapOptions, resolveBootstrapOptions } from '../agent/joining/bootstrap-options.ts'
import { usesLoopbackKey } from '../agent/joining/key-checks.ts'
import { checkSecurityFiles } from '../compose/security-files.ts'
import { findStartProblems } from '../compose/start-problems.ts'
import { msg } from '../base/text/message.ts'
import { joinAddress } from '../base/address.ts'
import { entersRing, type MemberRole } from '../gossip/role.ts'
import { getConfiguredRole } from '../node/configured-role.ts'

/**
 * Shown if the agent would choose its ports and data directory automatically (see
 * `local-discovery.ts`).
 */
const AUTO_PORTS_NOTE =
  'If another agent is running on this host, this one uses the next free ports and, ' +
  'unless --data-dir is set, another data directory.'

const UNREAD_TOKEN_NOTE = 'The seeds and the cluster name from the join token are not shown.'

/** The output of `--check --json`. The keys are a public interface. */
interface AgentSummary extends Pick<Configuration, 'name' | 'cluster' | 'dc' | 'rack' | 'tokens'> {
  readonly role: MemberRole
  /** The numeric address at which the agent listens for other agents. */
  readonly bind: string
  readonly advertise: string
  /** The API's address as the `--api` flag of other commands accepts it, or null if it is off. */
  readonly api: string | null
  readonly notes: readonly string[]
  /** The error codes of the notes that would keep the agent from starting on this host. */
  readonly problems: readonly string[]
}

/**
 * Returns the output of `--check`, as data and as lines of text.
 * @throws {OperatorError} if a hostname cannot be resolved, or a file of keys or tokens is unusable
 */
export async function checkAgent(
  initial: Configuration,
  warnings: readonly string[],
  resolver: Resolver = systemResolver,
): Promise<{ summary: AgentSummary; lines: string[] }> {
  const notes = [...warnings, ...(usesDefaultBind(initial) ? [AUTO_PORTS_NOTE] : [])]
  const configuration = await withJoinToken(initial)
  await checkSecurityFiles(initial)
  const { name, cluster, dc, rack, bind, seeds, config } = configuration
  const role = getConfiguredRole(configuration)
  const tokens = entersRing({ role }) ? configuration.tokens : 0
  const [host, port] = splitValidAddress(bind)
  const numeric = await resolveHost(host, 'bind')
  const bound = { host: numeric, port, version: getIpVersion(numeric) }
  const address = await resolveLastingAddress(configuration, bound, resolver, (text) =>
    notes.push(String(text)),
  )
  const internal = await resolveInternalAddress(configuration, bound, address)
  const found = await Promise.all(seeds.map((seed) => describeSeed(seed, resolver)))
  const problems = await findStartProblems(initial, address)
  for (const { code, unrendered } of problems) {
    const next = code === 'join.unreadable' ? UNREAD_TOKEN_NOTE : unrendered.next
    notes.push(renderForOrigins(initial.origins, msg`${unrendered.message} ${next}`))
  }
  const summary: AgentSummary = {
    name: name || hostname(),
    cluster,
    dc,
    rack,
    tokens,
    role,
    bind: joinAddress(numeric, port),
    advertise: address,
    api: formatApiAddress(configuration),
    notes,
    problems: problems.map(({ code }) => code),
  }
  const rows: (readonly [string, string])[] = [
    ['name', summary.name],
    ['cluster', cluster],
    [
      'location',
      `${dc}, ${rack}, ${entersRing({ role }) ? `${tokens} tokens` : 'application host'}`,
    ],
    ['listens at', `${summary.bind}, UDP and TCP`],
    ['advertises', internal === undefined ? address : `${address}, and ${internal} within ${dc}`],
    ['API', summary.api ?? 'none'],
    ['authentication', describeAuthentication(configuration)],
    ['encryption', await describeEncryption(configuration)],
    ['store', describeStore(configuration)],
    ...found.map((text, i) => [i === 0 ? 'seeds' : '', text] as const),
    ...configuration.service.map(
      (text, i) => [i === 0 ? 'services' : '', escapeText(text)] as const,
    ),
    ['configuration', config === '' ? 'no file' : resolve(config)],
    ['data', await describeDataDir(configuration)],
  ]
  const lines = [
    formatVerdict(configuration, problems),
    ...rows.map(([what, value]) => `  ${what.padEnd(16)}${value}`),
    ...notes.map((note) => `Note: ${note}`),
    'Nothing was started.',
  ]
  return { summary, lines }
}

function formatVerdict(
  { program, storage }: Configuration,
  problems: readonly OperatorError[],
): string {
  if (problems.length > 0) return 'On this host, the agent cannot start with:'
  // Loading a module would run its code.
  if (program !== '' || storage !== '')
    return 'If its program and storage engine work, the agent starts with:'
  return 'The agent would start with:'
}

/**
 * Merges the settings from the join token into the configuration. The token file may exist only on
 * the agent's host, so an unreadable file is left to `findStartProblems`.
 */
async function withJoinToken(initial: Configuration): Promise<Configuration> {
  try {
    return hasBootstrapOptions(initial)
      ? (await resolveBootstrapOptions(initial)).configuration
      : initial
  } catch (error) {
    if (!(error instanceof OperatorError) || error.code !== 'join.unreadable') throw error
    return initial
  }
}

function formatApiAddress({ api, apiCert }: Configuration): string | null {
  if (api === 'off') return null
  return apiCert === '' || /^(unix|https):/.test(api) ? api : `https://${api}`
}

function describeAuthentication({ tokensFile }: Configuration): string {
  return tokensFile === '' ? 'off' : `API tokens in ${resolve(tokensFile)}`
}

async function describeEncryption(configuration: Configuration): Promise<string> {
  const { keyring, encryption, join } = configuration
  if (encryption === 'off') return 'off'
  if (keyring === '' && join === '')
    return usesLoopbackKey(configuration) ? "require, with this user's loopback key" : 'no key'
  // A user other than the agent's cannot read the keyring in the data directory.
  const existing = await openKeyring(keyring).catch(() => undefined)
  const mode = encryption === 'auto' ? (existing?.mode ?? 'require') : encryption
  return `${mode}, keys ${keyring === '' ? 'from the join token' : `in ${resolve(keyring)}`}`
}

function describeStore({ kv, externalData, storage }: Configuration): string {
  if (kv) return `built-in, ${storage === '' ? 'LevelDB' : storage}`
  return externalData ? 'external' : 'none: this agent stores no rows'
}

async function describeSeed(seed: string, resolver: Resolver): Promise<string> {
  try {
    const addresses = await resolveSeed(seed, resolver)
    return addresses.join() === seed ? seed : `${seed} (${addresses.join(', ')})`
  } catch (error) {
    return `${seed} (not resolved: ${errorMessage(error)})`
  }
}

async function describeDataDir({ dataDir, ephemeral }: Configuration): Promise<string> {
  if (ephemeral) return `${resolve(dataDir)}, for keys only`
  const manifest = await readNodeManifest(dataDir)
  const owner = manifest ? `node ${manifest.hostId} of cluster ${manifest.cluster}` : 'new node'
  return `${resolve(dataDir)}, ${owner}`
}
