/**
 * The members that a node of a custom protocol considers up. A view stores only how it differs from
 * the formed cluster, so that memory does not grow with the square of the cluster's size.
 */
import { scramble } from '../../../src/base/random.ts'

export class ReportedMembers {
  /** Equal digests mean equal views. */
  digest = 0
  /** The number of members that are up. */
  present = 0
  /** Shared with other views. */
  private initial: ReadonlySet<string>
  /** The members whose state differs from the initial one; bounded by the nodes of the scenario. */
  private readonly changed = new Set<string>()

  constructor(names: readonly string[] = []) {
    this.initial = new Set(names)
    this.present = this.initial.size
    for (const name of this.initial) this.digest ^= hashName(name)
  }

  /** Returns an independent view with the same members. */
  copy(): ReportedMembers {
    const view = new ReportedMembers()
    view.initial = this.initial
    view.digest = this.digest
    view.present = this.present
    for (const name of this.changed) view.changed.add(name)
    return view
  }

  isUp(name: string): boolean {
    return this.initial.has(name) !== this.changed.has(name)
  }

  setUp(name: string, isUp: boolean): void {
    if (this.isUp(name) === isUp) return
    if (!this.changed.delete(name)) this.changed.add(name)
    this.present += isUp ? 1 : -1
    this.digest ^= hashName(name)
  }
}

function hashName(name: string): number {
  let hash = name.length
  for (let i = 0; i < name.length; i++) hash = scramble(hash, name.charCodeAt(i))
  return hash
}
