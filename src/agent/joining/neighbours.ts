/**
 * Derives the observations for the bootstrap verdict from what an agent sees of the others on its machine, and
 * words them. No guess tells a worker from a staging copy, so the way out is the user's choice.
 */
import type { Address } from '../../base/machine.ts'
import { msg, setting, type MessageText } from '../../base/text/message.ts'
import {
  areInOnePlace,
  declareOneApplication,
  areOneProgram,
  haveMet,
  isUncertainJoin,
  areLookalikes,
  selectPeers,
  yieldsTo,
} from './likeness.ts'
import { isOlder, type LocalIdentity, type Registration } from './local-identity.ts'
import { createObservation, type HostObservation } from './observation.ts'

const GIVE_UP_RING = 'If you no longer need that ring and its rows, move its data directories away'
const KEEP_APART = msg`For a separate ring, as in a test, give this agent its own ${setting('cluster', 'NAME')}`

/** @param running the others, oldest first */
export function sortNeighbours(self: Registration, running: readonly Registration[]) {
  const peers = selectPeers(self, running)
  return {
    peers,
    /** The peers whose ring this agent is to join: they have one, or are to bootstrap it. */
    leaders: peers.filter(
      (each) =>
        each.hasRing === true || (self.expect === 1 && isOlder(each, self) && yieldsTo(self, each)),
    ),
    /** The agents that are no peers, but may belong to this application. */
    lookalikes: running.filter((each) => !peers.includes(each) && areLookalikes(self, each)),
  }
}

/** @param isEmbedded false for the command, whose neighbours are other clusters on purpose */
export function describeRunning(
  self: Registration,
  running: readonly Registration[],
  isEmbedded: boolean,
): HostObservation[] {
  const { leaders, lookalikes } = sortNeighbours(self, running)
  // Of two programs that start together, only the younger gives way.
  const isRival = (each: Registration): boolean =>
    each.cluster === self.cluster &&
    (each.hasRing === true || (each.expect !== 0 && isOlder(each, self)))
  const ifHung = 'If that process hangs, restart it'
  return [
    ...leaders.map((each) =>
      each.hasRing === true
        ? createObservation('peer-ring', `${describeAgent(each)} has a ring`, ifHung)
        : createObservation('earlier-peer', `${describeAgent(each)} has started earlier`, ifHung),
    ),
    ...(isEmbedded ? lookalikes.filter(isRival) : []).map((each) => {
      const what = `${describeAgent(each)} has the same cluster name`
      return createObservation('rival', what, adviseOnLookalike(self, each))
    }),
  ]
}

/**
 * Returns the instances of this program that have another ring, or may be getting one. Only a recovery
 * separates former members, and they must meet, so that the new ring fences those that it has removed.
 *
 * @param ringHosts the nodes that this agent's stored ring names
 */
export function selectOtherRings(
  self: Registration,
  running: readonly Registration[],
  ringHosts: readonly string[],
): Registration[] {
  const isFormerPeer = (each: Registration): boolean =>
    ringHosts.includes(each.hostId ?? '') || (each.ephemeral === true && haveMet(self, each))
  const related = [self, ...running.filter(isFormerPeer)].map(({ ringId }) => ringId)
  const hasOtherRing = (each: Registration): boolean =>
    each.ringId === undefined
      ? each.isBootstrapping === true && !isFormerPeer(each)
      : !related.includes(each.ringId)
  return running.filter((each) => hasOtherRing(each) && areOneProgram(self, each))
}

/** A running instance of this program that has another ring, or may be getting one. */
export interface OtherRing {
  readonly address: Address
  /** A clause without a full stop. */
  readonly what: string
  readonly kind: 'stored' | 'ephemeral' | 'unknown'
}

const MAY_BOOTSTRAP = 'may be bootstrapping another one'

export function describeOtherRing(other: Registration): OtherRing {
  const { address, dataDir, ephemeral = false, ringId } = other
  if (ringId === undefined)
    return { address, what: `${describeAgent(other)} ${MAY_BOOTSTRAP}`, kind: 'unknown' }
  const source = dataDir === undefined ? '' : `, from ${dataDir}`
  const what = `${describeAgent(other)} runs with another one${source}`
  return { address, what, kind: ephemeral ? 'ephemeral' : 'stored' }
}

export function describeHiddenRing(address: Address, isUnknown: boolean): OtherRing {
  const agent = `the agent at ${address}, under another user or home directory,`
  return isUnknown
    ? { address, what: `${agent} ${MAY_BOOTSTRAP}`, kind: 'unknown' }
    : { address, what: `${agent} runs this program with another one`, kind: 'stored' }
}

/** @param stored the last agent of each data directory that has a named ring */
export function describeStored(
  self: LocalIdentity,
  stored: readonly Registration[],
): HostObservation[] {
  if (self.ephemeral === true) return []
  return stored.flatMap((other) => {
    if (other.cluster !== self.cluster) return []
    // A ring in the folder of an earlier release was left behind with that release.
    const isLeftBehind = other.dataParent !== undefined && other.directory !== self.directory
    if (declareOneApplication(self, other))
      return isLeftBehind ? [] : describeStoredRing(other.dataDir, KEEP_APART)
    if (other.scriptId === self.scriptId || self.dataParent === undefined) return []
    return describeStoredRival(other.script, other.dataDir, adviseOnLookalike(self, other))
  })
}

export function describeStoredRival(
  script: string | undefined,
  dataDir: string | undefined,
  advice: MessageText,
): HostObservation {
  const what = `${script} has a ring with the same cluster name in ${dataDir}`
  return createObservation('stored-rival', what, advice, GIVE_UP_RING)
}

export function describeStoredRing(
  dataDir = 'the data directory of an earlier instance',
  ifUnrelated = msg`If another program holds that directory, give this script its own ${setting('dataDir')}`,
): HostObservation {
  return createObservation(
    'stored-ring',
    `this application's ring may be in ${dataDir}, which no instance serves`,
    'Start the instance of that directory. If this one is to take its place, restart this one',
    ifUnrelated,
    GIVE_UP_RING,
  )
}

export function describeHiddenPeer(address: Address): HostObservation {
  return createObservation(
    'hidden-peer',
    `the agent at ${address} runs this program under another user or home directory, or ~/.murmur was deleted`,
    'Stop that agent, or run all instances under one user, with one writable home directory on this host',
    KEEP_APART,
  )
}

/** Returns a warning if discovery may have joined two applications, or split one. */
export function describeDoubt(
  self: Registration,
  running: readonly Registration[],
): MessageText | undefined {
  const { peers, lookalikes } = sortNeighbours(self, running)
  const uncertainPeer = peers.find((each) => isUncertainJoin(self, each))
  if (uncertainPeer !== undefined)
    return msg`This agent joins ${describeAgent(uncertainPeer)}, although their scripts or working
      directories differ. They share leaders and keys, and a member with a data directory counts
      towards the majority even after it has stopped. If they are two applications, give each its own
      ${setting('cluster', 'NAME')}. A new name needs new data directories.`
  const [lookalike] = lookalikes
  if (lookalike === undefined) return undefined
  const dropRing =
    self.ephemeral === true || lookalike.ephemeral === true
      ? ''
      : ', move away the data directories of the one whose rows you do not need'
  return msg`This agent does not join ${describeAgent(lookalike)}. If their rings are separate, locks
    are not shared: both can hold the same lock. ${adviseOnLookalike(self, lookalike)} To give up a ring,
    stop both programs${dropRing}, and start them again. A new cluster name needs new data directories.`
}

export function adviseOnLookalike(self: LocalIdentity, lookalike: LocalIdentity): MessageText {
  const place = areInOnePlace(self, lookalike) ? '' : ', one working directory'
  const expect =
    self.ephemeral === lookalike.ephemeral
      ? msg`the same ${setting('expect')}`
      : msg`${setting('expect', '0')} in the ephemeral one`
  return msg`To share locks, long-running scripts need the same ${setting('application', 'NAME')} and
    ${setting('cluster')}${place}, and ${expect}. To keep them apart, give each its own
    ${setting('cluster', 'NAME')}, and its own working directory or ${setting('dataDir')}.`
}

export function describeAgent({ address, pid, program, script, directory }: Registration): string {
  const place = directory === undefined ? '' : ` in ${directory}`
  return `the agent at ${address} (process ${pid}, ${script ?? program}${place})`
}
