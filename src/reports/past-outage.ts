/** An outage of a member that is over, as one agent's history has it. Times are epoch milliseconds. */
export interface PastOutage {
  readonly from: number
  /** Null if the agent did not see the end, because it was stopped itself. */
  readonly to: number | null
  /** The detail of `member.down`, `left`, `removed`, or `stall` for the agent's own stall. */
  readonly cause: string
}

export interface PastOutages {
  /** Oldest first. */
  readonly outages: readonly PastOutage[]
  /** The times of which the history may lack outages. */
  readonly gaps: readonly {
    readonly reason: 'unread' | 'lost' | 'cut'
    readonly from: number
    readonly to: number
  }[]
}
