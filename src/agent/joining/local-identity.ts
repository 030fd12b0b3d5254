/** Describes the program in which an agent runs, for the other agents on this machine. */
import { hash } from 'node:crypto'
import { realpathSync, statSync } from 'node:fs'
import { basename, dirname, join, relative, resolve, sep } from 'node:path'
import * as v from 'valibot'
import { splitAddress } from '../../base/address.ts'
import { getClusterId } from '../../cluster/record/record.ts'
import { DEFAULT_CLUSTER_NAME } from '../../gossip/identity.ts'
import type { Configuration } from '../configuration/configuration.ts'
import { isExplicitlySet } from '../configuration/origins.ts'
import { findWorkingDirectory } from '../disk/api-file.ts'
import { readJsonFile } from '../disk/atomic-file.ts'
import type { OpenedDataDirectory } from '../disk/data-directory.ts'
import { createRequire } from '../system/module-url.ts'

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
  /** For 0.14.0: whether the agent may get a ring without looking for the others again. */
  isBootstrapping: v.optional(v.boolean()),
  /** Absent in an agent of 0.14.0. */
  hasClaim: v.optional(v.boolean()),
  /** The setting of that name. */
  expect: v.optional(v.number()),
  /** May be absent while the agent has neither a stored identity nor a ring. */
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
  /** The absolute path. Absent for an ephemeral agent. */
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
  const directory = findWorkingDirectory() ?? sep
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

export function isOlder(a: Registration, b: Registration): boolean {
  return a.since < b.since || (a.since === b.since && a.address < b.address)
}

export function getPort({ address }: Pick<Registration, 'address'>): number {
  return splitAddress(address)?.port ?? 0
}

/** Returns a hash that is short enough for the name of a socket. */
export function shorten(text: string): string {
  return hash('sha256', text).slice(0, 12)
}

export function isNamed({ cluster }: Pick<LocalIdentity, 'cluster'>): boolean {
  return cluster !== DEFAULT_CLUSTER_NAME
}

export function isPm2Container(path: string): boolean {
  return PM2_CONTAINER_PATTERN.test(basename(path))
}

/** Returns the cluster name, and for the default one also the package or the script's file name. */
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
