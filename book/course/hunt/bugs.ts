/** The nodes that the test of chapter 35 hunts in: the book's, with one bug or with none. */
import type { Address, Millis } from '../../../src/base/machine.ts'
import type { Subject } from '../chapter.ts'
import { SilentHealth } from '../drafts/health.ts'
import type { NodeEvent } from '../given/node.ts'
import { isNewer, packed, unpacked, type Row } from '../given/row.ts'
import { LocalHealth, PhiAccrual } from '../solution/health.ts'
import { Rows, type Request } from '../solution/rows.ts'
import { Streaming } from '../solution/streaming.ts'
import { solution } from '../subjects.ts'

/** A node under test. */
export type Target = Pick<Subject, 'cluster'>

interface Bug {
  /** What the node does wrong. */
  readonly symptom: string
  /** A file of the solution, and the exports that replace it. */
  readonly file: readonly [name: string, exports: unknown]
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

class GrudgingHealth extends LocalHealth {
  protected override accrual = new (class extends PhiAccrual {
    override endSilence(peer: Address, now: Millis): boolean {
      super.endSilence(peer, now)
      return false
    }
  })()
}

/** Shorter than the 20 seconds in which the chapter allows no `down`. */
const RELAPSE_MS = 15_000

/** Each false alarm is withdrawn in the same step, so that no run ends during one. */
class JitteryHealth extends LocalHealth {
  private readonly recovered = new Set<Address>()
  private relapseAt = 0

  protected override onInnerEvent(event: NodeEvent): void {
    super.onInnerEvent(event)
    if (event.kind === 'up') this.recovered.add(event.peer)
    if (event.kind === 'down') this.recovered.delete(event.peer)
  }

  override due(now: Millis): void {
    super.due(now)
    if (now < this.relapseAt) return
    this.relapseAt = now + RELAPSE_MS
    for (const peer of this.recovered) {
      this.tell({ kind: 'down', peer })
      this.tell({ kind: 'up', peer })
    }
  }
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
  grudge: {
    symptom: 'no peer is marked up again',
    file: ['health', { LocalHealth: GrudgingHealth }],
  },
  haste: { symptom: 'the ack does not wait for the disk', file: ['rows', { Rows: HastyRows }] },
  jitters: {
    symptom: 'a false alarm comes and goes',
    file: ['health', { LocalHealth: JitteryHealth }],
  },
  silence: {
    symptom: 'an isolated node sends nothing',
    file: ['health', { LocalHealth: SilentHealth }],
  },
} as const satisfies Record<string, Bug>

export type BugName = keyof typeof BUGS

export const BUG_NAMES = Object.keys(BUGS) as BugName[]

/** Returns the book's node, which is correct unless a bug is named. */
export function buildTarget(name?: BugName): Promise<Target> {
  const files: Bug['file'][] = name === undefined ? [] : [BUGS[name].file]
  return solution(LAST_CHAPTER, new Map(files))
}
