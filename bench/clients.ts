/** A load generator that measures read and write latency against real agents on loopback. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Random } from '../src/base/random.js'
import type { LiveCluster } from '../test/cli/live-cluster.js'

/** Delay after each operation. */
const PAUSE = 5

export type Kind = 'read' | 'write'

export interface Took {
  readonly kind: Kind
  /** Start time of the operation. */
  readonly at: number
  readonly millis: number
}

export interface Rows {
  readonly count: number
  readonly bytes: number
}

export const keyOf = (row: number): string => `row ${row}`

/**
 * Alternates reads and writes, one at a time, on random rows and agents until `stop` is aborted.
 */
export async function load(
  urls: readonly string[],
  { count, bytes }: Rows,
  random: Random,
  stop: AbortSignal,
): Promise<Took[]> {
  const took: Took[] = []
  const body = 'w'.repeat(bytes)
  for (let turn = 0; !stop.aborted; turn++) {
    const kind = turn % 2 === 0 ? 'read' : 'write'
    const url = `${random.pick(urls)}/v1/kv/shop/${keyOf(random.int(count))}`
    const at = performance.now()
    const ask = (): Promise<Response> => fetch(url, kind === 'read' ? {} : { method: 'PUT', body })
    // Retry once: an agent closes connections after five idle seconds, which can race with reuse.
    const response = await ask().catch(ask)
    await response.arrayBuffer()
    if (!response.ok) throw new Error(`${kind}: status ${response.status}`)
    took.push({ kind, at, millis: performance.now() - at })
    await sleep(PAUSE)
  }
  return took
}

export interface Figures {
  readonly count: number
  readonly p50: number
  readonly p99: number
}

export function figuresOf(took: readonly Took[], kind: Kind, from: number, to: number): Figures {
  const sorted = took
    .filter((each) => each.kind === kind && each.at >= from && each.at < to)
    .map(({ millis }) => millis)
    .sort((a, b) => a - b)
  const at = (share: number): number => sorted[Math.floor(share * sorted.length)] ?? Number.NaN
  return { count: sorted.length, p50: at(0.5), p99: at(0.99) }
}

export function inWords({ count, p50, p99 }: Figures): string {
  return `p50 ${p50.toFixed(1)}, p99 ${p99.toFixed(1)} ms (${count})`
}

/** Runs a `murmur` command and throws if it fails. */
export async function done(cluster: LiveCluster, ...args: readonly string[]): Promise<void> {
  const { code, out, err } = await cluster.murmur(...args)
  if (code !== 0) throw new Error(`murmur ${args.join(' ')}: ${out}${err}`)
}
