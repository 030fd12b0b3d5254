/**
 * Observes the signs that an agent with an empty disk and no seeds is on a host that belongs to a
 * cluster: old data directories, the members that they name, and traffic from ring members.
 */
import { readdir } from 'node:fs/promises'
import { dirname, join, resolve } from 'node:path'
import { describeSteps } from '../../base/text/advice.ts'
import type { Address, Millis } from '../../base/machine.ts'
import { command, msg, remoteCommand, setting } from '../../base/text/message.ts'
import { shellQuote } from '../../base/text/shell-quote.ts'
import { MAX_DATAGRAM_BYTES } from '../../gossip/dissemination/message-sender.ts'
import { ClusterIdentity } from '../../gossip/wire/cluster-identity.ts'
import { decodeGossipMessage } from '../../gossip/wire/codec.ts'
import { createFinding } from '../../reports/finding.ts'
import type { Configuration } from '../configuration/configuration.ts'
import { getManagedKeyringPath } from '../configuration/managed-keyring.ts'
import { BACKUP_DIR_PREFIX } from '../configuration/move-aside-command.ts'
import { isExplicitlySet, isStandingSetting } from '../configuration/origins.ts'
import { adviseRejoin, adviseFreshStart } from '../configuration/rejoin-advice.ts'
import { hasLeftMarker, readNodeManifest, type NodeManifest } from '../disk/node-manifest.ts'
import { logMessage, type Log } from '../events/log.ts'
import { splitValidAddress, isLocalAddress } from '../net/advertised-address.ts'
import { respondsWithoutRing } from '../net/identity-check.ts'
import { probeTcpPort } from '../net/tcp-probe.ts'
import { ENCRYPTED_MAGIC, PLAINTEXT_CIPHER, type TransportCipher } from '../net/transport-cipher.ts'
import type { AgentTransport } from '../net/transport.ts'
import { deferred, within } from '../system/deferred.ts'
import { filterAsync } from '../system/filter-async.ts'
import { usesDefaultBind } from './local-discovery.ts'
import { createObservation, type Observer, type HostObservation } from './observation.ts'

/** Enough for several probes: a cluster contacts a down member four times per second (`reconnectRate`). */
const LISTEN_WINDOW_MS: Millis = 1500
/** Limit on the sibling directories that are checked for old data. */
const MAX_SCANNED_DIRECTORIES = 1000

/** A data directory near this agent's, possibly that of this host's previous node. */
interface OldDirectory {
  readonly path: string
  readonly manifest: NodeManifest
}

interface FormerMember extends OldDirectory {
  readonly member: Address
}

/** Observes what concerns only `new`, and needs no network. */
export async function observeNewOffline(
  configuration: Configuration,
  address: Address,
  log?: Log,
): Promise<HostObservation[]> {
  const { replace, origins, dataDir } = configuration
  const found: HostObservation[] = []
  if (replace !== '') {
    const what = msg`${setting('new')} starts an empty one, so there is no member for
      ${setting('replace', replace)} to replace`
    found.push(createObservation('replace', what, adviseRejoin(configuration)))
  }
  if (isStandingSetting(origins, 'new')) found.push(STANDING_NEW)
  // A node that left has handed over its data, and a sole member leaves no ring behind.
  const [old] = (await findOldDirectories(configuration))
    .filter((each) => isOfThisNode(each, configuration, address))
    .filter(({ path, manifest }) => manifest.others?.length !== 0 && !hasLeftMarker(path))
    .toSorted((a, b) => b.manifest.generation - a.manifest.generation)
  if (old === undefined) return found
  const { others, ownKeys = false } = old.manifest
  const keyring = ownKeys ? getManagedKeyringPath(dataDir) : configuration.keyring
  const observation = createObservation(
    'former-ring',
    `this host, ${address}, already belongs to a cluster, as its old data directory ${old.path} shows`,
    msg`Restart this agent with ${setting('dataDir', old.path)} and without ${setting('new')}, which
      loses no data`,
    `If that directory is no longer usable, first start the agent at ${others?.[0] ?? 'another host'}`,
    adviseRejoin({ ...configuration, keyring }, { peerAddresses: others ?? [] }),
    'To create a separate cluster, first move that directory out of its parent directory',
  )
  if (others !== undefined) return [...found, observation]
  // The oldest manifests do not tell whether the node had peers.
  const warning = msg`${old.path} is an old data directory of this host: ${setting('new')} bootstraps
    a separate ring. ${describeSteps(observation.steps)}`
  if (log !== undefined) logMessage(log, 'warn', warning, observation.steps)
  return found
}

const STANDING_NEW = createObservation(
  'standing-new',
  msg`the data directory has none, and ${setting('new')} applies to every start, even after the loss
    of a disk`,
  msg`Remove ${setting('new')}`,
  msg`If the cluster exists, start this agent with ${setting('join', 'FILE')}, where FILE has the
    output of ${remoteCommand('cluster join-token')} on another host`,
  msg`Only for the first start of a new cluster, run ${command('agent', '--new')}`,
)

/** Listens briefly for a sender that is a ring member, or uses an unknown key. */
export async function observeRingTraffic(
  configuration: Configuration,
  transport: AgentTransport,
  cipher: TransportCipher | undefined,
): Promise<HostObservation[]> {
  // No peer can know a randomly assigned port.
  if (splitValidAddress(configuration.bind)[1] === 0) return []
  const clusterIdentity = new ClusterIdentity(configuration.cluster)
  const firstSender = deferred<Address>()
  transport.setReceiver({
    closed: () => undefined,
    receive: (from, bytes, via) => {
      if (via !== 'datagram') return
      const isEncrypted = bytes[0] === ENCRYPTED_MAGIC
      const content = isEncrypted ? cipher?.open(bytes, from) : bytes
      const message = content && decodeGossipMessage(content, MAX_DATAGRAM_BYTES)
      const isFromRing = message && 'body' in message && clusterIdentity.isFromUnseenRing(message)
      if (isFromRing === true || (isEncrypted && content === undefined)) firstSender.resolve(from)
    },
  })
  const sender = await within(firstSender.promise, LISTEN_WINDOW_MS)
  if (sender === undefined) return []
  const what = `this host already belongs to a cluster, as a message from ${sender} shows`
  const rejoin = adviseRejoin(configuration)
  // The lock release that is sent for a killed member comes from a port with no listener.
  if ((await probeTcpPort(sender)) !== 'open')
    return [createObservation('former-ring', what, 'Start an agent of that cluster first', rejoin)]
  const stillContacted = msg`Agents with this address in ${setting('seeds')} or ${setting('join')} will
    keep contacting it: restart them without it, or give this agent another port`
  return [createObservation('former-member', what, rejoin, SEPARATE_CLUSTER, stillContacted)]
}

const SEPARATE_CLUSTER =
  "To create a separate cluster, first remove this host's node from the existing one"

/**
 * Finds the members of old directories whose ports are open. One counts until its directory is gone,
 * or it responds as an agent without that ring. A port that closes may be that of a restart.
 */
export async function watchFormerMembers(
  configuration: Configuration,
  address: Address,
  localHost: string,
  cipher: TransportCipher = PLAINTEXT_CIPHER,
): Promise<Observer> {
  const directories = await filterAsync(await findOldDirectories(configuration), async (old) =>
    isOfThisNode(old, configuration, address)
      ? configuration.new || !hasLeftMarker(old.path)
      : wasJoinedByToken(old, configuration),
  )
  // This agent may have taken a former member's port.
  const named = directories.flatMap((old) =>
    (old.manifest.others ?? []).flatMap((member) => (member === address ? [] : { ...old, member })),
  )
  let members = await filterAsync(
    named,
    async ({ member }) => (await probeTcpPort(member)) === 'open',
  )
  return async () => {
    members = await filterAsync(members, async ({ path, manifest, member }) => {
      if ((await readNodeManifest(path)) === undefined) return false
      return !(await respondsWithoutRing(member, manifest, localHost, cipher))
    })
    return members.slice(0, 1).map((each) => describeFormerMember(each, configuration))
  }
}

function describeFormerMember(
  { path, manifest, member }: FormerMember,
  configuration: Configuration,
): HostObservation {
  const { dataDir, keyring, cluster } = configuration
  const oldKeyring = manifest.ownKeys === true ? getManagedKeyringPath(dataDir) : keyring
  const args = [{ ...configuration, keyring: oldKeyring }, { peerAddresses: [member] }] as const
  const observation = createObservation(
    'former-member',
    `this host already belongs to a cluster, as the agent at ${member} shows`,
    // A running agent has tied its directory to the default cluster name, so that must go too.
    ...(manifest.cluster === cluster || configuration.new
      ? [adviseRejoin(...args)]
      : ['Stop this agent', ...adviseFreshStart(...args)]),
    `${SEPARATE_CLUSTER}, and move ${shellQuote(path)} out of its parent directory`,
  )
  const evidence = { reason: 'empty-data-directory', member } as const
  return { ...observation, finding: createFinding('node.outside', evidence, observation.steps) }
}

function isOfThisNode({ manifest }: OldDirectory, { cluster }: Configuration, address: Address) {
  return manifest.cluster === cluster && manifest.address === address
}

/**
 * A host that joined by token gets its address and cluster name from its data directory. Without
 * the directory, the same command binds to loopback, so match by an old address that is on this
 * host and now unused.
 */
async function wasJoinedByToken(
  { path, manifest: { ownKeys, address } }: OldDirectory,
  configuration: Configuration,
): Promise<boolean> {
  if (!usesDefaultBind(configuration) || isExplicitlySet(configuration.origins, 'cluster'))
    return false
  if (ownKeys !== true || address === undefined || hasLeftMarker(path)) return false
  return isLocalAddress(splitValidAddress(address)[0]) && (await probeTcpPort(address)) !== 'open'
}

/** For an ephemeral agent, any state in its own data directory also belongs to a previous node. */
async function findOldDirectories({ dataDir, ephemeral }: Configuration): Promise<OldDirectory[]> {
  const dataPath = resolve(dataDir)
  const listPaths = async (folder: string, start = ''): Promise<string[]> => {
    const names = (await readdir(folder).catch(() => [])).filter((name) => name.startsWith(start))
    return names.slice(0, MAX_SCANNED_DIRECTORIES).map((name) => join(folder, name))
  }
  const siblings = (await listPaths(dirname(dataPath))).filter((it) => ephemeral || it !== dataPath)
  // The contents of a mounted directory are moved into a subdirectory (see `adviseFreshStart`).
  const paths = [...siblings, ...(await listPaths(dataPath, BACKUP_DIR_PREFIX))]
  const found = await Promise.all(
    paths.map(async (path) => ({ path, manifest: await readNodeManifest(path) })),
  )
  return found.flatMap(({ path, manifest }) => (manifest === undefined ? [] : [{ path, manifest }]))
}
