/**
 * Prevents bootstrapping a second ring. An agent with `new` and no ring may be the first host of an
 * existing cluster that lost its disk and kept its original settings. A second ring would grant
 * every lock twice. So the agent first looks for two signs of a cluster: traffic from ring members,
 * and old data directories.
 */
import { readdir } from 'node:fs/promises'
import { dirname, join, resolve } from 'node:path'
import { command, msg, remoteCommand, setting, type MessageText } from '../../base/message.js'
import { createAdvice, type AdvisedStep } from '../../base/advice.js'
import type { Address, Millis } from '../../base/machine.js'
import { shellQuote } from '../../base/shell-quote.js'
import { createFinding, type Finding } from '../../reports/finding.js'
import { MAX_DATAGRAM_BYTES } from '../../gossip/dissemination/message-sender.js'
import { ClusterIdentity } from '../../gossip/wire/cluster-identity.js'
import { decodeGossipMessage } from '../../gossip/wire/codec.js'
import { getManagedKeyringPath } from '../configuration/managed-keyring.js'
import { BACKUP_DIR_PREFIX } from '../configuration/move-aside-command.js'
import { adviseRejoin, adviseFreshStart } from '../configuration/rejoin-advice.js'
import type { Configuration } from '../configuration/configuration.js'
import { isExplicitlySet, isStandingSetting } from '../configuration/origins.js'
import { hasLeftMarker, readNodeManifest, type NodeManifest } from '../disk/node-manifest.js'
import { OperatorError } from '../failure.js'
import { probeTcpPort } from '../net/tcp-probe.js'
import { splitValidAddress, isLocalAddress } from '../net/advertised-address.js'
import { ENCRYPTED_MAGIC, type TransportCipher } from '../net/transport-cipher.js'
import type { AgentTransport } from '../net/transport.js'
import { usesDefaultBind } from './local-discovery.js'
import { deferred, within } from '../system/deferred.js'

/**
 * Enough to receive several probes: a cluster contacts a down member four times per second
 * (`reconnectRate`).
 */
const LISTEN_WINDOW_MS: Millis = 1500
/** Limit on the sibling directories that are checked for old data. */
const MAX_SCANNED_DIRECTORIES = 1000

const STILL_CONTACTED_ADVICE = msg`Agents with this address in ${setting('seeds')} or ${setting('join')} will
  keep contacting it: restart them without it, or give this agent another port`

/**
 * Throws if there is evidence that this host already belongs to a cluster.
 *
 * @param cipher undefined if the agent has no keyring
 * @param warn called for an old data directory that does not record whether its node had peers
 * @throws {OperatorError} new.standing, new.replace, new.again
 */
export async function checkBootstrapIsSafe(
  configuration: Configuration,
  address: Address,
  transport: AgentTransport,
  cipher: TransportCipher | undefined,
  warn: (text: MessageText, steps: readonly AdvisedStep[]) => void,
): Promise<void> {
  const { cluster, bind } = configuration
  const rejoinStep = adviseRejoin(configuration)
  checkSettings(configuration)
  // No peer can know a randomly assigned port.
  const hasFixedPort = splitValidAddress(bind)[1] !== 0
  const oldDirectories = (await findOldDataDirectories(configuration)).filter(
    matchesClusterAndAddress(cluster, address),
  )
  const [member, sender] = await Promise.all([
    findLiveMember(oldDirectories, address),
    hasFixedPort ? waitForRingTraffic(transport, new ClusterIdentity(cluster), cipher) : undefined,
  ])
  // The lock release that is sent for a killed member comes from a port with no listener.
  const isSenderAlive = sender !== undefined && (await probeTcpPort(sender)) === 'open'
  const liveAddress = member?.address ?? (isSenderAlive ? sender : undefined)
  if (liveAddress !== undefined) {
    const paths = oldDirectories.map(({ path }) => shellQuote(path)).join(', ')
    const moveAdvice = paths && `, and move ${paths} out of its parent directory`
    const separateClusterAdvice = `To create a separate cluster, first remove this host's node from the existing one${moveAdvice}`
    throw alreadyInClusterError(
      address,
      `the agent at ${liveAddress} shows`,
      createAdvice(
        rejoinStep,
        separateClusterAdvice,
        ...(isSenderAlive ? [STILL_CONTACTED_ADVICE] : []),
      ).steps,
    )
  }
  checkOldDirectories(configuration, address, oldDirectories, warn)
  if (sender !== undefined)
    throw alreadyInClusterError(address, 'a message from a member that has just stopped shows', [
      { do: 'mend', how: 'Start another agent of that cluster first' },
      rejoinStep,
    ])
}

/**
 * The part of `checkBootstrapIsSafe` that needs no network.
 * @throws {OperatorError} new.standing, new.replace, new.again
 */
export async function checkBootstrapOffline(
  configuration: Configuration,
  address: Address,
): Promise<void> {
  checkSettings(configuration)
  const oldDirectories = (await findOldDataDirectories(configuration)).filter(
    matchesClusterAndAddress(configuration.cluster, address),
  )
  checkOldDirectories(configuration, address, oldDirectories, () => undefined)
}

function checkSettings(configuration: Configuration): void {
  const { replace, origins, ephemeral } = configuration
  if (replace !== '')
    throw new OperatorError(
      'new.replace',
      msg`${setting('new')} bootstraps an empty ring, so there is no member for
        ${setting('replace', replace)} to replace.`,
      [adviseRejoin(configuration)],
    )
  // An ephemeral agent is empty at every start, so for it that is no sign of a lost disk.
  if (isStandingSetting(origins, 'new') && !ephemeral)
    throw new OperatorError(
      'new.standing',
      msg`The data directory has no ring, and ${setting('new')} applies to every start. If this host
        has lost its disk, that would bootstrap a second ring.`,
      createAdvice(
        msg`Remove ${setting('new')}`,
        msg`If the cluster exists, start this agent with ${setting('join', 'FILE')}, where FILE has the
          output of ${remoteCommand('cluster join-token')} on another host`,
        msg`Only for the first start of a new cluster, run ${command('agent', '--new')}`,
      ).steps,
    )
}

function checkOldDirectories(
  configuration: Configuration,
  address: Address,
  oldDirectories: readonly OldDataDirectory[],
  warn: (text: MessageText, steps: readonly AdvisedStep[]) => void,
): void {
  // Ignore directories of nodes that left, whose data was handed over, and of sole members, which
  // leave no ring behind.
  const [oldDirectory] = oldDirectories
    .filter(({ path, manifest }) => manifest.others?.length !== 0 && !hasLeftMarker(path))
    .toSorted((a, b) => b.manifest.generation - a.manifest.generation)
  if (oldDirectory === undefined) return
  const steps = adviseReturnToCluster(oldDirectory, configuration)
  if (oldDirectory.manifest.others !== undefined)
    throw alreadyInClusterError(address, `its old data directory ${oldDirectory.path} shows`, steps)
  // Only warn: older versions recorded no peers and allowed bootstrapping beside such a
  // directory.
  warn(
    msg`${oldDirectory.path} is an old data directory of this host: ${setting('new')} bootstraps a
        separate ring`,
    steps,
  )
}

function alreadyInClusterError(
  address: Address,
  evidence: string,
  steps: readonly AdvisedStep[],
): OperatorError {
  return new OperatorError(
    'new.again',
    msg`This host, ${address}, already belongs to a cluster, as ${evidence}: ${setting('new')} would
        bootstrap a second ring.`,
    steps,
  )
}

/**
 * Advice for a host whose old cluster does not respond. The option that loses no data comes first.
 */
function adviseReturnToCluster(
  { path, manifest }: OldDataDirectory,
  configuration: Configuration,
): readonly AdvisedStep[] {
  const { others = [], ownKeys = false } = manifest
  const keyring = ownKeys ? getManagedKeyringPath(configuration.dataDir) : configuration.keyring
  const [first = 'another host'] = others
  const rejoinStep = adviseRejoin({ ...configuration, keyring }, { peerAddresses: others })
  return createAdvice(
    msg`Restart this agent with ${setting('dataDir', path)} and without ${setting('new')}, which
      loses no data`,
    `If that directory is no longer usable, first start the agent at ${first}`,
    rejoinStep,
    'To create a separate cluster, first move that directory out of its parent directory',
  ).steps
}

/**
 * Listens briefly, and returns the address of the first sender that is a ring member or uses an
 * unknown key.
 */
function waitForRingTraffic(
  transport: AgentTransport,
  clusterIdentity: ClusterIdentity,
  cipher: TransportCipher | undefined,
): Promise<Address | undefined> {
  const sender = deferred<Address>()
  transport.setReceiver({
    closed: () => undefined,
    receive: (from, bytes, via) => {
      if (via !== 'datagram') return
      const isEncrypted = bytes[0] === ENCRYPTED_MAGIC
      const content = isEncrypted ? cipher?.open(bytes, from) : bytes
      const message = content && decodeGossipMessage(content, MAX_DATAGRAM_BYTES)
      const isFromRing = message && 'body' in message && clusterIdentity.isFromUnseenRing(message)
      if (isFromRing === true || (isEncrypted && content === undefined)) sender.resolve(from)
    },
  })
  return within(sender.promise, LISTEN_WINDOW_MS)
}

/**
 * Creates the finding for an agent without seeds whose data directory is new, although its host
 * belongs to a ring.
 *
 * @param member a live member of that ring
 */
export function createEmptyDirectoryFinding(
  { address, cluster, hasOwnKeys }: LiveMember,
  { dataDir, keyring, ...settings }: Configuration,
): Finding {
  const previousKeyring = hasOwnKeys ? getManagedKeyringPath(dataDir) : keyring
  const adviceArgs = [
    { ...settings, dataDir, keyring: previousKeyring },
    { peerAddresses: [address] },
  ] as const
  // By now the new directory is tied to the default cluster name, so it must be replaced too.
  const steps =
    cluster === settings.cluster
      ? [adviseRejoin(...adviceArgs)]
      : ['Stop this agent', ...adviseFreshStart(...adviceArgs)]
  return createFinding('node.outside', { reason: 'empty-data-directory', member: address }, steps)
}

interface LiveMember {
  readonly address: Address
  readonly cluster: string
  /** This host's previous agent kept the cluster key in its data directory. */
  readonly hasOwnKeys: boolean
}

/**
 * A data directory near this agent's, possibly that of this host's previous node after it was moved
 * aside.
 */
interface OldDataDirectory {
  readonly path: string
  readonly manifest: NodeManifest
}

function matchesClusterAndAddress(
  cluster: string,
  address: Address,
): (oldDirectory: OldDataDirectory) => boolean {
  return ({ manifest }) => manifest.cluster === cluster && manifest.address === address
}

/** For an ephemeral agent, any state in its own data directory also belongs to a previous node. */
async function findOldDataDirectories({
  dataDir,
  ephemeral,
}: Configuration): Promise<readonly OldDataDirectory[]> {
  const dataPath = resolve(dataDir)
  const parent = dirname(dataPath)
  const listPaths = async (folder: string, start = ''): Promise<string[]> => {
    const names = (await readdir(folder).catch(() => [])).filter((name) => name.startsWith(start))
    return names.slice(0, MAX_SCANNED_DIRECTORIES).map((name) => join(folder, name))
  }
  const siblings = (await listPaths(parent)).filter((path) => ephemeral || path !== dataPath)
  // The contents of a mounted directory are moved into a subdirectory (see `adviseFreshStart`).
  const paths = [...siblings, ...(await listPaths(dataPath, BACKUP_DIR_PREFIX))]
  const found = await Promise.all(
    paths.map(async (path) => ({ path, manifest: await readNodeManifest(path) })),
  )
  return found.flatMap(({ path, manifest }) => (manifest === undefined ? [] : [{ path, manifest }]))
}

/**
 * Finds a live member of the ring that this host's previous node belonged to, from that node's old
 * data directory.
 */
export async function findMemberOfPreviousRing(
  configuration: Configuration,
  address: Address,
): Promise<LiveMember | undefined> {
  const oldDirectories = await findOldDataDirectories(configuration)
  const belongsToThisHost = async (each: OldDataDirectory): Promise<boolean> =>
    matchesClusterAndAddress(configuration.cluster, address)(each) ||
    (usesDefaultBind(configuration) &&
      !isExplicitlySet(configuration.origins, 'cluster') &&
      wasJoinedByToken(each))
  const matches = await Promise.all(oldDirectories.map(belongsToThisHost))
  return findLiveMember(
    oldDirectories.filter((_, i) => matches[i]),
    address,
  )
}

/**
 * A host that joined by token gets its address and cluster name from its data directory. Without
 * the directory, the same command binds to loopback, so match by an old address that is on this
 * host and now unused.
 */
async function wasJoinedByToken({
  manifest: { ownKeys, address },
}: OldDataDirectory): Promise<boolean> {
  if (ownKeys !== true || address === undefined) return false
  return isLocalAddress(splitValidAddress(address)[0]) && (await probeTcpPort(address)) !== 'open'
}

/**
 * @param localAddress this agent's address, which is skipped because it may reuse a former member's
 *   port
 */
async function findLiveMember(
  oldDirectories: readonly OldDataDirectory[],
  localAddress: Address,
): Promise<LiveMember | undefined> {
  const others = oldDirectories.flatMap(({ manifest }) =>
    (manifest.others ?? [])
      .filter((other) => other !== localAddress)
      .map((other) => {
        return { address: other, cluster: manifest.cluster, hasOwnKeys: manifest.ownKeys === true }
      }),
  )
  const results = await Promise.all(others.map((other) => probeTcpPort(other.address)))
  return others.find((_, i) => results[i] === 'open')
}
