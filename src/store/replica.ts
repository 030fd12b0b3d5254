/** Serves the requests of other stores, subject to the epoch checks of docs/own-data.md. */
import type { LocalRows, PageSource } from './local-rows.ts'
import type { MissedWriteTable } from './missed-writes.ts'
import {
  ALL_BUCKETS,
  computeDigests,
  countFittingRows,
  findDifferingBuckets,
  getNextToken,
  MAX_PAGE_ROWS,
  selectBuckets,
} from './pages.ts'
import type { PeerReply, PeerRequest } from './peer-messages.ts'
import type { RangeRoute, Routing } from './routing.ts'
import type { StoreRow, TokenInterval } from './row-storage.ts'
import type { StoreRuntime } from './runtime.ts'
import { getRowBytes, type Throttle } from './throttle.ts'

/** An interval that is one page on the sender differs if it has many more pages or rows here. */
const MAX_DIGESTED_PAGES = 16
const MAX_DIGESTED_ROWS = 2 * MAX_PAGE_ROWS

type RequestOf<Kind> = Extract<PeerRequest, { kind: Kind }>

export interface ReplicaDeps {
  readonly routing: Routing
  readonly local: LocalRows
  readonly missed: MissedWriteTable
  readonly throttle: Throttle
  readonly runtime: StoreRuntime
}

/** @throws if the request is rejected, or storage fails */
export async function serveRequest(request: PeerRequest, deps: ReplicaDeps): Promise<PeerReply> {
  if (request.kind === 'echo')
    return { text: request.text, textBytes: Buffer.byteLength(request.text) }
  const { routing, local } = deps
  const { to, epoch, keyspace } = request
  if (to !== routing.getHostId()) throw new Error('another store has this address now')
  await routing.reach(epoch)
  switch (request.kind) {
    case 'read': {
      checkRoute(request, request.token, routing)
      const row = await local.find(keyspace, request.token, request.key)
      // The range may have been dropped while storage was reading.
      checkRoute(request, request.token, routing)
      return { rows: row === undefined ? [] : [row] }
    }
    case 'write':
      for (const { token } of request.rows) checkRoute(request, token, routing)
      await local.merge(keyspace, request.rows)
      // A stream that started while storage was writing may have missed the rows.
      for (const { token } of request.rows) checkRoute(request, token, routing)
      return {}
    case 'scan':
      return serveScan(request, deps)
    case 'handover':
      // At another epoch, this store might delete the rows that the sender is about to delete.
      return routing.runAtEpoch(epoch, () => serveHandover(request, deps))
    case 'missed':
      for (const interval of request.intervals) deps.missed.add(to, keyspace, interval)
      return {}
  }
}

function checkRoute(request: PeerRequest, token: bigint, { table }: Routing): void {
  const rejection = findRouteRejection(request, table.getKeyspace(request.keyspace).find(token))
  if (rejection !== undefined) throw new Error(rejection)
}

/** Returns why a read or write in this range must not be served, if so. */
export function findRouteRejection(
  request: Pick<PeerRequest, 'kind' | 'to' | 'epoch'>,
  { since, reads, writes }: RangeRoute,
): string | undefined {
  if (request.epoch < since) return `the range has changed in epoch ${since}`
  const replicas = request.kind === 'read' ? reads : writes.flat()
  return replicas.includes(request.to) ? undefined : 'the store is not a replica of the key'
}

/** Returns the rows of one page that the sender lacks. */
async function serveScan(
  request: RequestOf<'scan'>,
  { local, throttle, runtime }: ReplicaDeps,
): Promise<PeerReply> {
  const { first, last, digests, versions, buckets } = request
  const interval = { first, last }
  if (digests !== undefined) {
    const { differing, scannedBytes } = await compareDigests(local, request, interval, digests)
    return { differing, pauseMs: throttle.charge(scannedBytes, runtime.now()) }
  }
  if (buckets === undefined || versions === undefined)
    return { error: 'a scan needs digests, or buckets and versions' }
  const page = await local.readPage(request, interval)
  const known = new Map(versions)
  const lacking = selectBuckets(page.rows, buckets).filter(
    ({ key, version }) => version > (known.get(key) ?? ''),
  )
  const count = countFittingRows(lacking)
  const rows = lacking.slice(0, count)
  const next = lacking[count]?.token ?? getNextToken(page, interval)
  const bytes = Math.max(page.scannedBytes, getRowBytes(rows))
  return { rows, next, pauseMs: throttle.charge(bytes, runtime.now()) }
}

/** Says which of the sender's rows are here already, or stores those that are not. */
async function serveHandover(
  { keyspace, rows, first = 0n, last = 0n, digests, versions }: RequestOf<'handover'>,
  { local, throttle, runtime }: ReplicaDeps,
): Promise<PeerReply> {
  const interval = { first, last }
  if (digests !== undefined)
    return { differing: (await compareDigests(local, { keyspace }, interval, digests)).differing }
  if (versions === undefined) {
    await local.merge(keyspace, rows)
    return { pauseMs: throttle.charge(getRowBytes(rows), runtime.now()) }
  }
  const page = await local.readPage({ keyspace }, interval)
  const stored = new Map(page.rows.map(({ key, version }) => [key, version]))
  const present = versions.flatMap(([key, version], i) =>
    version > (stored.get(key) ?? '') ? [] : [i],
  )
  return { present, next: getNextToken(page, interval) }
}

async function compareDigests(
  local: LocalRows,
  source: PageSource,
  interval: TokenInterval,
  digests: Uint8Array,
) {
  const rows: StoreRow[] = []
  let pages = 0
  let scannedBytes = 0
  for await (const page of local.readPages(source, interval)) {
    scannedBytes += page.scannedBytes
    rows.push(...page.rows.map((row) => ({ ...row, value: null })))
    const isTooLong = ++pages >= MAX_DIGESTED_PAGES || rows.length >= MAX_DIGESTED_ROWS
    if (isTooLong && page.last < interval.last) return { differing: ALL_BUCKETS, scannedBytes }
  }
  return { differing: findDifferingBuckets(computeDigests(rows), digests), scannedBytes }
}
