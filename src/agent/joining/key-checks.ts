/** No agent runs without a key, unless `encryption` is `off`. These checks enforce that at a start. */
import type { Address } from '../../base/machine.ts'
import { command, msg, remoteCommand, setting } from '../../base/text/message.ts'
import type { Configuration } from '../configuration/configuration.ts'
import { getManagedKeyringPath } from '../configuration/managed-keyring.ts'
import { hasStoredRing, type NodeManifest } from '../disk/node-manifest.ts'
import { OperatorError } from '../failure.ts'
import type { TransportEncryption } from '../feature.ts'
import { findAddressBeyondLoopback } from '../keys/loopback-only.ts'
import { identifyNodeAt } from '../net/identity-check.ts'
import { resolveSeed, type Resolver } from '../net/seeds.ts'
import { probeTcpPort } from '../net/tcp-probe.ts'
import { PLAINTEXT_CIPHER } from '../net/transport-cipher.ts'
import type { LocalPeers } from './local-discovery.ts'
import { describeAgent } from './neighbours.ts'

export function usesLoopbackKey(configuration: Configuration): boolean {
  const { keyring, encryption } = configuration
  return (
    keyring === '' &&
    encryption === 'auto' &&
    findAddressBeyondLoopback(configuration) === undefined
  )
}

/**
 * Checks that the agent has a key, and that it is the kind of key with which its node ran before.
 * With another one, a member would consider all its peers dead.
 *
 * @throws {OperatorError} keyring.missing, keyring.none
 */
export function checkHasKey(
  configuration: Configuration,
  manifest: NodeManifest | undefined,
): void {
  const { keyring, encryption, dataDir } = configuration
  if (keyring !== '' || encryption === 'off') return
  if (manifest?.ownKeys === true) throw createLostKeyringError(dataDir, manifest)
  if (hasStoredRing(manifest) && manifest?.loopbackKey !== true)
    throw createKeylessRingError(dataDir)
  if (usesLoopbackKey(configuration)) return
  const createKeyring = msg`one with ${command('key new')}, and set ${setting('keyring', 'FILE')}`
  if (encryption !== 'auto')
    throw new OperatorError(
      'keyring.none',
      msg`${setting('encryption', encryption)} requires a keyring.`,
      msg`Create ${createKeyring}.`,
    )
  const giveKey = hasStoredRing(manifest)
    ? msg`Stop all agents of its ring, and give them a keyring`
    : msg`Start the first host with ${setting('new')} and the others with ${setting('join', 'FILE')},
      or give all of them a keyring`
  throw new OperatorError(
    'keyring.none',
    `This agent has no key, and ${findAddressBeyondLoopback(configuration)} is not a loopback address. Anyone who can reach its cluster could join it, and read its rows.`,
    msg`${giveKey}: create ${createKeyring}. To run without a key, set
      ${setting('encryption', 'off')} on every agent.`,
  )
}

export function createKeylessRingError(dataDir: string): OperatorError {
  return new OperatorError(
    'keyring.none',
    `The node in ${dataDir} belongs to a ring, but this agent has no key for that ring.`,
    msg`If the cluster has a keyring, give this agent that file as ${setting('keyring', 'FILE')}.
      If it runs without a key, set ${setting('encryption', 'off')}, or turn on encryption as
      docs/security.md describes.`,
  )
}

function createLostKeyringError(dataDir: string, { others }: NodeManifest): OperatorError {
  const file = getManagedKeyringPath(dataDir)
  return others?.length === 0
    ? new OperatorError(
        'keyring.missing',
        `There is no keyring ${file}, in which this node kept its key.`,
        msg`Restore it, or start this agent with ${setting('new')} to generate a new key.`,
      )
    : new OperatorError(
        'keyring.missing',
        `There is no keyring ${file}, and the other members reject this node's messages without it.`,
        msg`Start this agent with ${setting('join', 'FILE')}, where FILE has the output of
          ${remoteCommand('cluster join-token')} on another host. That token contains the key.`,
      )
}

/** What an agent needs to probe its seeds. */
interface SeedProbeDeps {
  readonly encryption: TransportEncryption
  readonly resolver: Resolver
  /** The numeric host that the agent is bound to. */
  readonly localHost: string
}

/**
 * Stops a new node with the loopback key if a running seed or local instance does not have that key.
 * The node would see no peer there, and might bootstrap a second ring.
 *
 * @throws {OperatorError} keyring.rejected
 */
export async function checkSeedsHaveLoopbackKey(
  { seeds, cluster }: Configuration,
  deps: SeedProbeDeps,
): Promise<void> {
  const resolved = seeds.map((seed) => resolveSeed(seed, deps.resolver).catch(() => []))
  const addresses = (await Promise.all(resolved)).flat()
  await Promise.all(addresses.map((address) => checkSeed(address, cluster, deps)))
}

/**
 * Stops a new node that lacks the loopback key if a local instance has it. The node would wait for
 * that instance's ring for ever, and later instances would wait for the node.
 *
 * @throws {OperatorError} keyring.rejected
 */
export function checkNoPeerHasLoopbackKey({ peers }: LocalPeers): void {
  const peerWithLoopbackKey = peers.find(({ loopbackKey }) => loopbackKey === true)
  if (peerWithLoopbackKey === undefined) return
  throw new OperatorError(
    'keyring.rejected',
    `This agent cannot join ${describeAgent(peerWithLoopbackKey)}, which has the key that this user's agents share on loopback.`,
    msg`To join it, set neither ${setting('encryption')} nor ${setting('keyring')}. To change the key,
      stop all instances, and then start them with the new setting.`,
  )
}

async function checkSeed(
  address: Address,
  cluster: string,
  { encryption, localHost }: SeedProbeDeps,
): Promise<void> {
  // Otherwise a seed that starts just after a failed handshake would log the plaintext below.
  if ((await probeTcpPort(address)) !== 'open') return
  const [handshake] = await encryption.probeSeeds([address])
  if (handshake === 'rejected')
    throw new OperatorError(
      'keyring.rejected',
      `The agent at ${address} has another key than the one that this user's agents share on loopback.`,
      msg`If it has a keyring, give this agent the same ${setting('keyring', 'FILE')}, or its join
        token. If it runs under another user or home directory, create a keyring with
        ${command('key new')}, and give it to both.`,
    )
  if (handshake === 'unknown' && (await respondsInPlaintext(address, cluster, localHost)))
    throw new OperatorError(
      'keyring.rejected',
      `The agent at ${address} runs without a key, so this agent cannot join it.`,
      msg`To join it, set ${setting('encryption', 'off')}. Any user of this host can then join too.
        To prevent that, turn on encryption as docs/security.md describes.`,
    )
}

async function respondsInPlaintext(
  address: Address,
  cluster: string,
  localHost: string,
): Promise<boolean> {
  const reply = { isForeign: false }
  const identity = await identifyNodeAt(address, cluster, localHost, PLAINTEXT_CIPHER, () => {
    reply.isForeign = true
  })
  return identity !== undefined || reply.isForeign
}
