/** A parser for server-sent events (WHATWG HTML, section 9.2). */

export interface StreamedEvent {
  readonly id: string
  readonly kind: string
  readonly data: string
}

/** Splits a text stream into events, regardless of chunk boundaries. */
export class EventParser {
  private partialLine = ''
  private id = ''
  private kind = ''
  /**
   * Whether the current event has an ID. Such an event is emitted even without data, since its ID
   * is a resume point.
   */
  private hasId = false
  /** The data lines of the current event. Bounded by the size of an agent's events. */
  private data: string[] = []

  feed(text: string): StreamedEvent[] {
    const lines = (this.partialLine + text).split(/\r\n|\n|\r(?!$)/)
    this.partialLine = lines.pop() ?? ''
    return lines.flatMap((line) => this.parseLine(line))
  }

  private parseLine(line: string): StreamedEvent[] {
    if (line === '') return this.finishEvent()
    this.parseField(line)
    return []
  }

  private parseField(line: string): void {
    const colon = line.indexOf(':')
    const name = colon < 0 ? line : line.slice(0, colon)
    const value = colon < 0 ? '' : line.slice(colon + 1).replace(/^ /, '')
    if (name === 'data') this.data.push(value)
    else if (name === 'event') this.kind = value
    else if (name === 'id') {
      this.id = value
      this.hasId = true
    }
  }

  /** Handles the empty line that ends an event. An event with neither data nor an ID is dropped. */
  private finishEvent(): StreamedEvent[] {
    const isEvent = this.data.length > 0 || this.hasId
    const event = { id: this.id, kind: this.kind, data: this.data.join('\n') }
    this.data = []
    this.kind = ''
    this.hasId = false
    return isEvent ? [event] : []
  }
}
