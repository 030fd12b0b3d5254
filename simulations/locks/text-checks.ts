/**
 * Checks that a value register is linearizable: each version succeeds the version that its writer
 * had read, no version has two successors, and no read returns a version older than the newest one
 * observed before the read began.
 */
import type { LockEvent } from '../../src/cluster/locks/lock-event.js'
import type { LockChecks } from './lock-checks.js'

type Told = Extract<LockEvent, { readonly kind: 'lock.text' }>

/** A read or a write of the value register. */
export interface TextTask {
  readonly host: string
  readonly query: number
  /** The token of the version that a write replaces; null for a read. */
  readonly after: number | null
  /** The highest token that any client had received when this operation began. */
  readonly floor: number
  /** Number of lock state resets before this operation began. */
  readonly age: number
}

/** After each reset of the lock state, tokens restart at the next multiple of this. */
const AGE = 2 ** 40

/** Returns the value that a write stores: the token that it replaces, and its query ID. */
export function textOf({ after, query }: TextTask): string {
  return `${after ?? 0} ${query}`
}

export class TextChecks {
  private readonly checks: LockChecks
  /** Whether no agent restarts with a stale disk. The register is checked only in that case. */
  private readonly isPromised: boolean
  private age = 0
  private floor = 0
  /**
   * The write that succeeded each version, keyed by reset count and token; bounded by the writes of
   * a run.
   */
  private readonly followed = new Map<string, number>()
  /** The write that created each version, keyed by token; bounded by the writes of a run. */
  private readonly made = new Map<number, number>()
  /** Writes that were rejected because another write came first; bounded by the writes of a run. */
  private readonly refused = new Set<number>()

  constructor(checks: LockChecks, isPromised: boolean) {
    this.checks = checks
    this.isPromised = isPromised
  }

  begin(host: string, after: number | null, query: number): TextTask {
    return { host, query, after, floor: this.floor, age: this.age }
  }

  /** Records that all value registers were lost along with a majority of the voters. */
  beginAnew(): void {
    this.age++
    this.floor = 0
  }

  /** Checks the response to a read or a write. */
  told(task: TextTask, { token, text, made }: Told): void {
    const { host, query, after, floor, age } = task
    this.checks.count(after === null ? 'texts read' : made ? 'texts changed' : 'changes outrun')
    // There is no guarantee for operations that began before a reset.
    if (!this.isPromised || age !== this.age) return
    if (token < floor) this.broken(host, `text ${token} is older than ${floor}`)
    this.floor = Math.max(this.floor, token)
    if (text !== null && text !== '') {
      const [before = 0, change = 0] = text.split(' ').map(Number)
      const maker = this.made.get(token) ?? change
      this.made.set(token, maker)
      if (maker !== change) this.broken(host, `text ${token} is of ${maker} and of ${change}`)
      this.follow(host, token, before, change)
    }
    if (after === null) return
    if (made) this.follow(host, token, after, query)
    else this.refused.add(query)
    if (!made && [...this.followed.values()].includes(query))
      this.broken(host, `change ${query} was applied, but reported as failed`)
  }

  private follow(host: string, token: number, before: number, change: number): void {
    const place = `${Math.floor(token / AGE)} ${before}`
    const next = this.followed.get(place) ?? change
    this.followed.set(place, next)
    if (next !== change) this.broken(host, `${next} and ${change} both follow text ${before}`)
    if (this.refused.has(change)) this.broken(host, `change ${change} was refused, and made`)
  }

  private broken(host: string, what: string): void {
    this.checks.broken('texts', host, what)
  }
}
