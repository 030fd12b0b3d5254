/** The files through which the running agents of one user find each other. */
import { readdirSync, readFileSync } from 'node:fs'
import { mkdir, readdir, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join, sep } from 'node:path'
import * as v from 'valibot'
import { isLoopback, splitAddress } from '../../base/address.ts'
import type { Address } from '../../base/machine.ts'
import { tryParseJson } from '../../base/wire/json.ts'
import { readJsonFile, replaceFile } from '../disk/atomic-file.ts'
import { PRIVATE_DIRECTORY_MODE } from '../disk/private-files.ts'
import { probeTcpPort } from '../net/tcp-probe.ts'
import {
  getPort,
  isOlder,
  RegistrationSchema,
  resolveLinks,
  type Registration,
} from './local-identity.ts'

/** Gossip ports start at 7946 and API ports at 7980, which leaves room for this many agents. */
export const MAX_LOCAL_AGENTS = 34

export function getRegistrationPath(home: string, address: Address): string {
  return join(home, 'neighbours', `${getPort({ address })}.json`)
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

/** Like `readRunning` without probes, for a decision that cannot wait. */
export function listRegistered(home: string | undefined): Registration[] {
  const folder = join(home ?? '', 'neighbours')
  const found = (home === undefined ? [] : listFolder(folder)).flatMap((name) => {
    const text = name.endsWith('.json')
      ? attempt(() => readFileSync(join(folder, name), 'utf8'))
      : ''
    const { success, output } = v.safeParse(RegistrationSchema, tryParseJson(text ?? ''))
    return success && hasProcess(output.pid) ? output : []
  })
  return found.toSorted((a, b) => (isOlder(a, b) ? -1 : 1))
}

export function isTemporary(path: string): boolean {
  return [tmpdir(), resolveLinks(tmpdir())].some((root) => path.startsWith(join(root, sep)))
}

/** Tests keep their rings in the temporary directory. Those neither count nor give way in a real home. */
export function isLasting(dataDir: string | undefined, home: string): dataDir is string {
  return dataDir !== undefined && (!isTemporary(dataDir) || isTemporary(home))
}

export async function readFolder(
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

export function listFolder(path: string): string[] {
  return attempt(() => readdirSync(path)) ?? []
}

export function hasProcess(pid: number): boolean {
  return attempt(() => process.kill(pid, 0)) ?? false
}

/** Returns undefined if the action throws. */
export function attempt<T>(action: () => T): T | undefined {
  try {
    return action()
  } catch {
    return undefined
  }
}
