/**
 * Decides which agents on this machine are instances of one application. A member with a disk votes
 * until it is removed, so a name or a directory alone is not enough: a cron script and a staging copy
 * have those too.
 */
import { realpathSync, statSync } from 'node:fs'
import { createRequire } from 'node:module'
import { basename, dirname, join, relative, resolve, sep } from 'node:path'
import * as v from 'valibot'
import { getClusterId } from '../../cluster/record/record.ts'
import { DEFAULT_CLUSTER_NAME } from '../../gossip/identity.ts'
import type { Configuration } from '../configuration/configuration.ts'
import { isExplicitlySet } from '../configuration/origins.ts'
import { readJsonFile } from '../disk/atomic-file.ts'
import type { OpenedDataDirectory } from '../disk/data-directory.ts'

/** Part of a file format. */
const LocalIdentitySchema = v.object({
  cluster: v.string(),
  /** The real path of the process's main script. Under PM2, all applications have the same. */
  program: v.string(),
  /** The application's script with its links unresolved, which stays the same when a link moves. */
  script: v.optional(v.string()),
  /**
   * The name of the package around the application's script. Without one, the file name of the script
   * that PM2 was asked to run, if any.
   */
  project: v.optional(v.string()),
  /** The script's path within that package. */
  entry: v.optional(v.string()),
  /** The directory whose numbered data directories the agent shares with others, if it does. */
  dataParent: v.optional(v.string()),
  /** Whether the agent has no ring, and started without stored peers. */
  isNew: v.optional(v.boolean()),
  hasRing: v.optional(v.boolean()),
  /** The setting of that name. */
  expect: v.optional(v.number()),
  /** Absent while the agent has neither a stored identity nor a ring. */
  hostId: v.optional(v.string()),
  /** The host IDs of its stored peers. */
  peers: v.optional(v.array(v.string())),
  /** Names the script in every release and under every launcher. */
  scriptId: v.optional(v.string()),
  /** The working directory. */
  directory: v.optional(v.string()),
  /** The link `current`, if it pointed to the working directory at the start. */
  link: v.optional(v.string()),
  ephemeral: v.optional(v.boolean()),
  /** The setting of that name. */
  application: v.optional(v.string()),
  ringId: v.optional(v.string()),
  /** The absolute path. Absent for an ephemeral agent, and in a file that 0.12.0 left. */
  dataDir: v.optional(v.string()),
  /** Whether the agent has the loopback key. */
  loopbackKey: v.optional(v.boolean()),
})

export type LocalIdentity = v.InferOutput<typeof LocalIdentitySchema>

export const RegistrationSchema = v.object({
  ...LocalIdentitySchema.entries,
  address: v.string(),
  pid: v.pipe(v.number(), v.integer(), v.minValue(1)),
  /** Epoch milliseconds. */
  since: v.number(),
})

export type Registration = v.InferOutput<typeof RegistrationSchema>

const PM2_CONTAINER_PATTERN = /^ProcessContainer\w*\.js$/

const PackageSchema = v.object({ name: v.optional(v.string()) })
const NamedPackageSchema = v.required(PackageSchema)

export async function readLocalIdentity(
  { application, cluster, dataDir, ephemeral, expect, origins }: Configuration,
  { restored, restoredRing }: Pick<OpenedDataDirectory, 'restored' | 'restoredRing'>,
): Promise<LocalIdentity> {
  const main = process.argv[1] ?? ''
  const script = findScript(main, process.env)
  const found = await findPackage(script, NamedPackageSchema)
  const directory = process.cwd()
  const hostId = restored?.hostId
  const members = restored?.members.map(({ identity }) => identity.hostId) ?? []
  const peers = members.filter((each) => each !== hostId)
  const { record: stored } = restoredRing
  const hasRing = stored !== null
  return {
    cluster,
    program: resolveLinks(main),
    script,
    project: found?.name ?? (script === main ? undefined : basename(script)),
    entry: found && relative(found.directory, script),
    dataParent: ephemeral || isExplicitlySet(origins, 'dataDir') ? undefined : directory,
    isNew: !hasRing && peers.length === 0,
    hasRing,
    expect,
    hostId,
    peers,
    scriptId: await identifyScript(script),
    directory,
    link: findReleaseLink(directory),
    ephemeral,
    dataDir: ephemeral ? undefined : resolve(dataDir),
    application: application || undefined,
    ringId: hasRing ? getClusterId(stored.record, stored.digest) : undefined,
  }
}

/** Child processes inherit PM2's variable, in which it may name npm or a shell. */
export function findScript(main: string, env: NodeJS.ProcessEnv): string {
  return isPm2Container(main) ? (env['pm_exec_path'] ?? main) : main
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
    (other) => chosen.includes(other) || (areOneApplication(self, other) && belongsInRing(other)),
  )
}

function chooseRing<T extends LocalIdentity>(self: LocalIdentity, others: readonly T[]): T[] {
  const closest = others.filter((other) => areClose(self, other))
  if (![self, ...closest].every(({ isNew }) => isNew)) return closest
  const related = others.filter((other) => areAlike(self, other))
  const member = related.find(({ hasRing }) => hasRing)
  const chosen =
    member === undefined
      ? related.filter((other) => canBootstrapTogether(self, other))
      : related.filter((other) => other.hasRing === true && areClose(member, other))
  return others.filter((other) => closest.includes(other) || chosen.includes(other))
}

/** Whether an agent must leave the bootstrap to a peer without a ring that started before it. */
export function yieldsTo(self: LocalIdentity, older: LocalIdentity): boolean {
  // Instances of one script may differ in `expect`, and the younger must not bootstrap alone.
  return older.expect === 1 || (older.program === self.program && haveSameScript(self, older))
}

export function isOlder(a: Registration, b: Registration): boolean {
  return a.since < b.since || (a.since === b.since && a.address < b.address)
}

/**
 * Agents that share one of these names would be peers if they saw each other: they run one file, or
 * one script or application in one place. Every test runs the file of its runner, so that is no sign.
 * Nor is a path without its package: unrelated containers on one network have the same.
 */
export function listMarkNames(identity: LocalIdentity): string[] {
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

/** Whether a new instance of the one would join the other, so that they must not have two rings. */
export function areOneProgram(a: LocalIdentity, b: LocalIdentity): boolean {
  if (a.cluster !== b.cluster) return false
  if (findOwnFile(a) !== undefined) return haveSameScript(a, b) || areAlike(a, b)
  return listMarkNames(a).some((name) => listMarkNames(b).includes(name))
}

/**
 * Names a program with `new` in every release and working directory. Without a cluster name or a
 * package, only its path identifies a script. A runner counts only in its own data directories.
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
  const isIntended = (isSameFile || areOneApplication(a, b)) && a.directory === b.directory
  return (a.isNew === true || b.isNew === true) && !isIntended
}

/** Whether the user may expect two agents that are not peers to be in one cluster. */
export function mayBeSameApplication(a: LocalIdentity, b: LocalIdentity): boolean {
  if (a.cluster !== b.cluster) return areEqual(a.application, b.application)
  // An agent that is still on its way into the ring is no sign of a split.
  if (areOneApplication(a, b))
    return a.hasRing === true || b.hasRing === true || !canBootstrapTogether(a, b)
  return (
    isNamed(a) ||
    areEqual(a.application, b.application) ||
    areEqual(a.project, b.project) ||
    areEqual(a.dataParent, b.dataParent)
  )
}

export function isNamed({ cluster }: Pick<LocalIdentity, 'cluster'>): boolean {
  return cluster !== DEFAULT_CLUSTER_NAME
}

/** With two values of `expect`, each side could bootstrap a ring of its own. */
function canBootstrapTogether(a: LocalIdentity, b: LocalIdentity): boolean {
  return a.expect === b.expect || a.expect === 0 || b.expect === 0
}

function areClose(a: LocalIdentity, b: LocalIdentity): boolean {
  return haveMet(a, b) || haveSameScript(a, b)
}

export function haveMet(a: LocalIdentity, b: LocalIdentity): boolean {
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

function isPm2Container(path: string): boolean {
  return PM2_CONTAINER_PATTERN.test(basename(path))
}

/** Whether two agents run one application in one place, although their files or launchers differ. */
function areAlike(a: LocalIdentity, b: LocalIdentity): boolean {
  if (areOneApplication(a, b)) return true
  if (isNamed(a)) return areAlikeIfNamed(a, b)
  return areEqual(a.scriptId, b.scriptId) && areEqual(a.dataParent, b.dataParent)
}

/** Under PM2, applications with several scripts rely on the name alone. */
function areAlikeIfNamed(a: LocalIdentity, b: LocalIdentity): boolean {
  if (a.program === b.program && isPm2Container(a.program)) return true
  return areEqual(a.scriptId, b.scriptId) && areInOnePlace(a, b)
}

/** The place counts too, because a staging copy with a disk would remain a voter. */
export function areOneApplication(a: LocalIdentity, b: LocalIdentity): boolean {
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

/** Unrelated applications share the default cluster name, so their package or script is added to it. */
export async function identifyApplication(cluster: string): Promise<string> {
  if (isNamed({ cluster })) return cluster
  const script = findScript(process.argv[1] ?? '', process.env)
  const found = await findPackage(script, NamedPackageSchema)
  return `${cluster} ${found?.name ?? (await identifyScript(script))}`
}

/** Returns the script's package and its path in it or, outside a package, its file name. */
export async function identifyScript(script: string): Promise<string> {
  const file = resolveMainModule(script)
  const found = await findPackage(file, PackageSchema)
  return found ? `${found.name ?? ''}:${relative(found.directory, file)}` : basename(file)
}

/** Finds the file that `node .` or `node server` runs. */
function resolveMainModule(script: string): string {
  try {
    const isFile = statSync(script, { throwIfNoEntry: false })?.isFile() === true
    return isFile ? script : createRequire(script).resolve(script)
  } catch {
    return script
  }
}

/** A script in `node_modules`, such as a development server, belongs to the package that uses it. */
async function findPackage(
  script: string,
  schema: typeof PackageSchema | typeof NamedPackageSchema,
): Promise<{ name: string | undefined; directory: string } | undefined> {
  const [start = ''] = `${dirname(script)}${sep}`.split(`${sep}node_modules${sep}`)
  for (let directory = start; ; directory = dirname(directory)) {
    const found = await readJsonFile(join(directory, 'package.json'), schema)
    if (found !== undefined) return { name: found.name, directory }
    if (directory === dirname(directory)) return undefined
  }
}

/** Deployment tools keep this link beside the releases, or beside the folder that holds them. */
function findReleaseLink(directory: string): string | undefined {
  const links = ['../current', '../../current'].map((path) => join(directory, path))
  return links.find((link) => resolveLinks(link) === directory)
}

export function resolveLinks(path: string): string {
  try {
    return realpathSync(path)
  } catch {
    return path
  }
}
