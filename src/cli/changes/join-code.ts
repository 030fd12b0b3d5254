/**
 * `murmur cluster code`: the line with which further hosts join. The key in it comes from the keyring
 * file on this host, which the user of this command must be able to read: no agent tells its keys.
 */
import { openKeyring } from '../../agent/encryption/keyring-file.js'
import { inviting, joinCodeText, type JoinCode } from '../../agent/keys/join-code.js'
import { keyLabel, newKey, type Key } from '../../agent/keys/keyring.js'
import { OperatorError } from '../../agent/failure.js'
import { ownSettings } from '../../agent/configuration/settings.js'
import { shellWord } from '../../base/shell-word.js'
import { ENCRYPTION_FACT, readEncryption } from '../../cluster/reports/encryption-fact.js'
import { DATA_FACT } from '../../cluster/changes/copy-fact.js'
import { DATA_FLAGS, unkeyed, unsealed } from '../../cluster/reports/start-flags.js'
import { ask } from '../client/api.js'
import type { CommandContext } from '../command-context.js'
import { CommandFailure, wrongUse } from '../failure.js'
import { addKey } from '../key/keyring-work.js'
import { targetOf } from '../local/target.js'
import type { QueryOptions } from '../asking.js'

export interface CodeOptions extends QueryOptions {
  readonly quiet?: true
  readonly exchange?: true
  /** The first hosts of a cluster that is still to be started. */
  readonly first?: string
  readonly cluster?: string
}

const EXCHANGING = `All agents get a new key, and the old code ends once all of them encrypt with it: \`murmur key status\`
shows the progress. The exchange waits for members of the ring that are down. Then \`murmur cluster code\` shows the new code.`

const BY_HAND = `The old code still works: the keyring has a new key now, but agents exchange only keys that they keep in their
data directories. Give the file to all agents, and take the steps that \`murmur key status\` names.`

/** Prints a join code, or with --exchange gives the cluster a new key. */
export async function showCode(options: CodeOptions, context: CommandContext): Promise<void> {
  if (options.cluster !== undefined && options.first === undefined)
    context.err.write(
      '--cluster does nothing without --first: --api names the agent that is asked.\n',
    )
  const { code, ownKeys, flags } =
    options.first === undefined
      ? await codeOfCluster(options, context)
      : { code: codeOfNewCluster(options), ownKeys: true, flags: [] }
  const isByHand = options.exchange === true && !ownKeys
  if (isByHand) context.err.write(`${BY_HAND}\n`)
  // The code of the key that is replaced is none to give away.
  const text = options.exchange ? null : joinCodeText(code)
  const { cluster, seeds } = code
  if (options.json)
    context.out.write(`${JSON.stringify({ code: text, cluster, seeds }, null, 2)}\n`)
  else if (text === null) context.out.write(isByHand ? '' : `${EXCHANGING}\n`)
  else if (options.quiet) context.out.write(`${text}\n`)
  else context.out.write(`${inviting(text, flags).join('\n')}\n`)
}

interface Invitation {
  readonly code: JoinCode
  readonly ownKeys: boolean
  /** Of a further agent beside the code: it has to keep rows as the members do, and to hear those that do not encrypt yet. */
  readonly flags: readonly string[]
}

/** The code of the cluster that is asked. With --exchange that cluster gets a new key, which ends the code. */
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
    const words = ['--seeds', address, ...unkeyed(cluster, [address]), ...flags].map(shellWord)
    throw new CommandFailure(
      `The cluster ${cluster} has no keys, so there is no code: further hosts join with ` +
        `\`murmur agent ${words.join(' ')}\`. docs/security.md gives it keys.`,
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
  // One that requires encryption hears no plain member: where it knows no mode, that fact is on its way.
  const modes = (said.mode === 'require' ? [] : others).map(
    (member) => readEncryption(fact(ENCRYPTION_FACT, member)).mode,
  )
  return { code, ownKeys, flags: [...unsealed(modes), ...flags] }
}

/** The key with which the agent `name` seals: the first one of its keyring. */
async function sealingKey(keyring: string, name: string): Promise<Key> {
  try {
    return (await openKeyring(keyring)).keys[0]
  } catch (error) {
    if (!(error instanceof OperatorError)) throw error
    if (error.code === 'keyring.missing') throw elsewhere(keyring, name)
    throw new CommandFailure(
      `${error.message} Run this as the user of the agent, or with sudo: whoever reads the keys is a member.`,
    )
  }
}

function elsewhere(keyring: string, name: string): CommandFailure {
  return new CommandFailure(
    `The keys of ${name} are in ${keyring} on its host, and no agent sends them: run this ` +
      'there.',
  )
}

/** A code for a cluster that does not run yet, so that all its hosts can start with the same file. */
function codeOfNewCluster({
  first = '',
  cluster = ownSettings.cluster.default,
}: CodeOptions): JoinCode {
  const seeds = first.split(',').filter((seed) => seed !== '')
  const problem = [
    ...seeds.map((seed) => ownSettings.seeds.problem(seed)),
    ownSettings.cluster.problem(cluster),
    seeds.length === 0 ? 'is empty, give HOST:PORT,...' : undefined,
  ].find((each) => each !== undefined)
  if (problem !== undefined) throw wrongUse(`A code cannot be made: ${problem}.`)
  return { cluster, seeds, key: newKey([]) }
}
