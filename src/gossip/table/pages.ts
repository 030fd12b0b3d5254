/**
 * A copy-on-write list of pages. Several lists share a page until one of them writes to it, so data
 * that is identical across 10,000 simulated nodes is stored once.
 */
import { known } from '../../base/assert.js'

export abstract class Pages<P> {
  /** Bounded by the data that the subclass stores. */
  private pages: P[] = []
  /** Whether this list is the only user of each page; bounded by the pages. */
  private owned: boolean[] = []

  protected abstract copyOf(page: P): P

  get count(): number {
    return this.pages.length
  }

  add(page: P): void {
    this.pages.push(page)
    this.owned.push(true)
  }

  /** Returns a page that may be shared and must not be modified. */
  read(number: number): P | undefined {
    return this.pages[number]
  }

  /** Returns a writable page, copying it first if it is shared. */
  write(number: number): P {
    const page = known(this.pages[number], 'a page')
    if (this.owned[number] === true) return page
    const copy = this.copyOf(page)
    this.pages[number] = copy
    this.owned[number] = true
    return copy
  }

  /** Makes this list a copy of another by sharing all of its pages. */
  share(from: this): void {
    this.pages = from.pages.slice()
    this.owned = this.pages.map(() => false)
    from.owned.fill(false)
  }
}
