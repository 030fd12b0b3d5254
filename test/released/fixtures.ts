/** The released builds, and the layout of the fixtures that were recorded from them. */
import { readFileSync } from 'node:fs'
import { gunzipSync } from 'node:zlib'
import type { JoiningNode } from '../../src/cluster/change-request.ts'

/** Version 0.14.0. Checks of mixed-version clusters run it beside this build. */
export const LAST_RELEASE = 'a9143df81'

/** The releases, oldest first, each with the highest feature level that it supports. */
export const RELEASES = [
  { build: 'da68b56', level: 1 },
  { build: '62f1bdf', level: 2 },
  { build: '1ad6ef40', level: 3 },
  { build: 'c9db32be', level: 4 },
  { build: 'b1117093', level: 5 },
  { build: 'ec7a2f0c', level: 6 },
  { build: 'ed50286d', level: 7 },
  { build: '691f3849', level: 8 },
  { build: 'a37075624', level: 9 },
  { build: 'd02c54564', level: 9 },
  { build: '23a532577', level: 10 },
  { build: 'e2ec3faa9', level: 11 },
  { build: 'c387a2ddc', level: 12 },
  { build: '635e3acf7', level: 13 },
  { build: '81d04116d', level: 14 },
  { build: 'fdc04e6d8', level: 15 },
  { build: 'a9143df81', level: 16 },
] as const

export function readFixture(name: string): string {
  const bytes = readFileSync(`test/released/${name}`)
  return (name.endsWith('.gz') ? gunzipSync(bytes) : bytes).toString()
}

/** Reads a fixture that has one JSON value per line. */
export function readJsonLines<T>(name: string): T[] {
  const lines = readFixture(name).trim().split('\n')
  return lines.map((line) => JSON.parse(line) as T)
}

export interface MessageSample {
  /** The name of the format in `test/decoders/formats.ts`. */
  readonly format: string
  readonly hex: string
  /** What the released build decoded, as `toPlainJson` returns it. */
  readonly decoded: object
  /** Whether the released build, at its highest level, encoded the decoded value to the same bytes. */
  readonly roundTrips: boolean
}

/** One call of the planner, an offline recovery or an online recovery. */
export type PlannerCall =
  | { readonly inputs: string }
  | { readonly survivors: readonly string[] }
  | { readonly lost: readonly string[] }

/** The parent of a step is the last record of the history. */
export type PlannerStep = PlannerCall & {
  /** The digest of the resulting record, or null if there is none. */
  readonly digest: string | null
}

export interface PlannerHistory {
  readonly level: number
  readonly seed: number
  readonly founders: readonly JoiningNode[]
  readonly firstDigest: string
  readonly steps: readonly PlannerStep[]
}

export function toHex(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('hex')
}

export function fromHex(hex: string): Uint8Array {
  return new Uint8Array(Buffer.from(hex, 'hex'))
}

/** Converts a decoded value to JSON, with byte arrays in hexadecimal and maps as lists. */
export function toPlainJson(value: unknown): unknown {
  if (value instanceof Uint8Array) return toHex(value)
  if (value instanceof Map || value instanceof Set) return toPlainJson([...value])
  if (Array.isArray(value)) return value.map(toPlainJson)
  if (typeof value !== 'object' || value === null) return value ?? null
  const entries = Object.entries(value).filter(([, field]) => field !== undefined)
  return Object.fromEntries(entries.map(([name, field]) => [name, toPlainJson(field)]))
}

/** The command that starts the movement in each `moving-*.tgz`, and the stage in which it stops. */
export const INTERRUPTED_MOVEMENTS = [
  { build: 'da68b56', command: ['local', 'add'], stage: 'prepare' },
  { build: '62f1bdf', command: ['local', 'add'], stage: 'read-new' },
  {
    build: '1ad6ef40',
    command: ['keyspace', 'alter', 'shop', '--replication', 'dc1=2'],
    stage: 'prepare',
  },
  { build: 'c9db32be', command: ['local', 'add'], stage: 'prepare' },
  { build: 'b1117093', command: ['local', 'add'], stage: 'read-new' },
  { build: 'ec7a2f0c', command: ['local', 'add'], stage: 'prepare' },
  { build: 'ed50286d', command: ['local', 'add'], stage: 'read-new' },
  { build: '691f3849', command: ['local', 'add'], stage: 'prepare' },
  { build: 'a37075624', command: ['local', 'add'], stage: 'read-new' },
  { build: 'd02c54564', command: ['local', 'add'], stage: 'prepare' },
  { build: '23a532577', command: ['local', 'add'], stage: 'read-new' },
  { build: 'e2ec3faa9', command: ['local', 'add'], stage: 'prepare' },
  { build: 'c387a2ddc', command: ['local', 'add'], stage: 'read-new' },
  { build: '635e3acf7', command: ['local', 'add'], stage: 'prepare' },
  { build: '81d04116d', command: ['local', 'add'], stage: 'read-new' },
  { build: 'fdc04e6d8', command: ['local', 'add'], stage: 'prepare' },
  { build: 'a9143df81', command: ['local', 'add'], stage: 'read-new' },
] as const
