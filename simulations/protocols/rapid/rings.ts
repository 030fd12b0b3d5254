/**
 * A Rapid configuration with its K rings. In each ring, a process observes its successor (section
 * 4.1).
 */
import { at } from '../../../src/base/assert.ts'
import type { Address } from '../../../src/base/machine.ts'
import { scramble } from '../../../src/base/random.ts'
import type { RapidCut, RapidProcess } from './messages.ts'

export class Rings {
  /** The number of earlier configurations. */
  readonly epoch: number
  readonly id: number
  /** Bounded by the nodes, each of which may also appear under a former ID. */
  readonly members: readonly RapidProcess[]
  private readonly ids: ReadonlySet<number> // bounded like the members
  private readonly ringCount: number
  /** By the id of a subject; bounded by the members and the joiners. */
  private readonly observers = new Map<number, readonly RapidProcess[]>()

  constructor(epoch: number, members: readonly RapidProcess[], K: number) {
    this.epoch = epoch
    this.members = members
    this.ringCount = K
    this.ids = new Set(members.map(({ id }) => id))
    this.id = members.reduce((sum, { id }) => (sum ^ positionInRing(id, epoch)) >>> 0, 0)
  }

  has({ id }: RapidProcess): boolean {
    return this.ids.has(id)
  }

  get addresses(): Set<Address> {
    return new Set(this.members.map(({ address }) => address))
  }

  /** Returns the members after a cut. */
  applyCut(cut: RapidCut): RapidProcess[] {
    const cutIds = new Set(cut.map(({ id }) => id))
    const remaining = this.members.filter(({ id }) => !cutIds.has(id))
    return [...remaining, ...cut.filter((each) => !this.has(each))]
  }

  /** Returns one observer per ring. The subject may also be a joiner. */
  observersOf(subject: RapidProcess): readonly RapidProcess[] {
    const observers = this.observers.get(subject.id) ?? this.neighbours(subject, -1)
    this.observers.set(subject.id, observers)
    return observers
  }

  subjectsOf(observer: RapidProcess): readonly RapidProcess[] {
    return this.neighbours(observer, 1)
  }

  /**
   * The nearest other member in each ring. A linear search is cheaper than building K sorted lists
   * per node and configuration.
   */
  private neighbours({ id }: RapidProcess, direction: 1 | -1): RapidProcess[] {
    const others = this.members.filter((member) => member.id !== id)
    return Array.from({ length: others.length === 0 ? 0 : this.ringCount }, (_, ring) => {
      const position = positionInRing(id, ring)
      const distances = others.map(
        (other) => (direction * (positionInRing(other.id, ring) - position)) >>> 0,
      )
      return at(others, distances.indexOf(Math.min(...distances)))
    })
  }
}

function positionInRing(id: number, ring: number): number {
  return scramble(scramble(id % 2 ** 32, ring), Math.floor(id / 2 ** 32))
}
