/** A resource that uses fencing tokens to reject a deposed leader. */

// ANCHOR: shard
/** A value that only the leader may change. It sees tokens, but no clock and no election. */
export class Shard {
  private value = 0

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

  protected admits(_token: number): boolean {
    // Reject the token of a deposed leader.
    return true
  }
}
// ANCHOR_END: shard
