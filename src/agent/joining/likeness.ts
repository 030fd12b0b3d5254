/**
 * Decides which agents on this machine are instances of one application. A member with a disk votes
 * until it is removed, so a name or a directory alone is not enough: a cron script and a staging copy
 * have those too.
 */
import { sep } from 'node:path'
import { isNamed, isPm2Container, type LocalIdentity } from './local-identity.ts'

interface Sign {
  readonly holds: (a: LocalIdentity, b: LocalIdentity) => boolean
  /** They take each other as seeds, whatever they have stored. */
  readonly joinsAlways: boolean
  /** It leads an agent without a ring or stored peers to the other's ring. */
  readonly joinsWhileNew: boolean
}

/** The signs that two agents with one cluster name belong together, and what follows from each. */
// oxfmt-ignore
const SIGNS: readonly Sign[] = [
  { holds: haveMet,               joinsAlways: true,  joinsWhileNew: false },
  { holds: haveSameScript,        joinsAlways: true,  joinsWhileNew: false },
  { holds: declareOneApplication, joinsAlways: false, joinsWhileNew: true },
  { holds: areReleasesInOnePlace, joinsAlways: false, joinsWhileNew: true },
  { holds: shareNameUnderPm2,     joinsAlways: false, joinsWhileNew: true },
]

function hasSign(
  effect: Exclude<keyof Sign, 'holds'>,
  a: LocalIdentity,
  b: LocalIdentity,
): boolean {
  return SIGNS.some((sign) => sign[effect] && sign.holds(a, b))
}

/**
 * Returns those of the other agents that this one must take as seeds.
 *
 * Stored state and the script's file come first: they keep together the agents that have met, and
 * keep apart the clusters that exist. Any other likeness only decides where a new agent belongs, and
 * leads it to one ring at most.
 *
 * @param all oldest first, so that new agents choose the same ring
 */
export function selectPeers<T extends LocalIdentity>(self: LocalIdentity, all: readonly T[]): T[] {
  const others = all.filter(({ cluster }) => cluster === self.cluster)
  const chosen = chooseRing(self, others)
  // The application's other scripts are seeds too: the chosen agents may be about to stop, and one
  // that started earlier may wait for this ring.
  const ringId = [self, ...chosen].find((each) => each.ringId !== undefined)?.ringId
  const belongsInRing = (other: T): boolean =>
    areEqual(ringId, other.ringId) ||
    (self.hasRing === true && other.isNew === true && other.expect === 0)
  return others.filter(
    (other) =>
      chosen.includes(other) || (declareOneApplication(self, other) && belongsInRing(other)),
  )
}

function chooseRing<T extends LocalIdentity>(self: LocalIdentity, others: readonly T[]): T[] {
  const closest = others.filter((other) => hasSign('joinsAlways', self, other))
  if (![self, ...closest].every(({ isNew }) => isNew)) return closest
  const related = others.filter((other) => hasSign('joinsWhileNew', self, other))
  const member = related.find(({ hasRing }) => hasRing)
  const chosen =
    member === undefined
      ? related.filter((other) => canBootstrapTogether(self, other))
      : related.filter((other) => other.hasRing === true && hasSign('joinsAlways', member, other))
  return others.filter((other) => closest.includes(other) || chosen.includes(other))
}

/** Whether an agent must leave the bootstrap to a peer without a ring that started before it. */
export function yieldsTo(self: LocalIdentity, older: LocalIdentity): boolean {
  // Instances of one script may differ in `expect`, and the younger must not bootstrap alone.
  return older.expect === 1 || (older.program === self.program && haveSameScript(self, older))
}

/**
 * Names a program across users: by its file, and by its script or `application` in one place. A file
 * includes its package, because unrelated containers on one network have the same paths.
 */
export function listProgramNames(identity: LocalIdentity): string[] {
  const { cluster, scriptId, application, dataParent } = identity
  const file = findOwnFile(identity)
  const place = identity.link ?? identity.directory
  const hasPlace = dataParent !== undefined || (identity.ephemeral === true && isNamed(identity))
  return [
    ...(file === undefined ? [] : [`file ${file} of ${identity.project}`]),
    ...(hasPlace ? [`script ${scriptId} in ${place}`] : []),
    ...(application === undefined ? [] : [`application ${application} in ${place}`]),
  ].map((name) => `${cluster} ${name}`)
}

/** Returns undefined for a runner or a development server, whose file tells nothing of the program. */
function findOwnFile({ program, script = program }: LocalIdentity): string | undefined {
  const file = isPm2Container(program) ? script : program
  return file.includes(`${sep}node_modules${sep}`) ? undefined : file
}

/**
 * Names a program with `new` in every release and working directory. Without a cluster name or a
 * package, only its path identifies a script. A test runner's file identifies no program, so its
 * working directory is used too.
 */
export function identifyProgram(identity: LocalIdentity): string | undefined {
  const { cluster, script, scriptId, project, dataParent } = identity
  if (findOwnFile(identity) === undefined)
    return dataParent && `${cluster} ${scriptId} in ${dataParent}`
  return `${cluster} ${isNamed(identity) || project !== undefined ? scriptId : script}`
}

/** Whether two peers form a cluster for the first time, from different directories or files. */
export function isUncertainJoin(a: LocalIdentity, b: LocalIdentity): boolean {
  const isSameFile =
    a.script === b.script || (a.program === b.program && !isPm2Container(a.program))
  const isIntended = (isSameFile || declareOneApplication(a, b)) && a.directory === b.directory
  return (a.isNew === true || b.isNew === true) && !isIntended
}

/** Whether the user may expect two agents that are not peers to be in one cluster. */
export function areLookalikes(a: LocalIdentity, b: LocalIdentity): boolean {
  if (a.cluster !== b.cluster) return areEqual(a.application, b.application)
  // An agent that is still on its way into the ring is no sign of a split.
  if (declareOneApplication(a, b))
    return a.hasRing === true || b.hasRing === true || !canBootstrapTogether(a, b)
  return (
    isNamed(a) ||
    areEqual(a.application, b.application) ||
    areEqual(a.project, b.project) ||
    areEqual(a.dataParent, b.dataParent)
  )
}

/** With two values of `expect`, each side could bootstrap a ring of its own. */
function canBootstrapTogether(a: LocalIdentity, b: LocalIdentity): boolean {
  return a.expect === b.expect || a.expect === 0 || b.expect === 0
}

function haveMet(a: LocalIdentity, b: LocalIdentity): boolean {
  const knows = ({ peers = [] }: LocalIdentity, { hostId }: LocalIdentity): boolean =>
    hostId !== undefined && peers.includes(hostId)
  return knows(a, b) || knows(b, a)
}

function haveSameScript(a: LocalIdentity, b: LocalIdentity): boolean {
  // PM2's container is the same program only if it runs the same script of a package.
  const haveSameProgram =
    a.program === b.program && (!isPm2Container(a.program) || areEqual(a.entry, b.entry))
  return (haveSameProgram || areEqual(a.script, b.script)) && !haveDifferentProjects(a, b)
}

/** One script, although its files or launchers differ. Without a name, they must share data directories. */
function areReleasesInOnePlace(a: LocalIdentity, b: LocalIdentity): boolean {
  const isOnePlace = isNamed(a) ? areInOnePlace(a, b) : areEqual(a.dataParent, b.dataParent)
  return areEqual(a.scriptId, b.scriptId) && isOnePlace
}

/** Under PM2, applications with several scripts rely on the name alone. */
function shareNameUnderPm2(a: LocalIdentity, b: LocalIdentity): boolean {
  return isNamed(a) && a.program === b.program && isPm2Container(a.program)
}

/** The place counts too, because a staging copy with a disk would remain a voter. */
export function declareOneApplication(a: LocalIdentity, b: LocalIdentity): boolean {
  return areEqual(a.application, b.application) && areInOnePlace(a, b)
}

/** Ephemeral releases need no common directory. */
export function areInOnePlace(a: LocalIdentity, b: LocalIdentity): boolean {
  const areEphemeral = a.ephemeral === true && b.ephemeral === true
  return areEphemeral || areEqual(a.directory, b.directory) || areEqual(a.link, b.link)
}

function haveDifferentProjects(a: LocalIdentity, b: LocalIdentity): boolean {
  return a.project !== undefined && b.project !== undefined && a.project !== b.project
}

/** An unknown value equals nothing. */
function areEqual(a: string | undefined, b: string | undefined): boolean {
  return a !== undefined && a === b
}
