/** The nodes that the test of chapter 35 hunts in: the book's, with one bug or with none. */
import type { Address, Millis } from '../../../src/base/machine.js'
import type { Cluster, MakeCluster } from '../given/cluster.js'
import { isNewer, packed, unpacked, type Row } from '../given/row.js'
import type { History } from '../given/scenario.js'
import { Rows, type Request } from '../solution/rows.js'
import { Streaming } from '../solution/streaming.js'
import { solution } from '../subjects.js'

/** A node under test. */
export interface Target {
  readonly cluster: MakeCluster
  /** Changes what the property sees of a run on these nodes. */
  readonly alter?: ((history: History, nodes: Cluster) => History) | undefined
}

interface Bug {
  /** What the node does wrong. */
  readonly symptom: string
  /** A file of the solution, and the exports that replace it. */
  readonly file?: readonly [name: string, exports: unknown]
  readonly alter?: Target['alter']
}

/** The last chapter that moves rows. Repair would heal much of the damage before a read sees it. */
const LAST_CHAPTER = 27

class RowsInMemory extends Rows {
  override keep(row: Row, then?: () => void): void {
    if (isNewer(row, this.rows.get(row.key))) this.rows.set(row.key, row)
    then?.()
  }
}

/** The announcement of a write is faster than its acknowledgement, unless it is lost. */
class CachedRows extends Rows {
  private readonly cache = new Map<string, Row>()

  override receive(from: Address, words: readonly string[], now: Millis): void {
    if (words[0] !== 'announce') return super.receive(from, words, now)
    const row = unpacked(words[1] ?? '')
    if (isNewer(row, this.cache.get(row.key))) this.cache.set(row.key, row)
  }

  protected override begin(id: string, request: Request, now: Millis): void {
    const cached = request.isWrite ? undefined : this.cache.get(request.row.key)
    if (cached === undefined) super.begin(id, request, now)
    else this.tell({ kind: 'read', id, value: cached.value })
  }

  protected override handleResponse(...response: [Address, string, Request['phase'], Row]): void {
    const request = this.requests.get(response[1])
    const phase = request?.phase
    super.handleResponse(...response)
    if (request === undefined || request.phase === phase) return
    for (const { name } of this.ring.members) this.send(name, 'announce', packed(request.row))
  }
}

class CountingRows extends Rows {
  private writes = 0

  protected override begin(id: string, request: Request, now: Millis): void {
    if (!request.isWrite) return super.begin(id, request, now)
    const row = { ...request.row, time: ++this.writes }
    super.begin(id, { ...request, phase: 'write', row }, now)
  }
}

class HastyRows extends Rows {
  override keep(row: Row, then?: () => void): void {
    super.keep(row)
    then?.()
  }
}

class EmptyStreaming extends Streaming {
  protected override isNewReplica(): boolean {
    return false
  }
}

function dropRecoveries(history: History): History {
  return { ...history, verdicts: history.verdicts.filter(({ isDown }) => isDown) }
}

/** Ten seconds before the end, n1 marks n2 down for a second. */
function addFalseAlarm(history: History): History {
  const alarm = [
    { at: history.end - 10_000, by: 'n1', peer: 'n2', isDown: true },
    { at: history.end - 9000, by: 'n1', peer: 'n2', isDown: false },
  ]
  return { ...history, verdicts: [...history.verdicts, ...alarm].sort((a, b) => a.at - b.at) }
}

/** In alphabetical order, which does not tell the reader which step finds which. */
export const BUGS = {
  amnesia: { symptom: 'rows are kept only in memory', file: ['rows', { Rows: RowsInMemory }] },
  cache: { symptom: 'reads come from a cache', file: ['rows', { Rows: CachedRows }] },
  counter: { symptom: 'timestamps are local counts', file: ['rows', { Rows: CountingRows }] },
  empty: {
    symptom: 'a new replica gets no rows',
    file: ['streaming', { Streaming: EmptyStreaming }],
  },
  grudge: { symptom: 'no peer is marked up again', alter: dropRecoveries },
  haste: { symptom: 'the ack does not wait for the disk', file: ['rows', { Rows: HastyRows }] },
  jitters: { symptom: 'a false alarm comes and goes', alter: addFalseAlarm },
} as const satisfies Record<string, Bug>

export type BugName = keyof typeof BUGS

export const BUG_NAMES = Object.keys(BUGS) as BugName[]

/** Returns the book's node, which is correct unless a bug is named. */
export async function buildTarget(name?: BugName): Promise<Target> {
  const { file, alter }: Partial<Bug> = name === undefined ? {} : BUGS[name]
  const { cluster } = await solution(LAST_CHAPTER, new Map(file && [file]))
  return { cluster, alter }
}
