/**
 * An agent that is to found a ring by itself, and has none yet, may be the first host of a cluster that lost its disk:
 * `new` from the first day still stands in its settings. A second ring beside the one that lives would grant each lock
 * once more. So it looks for two signs of that one before.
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

/** A whole cluster calls a member that is down four times a second (`reconnectPace`). */
const LISTENING: Millis = 1500
/** Most folders beside the data directory that are looked at. */
const FOLDERS = 1000

const STILL_CALLED = msg`Agents with this address in ${setting('seeds')} or ${setting('join')} will
  keep contacting it: restart them without it, or give this agent another port`

/**
 * @param shield undefined where the agent has no keys
 * @param warn is told of an old data directory that does not say whether its node had others beside it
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
  // Nobody knows an agent by a port that it was just given.
  const isKnown = hostAndPort(bind)[1] !== 0
  const formers = (await formersBeside(configuration)).filter(isAt(cluster, address))
  const [member, called] = await Promise.all([
    answering(formers, address),
    isKnown ? caller(wires, new ClusterIdentity(cluster), shield) : undefined,
  ])
  // The last words of a member that was killed come from a port at which nobody listens.
  const isThere = called !== undefined && (await knockAt(called)) === 'open'
  const shown = member?.address ?? (isThere ? called : undefined)
  // Others have all that a node had which left, and a node without others has nobody who could found the same ring.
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
    // Releases that did not write down the others founded a ring beside such a directory.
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

/** The ways back to a cluster of which nobody answers: what costs nothing comes first. */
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

/** Whoever speaks to this address as a member of a ring, or with a key that this agent does not have. */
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
 * Why an agent that was told of no other is not to found a ring, though its data directory is new.
 *
 * @param member of the ring to which its host belongs
 * @param configuration what the agent was told
 */
export function belongsTo(
  { address, cluster, hasOwnKeys }: Member,
  { dataDir, keyring, ...given }: Configuration,
): Finding {
  const kept = hasOwnKeys ? ownKeyring(dataDir) : keyring
  const told = [{ ...given, dataDir, keyring: kept }, { others: [address] }] as const
  // The new directory belongs to a cluster of the usual name by now.
  const steps =
    cluster === given.cluster ? [comeBack(...told)] : ['Stop this agent', ...startAnew(...told)]
  return createFinding('node.outside', { reason: 'empty-data-directory', member: address }, steps)
}

interface Member {
  readonly address: Address
  readonly cluster: string
  /** The former agent of this host had the key of the cluster in its data directory. */
  readonly hasOwnKeys: boolean
}

/** A data directory beside that of this agent: perhaps that of the last node of this host, moved away. */
interface Former {
  readonly path: string
  readonly witness: Witness
}

function isAt(cluster: string, address: Address): (former: Former) => boolean {
  return ({ witness }) => witness.cluster === cluster && witness.address === address
}

/** What an agent that keeps nothing finds in its own directory is of a former node too. */
async function formersBeside({ dataDir, ephemeral }: Configuration): Promise<readonly Former[]> {
  const own = resolve(dataDir)
  const parent = dirname(own)
  const pathsIn = async (folder: string, start = ''): Promise<string[]> => {
    const names = (await readdir(folder).catch(() => [])).filter((name) => name.startsWith(start))
    return names.slice(0, FOLDERS).map((name) => join(folder, name))
  }
  const beside = (await pathsIn(parent)).filter((path) => ephemeral || path !== own)
  // What a mounted disk held is moved into a folder of it (`startAnew`).
  const paths = [...beside, ...(await pathsIn(own, AWAY))]
  const found = await Promise.all(
    paths.map(async (path) => ({ path, witness: await readWitness(path) })),
  )
  return found.flatMap(({ path, witness }) => (witness === undefined ? [] : [{ path, witness }]))
}

/** A member that answers, of the ring to which the last node at this address belonged: by its data directory, moved away. */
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
 * A host that came by a code needs no flags: its address and the name of its cluster follow from its data directory.
 * Without that the same command gives an agent on loopback, while nobody is at the former address any more.
 */
async function wasPlacedByKey({ witness: { ownKeys, address } }: Former): Promise<boolean> {
  if (ownKeys !== true || address === undefined) return false
  return isHere(hostAndPort(address)[0]) && (await knockAt(address)) !== 'open'
}

/** @param own the address of this agent, which may have the port of a former member, and would answer for that */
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
