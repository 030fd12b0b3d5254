/**
 * The files through which the agents of one user know of each other: a registration for each agent
 * that runs, and one for each data directory in which an application has stored a named ring.
 */
import { createHash } from 'node:crypto'
import { mkdir, readdir, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join, sep } from 'node:path'
import { isLoopback, splitAddress } from '../../base/address.ts'
import type { Address } from '../../base/machine.ts'
import { readJsonFile, replaceFile } from '../disk/atomic-file.ts'
import { hasLeftMarker, readNodeManifest } from '../disk/node-manifest.ts'
import { PRIVATE_DIRECTORY_MODE } from '../disk/private-files.ts'
import { probeTcpPort } from '../net/tcp-probe.ts'
import { isOlder, RegistrationSchema, resolveLinks, type Registration } from './local-identity.ts'

/** Gossip ports start at 7946 and API ports at 7980, which leaves room for this many agents. */
export const MAX_LOCAL_AGENTS = 34

export function getRegistrationPath(home: string, address: Address): string {
  return join(home, 'neighbours', `${splitAddress(address)?.port ?? 0}.json`)
}

export async function writeRegistration(path: string, content: Registration): Promise<void> {
  await mkdir(dirname(path), { recursive: true, mode: PRIVATE_DIRECTORY_MODE })
  await replaceFile(path, `${JSON.stringify(content)}\n`)
}

/**
 * Returns the running agents, oldest first. PIDs are reused, especially in containers, so the first
 * read also probes their ports, and deletes the files of the others. Repeated probes would fill the
 * backlog of an agent that hangs, and make it look dead.
 */
export async function readRunning(home: string, probes: boolean): Promise<Registration[]> {
  const isAlive = async ({ address, pid }: Registration): Promise<boolean> =>
    isLoopback(splitAddress(address)?.host ?? '') &&
    hasProcess(pid) &&
    (!probes || (await probeTcpPort(address)) === 'open')
  const found = await readFolder(join(home, 'neighbours'), isAlive, probes)
  return found.toSorted((a, b) => (isOlder(a, b) ? -1 : 1))
}

export function isTemporary(path: string): boolean {
  return [tmpdir(), resolveLinks(tmpdir())].some((root) => path.startsWith(join(root, sep)))
}

/** Tests keep their rings in the temporary directory. Those neither count nor give way in a real home. */
export function isLasting(dataDir: string | undefined, home: string): dataDir is string {
  return dataDir !== undefined && (!isTemporary(dataDir) || isTemporary(home))
}

export async function recordStoredRing(home: string, content: Registration): Promise<void> {
  const { dataDir } = content
  if (!isLasting(dataDir, home)) return
  const name = createHash('sha256').update(dataDir).digest('hex').slice(0, 32)
  await writeRegistration(join(home, 'rings', `${name}.json`), content)
}

/** Returns the last agent of each directory that still has its ring. It may be mounted again later. */
export function readStoredRings(home: string): Promise<Registration[]> {
  const hasItsRing = async ({ dataDir = '', ringId }: Registration): Promise<boolean> =>
    (await readNodeManifest(dataDir))?.ringId === ringId && !hasLeftMarker(dataDir)
  return readFolder(join(home, 'rings'), hasItsRing, false)
}

async function readFolder(
  folder: string,
  isValid: (registration: Registration) => Promise<boolean>,
  deletesOthers: boolean,
): Promise<Registration[]> {
  const names = (await readdir(folder).catch(() => [])).filter((name) => name.endsWith('.json'))
  const found = await Promise.all(
    names.map(async (name) => {
      const registration = await readJsonFile(join(folder, name), RegistrationSchema)
      if (registration !== undefined && (await isValid(registration))) return [registration]
      if (deletesOthers) await rm(join(folder, name), { force: true })
      return []
    }),
  )
  return found.flat()
}

function hasProcess(pid: number): boolean {
  try {
    return process.kill(pid, 0)
  } catch {
    return false
  }
}
