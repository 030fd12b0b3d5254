/** A clock that advances only through its own methods. */
export class ManualClock {
  /** Extra delay added to every sleep, to simulate a busy event loop. */
  wakeDelayMs = 0
  private nowMs = 0

  now(): number {
    return this.nowMs
  }

  /** Simulates synchronous work of this duration. */
  advance(millis: number): void {
    this.nowMs += millis
  }

  async sleep(millis: number): Promise<void> {
    const due = this.nowMs + millis + this.wakeDelayMs
    await Promise.resolve()
    this.nowMs = Math.max(this.nowMs, due)
  }
}
