/**
 * A copy-on-write list of pages. Several lists share a page until one of them writes to it, so data
 * that is identical across 10,000 simulated nodes is stored once.
 */
import { assertDefined } from '../../base/assert.ts'

export abstract class CopyOnWritePages<P> {
  /** Bounded by the data that the subclass stores. */
  private pages: P[] = []
  /** Whether this list is the only user of each page; bounded by the pages. */
  private owned: boolean[] = []

  protected abstract copyPage(page: P): P

  get count(): number {
    return this.pages.length
  }

  add(page: P): void {
    this.pages.push(page)
    this.owned.push(true)
  }

  /** Returns a page that may be shared and must not be modified. */
  read(pageIndex: number): P | undefined {
    return this.pages[pageIndex]
  }

  /** Returns a writable page, copying it first if it is shared. */
  write(pageIndex: number): P {
    const page = assertDefined(this.pages[pageIndex], 'a page')
    if (this.owned[pageIndex] === true) return page
    const copy = this.copyPage(page)
    this.pages[pageIndex] = copy
    this.owned[pageIndex] = true
    return copy
  }

  /** Makes this list a copy of another by sharing all of its pages. */
  shareFrom(from: this): void {
    this.pages = from.pages.slice()
    this.owned = this.pages.map(() => false)
    from.owned.fill(false)
  }
}
