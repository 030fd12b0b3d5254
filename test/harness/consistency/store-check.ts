/**
 * Compares the stores of stopped agents with the ring and with what was acknowledged to clients.
 * Every version must be on enough replicas, and no row may be on a non-replica.
 */
import { assertDefined } from '../../../src/base/assert.ts'
import { loadEngine } from '../../../src/features/kv/agent/load-engine.ts'
import { openStorage } from '../../../src/features/kv/agent/open-storage.ts'
import { getRowsDirectory } from '../../../src/agent/disk/rows-directory.ts'
import type { RingResponse } from '../../../src/client/api/response-schemas.ts'
import { ALL_ROWS, decodeRowEntry } from '../../../src/features/kv/core/row.ts'
import type { Entry } from '../../../src/base/storage.ts'
import { Placement } from '../../../src/ring/placement.ts'
import { networkTopologyStrategy } from '../../../src/ring/replication.ts'
import { Ring } from '../../../src/ring/ring.ts'
import { parseToken } from '../../../src/ring/token.ts'
import { ABSENT, DELETED, formatVersion, type Ledger } from './ledger.ts'

/** The version of each row in one store, or `ABSENT` if the store lacks the row. */
export interface StoreContents {
  readonly versions: Uint32Array
  /** Descriptions of stored entries that no client wrote. */
  readonly unexpected: readonly string[]
}

/** @param engine the agent's storage engine, or '' for LevelDB */
export async function readStoreContents(
  dataDir: string,
  ledger: Ledger,
  engine: string,
): Promise<StoreContents> {
  const versions = new Uint32Array(ledger.keys.length)
  const unexpected: string[] = []
  const storage = await openStorage(
    {
      directory: getRowsDirectory(dataDir),
      reserve: 0,
      heard: () => undefined,
      rebuildSteps: [],
    },
    engine === '' ? undefined : await loadEngine(engine),
  )
  for await (const batch of storage.scan(ALL_ROWS))
    for (const entry of batch) {
      const identified = identifyRow(entry, ledger)
      if (typeof identified === 'string') unexpected.push(identified)
      else versions[identified.row] = identified.version
    }
  await storage.close()
  return { versions, unexpected }
}

function identifyRow(entry: Entry, ledger: Ledger): { row: number; version: number } | string {
  const decoded = decodeRowEntry(entry)
  const key = decoded === undefined ? '' : Buffer.from(decoded.key).toString()
  const row = ledger.findRow(key)
  if (decoded === undefined || row === undefined) return `a row ${key} that nobody wrote`
  const text = decoded.value === null ? null : Buffer.from(decoded.value).toString()
  const version = ledger.parseVersion(row, text)
  return version < 0 ? `a value of ${key} that nobody wrote` : { row, version }
}

/** Returns a function from key to replica names, computed locally from the ring's tokens. */
export function createReplicaLookup(
  ring: RingResponse,
  replicationFactor: number,
): (key: string) => string[] {
  const names = new Map(ring.nodes.map(({ hostId, name }) => [hostId, name]))
  const members = ring.nodes.map(({ hostId, dc, rack, tokens }) => {
    const parsed = tokens.map((each) => assertDefined(parseToken(each), 'a token'))
    return { id: hostId, dc, rack, weight: 1, tokens: parsed }
  })
  const placement = new Placement(
    Ring.of(members),
    networkTopologyStrategy({ dc1: replicationFactor }),
  )
  return (key) =>
    placement.replicasOfKey(key).map(({ id }) => assertDefined(names.get(id), 'a name'))
}

export interface StoreCheckResult {
  /** `whole` counts the rows with the same version on all replicas, and `partly` the others. */
  readonly whole: number
  readonly partly: number
  /** Descriptions of the violations found. */
  readonly wrong: readonly string[]
}

/** @param stores the store contents of each agent, by name */
export function checkStores(
  ledger: Ledger,
  stores: ReadonlyMap<string, StoreContents>,
  replicasOf: (key: string) => readonly string[],
): StoreCheckResult {
  const violations = [...stores].flatMap(([name, { unexpected }]) =>
    unexpected.map((entry) => `${name} has ${entry}`),
  )
  let whole = 0
  ledger.keys.forEach((key, row) => {
    const replicas = replicasOf(key)
    const versions = replicas.map((name) => {
      const version = stores.get(name)?.versions[row] ?? ABSENT
      // A tombstone may be purged once all replicas have it.
      return version === ABSENT && ledger.isDeleted(row) ? DELETED : version
    })
    violations.push(
      ...findRowViolations(ledger, row, replicas, versions).map((fault) => `${key}: ${fault}`),
    )
    for (const [name, contents] of stores)
      if (contents.versions[row] !== ABSENT && !replicas.includes(name))
        violations.push(`${key}: ${name} stores it but is not a replica`)
    if (versions.every((version) => version === versions[0])) whole++
  })
  return { whole, partly: ledger.keys.length - whole, wrong: violations }
}

function findRowViolations(
  ledger: Ledger,
  row: number,
  replicas: readonly string[],
  versions: readonly number[],
): string[] {
  const minVersion = ledger.minVersion(row)
  const minVersionAtAll = ledger.minVersionOnAllReplicas(row)
  const current = versions.filter((version) => version >= minVersion).length
  const faults: string[] = []
  if (current * 2 <= replicas.length)
    faults.push(
      `${formatVersion(minVersion)} was acknowledged, and is on ${current} of ${replicas.length}`,
    )
  versions.forEach((version, i) => {
    const name = replicas[i] ?? ''
    if (version < minVersionAtAll)
      faults.push(
        `${formatVersion(minVersionAtAll)} was acknowledged at ALL, ${name} has ${formatVersion(version)}`,
      )
    if (version > ledger.maxVersion(row))
      faults.push(`${name} has ${formatVersion(version)}, never tried`)
  })
  return faults
}
