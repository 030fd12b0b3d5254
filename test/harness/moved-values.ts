/**
 * Clients that keep moving values between keys, and the check that a snapshot has each of them. A
 * mover writes the new key, and deletes the old one once that is acknowledged. So at any point in
 * time, some key has its value.
 */

/** Writes a row, or deletes it if the value is null. Rejects unless a quorum has acknowledged that. */
type Write = (key: string, value: string | null, mover: number) => Promise<unknown>

export class MovedValues {
  /** The writes that have failed. Each ends its mover. */
  readonly failures: unknown[] = []
  moveCount = 0
  private readonly values: readonly string[]
  private readonly write: Write
  private movers: Promise<unknown> = Promise.resolve()
  private isStopped = false

  constructor(count: number, write: Write) {
    this.values = Array.from({ length: count }, (_, i) => `moved-${i}`)
    this.write = write
  }

  /** Resolves once every value is stored. They move from then on. */
  async start(): Promise<void> {
    await Promise.all(this.values.map((value, mover) => this.write(`${value}/0`, value, mover)))
    this.movers = Promise.all(
      this.values.map((value, mover) =>
        this.move(value, mover).catch((error: unknown) => this.failures.push(error)),
      ),
    )
  }

  async stop(): Promise<void> {
    this.isStopped = true
    await this.movers
  }

  /** @param saved the values of a snapshot's rows */
  listMissing(saved: readonly string[]): string[] {
    return this.values.filter((value) => !saved.includes(value))
  }

  private async move(value: string, mover: number): Promise<void> {
    for (let turn = 0; !this.isStopped; turn++) {
      await this.write(`${value}/${turn + 1}`, value, mover)
      await this.write(`${value}/${turn}`, null, mover)
      this.moveCount++
    }
  }
}
