/**
 * Prevents bootstrapping a second ring. An agent with `new` and no ring may be the first host of an
 * existing cluster that lost its disk and kept its original settings. A second ring would grant
 * every lock twice. So the agent first looks for two signs of a cluster: traffic from ring members,
 * and old data directories.
 */
import { readdir } from 'node:fs/promises'
import { dirname, join, resolve } from 'node:path'
import { msg, setting, type MessageText } from '../../base/message.js'
import { advise, type AdvisedStep } from '../../base/advice.js'
import type { Address, Millis } from '../../base/machine.js'
import { shellWord } from '../../base/shell-word.js'
import { createFinding, type Finding } from '../../cluster/reports/finding.js'
import { DATAGRAM_MAX } from '../../gossip/dissemination/message-sender.js'
import { ClusterIdentity } from '../../gossip/wire/cluster-identity.js'
import { decode } from '../../gossip/wire/codec.js'
import { AWAY, comeBack, ownKeyring, startAnew } from '../configuration/come-back.js'
import type { Configuration } from '../configuration/configuration.js'
import { isGiven } from '../configuration/origins.js'
import { hasLeft, readWitness, type Witness } from '../disk/witness.js'
import { SEALED } from '../encryption/session.js'
import { OperatorError } from '../failure.js'
import { knockAt } from '../net/knock.js'
import { hostAndPort, isHere } from '../net/own-address.js'
import type { Shield } from '../net/shield.js'
import type { Wires } from '../net/wires.js'
import { isUnplaced } from './neighbours.js'

/**
 * Enough to receive several probes: a cluster contacts a down member four times per second
 * (`reconnectPace`).
 */
const LISTENING: Millis = 1500
/** Limit on the sibling directories that are checked for old data. */
const FOLDERS = 1000

const STILL_CALLED = msg`Agents with this address in ${setting('seeds')} or ${setting('join')} will
  keep contacting it: restart them without it, or give this agent another port`

/**
 * Throws if there is evidence that this host already belongs to a cluster.
 *
 * @param shield undefined if the agent has no keyring
 * @param warn called for an old data directory that does not record whether its node had peers
 * @throws {OperatorError} new.replace, new.again
 */
export async function checkFounder(
  configuration: Configuration,
  address: Address,
  wires: Wires,
  shield: Shield | undefined,
  warn: (text: MessageText, steps: readonly AdvisedStep[]) => void,
): Promise<void> {
  const { cluster, bind, replace } = configuration
  const join = comeBack(configuration)
  if (replace !== '')
    throw new OperatorError(
      'new.replace',
      msg`${setting('new')} bootstraps an empty ring, so there is no member for
        ${setting('replace', replace)} to replace.`,
      [join],
    )
  // No peer can know a randomly assigned port.
  const isKnown = hostAndPort(bind)[1] !== 0
  const formers = (await formersBeside(configuration)).filter(isAt(cluster, address))
  const [member, called] = await Promise.all([
    answering(formers, address),
    isKnown ? caller(wires, new ClusterIdentity(cluster), shield) : undefined,
  ])
  // The lock release that is sent for a killed member comes from a port with no listener.
  const isThere = called !== undefined && (await knockAt(called)) === 'open'
  const shown = member?.address ?? (isThere ? called : undefined)
  // Ignore directories of nodes that left, whose data was handed over, and of sole members, which
  // leave no ring behind.
  const [former] = formers
    .filter(({ path, witness }) => witness.others?.length !== 0 && !hasLeft(path))
    .toSorted((a, b) => b.witness.generation - a.witness.generation)
  const again = (sign: string, steps: readonly AdvisedStep[]): OperatorError =>
    new OperatorError(
      'new.again',
      msg`This host, ${address}, already belongs to a cluster, as ${sign}: ${setting('new')} would
        bootstrap a second ring.`,
      steps,
    )
  if (shown !== undefined) {
    const paths = formers.map(({ path }) => shellWord(path)).join(', ')
    const away = paths && `, and move ${paths} out of its parent directory`
    const other = `To create a separate cluster, first remove this host's node from the existing one${away}`
    throw again(
      `the agent at ${shown} shows`,
      advise(join, other, ...(isThere ? [STILL_CALLED] : [])).steps,
    )
  }
  if (former !== undefined) {
    const steps = backTo(former, configuration)
    if (former.witness.others !== undefined)
      throw again(`its old data directory ${former.path} shows`, steps)
    // Only warn: older versions recorded no peers and allowed bootstrapping beside such a
    // directory.
    warn(
      msg`${former.path} is an old data directory of this host: ${setting('new')} bootstraps a
        separate ring`,
      steps,
    )
  }
  if (called !== undefined)
    throw again('a message from a member that has just stopped shows', [
      { do: 'mend', how: 'Start another agent of that cluster first' },
      join,
    ])
}

/**
 * Advice for a host whose old cluster does not respond. The option that loses no data comes first.
 */
function backTo({ path, witness }: Former, configuration: Configuration): readonly AdvisedStep[] {
  const { others = [], ownKeys = false } = witness
  const keyring = ownKeys ? ownKeyring(configuration.dataDir) : configuration.keyring
  const [first = 'another host'] = others
  const joined = comeBack({ ...configuration, keyring }, { others })
  return advise(
    msg`Restart this agent with ${setting('dataDir', path)} and without ${setting('new')}, which
      loses no data`,
    `If that directory is no longer usable, first start the agent at ${first}`,
    joined,
    'To create a separate cluster, first move that directory out of its parent directory',
  ).steps
}

/**
 * Listens briefly, and returns the address of the first sender that is a ring member or uses an
 * unknown key.
 */
function caller(
  wires: Wires,
  clusterIdentity: ClusterIdentity,
  shield: Shield | undefined,
): Promise<Address | undefined> {
  return new Promise((resolve) => {
    const end = (from?: Address): void => {
      clearTimeout(timer)
      resolve(from)
    }
    const timer = setTimeout(end, LISTENING)
    wires.connect({
      closed: () => undefined,
      receive: (from, bytes, via) => {
        if (via !== 'datagram') return
        const isSealed = bytes[0] === SEALED
        const content = isSealed ? shield?.open(bytes, from) : bytes
        const message = content && decode(content, DATAGRAM_MAX)
        const isOfRing = message && 'body' in message && clusterIdentity.isNews(message)
        if (isOfRing === true || (isSealed && content === undefined)) end(from)
      },
    })
  })
}

/**
 * Creates the finding for an agent without seeds whose data directory is new, although its host
 * belongs to a ring.
 *
 * @param member a live member of that ring
 */
export function belongsTo(
  { address, cluster, hasOwnKeys }: Member,
  { dataDir, keyring, ...given }: Configuration,
): Finding {
  const kept = hasOwnKeys ? ownKeyring(dataDir) : keyring
  const told = [{ ...given, dataDir, keyring: kept }, { others: [address] }] as const
  // By now the new directory is tied to the default cluster name, so it must be replaced too.
  const steps =
    cluster === given.cluster ? [comeBack(...told)] : ['Stop this agent', ...startAnew(...told)]
  return createFinding('node.outside', { reason: 'empty-data-directory', member: address }, steps)
}

interface Member {
  readonly address: Address
  readonly cluster: string
  /** This host's previous agent kept the cluster key in its data directory. */
  readonly hasOwnKeys: boolean
}

/**
 * A data directory near this agent's, possibly that of this host's previous node after it was moved
 * aside.
 */
interface Former {
  readonly path: string
  readonly witness: Witness
}

function isAt(cluster: string, address: Address): (former: Former) => boolean {
  return ({ witness }) => witness.cluster === cluster && witness.address === address
}

/** For an ephemeral agent, any state in its own data directory also belongs to a previous node. */
async function formersBeside({ dataDir, ephemeral }: Configuration): Promise<readonly Former[]> {
  const own = resolve(dataDir)
  const parent = dirname(own)
  const pathsIn = async (folder: string, start = ''): Promise<string[]> => {
    const names = (await readdir(folder).catch(() => [])).filter((name) => name.startsWith(start))
    return names.slice(0, FOLDERS).map((name) => join(folder, name))
  }
  const beside = (await pathsIn(parent)).filter((path) => ephemeral || path !== own)
  // The contents of a mounted directory are moved into a subdirectory (see `startAnew`).
  const paths = [...beside, ...(await pathsIn(own, AWAY))]
  const found = await Promise.all(
    paths.map(async (path) => ({ path, witness: await readWitness(path) })),
  )
  return found.flatMap(({ path, witness }) => (witness === undefined ? [] : [{ path, witness }]))
}

/**
 * Finds a live member of the ring that this host's previous node belonged to, from that node's old
 * data directory.
 */
export async function memberBeside(
  configuration: Configuration,
  address: Address,
): Promise<Member | undefined> {
  const formers = await formersBeside(configuration)
  const isOwn = async (each: Former): Promise<boolean> =>
    isAt(configuration.cluster, address)(each) ||
    (isUnplaced(configuration) &&
      !isGiven(configuration.origins, 'cluster') &&
      wasPlacedByKey(each))
  const own = await Promise.all(formers.map(isOwn))
  return answering(
    formers.filter((_, i) => own[i]),
    address,
  )
}

/**
 * A host that joined by token gets its address and cluster name from its data directory. Without
 * the directory, the same command binds to loopback, so match by an old address that is on this
 * host and now unused.
 */
async function wasPlacedByKey({ witness: { ownKeys, address } }: Former): Promise<boolean> {
  if (ownKeys !== true || address === undefined) return false
  return isHere(hostAndPort(address)[0]) && (await knockAt(address)) !== 'open'
}

/** @param own this agent's address, which is skipped because it may reuse a former member's port */
async function answering(formers: readonly Former[], own: Address): Promise<Member | undefined> {
  const others = formers.flatMap(({ witness }) =>
    (witness.others ?? [])
      .filter((other) => other !== own)
      .map((other) => {
        return { address: other, cluster: witness.cluster, hasOwnKeys: witness.ownKeys === true }
      }),
  )
  const answers = await Promise.all(others.map((other) => knockAt(other.address)))
  return others.find((_, i) => answers[i] === 'open')
}
