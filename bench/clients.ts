/** A load generator that measures read and write latency against real agents on loopback. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Random } from '../src/base/random.ts'
import type { LiveCluster } from '../test/harness/live-cluster.ts'

/** Delay after each operation. */
const PAUSE_MS = 5

export type OperationKind = 'read' | 'write'

export interface LatencySample {
  readonly kind: OperationKind
  /** Start time of the operation. */
  readonly at: number
  readonly millis: number
}

export interface Dataset {
  readonly count: number
  readonly bytes: number
}

export const rowKey = (row: number): string => `row ${row}`

/**
 * Alternates reads and writes, one at a time, on random rows and agents until `stop` is aborted.
 */
export async function generateLoad(
  urls: readonly string[],
  { count, bytes }: Dataset,
  random: Random,
  stop: AbortSignal,
): Promise<LatencySample[]> {
  const samples: LatencySample[] = []
  const body = 'w'.repeat(bytes)
  for (let turn = 0; !stop.aborted; turn++) {
    const kind = turn % 2 === 0 ? 'read' : 'write'
    const url = `${random.pick(urls)}/v1/kv/shop/${rowKey(random.int(count))}`
    const at = performance.now()
    const send = (): Promise<Response> => fetch(url, kind === 'read' ? {} : { method: 'PUT', body })
    // Retry once: an agent closes connections after five idle seconds, which can race with reuse.
    const response = await send().catch(send)
    await response.arrayBuffer()
    if (!response.ok) throw new Error(`${kind}: status ${response.status}`)
    samples.push({ kind, at, millis: performance.now() - at })
    await sleep(PAUSE_MS)
  }
  return samples
}

export interface LatencyStats {
  readonly count: number
  readonly p50: number
  readonly p99: number
}

export function computeLatencyStats(
  samples: readonly LatencySample[],
  kind: OperationKind,
  from: number,
  to: number,
): LatencyStats {
  const sorted = samples
    .filter((each) => each.kind === kind && each.at >= from && each.at < to)
    .map(({ millis }) => millis)
    .sort((a, b) => a - b)
  const at = (quantile: number): number =>
    sorted[Math.floor(quantile * sorted.length)] ?? Number.NaN
  return { count: sorted.length, p50: at(0.5), p99: at(0.99) }
}

export function formatLatencyStats({ count, p50, p99 }: LatencyStats): string {
  return `p50 ${p50.toFixed(1)}, p99 ${p99.toFixed(1)} ms (${count})`
}

/** Runs a `murmur` command and throws if it fails. */
export async function runCommandOrThrow(
  cluster: LiveCluster,
  ...args: readonly string[]
): Promise<void> {
  const { code, out, err } = await cluster.murmur(...args)
  if (code !== 0) throw new Error(`murmur ${args.join(' ')}: ${out}${err}`)
}
