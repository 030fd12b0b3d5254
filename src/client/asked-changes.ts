/**
 * How requested changes of the ring end. Only the records tell: the epoch rises with every change of anybody, and
 * an agent that is silent may have crashed. So a request is followed by the ids of its intents, and an intent has
 * the id of the movement that it becomes.
 */
import type { MovesAnswer, RecordAnswer } from './change-answers.js'
import type { ChangeBody } from './wishes.js'

export interface ChangeEnd {
  /**
   * `cancelled`: its movement was undone. `withdrawn`: nothing is left of it, and no record decided it. `void`:
   * the ring was so already.
   */
  readonly outcome: 'done' | 'void' | 'cancelled' | 'withdrawn' | 'refused' | 'unknown'
  readonly epoch: number
  readonly why: readonly string[]
}

/** What was under way at an agent when changes were asked for. */
interface Before {
  /** null: there was no ring. */
  readonly epoch: number | null
  readonly moves: readonly { readonly id: string }[]
  readonly intents: readonly { readonly id: string }[]
}

/** After so many looks at which nothing is left of a change it was withdrawn: an agent that starts again knows its intents late. */
const GONE_LOOKS = 12

/** Changes that one agent accepted. Hears all records since, and what is under way at that agent. */
export class AskedChanges {
  private readonly then: Before
  /** Bounded by what one command asks for. */
  private readonly changes: AskedChange[] = []
  /** By the id of an intent; bounded by what is decided while somebody waits. */
  private readonly ends = new Map<string, ChangeEnd>()
  /** The last record that was heard. */
  private last: RecordAnswer | undefined
  /** Whether the records that come next are not kept any more. */
  isCutOff = false

  constructor(then: Before) {
    this.then = then
  }

  /** The epoch when they were asked for. */
  get before(): number {
    return this.then.epoch ?? 0
  }

  /** @param ids of the intents that it became; undefined where the agent is of an earlier release */
  add(change: ChangeBody, ids: readonly string[] | undefined): void {
    this.changes.push(new AskedChange(change, ids))
  }

  /** The epoch after which records are to be heard: all from the one on that there was before, or from the first. */
  get heard(): number {
    return this.last?.epoch ?? Math.max(0, this.before - 1)
  }

  hear(record: RecordAnswer): void {
    const { epoch, why, moves = [], decided = [] } = record
    const isMoving = (id: string): boolean => moves.some((move) => move.id === id)
    for (const { id, stage, what } of this.last?.moves ?? []) {
      if (isMoving(id)) continue
      // A movement ends as planned only from this stage: after a cancel it goes back by another one.
      const isDone = stage === 'read-new'
      const outcome = isDone ? 'done' : 'cancelled'
      this.ends.set(id, { outcome, epoch, why: isDone ? why : [`${what}: cancelled`] })
    }
    for (const { id, outcome, why: reason } of decided)
      if (!isMoving(id))
        this.ends.set(id, {
          outcome,
          epoch,
          why: reason === null ? why : [`${outcome}: ${reason}`],
        })
    this.last = record
  }

  look(answer: MovesAnswer): void {
    const known = [...this.then.moves, ...this.then.intents].map(({ id }) => id)
    const hasHeard = this.isCutOff || this.heard >= (answer.epoch ?? 0)
    for (const change of this.changes) change.look(answer, { known, hasHeard, ends: this.ends })
  }

  /** How the first ended that ended otherwise than it was to. */
  get failure(): ChangeEnd | undefined {
    return this.changes
      .flatMap((change) => {
        const end = this.endOf(change)
        return end === undefined || isAsAsked(change, end) ? [] : [end]
      })
      .at(0)
  }

  /** The end of the last one, once all have ended as they were to. */
  get success(): ChangeEnd | undefined {
    const ends = this.changes.map((change) => this.endOf(change))
    if (ends.includes(undefined) || this.failure !== undefined) return undefined
    return ends.reduce((last, end) => ((end?.epoch ?? 0) > (last?.epoch ?? 0) ? end : last))
  }

  private endOf(change: AskedChange): ChangeEnd | undefined {
    const { last, isCutOff } = this
    const found = change.endIn(this.ends)
    if (found !== undefined || change.gone === 0) return found
    const epoch = last?.epoch ?? 0
    // Agents of earlier releases tell of movements only how they end.
    if (last !== undefined && last.decided === undefined && epoch > this.before)
      return { outcome: 'done', epoch, why: last.why }
    if (change.gone < GONE_LOOKS) return undefined
    if (!isCutOff)
      return {
        outcome: 'withdrawn',
        epoch,
        why: ['the change was withdrawn before it was decided'],
      }
    const why = "the outcome is no longer in the agent's ring history"
    return { outcome: 'unknown', epoch, why: [why] }
  }
}

interface Around {
  /** The ids of what was under way before. */
  readonly known: readonly string[]
  /** Whether the records were heard up to the epoch of the answer. */
  readonly hasHeard: boolean
  readonly ends: ReadonlyMap<string, ChangeEnd>
}

class AskedChange {
  readonly change: ChangeBody
  /**
   * For a cancel that of what is to be cancelled: only its end tells whether the cancel came in time. Bounded by the intents
   * that one request becomes.
   */
  private ids: readonly string[] | undefined
  /** Of its intents; bounded by them. An agent that forms one anew for the same request gives it the same stamp. */
  private readonly stamps = new Set<number>()
  /** Its intents in words, as those of an equal movement are; bounded by them. */
  private readonly words = new Set<string>()
  /** The number of looks in a row at which nothing was left of it, and no record had told of its end. */
  gone = 0
  private epoch = 0

  constructor(change: ChangeBody, ids: readonly string[] | undefined) {
    this.change = change
    this.ids = change.kind === 'cancel' ? [change.id] : ids
  }

  look(answer: MovesAnswer, { known, hasHeard, ends }: Around): void {
    const { moves, intents } = answer
    const all = [...moves, ...intents]
    const isThere = (id: string): boolean => all.some((each) => each.id === id)
    if (this.ids === undefined) {
      const come = all.filter(({ id, what }) => {
        return !known.includes(id) && what.startsWith(this.change.kind)
      })
      this.ids = come.length === 1 ? come.map(({ id }) => id) : []
    }
    const ids = new Set(this.ids)
    for (const { id, stamp, what } of intents) {
      if (!ids.has(id)) continue
      this.words.add(what)
      if (stamp !== undefined) this.stamps.add(stamp)
    }
    const lost = this.ids.filter((id) => !isThere(id) && ends.get(id)?.outcome !== 'done')
    const isVoid = lost.some((id) => ends.get(id)?.outcome === 'void')
    const inItsPlace = [
      ...intents.filter(({ stamp }) => stamp !== undefined && this.stamps.has(stamp)),
      // Somebody else's movement does the same, and may still be cancelled.
      ...moves.filter(({ what }) => isVoid && this.words.has(what)),
    ].flatMap(({ id }) => (ids.has(id) ? [] : [id]))
    if (lost.length > 0 && inItsPlace.length > 0)
      this.ids = [...this.ids.filter((id) => !lost.includes(id)), ...inItsPlace]
    this.gone = hasHeard && !this.ids.some(isThere) ? this.gone + 1 : 0
    this.epoch = answer.epoch ?? 0
  }

  /** What the records tell of its end; undefined: nothing yet. */
  endIn(ends: ReadonlyMap<string, ChangeEnd>): ChangeEnd | undefined {
    const found = (this.ids ?? []).map((id) => ends.get(id))
    const failed = found.find((end) => end !== undefined && !isReached(end))
    // Where voters turned a movement back the agent asks again, which only the next look tells.
    if (failed !== undefined) return failed.epoch <= this.epoch ? failed : undefined
    return found.includes(undefined) ? undefined : found.at(-1)
  }
}

function isAsAsked({ change }: AskedChange, end: ChangeEnd): boolean {
  return change.kind === 'cancel' ? !['done', 'unknown'].includes(end.outcome) : isReached(end)
}

/** Whether the ring is as the change was to make it. */
function isReached({ outcome }: ChangeEnd): boolean {
  return outcome === 'done' || outcome === 'void'
}
