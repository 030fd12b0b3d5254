/** Reads the files that a scenario names: the edges of its graph, and its matrix of latencies. */
import { readFileSync, statSync } from 'node:fs'
import { at } from '../../src/base/assert.js'
import { decodeTextFile } from '../../src/client/text-encoding.js'
import { parseCsv } from '../../src/features/kv/cli/rows/csv.js'
import type { Edge } from '../engine/graph.js'
import type { LinkOverride } from '../engine/links.js'
import type { PlannedNode } from '../engine/scenario.js'

export const MAX_EDGE_FILE_BYTES = 64 * 1024 * 1024
export const MAX_MATRIX_FILE_BYTES = 4 * 1024 * 1024
export const MAX_LATENCY_MS = 60_000

interface Line {
  readonly number: number
  readonly text: string
}

/** Leaves out empty lines and comments. */
function readLines(path: string, maxBytes: number): Line[] {
  const stats = statSync(path)
  if (!stats.isFile() || stats.size > maxBytes)
    throw new TypeError(`it must be a file of at most ${maxBytes / 1024 / 1024} MiB`)
  return decodeTextFile(readFileSync(path))
    .split(/\r\n?|\n/)
    .flatMap((text, index) => (/^\s*(?:#|$)/.test(text) ? [] : { number: index + 1, text }))
}

/**
 * Reads two nodes from each line. If no node has a number as its name, numbers stand for the nodes
 * in their order: from 0 if the file has a 0, and otherwise from 1.
 *
 * @throws {Error} if the file cannot be read, or a line is no edge
 */
export function readEdges(path: string, nodes: readonly PlannedNode[]): Edge[] {
  const lines = readLines(path, MAX_EDGE_FILE_BYTES)
  const split = ({ text }: Line): string[] => text.trim().split(/[\s,]+/)
  const positions = new Map(nodes.map(({ name }, position) => [name, position]))
  if (!nodes.some(({ name }) => /^\d+$/.test(name))) {
    const first = lines.some((line) => split(line).includes('0')) ? 0 : 1
    for (const position of nodes.keys()) positions.set(String(first + position), position)
  }
  return lines.map((line): Edge => {
    const names = split(line)
    const [one, other] = names.map((name) => positions.get(name))
    if (names.length === 2 && one !== undefined && other !== undefined) return [one, other]
    const unknown = names.find((name) => !positions.has(name))
    const why = names.length === 2 ? `the scenario has no node ${unknown}` : 'expected two nodes'
    throw new TypeError(`line ${line.number}: ${why}`)
  })
}

export interface LatencyMatrix {
  readonly sites: readonly string[]
  /** By sender and receiver; undefined where nothing was measured. */
  readonly delays: readonly (readonly (number | undefined)[])[]
}

/** @throws {Error} if the file cannot be read, or is no square table of times with its names */
export function readLatencyMatrix(path: string, isRoundTrip: boolean): LatencyMatrix {
  const [head, ...rows] = readLines(path, MAX_MATRIX_FILE_BYTES).map(({ number, text }) => {
    const [cells] = parseCsv(text, ',')
    if (cells === undefined) throw new TypeError(`line ${number}: a quote is not closed`)
    const [name = '', ...values] = cells.map((cell) => cell.trim())
    return { number, site: toDatacenter(name), values }
  })
  const sites = head?.values.map(toDatacenter) ?? []
  if (sites.length === 0 || sites.includes('') || new Set(sites).size < sites.length)
    throw new TypeError('after its first cell, the first line must name each site once')
  if (rows.length !== sites.length)
    throw new TypeError(`it has ${sites.length} sites, but ${rows.length} further lines`)
  const delays = rows.map(({ number, site, values }, from) => {
    if (site !== sites[from] || values.length !== sites.length)
      throw new TypeError(`line ${number}: expected ${sites[from]} and ${sites.length} times`)
    return values.map((text, to) => {
      const time = Number(text)
      if (!(time >= 0 && time <= MAX_LATENCY_MS))
        throw new TypeError(`line ${number}: ${text} is not from 0 to ${MAX_LATENCY_MS} ms`)
      if (text === '' || (from === to && time === 0)) return undefined
      return isRoundTrip ? time / 2 : time
    })
  })
  return { sites, delays }
}

/** Replaces what the name of a datacenter cannot have, as in `New York`. */
function toDatacenter(site: string): string {
  return site
    .normalize('NFD')
    .replaceAll(/\p{M}/gu, '')
    .replaceAll(/[^\w.-]+/g, '-')
    .slice(0, 64)
}

/**
 * Returns the delays between the datacenters of these nodes. A direction that was not measured gets
 * the delay of the other one.
 *
 * @throws {Error} if a datacenter is no site, or two have no delay
 */
export function toLinks({ sites, delays }: LatencyMatrix, nodes: readonly PlannedNode[]) {
  const used = [...new Set(nodes.map(({ dc }) => dc))].map((dc) => {
    if (!sites.includes(dc)) throw new TypeError(`it has no site for the datacenter ${dc}`)
    return sites.indexOf(dc)
  })
  return used.flatMap((from) =>
    used.flatMap((to): LinkOverride[] => {
      const between = [at(sites, from), at(sites, to)] as const
      const of = at(delays, from)[to] ?? at(delays, to)[from]
      if (of !== undefined)
        return [{ between, isOneWay: true, link: { delay: { kind: 'constant', of } } }]
      if (from === to) return []
      throw new TypeError(`it has no time between ${between.join(' and ')}`)
    }),
  )
}
