/** The in-memory CASPaxos registers of one lock acceptor. */
import { assert, assertDefined } from '../base/assert.ts'
import { partitionPoint } from '../base/collections/binary-search.ts'
import type { TransferredRegister } from './lock-message.ts'
import type { Requester } from './lock-outbox.ts'
import type { LockValue } from './lock.ts'
import { FREE_LOCK, mustRetain } from './lock.ts'

interface Register {
  /** The highest ballot that was promised. */
  promised: number
  /**
   * The proposer that received the promise. Undefined after a restart, and if the promise came with
   * an acceptance or a state transfer.
   */
  promisedTo?: Requester | undefined
  /** The ballot in which the value was accepted. */
  acceptedBallot: number
  value: LockValue
}

/** Maximum number of free lock registers in memory. The least recently used is evicted. */
export const MAX_IDLE_REGISTERS = 4096

/** The registers of one acceptor by name, and an upper bound on the ballots of evicted ones. */
export class LockRegisters {
  /** Value registers and the registers of held locks; bounded by what each member may hold. */
  private readonly retained = new Map<string, Register>()
  /** Registers of free locks, least recently used first; bounded by `MAX_IDLE_REGISTERS`. */
  private readonly idle = new Map<string, Register>()
  /** All ballots up to this one count as promised, for every name. */
  private globalFloor: number
  /** All ballots up to this one count as promised for names that have no register in memory. */
  private evictedFloor: number
  /**
   * The highest ballot promised for any name. A state transfer sends this instead of the free
   * registers.
   */
  highest: number

  /** @param floor the ceiling on disk, above all ballots promised before a restart */
  constructor(floor: number) {
    this.globalFloor = floor
    this.evictedFloor = floor
    this.highest = floor
  }

  /** Discards all registers. Ballots up to `floor` count as promised afterwards. */
  clear(floor: number): void {
    assert(floor >= this.highest, 'discarding the registers breaks no promise')
    this.retained.clear()
    this.idle.clear()
    this.raiseFloor(floor)
  }

  get(name: string): Register {
    const found = this.find(name)
    if (found === undefined)
      return { promised: this.evictedFloor, acceptedBallot: 0, value: FREE_LOCK }
    const { promised } = found
    return promised < this.globalFloor
      ? { ...found, promised: this.globalFloor, promisedTo: undefined }
      : { ...found }
  }

  promise(name: string, ballot: number, to: Requester): void {
    assert(ballot >= this.promisedBallot(name), 'a promise never falls')
    this.highest = Math.max(this.highest, ballot)
    const found = this.find(name)
    if (found === undefined)
      return this.storeIdle(name, {
        promised: ballot,
        promisedTo: to,
        acceptedBallot: 0,
        value: FREE_LOCK,
      })
    found.promised = ballot
    found.promisedTo = to
  }

  /**
   * Accepts a value and promises the next ballot to its proposer, which can then release the lock
   * in one round trip.
   */
  accept(name: string, ballot: number, value: LockValue): void {
    assert(ballot >= this.promisedBallot(name), 'no value is accepted below a promise')
    this.highest = Math.max(this.highest, ballot + 1)
    this.store(name, { promised: ballot + 1, acceptedBallot: ballot, value })
  }

  /**
   * Merges a register from another acceptor or from disk. Keeps the later value and the higher
   * promise, including the promise of an evicted register.
   */
  merge({ name, promised, acceptedBallot, value }: TransferredRegister): void {
    this.highest = Math.max(this.highest, promised)
    const found = this.find(name)
    const later =
      found !== undefined && acceptedBallot <= found.acceptedBallot
        ? found
        : { acceptedBallot, value }
    // The recipient of the promise is dropped, because the other acceptor may have promised that
    // ballot to a different proposer.
    const highestPromised = Math.max(promised, found?.promised ?? this.evictedFloor)
    this.store(name, {
      promised: highestPromised,
      acceptedBallot: later.acceptedBallot,
      value: later.value,
    })
  }

  /**
   * Counts all ballots up to this one as promised, because other acceptors may have promised them.
   */
  raiseFloor(floor: number): void {
    this.globalFloor = Math.max(this.globalFloor, floor)
    this.evictedFloor = Math.max(this.evictedFloor, floor)
    this.highest = Math.max(this.highest, floor)
  }

  retainedNames(): readonly string[] {
    return [...this.retained.keys()]
  }

  /**
   * Returns the first retained names, in order, that sort after `after`, begin with `prefix` and
   * pass the filter.
   */
  listNames(
    after: string,
    prefix: string,
    limit: number,
    isWanted: (value: LockValue) => boolean = () => true,
  ): readonly string[] {
    const first: string[] = []
    for (const [name, { value }] of this.retained) {
      if (name <= after || !name.startsWith(prefix)) continue
      const last = first[limit - 1]
      if ((last !== undefined && name >= last) || !isWanted(value)) continue
      const position = partitionPoint(first, (other) => other < name)
      first.splice(position, 0, name)
      if (first.length > limit) first.pop()
    }
    return first
  }

  private promisedBallot(name: string): number {
    return Math.max(this.globalFloor, this.find(name)?.promised ?? this.evictedFloor)
  }

  private find(name: string): Register | undefined {
    return this.retained.get(name) ?? this.idle.get(name)
  }

  private store(name: string, register: Register): void {
    if (!mustRetain(register.value)) {
      this.retained.delete(name)
      this.storeIdle(name, register)
      return
    }
    this.idle.delete(name)
    this.retained.set(name, register)
  }

  /**
   * Stores the register of a free lock. The oldest may be evicted, because `evictedFloor` then
   * covers its promise.
   */
  private storeIdle(name: string, register: Register): void {
    this.idle.delete(name)
    this.idle.set(name, register)
    if (this.idle.size <= MAX_IDLE_REGISTERS) return
    const [oldestName, oldest] = assertDefined(this.idle.entries().next().value, 'an idle register')
    this.idle.delete(oldestName)
    this.evictedFloor = Math.max(this.evictedFloor, oldest.promised)
  }
}
