/**
 * Implements `murmur cluster join-token`, which prints the token that new hosts join with. Agents
 * never send their keys, so the key is read from the keyring file on this host, which the user must
 * be able to read.
 */
import { openKeyring } from '../../agent/encryption/keyring-file.js'
import { inviting, joinCodeText, type JoinCode } from '../../agent/keys/join-code.js'
import { keyLabel, newKey, type Key } from '../../agent/keys/keyring.js'
import { OperatorError } from '../../agent/failure.js'
import { ownSettings } from '../../agent/configuration/settings.js'
import { ENCRYPTION_FACT, readEncryption } from '../../cluster/reports/encryption-fact.js'
import { DATA_FACT } from '../../cluster/changes/copy-fact.js'
import { DATA_FLAGS, unkeyed, unsealed } from '../../cluster/reports/start-flags.js'
import { ask } from '../client/api.js'
import { printLine, type CommandContext } from '../command-context.js'
import { CommandFailure, wrongUse } from '../failure.js'
import { addKey } from '../key/keyring-work.js'
import { targetOf } from '../local/target.js'
import type { QueryOptions } from '../asking.js'
import { command, msg, remoteCommand } from '../../base/message.js'

export interface CodeOptions extends QueryOptions {
  readonly quiet?: true
  readonly exchange?: true
  /** Comma-separated seeds of a cluster that has not been started yet. */
  readonly first?: string
  readonly cluster?: string
}

const EXCHANGING = msg`Rotating the cluster key. The old join token stops working once all agents
  use the new key, which waits for ring members that are down. Follow the progress with
  ${command('key status')}, then get the new token with ${command('cluster join-token')}.`

const BY_HAND = msg`The old join token still works. The keyring file has a new key, but agents rotate
  keys automatically only if the keyring is in their data directory. Copy the file to all agents,
  then follow the steps shown by ${command('key status')}.`

/** Prints a join token or, with --exchange, rotates the cluster key. */
export async function showCode(options: CodeOptions, context: CommandContext): Promise<void> {
  if (options.cluster !== undefined && options.first === undefined)
    context.err.write('--cluster is ignored without --first. Use --api to choose the agent.\n')
  const { code, ownKeys, flags } =
    options.first === undefined
      ? await codeOfCluster(options, context)
      : { code: codeOfNewCluster(options), ownKeys: true, flags: [] }
  const isByHand = options.exchange === true && !ownKeys
  if (isByHand) printLine(context.err, BY_HAND)
  // Do not print a token that contains the key being replaced.
  const text = options.exchange ? null : joinCodeText(code)
  const { cluster, seeds } = code
  if (options.json)
    context.out.write(`${JSON.stringify({ code: text, cluster, seeds }, null, 2)}\n`)
  else if (text === null) {
    if (!isByHand) printLine(context.out, EXCHANGING)
  } else if (options.quiet) context.out.write(`${text}\n`)
  else context.out.write(`${inviting(text, flags).join('\n')}\n`)
}

interface Invitation {
  readonly code: JoinCode
  readonly ownKeys: boolean
  /**
   * Flags that a new agent needs besides the token, to store rows as the members do and to accept
   * members that do not encrypt yet.
   */
  readonly flags: readonly string[]
}

/**
 * Builds the join token of the contacted agent's cluster. With --exchange, also adds a new key,
 * which will invalidate that token.
 */
async function codeOfCluster(options: CodeOptions, context: CommandContext): Promise<Invitation> {
  const url = targetOf(options.api, context)
  const {
    name,
    hostId,
    address,
    cluster,
    keyring,
    ownKeys = true,
  } = await ask(url, 'GET /v1/info', {})
  const { members } = await ask(url, 'GET /v1/gossip', {})
  const own = members.find((member) => member.hostId === hostId)
  const fact = (wanted: string, of = own): string =>
    of?.facts.find(({ key }) => key === wanted)?.text ?? ''
  const flags = [DATA_FLAGS[fact(DATA_FACT)] ?? []].flat()
  if (keyring === null) {
    const words = ['--seeds', address, ...unkeyed(cluster, [address]), ...flags]
    throw new CommandFailure(
      msg`Cluster ${cluster} is not encrypted, so it has no join token. New hosts join with
 ${remoteCommand('agent', ...words)}. See docs/security.md to turn on encryption.`,
    )
  }
  const { clusterId } = await ask(url, 'GET /v1/status', {})
  const said = readEncryption(fact(ENCRYPTION_FACT))
  const key = await sealingKey(keyring, name)
  if (said.keys[0] !== keyLabel(key)) throw elsewhere(keyring, name)
  if (options.exchange) await addKey(keyring, true)
  const others = members.filter(({ gone, liveness }) => gone === null && liveness === 'up')
  const seeds = [address, ...others.map((member) => member.address)]
  const code = { cluster, seeds: [...new Set(seeds)], key, ring: clusterId ?? undefined }
  // An agent that requires encryption has no plaintext peers. A missing mode then only means that
  // the peer's metadata has not arrived yet.
  const modes = (said.mode === 'require' ? [] : others).map(
    (member) => readEncryption(fact(ENCRYPTION_FACT, member)).mode,
  )
  return { code, ownKeys, flags: [...unsealed(modes), ...flags] }
}

/** Reads the key that the agent `name` encrypts with: the first in its keyring. */
async function sealingKey(keyring: string, name: string): Promise<Key> {
  try {
    return (await openKeyring(keyring)).keys[0]
  } catch (error) {
    if (!(error instanceof OperatorError)) throw error
    if (error.code === 'keyring.missing') throw elsewhere(keyring, name)
    throw new CommandFailure(
      `${error.message} Run this command as the agent's user or with sudo, because the keys grant cluster membership.`,
    )
  }
}

function elsewhere(keyring: string, name: string): CommandFailure {
  return new CommandFailure(
    `The keys of ${name} are in ${keyring} on its own host, and agents never send them. Run this command on that host.`,
  )
}

/**
 * Creates a join token for a cluster that is not running yet, so that all its hosts can start with
 * the same file.
 */
function codeOfNewCluster({
  first = '',
  cluster = ownSettings.cluster.default,
}: CodeOptions): JoinCode {
  const seeds = first.split(',').filter((seed) => seed !== '')
  const problem = [
    ...seeds.map((seed) => ownSettings.seeds.problem(seed)),
    ownSettings.cluster.problem(cluster),
    seeds.length === 0 ? '--first is empty; expected HOST:PORT,...' : undefined,
  ].find((each) => each !== undefined)
  if (problem !== undefined) throw wrongUse(`Cannot create a join token: ${problem}.`)
  return { cluster, seeds, key: newKey([]) }
}
