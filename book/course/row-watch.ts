/**
 * Shows where the rows of `npm run mine -- up` are stored. It observes the given methods of the
 * reader's modules, so that they need no command for it.
 */
import type { Address } from '../../src/base/machine.ts'
import type { Subject } from './chapter.ts'
import { namesOf, type Ring } from './given/agreed.ts'
import { Mistake } from './given/cluster.ts'
import type { Parts } from './given/node.ts'
import type * as plan from './solution/plan.ts'
import type * as placement from './solution/ring.ts'
import type { Rows } from './solution/rows.ts'

const REPLICATION_FACTOR = 3

/** A node has stored the first version of some rows. */
export interface RowsStored {
  readonly kind: 'stored'
  readonly keys: readonly string[]
  /** The node that streamed them. Undefined for a client's write and for repair. */
  readonly source?: Address
}

/** Makes the modules of a node report each row that is new to it. Returns the same modules. */
export function watchRows(parts: Parts, report: (stored: RowsStored) => void): Parts {
  const rows = parts['rows'] as Rows | undefined
  if (rows === undefined) return parts
  /** The new keys of the streamed page that is being handled. */
  let page: string[] | undefined
  const keep = rows.keep.bind(rows)
  rows.keep = (row, then) => {
    const isNew = !rows.rows.has(row.key)
    keep(row, then)
    if (!isNew) return
    if (page === undefined) report({ kind: 'stored', keys: [row.key] })
    else page.push(row.key)
  }
  const streaming = parts['streaming']
  if (streaming === undefined) return parts
  const receive = streaming.receive.bind(streaming)
  streaming.receive = (source, words, now) => {
    const keys: string[] = (page = [])
    receive(source, words, now)
    page = undefined
    if (keys.length > 0) report({ kind: 'stored', keys, source })
  }
  return parts
}

export interface Storage {
  readonly nodes: readonly Address[]
  readonly ring: Ring
  /** The nodes that store each key. */
  readonly holders: ReadonlyMap<string, ReadonlySet<Address>>
}

/**
 * Draws a table of rows by nodes, with the reader's placement. If some nodes are outside the ring, a
 * last column shows the tokens that would follow each row once the reader's planner has added them.
 */
export function drawRows(
  { file }: Subject,
  { nodes, ring, holders }: Storage,
  nameOf: (address: Address) => string,
): string {
  if (holders.size === 0) return 'No node stores a row yet.'
  const { tokenOf, ringOf, replicasOf } = file('ring') as typeof placement
  const outside = nodes.filter((node) => !namesOf(ring.members).includes(node))
  const planned = planJoins(file, ring, outside)
  const keys = [...holders.keys()].sort()
  const width = Math.max('row'.length, ...keys.map(({ length }) => length))
  const formatLine = (first: string, cells: readonly string[], last = ''): string =>
    [first.padEnd(width + 1), ...cells.map((cell) => cell.padEnd(3)), ` ${last}`]
      .join(' ')
      .trimEnd()
  const lines = keys.map((key) => {
    const replicas = replicasOf(ringOf(ring.members), tokenOf(key), REPLICATION_FACTOR)
    const cells = nodes.map((node) =>
      getSymbol(replicas.includes(node), holders.get(key)?.has(node) === true),
    )
    const owners = planned && listOwnersFrom(ringOf(planned.members), tokenOf(key))
    return formatLine(key, cells, owners?.map(nameOf).join(' '))
  })
  const heading = planned && `next tokens, with ${outside.map(nameOf).join(', ')} in the ring`
  const legend = '# a replica with the row, ! a replica without it, o a leftover on another node'
  return [formatLine('row', nodes.map(nameOf), heading), ...lines, legend].join('\n')
}

function getSymbol(isReplica: boolean, isStored: boolean): string {
  if (isReplica) return isStored ? '#' : '!'
  return isStored ? 'o' : '.'
}

/** Returns undefined if no node would join, or if the reader has no planner. */
function planJoins(file: Subject['file'], ring: Ring, nodes: readonly Address[]): Ring | undefined {
  if (nodes.length === 0) return undefined
  const requests = nodes.map(
    (node) => [node, { to: 'in', number: (ring.granted[node]?.number ?? 0) + 1 }] as const,
  )
  try {
    return (file('plan') as typeof plan).nextRing(ring, new Map(requests))
  } catch (thrown) {
    if (thrown instanceof Mistake) return undefined
    throw thrown
  }
}

/** Returns the owners of the tokens from a position on, up to the first that is not a replica. */
function listOwnersFrom(ring: readonly placement.RingEntry[], position: number): Address[] {
  const clockwise = [
    ...ring.filter(({ token }) => token >= position),
    ...ring.filter(({ token }) => token < position),
  ]
  const owners: Address[] = []
  for (const { name } of clockwise)
    if (new Set(owners).size <= REPLICATION_FACTOR) owners.push(name)
  return owners
}
