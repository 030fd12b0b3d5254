/**
 * State transfer between two configurations of lock voters. A new acceptor fetches the registers
 * page by page, and merges and persists each page before it requests the next.
 *
 * The state is complete once it comes from a majority of the previous acceptors. They have stopped
 * voting, and that majority overlaps every quorum that chose a value or promised a ballot. One new
 * acceptor that already votes is sufficient too, because it has done the same.
 */
import { assert } from '../base/assert.ts'
import { NEVER, type Millis } from '../base/machine.ts'
import type { HostId } from '../gossip/identity.ts'
import { majority, type LockVoters } from '../cluster/record/record.ts'
import type { LockBodyByKind } from './lock-message.ts'
import type { LockOutbox } from './lock-outbox.ts'
import type { LockRegisters } from './lock-registers.ts'
import { isValueRegisterName } from './lock.ts'
import { createRegisterWrite, type DiskWrite } from './stored-locks.ts'

/** This many lock registers fit in a frame even with the longest names and notes. */
const MAX_REGISTERS_PER_PAGE = 1500
/** Maximum number of value registers in one message, which then contains no lock registers. */
const MAX_VALUES_PER_PAGE = 3
/** Delay before a missing page of a state transfer is requested again. */
const TRANSFER_RETRY_MS: Millis = 500
/** Delay before a page is requested again after its write has failed. */
const FAILED_WRITE_RETRY_MS: Millis = 1000

type RegisterPage = LockBodyByKind<'registerPage'>

/** The progress of fetching registers from one other acceptor. */
interface TransferSource {
  /** The last register name of the last page that has been persisted. */
  after: string
  /**
   * Whether the source was already voting in the new configuration when it sent every page so far.
   */
  isVoting: boolean
  done: boolean
  /** When to request the next page; `NEVER` while a page is being persisted. */
  requestAt: Millis
}

/** A page that is merged in memory, and counts once `writes` are durable. */
export interface MergedPage {
  readonly from: HostId
  readonly source: TransferSource
  /** The name after which the next page starts. */
  readonly lastName: string
  readonly isVoting: boolean
  readonly hasMore: boolean
  readonly writes: readonly DiskWrite[]
}

/** The receiving side of a state transfer. */
export class StateTransfer {
  private readonly self: HostId
  private readonly registers: LockRegisters
  private readonly outbox: LockOutbox
  /** Empty once a majority of the new voters has the state. */
  private previousVoters: readonly HostId[] = []
  /** Keyed by acceptor; bounded by the voters of two configurations. */
  private readonly sources = new Map<HostId, TransferSource>()
  private nextRequestAt: Millis = NEVER

  constructor(self: HostId, registers: LockRegisters, outbox: LockOutbox) {
    this.self = self
    this.registers = registers
    this.outbox = outbox
  }

  get wakeAt(): Millis {
    return this.nextRequestAt
  }

  get hasSources(): boolean {
    return this.sources.size > 0
  }

  get isComplete(): boolean {
    const { previousVoters } = this
    const done = [...this.sources].filter(([, source]) => source.done)
    if (done.some(([, { isVoting }]) => isVoting)) return true
    if (previousVoters.length === 0) return false
    const previousVoterCount = done.filter(([host]) => previousVoters.includes(host)).length
    const localCount = previousVoters.includes(this.self) ? 1 : 0
    return previousVoterCount + localCount >= majority(previousVoters.length)
  }

  /**
   * Starts fetching state from the previous acceptors, and from the new ones, which reply once they
   * are voting.
   */
  start({ before: previousVoters, voters }: LockVoters, requestAt: Millis): void {
    this.previousVoters = previousVoters
    this.sources.clear()
    const others = [...previousVoters, ...voters].filter((host) => host !== this.self)
    // A single voter that hands over to itself is its own source, so its grace periods still apply.
    for (const host of others.length > 0 ? others : previousVoters)
      this.sources.set(host, createSource(requestAt))
    this.nextRequestAt = requestAt
  }

  stop(): void {
    this.sources.clear()
    this.nextRequestAt = NEVER
  }

  /** Requests the next page from every source that is due. */
  tick(now: Millis): void {
    if (now < this.nextRequestAt) return
    this.nextRequestAt = NEVER
    for (const [host, source] of this.sources) {
      if (source.done) continue
      if (now >= source.requestAt) {
        source.requestAt = now + TRANSFER_RETRY_MS
        this.outbox.sendMessage(host, { kind: 'fetchRegisters', after: source.after })
      }
      this.nextRequestAt = Math.min(this.nextRequestAt, source.requestAt)
    }
  }

  /**
   * Merges a page of another acceptor's registers into the local ones.
   * @returns undefined if this is not the page that the transfer is waiting for
   */
  mergePage(from: HostId, page: RegisterPage): MergedPage | undefined {
    const { after, isVoting, minPromised, registers, hasMore } = page
    const source = this.sources.get(from)
    if (source === undefined || source.done || source.after !== after) return undefined
    // This is a duplicate of the page that is being persisted.
    if (source.requestAt === NEVER) return undefined
    source.requestAt = NEVER
    this.registers.raiseFloor(minPromised)
    for (const register of registers) this.registers.merge(register)
    const writes = registers.map(({ name }) => createRegisterWrite(name, this.registers.get(name)))
    return { from, source, lastName: registers.at(-1)?.name ?? after, isVoting, hasMore, writes }
  }

  handlePagePersisted(
    { from, source, lastName, isVoting, hasMore }: MergedPage,
    now: Millis,
  ): void {
    // If the transfer has restarted in the meantime, this page does not count.
    if (this.sources.get(from) !== source) return
    assert(!source.done && source.requestAt === NEVER, 'a source has one page in flight at a time')
    source.after = lastName
    source.isVoting &&= isVoting
    source.done = !hasMore
    source.requestAt = now
    this.nextRequestAt = now
    // The source started voting during the transfer and may have newer registers, so fetch them
    // again.
    if (source.done && !source.isVoting && this.previousVoters.length === 0)
      this.sources.set(from, createSource(now))
  }

  handlePageWriteFailed({ source }: MergedPage, now: Millis): void {
    source.requestAt = now + FAILED_WRITE_RETRY_MS
    this.nextRequestAt = Math.min(this.nextRequestAt, source.requestAt)
  }
}

function createSource(requestAt: Millis): TransferSource {
  return { after: '', isVoting: true, done: false, requestAt }
}

/** The sending side: returns the page of registers that follows the name `after`. */
export function createRegisterPage(
  registers: LockRegisters,
  after: string,
  isVoting: boolean,
): RegisterPage {
  const names = limitPage(registers.listNames(after, '', MAX_REGISTERS_PER_PAGE))
  const lastName = names.at(-1)
  const endsWithValue = lastName !== undefined && isValueRegisterName(lastName)
  return {
    kind: 'registerPage',
    after,
    isVoting,
    minPromised: registers.highest,
    registers: names.map((name) => ({ name, ...registers.get(name) })),
    hasMore: names.length === MAX_REGISTERS_PER_PAGE || endsWithValue,
  }
}

/**
 * Cuts a list of register names to what fits in one message. Value registers sort first and are
 * large.
 */
function limitPage(names: readonly string[]): readonly string[] {
  const valueCount = names.filter(isValueRegisterName).length
  return valueCount === 0 ? names : names.slice(0, Math.min(valueCount, MAX_VALUES_PER_PAGE))
}
