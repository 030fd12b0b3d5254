/** A lock-protected counter that rejects requests with an outdated fencing token. */

export class FencedCounter {
  private value = 0
  private highestToken = 0

  /** @returns the value, or undefined if a higher token has already been used */
  read(token: number): number | undefined {
    if (token < this.highestToken) return undefined
    this.highestToken = token
    return this.value
  }

  /**
   * Increments the counter, given the `value` read earlier.
   * @returns 'refused' if the token is outdated, or 'lost' if the counter has changed since the
   *   read (a lost update)
   */
  write(token: number, value: number): 'written' | 'refused' | 'lost' {
    if (token < this.highestToken) return 'refused'
    this.highestToken = token
    if (this.value !== value) return 'lost'
    this.value++
    return 'written'
  }
}
