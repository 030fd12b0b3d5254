/**
 * Derives the observations for the bootstrap verdict from what an agent sees of the others on its machine, and
 * words them. No guess tells a worker from a staging copy, so the way out is the user's choice.
 */
import { msg, setting, type MessageText } from '../../base/text/message.ts'
import type { Claim } from './claim-rules.ts'
import {
  areInOnePlace,
  declareOneApplication,
  isUncertainJoin,
  areLookalikes,
  selectPeers,
  yieldsTo,
} from './likeness.ts'
import { getPort, isOlder, type LocalIdentity, type Registration } from './local-identity.ts'
import { createObservation, type HostObservation } from './observation.ts'

const GIVE_UP_RING = 'If you no longer need that ring and its rows, move its data directories away'
const KEEP_APART = msg`For a separate ring, as in a test, give this agent its own ${setting('cluster', 'NAME')}`

/** @param running the others, oldest first */
export function classifyNeighbours(self: Registration, running: readonly Registration[]) {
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

/**
 * Observes the agents whose ring this one is to join, and the rings of those that only look alike.
 * @param isEmbedded false for the command, whose neighbours are other clusters on purpose
 */
export function observeNeighbours(
  self: Registration,
  running: readonly Registration[],
  isEmbedded: boolean,
): HostObservation[] {
  const { leaders, lookalikes } = classifyNeighbours(self, running)
  const ifHung = 'If that process hangs, restart it'
  const withRing = lookalikes.filter((each) => each.cluster === self.cluster && each.hasRing)
  return [
    ...leaders.map((each) =>
      each.hasRing === true
        ? createObservation('peer-ring', `${describeAgent(each)} has a ring`, ifHung)
        : createObservation('earlier-peer', `${describeAgent(each)} has started earlier`, ifHung),
    ),
    ...(isEmbedded ? withRing : []).map((each) => describeLookalike(self, each)),
  ]
}

/**
 * Observes the holders of claims that an agent without a ring will not join.
 * @param self undefined without discovery, which joins none of them
 */
export function observeHolders(
  own: Claim,
  self: Registration | undefined,
  running: readonly Registration[],
  holders: readonly Claim[],
): (HostObservation & { readonly holder: Claim })[] {
  const lookalikes = self ? classifyNeighbours(self, running).lookalikes : []
  return holders.flatMap((holder) => {
    const other = running.find((each) => getPort(each) === holder.port)
    if (self && other)
      return lookalikes.includes(other) ? { ...describeLookalike(self, other), holder } : []
    const observation = createObservation(
      holder.program === own.program ? 'hidden-peer' : 'rival',
      describeHolder(holder, running),
      msg`To join it, run both under one user with one writable home directory. If it has
        ${setting('new')} or ${setting('join')}, give this agent ${setting('join', 'FILE')}`,
      'If ~/.murmur was deleted, wait a minute for that agent to restore it, or restart it',
      KEEP_APART,
    )
    return { ...observation, holder }
  })
}

function describeLookalike(self: Registration, other: Registration): HostObservation {
  const what = `${describeAgent(other)} has the same cluster name`
  return createObservation('rival', what, adviseOnLookalike(self, other))
}

/** Returns a clause without a full stop. */
export function describeHolder(holder: Claim, running: readonly Registration[]): string {
  const { stage, pid, port } = holder
  const other = running.find((each) => getPort(each) === port)
  const at = port === 0 ? 'another agent' : `the agent at port ${port}`
  const agent = other ? describeAgent(other) : `${at}${pid === 0 ? '' : ` (process ${pid})`}`
  const state = stage === 'ring' ? 'runs another ring' : 'may be starting another ring'
  const source = other?.dataDir === undefined ? '' : `, from ${other.dataDir}`
  return `${agent} ${state} with this cluster name${source}`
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

/** Returns a warning if discovery may have joined two applications, or split one. */
export function describeDoubt(
  self: Registration,
  running: readonly Registration[],
): MessageText | undefined {
  const { peers, lookalikes } = classifyNeighbours(self, running)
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
  return msg`This agent does not join ${describeAgent(lookalike)}. Unless they are in one ring, they
    share no locks or rows. ${adviseOnLookalike(self, lookalike)} To give up a ring,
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
