/** Gives a stream's client whole items or their public forms, in order while its user is looked up. */

/** Whether the client may read private texts. A promise only during the lookup. */
export type MayRead = () => boolean | Promise<boolean>

interface PrivateStreamDeps<Item> {
  /** Undefined if every client may. */
  readonly mayRead: MayRead | undefined
  /** Returns undefined if the item holds no private text. */
  readonly withhold: (item: Item) => Item | undefined
  readonly format: (item: Item) => string
  /** Sends the text that has waited for the lookup. */
  readonly write: (text: string) => void
}

export class PrivateStream<Item> {
  private readonly deps: PrivateStreamDeps<Item>
  /** Set during the lookup, whose duration bounds it. */
  private waiting: Item[] | undefined

  constructor(deps: PrivateStreamDeps<Item>) {
    this.deps = deps
  }

  /** Returns the text to send now, which is empty if the items must wait. */
  pass(items: readonly Item[]): string {
    const { mayRead, withhold, write } = this.deps
    if (this.waiting !== undefined) {
      this.waiting.push(...items)
      return ''
    }
    const verdict = mayRead === undefined || items.every((item) => !withhold(item)) || mayRead()
    if (typeof verdict === 'boolean') return this.format(items, verdict)
    const waiting = (this.waiting = [...items])
    void verdict.then((isAllowed) => {
      this.waiting = undefined
      write(this.format(waiting, isAllowed))
    })
    return ''
  }

  private format(items: readonly Item[], isAllowed: boolean): string {
    const { withhold, format } = this.deps
    return items.map((item) => format(isAllowed ? item : (withhold(item) ?? item))).join('')
  }
}
