/** The options of `murmur replay`. */
export interface ReplayFlags {
  /** Milliseconds after the start of the file, or epoch milliseconds. */
  readonly until?:
    | { readonly kind: 'after'; readonly millis: number }
    | { readonly kind: 'at'; readonly wall: number }
  readonly untilEvent?: string
  readonly trace?: true
  readonly json?: true
}
