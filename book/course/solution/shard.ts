/** A resource that uses fencing tokens to reject a deposed leader. */

// ANCHOR: shard
/** A value that only the leader may change. It sees tokens, but no clock and no election. */
export class Shard {
  private value = 0
  /** A real resource stores this durably, in the same transaction as the value. */
  private highestToken = 0

  /** Returns the value, or undefined if the token is rejected. */
  read(token: number): number | undefined {
    return this.admits(token) ? this.value : undefined
  }

  /** Returns whether the write was accepted. */
  write(token: number, value: number): boolean {
    const isAdmitted = this.admits(token)
    if (isAdmitted) this.value = value
    return isAdmitted
  }

  protected admits(token: number): boolean {
    this.highestToken = Math.max(this.highestToken, token)
    return token === this.highestToken
  }
}
// ANCHOR_END: shard
